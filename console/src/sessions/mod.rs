//! Identifies the login and the scenario of a request, and runs its statements in a session of that login.

pub(crate) mod authentication;
mod cancellation;
mod logins;
mod network;
mod request;
mod row;
pub(crate) mod scope;
mod state;
mod statements;
pub(crate) mod steps;
mod submissions;
mod throttle;
mod work;

pub(crate) use authentication::{LoginForm, local_redirect};
pub(crate) use logins::{FailedSave, Logins};
pub use network::{Network, NetworkError, Peer};
pub(crate) use request::{AuthenticatedRequest, cookie, peek_login};
pub(crate) use row::{FromRow, Row, TextRow, decode};
pub(crate) use scope::Scenario;
pub use state::{ConsoleOptions, PasswordPolicy};
pub(crate) use state::{ConsoleState, token};
pub(crate) use statements::{
    Plan, Settings, Sql, affected_rows, array, ask, ask_optional, bound, copied_rows, fetch,
    fetch_optional, finds, group_reads, inspected, may_write, navigation_settings, parse_id,
    settings, settings_with,
};
pub(crate) use steps::{Step, Steps};
pub(crate) use submissions::{SubmissionState, Submissions, is_used_key};
pub(crate) use throttle::Throttle;
pub(crate) use work::{Rights, SessionResult};
