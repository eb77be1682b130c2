//! Reads the stored violations of all kinds, and renders them as rows of `schedule_violations`.

mod identity;
mod kind;
mod lookup;
mod renderer;
mod scan;
mod violation;

pub use identity::Identity;
pub use kind::Kind;
pub use lookup::ViolationLookup;
pub use renderer::ViolationRenderer;
pub use scan::{ViolationScan, Violations};
pub use violation::{SharedDesignator, Violation, ViolationContext};
