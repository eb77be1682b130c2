//! Previews, saves and describes changes. Every page and API that changes data calls [`save::preview_or_save`].

pub(crate) mod action;
mod aircraft;
pub(crate) mod difference;
pub(crate) mod effects;
pub(crate) mod history;
pub(crate) mod overruled;
pub(crate) mod save;
pub(crate) mod scenarios;
