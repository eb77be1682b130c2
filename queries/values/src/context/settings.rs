//! The session settings that values and functions depend on.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Notifications, RequestedSettings};
use crate::datetime::{DateStyle, IntervalStyle};
use crate::{Encoding, ObjectNames};

/// The session settings that affect expression results or output formats.
#[derive(Clone, Debug)]
pub struct Settings {
    /// `TimeZone`.
    pub time_zone: jiff::tz::TimeZone,
    /// The value of `TimeZone` as text.
    pub time_zone_name: String,
    /// `DateStyle`.
    pub date_style: DateStyle,
    /// `IntervalStyle`.
    pub interval_style: IntervalStyle,
    /// `extra_float_digits`. Values of 1 and above select the shortest exact output.
    pub extra_float_digits: i32,
    /// Whether `bytea_output` is `escape` rather than `hex`.
    pub bytea_escape: bool,
    /// `client_encoding`.
    pub encoding: Encoding,
    /// The current user, for privilege checks: the session user or the role chosen with `SET ROLE`.
    pub user: String,
    /// The session user.
    pub session_user: String,
    /// `application_name`.
    pub application_name: String,
    /// The database name that the client connected to.
    pub database: String,
    /// The schemas searched for unqualified names, after `pg_catalog`.
    pub search_path: Vec<String>,
    /// The backend's process id as clients see it.
    pub backend_pid: i32,
    /// The name lookup for the `reg*` types.
    pub objects: Arc<dyn ObjectNames>,
    /// Every setting by lower-case name, for `current_setting` and `pg_settings`.
    pub all: Arc<BTreeMap<String, String>>,
    /// The pending changes from `set_config`.
    pub requested: Arc<RequestedSettings>,
    /// The pending notifications from `pg_notify`, and the channels that the session listens on.
    pub notifications: Arc<Notifications>,
}
