//! The parts that several pages share. They import no page.

pub(crate) mod alarm;
pub(crate) mod labels;
pub(crate) mod layout;
pub(crate) mod listing;
pub(crate) mod preview;
pub(crate) mod reader;
pub(crate) mod saved;
mod selector;
pub(crate) mod wording;
