//! The tab "Closures" of the Data page, which edits the curfews and bans in the view `planning_closures`.

mod page;
mod view;

pub(super) use page::{show, submit};
