//! Remembers the time of each partner's last SSIM file or messages. The browser keeps one mark for each partner and selection in a
//! cookie, so that a download never hides changes from one with another selection.

use axum::http::{HeaderMap, HeaderValue};

use super::export_cookies::{COOKIE_BYTES_MAX, join_fields, set_cookie, split_fields};
use crate::exchange::export::ExportOptions;
use crate::sessions::{AuthenticatedRequest, cookie};

/// The last field of a mark whose selection omits ferry flights.
const OMITS_FERRIES: &str = "P";

/// The downloads for one partner and selection. The times are in UTC, and sort as text.
#[derive(Clone, Debug, Default)]
pub(super) struct Mark {
    pub(super) partner: String,
    /// The carrier, the first and the last day of origin, and the board's filter.
    pub(super) selection: [String; 4],
    /// Whether the selection omits ferry flights.
    pub(super) omits_ferries: bool,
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
        let omits_ferries = options.omit_ferries;
        Self { partner, selection, omits_ferries, time_mode, since, until, asm_until, source }
    }

    /// Returns the mark of an SSIM file that shows the schedule at `time`.
    pub(super) fn of_file(
        partner: &str,
        options: &ExportOptions,
        time: &str,
        marks: &Marks,
    ) -> Self {
        let mark = Self::new(partner, options);
        // A file does not end the precedence of the ASMs that the partner has had.
        let asm_until = marks.asm_until(&mark).to_owned();
        Self { since: time.to_owned(), until: time.to_owned(), asm_until, ..mark }
    }

    /// Missing fields are empty, because stored cookies can have fewer.
    fn parse(text: &str) -> Self {
        let [until, asm_until, since, time_mode, partner, selection @ .., source, ferries] =
            split_fields::<11>(text);
        let omits_ferries = ferries == OMITS_FERRIES;
        Self { partner, selection, omits_ferries, time_mode, since, until, asm_until, source }
    }

    fn text(&self) -> String {
        let fields = [&self.until, &self.asm_until, &self.since, &self.time_mode, &self.partner];
        let ferries = self.omits_ferries.then(|| OMITS_FERRIES.to_owned());
        join_fields(fields.into_iter().chain(&self.selection).chain([&self.source]).chain(&ferries))
    }

    fn has_partner_of(&self, other: &Self) -> bool {
        self.partner.to_lowercase() == other.partner.to_lowercase()
    }

    fn has_selection_of(&self, other: &Self) -> bool {
        self.selection == other.selection && self.omits_ferries == other.omits_ferries
    }

    /// Returns whether this selection is known to have all legs of the other one.
    fn covers(&self, other: &Self) -> bool {
        (self.selection == other.selection || self.is_unfiltered())
            && (other.omits_ferries || !self.omits_ferries)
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
        let covering = own.clone().filter(|it| it.covers(next));
        covering.map(|it| &*it.until).max().or_else(|| own.map(|it| &*it.since).min())
    }

    /// Returns the partner's downloads of other selections that end after `next` starts. They can contain a change that has
    /// been reverted since, which the net difference of `next` lacks.
    pub(super) fn overlapping(&self, next: &Mark) -> impl Iterator<Item = &Mark> {
        let own = self.0.iter().filter(|it| it.has_partner_of(next));
        own.filter(|it| !it.has_selection_of(next) && it.until > next.since)
    }

    /// Returns whether `next` has ferry flights, although all of the partner's downloads have omitted them.
    pub(super) fn adds_ferries(&self, next: &Mark) -> bool {
        let mut own = self.0.iter().filter(|it| it.has_partner_of(next)).peekable();
        !next.omits_ferries && own.peek().is_some() && own.all(|it| it.omits_ferries)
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
        let is_own = |it: &Mark| it.has_partner_of(&sent) && it.has_selection_of(&sent);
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
