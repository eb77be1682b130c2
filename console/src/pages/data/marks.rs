//! Remembers where each series of message downloads has ended. The browser keeps one mark for each partner and selection in a
//! cookie, so that a download never hides changes from one with another selection.

use axum::http::{HeaderMap, HeaderValue};

use super::export_cookies::{COOKIE_BYTES_MAX, join_fields, set_cookie, split_fields};
use crate::exchange::export::ExportOptions;
use crate::sessions::{AuthenticatedRequest, cookie};

/// The downloads for one partner and selection. The times are in UTC, and sort as text.
#[derive(Clone, Debug, Default)]
pub(super) struct Mark {
    pub(super) partner: String,
    /// The carrier, the first and the last day of origin, and the board's filter.
    pub(super) selection: [String; 4],
    pub(super) time_mode: String,
    /// The start of the first download.
    since: String,
    /// The end of the last download.
    pub(super) until: String,
    asm_until: String,
    /// The database of the last download. A restore changes this name.
    source: String,
}

impl Mark {
    pub(super) fn new(partner: &str, options: &ExportOptions) -> Self {
        let ExportOptions { carrier, from, to, filter, time_mode, since, until, asm_until, .. } =
            options.clone();
        let selection = [carrier.trim().to_uppercase(), from, to, filter.unwrap_or_default()];
        let (partner, source) = (partner.trim().to_owned(), String::new());
        Self { partner, selection, time_mode, since, until, asm_until, source }
    }

    /// Earlier releases wrote only the first two fields.
    fn parse(text: &str) -> Self {
        let [until, asm_until, since, time_mode, partner, selection @ .., source]: [String; 10] =
            split_fields(text);
        Self { partner, selection, time_mode, since, until, asm_until, source }
    }

    fn text(&self) -> String {
        let fields = [&self.until, &self.asm_until, &self.since, &self.time_mode, &self.partner];
        join_fields(fields.into_iter().chain(&self.selection).chain([&self.source]))
    }

    fn has_partner_of(&self, other: &Self) -> bool {
        self.partner.to_lowercase() == other.partner.to_lowercase()
    }

    pub(super) fn is_unfiltered(&self) -> bool {
        self.selection.iter().all(String::is_empty)
    }
}

/// The marks of a browser, with the latest first.
pub(super) struct Marks(pub(super) Vec<Mark>);

fn cookie_name(request: &AuthenticatedRequest) -> String {
    format!("{}_sent", request.console.cookie)
}

impl Marks {
    pub(super) fn read(request: &AuthenticatedRequest, headers: &HeaderMap) -> Self {
        let text = cookie(headers, &cookie_name(request)).unwrap_or_default();
        Self(text.split_terminator('&').map(Mark::parse).collect())
    }

    /// Returns the time up to which the partner has all changes of a selection. Without a download that covers the selection,
    /// that is the start of the partner's first one.
    pub(super) fn sent_until(&self, next: &Mark) -> Option<&str> {
        let own = self.0.iter().filter(|it| it.has_partner_of(next));
        let covering =
            own.clone().filter(|it| it.selection == next.selection || it.is_unfiltered());
        covering.map(|it| &*it.until).max().or_else(|| own.map(|it| &*it.since).min())
    }

    /// Returns the partner's downloads of other selections that end after `next` starts. They can contain a change that has
    /// been reverted since, which the net difference of `next` lacks.
    pub(super) fn overlapping(&self, next: &Mark) -> impl Iterator<Item = &Mark> {
        let own = self.0.iter().filter(|it| it.has_partner_of(next));
        own.filter(|it| it.selection != next.selection && it.until > next.since)
    }

    /// Returns whether `next` continues a download from another database, such as this one before a restore.
    pub(super) fn is_from_other_database(&self, next: &Mark, source: &str) -> bool {
        let mut own = self.0.iter().filter(|it| it.has_partner_of(next));
        own.any(|it| it.until >= next.since && !it.source.is_empty() && it.source != source)
    }

    /// Returns the last day for which the partner has had ASMs, or an empty string.
    pub(super) fn asm_until(&self, next: &Mark) -> &str {
        let own = self.0.iter().filter(|it| it.has_partner_of(next));
        own.map(|it| &*it.asm_until).max().unwrap_or_default()
    }

    /// Returns the cookie that also records a download, and the oldest marks, for which it has no space.
    pub(super) fn cookie_with(
        &self,
        request: &AuthenticatedRequest,
        mut sent: Mark,
    ) -> (Option<HeaderValue>, Vec<Mark>) {
        sent.source = request.console.database.stamp_source();
        let mut others = self.0.clone();
        let is_own = |it: &Mark| it.has_partner_of(&sent) && it.selection == sent.selection;
        if let Some(at) = others.iter().position(is_own) {
            sent.since = sent.since.min(others.remove(at).since);
        }

        let mut value = String::new();
        let mut dropped = Vec::new();
        for mark in [sent].into_iter().chain(others) {
            let text = mark.text();
            if value.len() + text.len() < COOKIE_BYTES_MAX {
                value.extend([&text, "&"]);
            } else {
                dropped.push(mark);
            }
        }
        (set_cookie(&cookie_name(request), &value, "/data"), dropped)
    }
}
