//! The solver of `repair_routing`: assigns flights to airplanes at the lowest cost. It is a pure, deterministic function
//! of a [`Problem`], and has no dependencies, so that every profile can compile it optimised.
//!
//! The method is an augmented Lagrangian heuristic. Each airplane repeatedly chooses its cheapest route (`route`),
//! while prices make the airplanes agree on the flights (`search`). Every valid plan on the way gives its cheaper parts to
//! the best one (`crossover`).
//!
//! # Stability
//!
//! This crate is internal, and can change in any release.

mod crossover;
mod problem;
mod route;
mod search;

pub use problem::{
    Airplane, Airport, Flight, Leg, OPEN_LEG_COST, Period, Plan, Problem, VIOLATION_COST,
};
pub use search::solve;
