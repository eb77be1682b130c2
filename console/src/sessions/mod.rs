//! Identifies the login and the scenario of a request, and runs its statements in a session of that login.

pub(crate) mod authentication;
pub(crate) mod logins;
pub(crate) mod network;
pub(crate) mod request;
pub(crate) mod scope;
pub(crate) mod state;
pub(crate) mod statements;
pub(crate) mod steps;
pub(crate) mod throttle;
pub(crate) mod work;
