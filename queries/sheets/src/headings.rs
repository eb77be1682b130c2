//! Matches the headings of a sheet with the columns of a table. A heading such as `Dep` can name several columns, and the
//! cells below it then decide. Neither the order of the columns nor that of the rows matters.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use rotabase_engine::sort::SharedSort as _;

use crate::field::{Field, Role, any_moment};
use crate::fleet::Fleet;
use crate::grid::Grid;
use crate::layout::{IGNORED, Layout};
use crate::tables::{Column, Kind, TABLES, Table, Usage, WEEKDAY_COLUMNS};
use crate::values::codes::is_national_registration;
use crate::values::dates::Calendar;
use crate::values::days::{LANGUAGES, day_named};
use crate::values::times::TimeBase;
use crate::words::{Meaning, Stage, folded};

/// The number of leading lines that are searched for the headings. The lines above the headings are a title.
pub(crate) const TITLE_ROWS_MAX: usize = 20;

/// The number of leading columns whose headings can be recognised. A layout can select any other.
const RECOGNISED_COLUMNS_MAX: usize = 512;

/// The words of each heading in [`TABLES`].
static PATTERNS: LazyLock<BTreeMap<&str, Vec<String>>> = LazyLock::new(|| {
    let headings = TABLES
        .iter()
        .flat_map(|table| table.columns)
        .flat_map(|it| it.headings.iter().chain([&it.name]));
    headings.map(|heading| (*heading, Meaning::of(heading).words)).collect()
});

/// Returns how much a row looks like headings.
pub(crate) fn score(grid: &Grid, row: usize, layout: &Layout) -> usize {
    let texts: BTreeSet<&str> =
        grid.texts(row).take(RECOGNISED_COLUMNS_MAX).map(|(_, text)| text).collect();
    let points = |text: &&str| {
        let meaning = Meaning::of(text);
        let is_column = layout.columns.contains_key(*text)
            || PATTERNS.values().any(|it| !it.is_empty() && *it == meaning.words);
        if is_column { 3 } else { usize::from(meaning.unknown == 0 && !meaning.words.is_empty()) }
    };
    texts.iter().map(points).sum()
}

/// Returns the row of the headings: the first one with the best score, or else the first of the widest.
pub(crate) fn heading_row(grid: &Grid, layout: &Layout) -> Option<usize> {
    let rows = (0..grid.lines.len()).take(TITLE_ROWS_MAX);
    let width = |row| grid.texts(row).map(|(_, text)| text).collect::<BTreeSet<_>>().len().min(3);
    rows.min_by_key(|row| Reverse((score(grid, *row, layout), width(*row))))
}

/// The ways in which a heading can match a column, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Tier {
    /// The words and the cells match.
    Exact,
    /// The cells match, but the heading has further words. Or the words match, and there are no cells.
    Loose,
    /// The times are estimated or actual.
    Unscheduled,
    /// The words match, and the cells could also be something else.
    Doubtful,
    /// Only the words match. The cells will be errors.
    Forced,
    /// Only the words match, and the table can do without the column.
    Unfit,
    /// The heading has further words, and the user must confirm it.
    Near,
}

/// The quality of a match. A better one compares less.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    tier: Tier,
    is_optional: bool,
    stage: Stage,
    /// The position of the meaning among the column's headings.
    pattern: usize,
    code_rank: u8,
    /// UTC is better than local time, and both are better than neither.
    base: u8,
}

/// How well a sheet matches a table. A better match compares greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Fit {
    /// The number of columns whose heading and cells match.
    pub(crate) known: usize,
    /// Whether the sheet has all required columns.
    pub(crate) is_complete: bool,
    pub(crate) unknown: Reverse<usize>,
}

/// The roles of a sheet's fields in a table.
pub(crate) struct Assignment {
    pub(crate) table: &'static Table,
    pub(crate) roles: Vec<Role>,
    /// The pairs of a used field and another one that is as good.
    pub(crate) ties: Vec<(usize, usize)>,
    /// The used fields whose cells could also be something else.
    pub(crate) doubtful: Vec<usize>,
    pub(crate) fit: Fit,
}

/// The inputs for matching one sheet.
pub(crate) struct Matcher<'m> {
    pub(crate) fields: &'m [Field<'m>],
    pub(crate) calendar: &'m Calendar,
    pub(crate) fleet: &'m Fleet,
    pub(crate) has_rows: bool,
}

impl Matcher<'_> {
    pub(crate) fn assign(&self, table: &'static Table) -> Assignment {
        let chosen = |field: &Field<'_>| match field.choices.column.as_deref() {
            Some(IGNORED) => Role::Ignored,
            name => name.and_then(|it| table.column(it)).map_or(Role::Unused(None), Role::Used),
        };
        let mut roles: Vec<Role> = self.fields.iter().map(chosen).collect();
        let mut ranks: Vec<Option<Rank>> = vec![None; roles.len()];
        let candidates = self.candidates(table);
        for (rank, at, column) in candidates.iter().filter(|it| it.0.tier <= Tier::Forced) {
            if matches!(roles[*at], Role::Unused(_)) && user_of(&roles, column.name).is_none() {
                (roles[*at], ranks[*at]) = (Role::Used(column), Some(*rank));
            }
        }
        let mut ties = Vec::new();
        for (rank, at, column) in &candidates {
            if matches!(roles[*at], Role::Unused(None)) {
                let user = user_of(&roles, column.name);
                ties.extend(
                    user.filter(|user| ranks[*user] == Some(*rank) && rank.tier < Tier::Forced)
                        .map(|user| (user, *at)),
                );
                roles[*at] = match (rank.tier, user) {
                    (Tier::Unfit, None) => Role::Unfit(column),
                    (Tier::Near, None) => Role::Unused(Some(column)),
                    (Tier::Exact | Tier::Loose | Tier::Unscheduled | Tier::Doubtful, Some(_)) => {
                        Role::Twin(column)
                    }
                    _ => continue,
                };
            }
        }
        self.release_unneeded(table, &mut roles);
        let used = || {
            (0..roles.len()).filter_map(|at| {
                if let Role::Used(column) = roles[at] { Some((at, column)) } else { None }
            })
        };
        // A file with aircraft and rotations is a tail assignment, although two other tables have both columns too.
        let counts = |(at, column): &(usize, &Column)| {
            column.usage != Usage::ImportOnly
                && column.name != "aircraft"
                && ranks[*at].is_none_or(|it| it.tier < Tier::Forced)
        };
        let is_complete = table.missing(|name| user_of(&roles, name).is_some()).is_empty();
        let fit = Fit {
            known: used().filter(counts).count(),
            is_complete,
            unknown: Reverse(roles.len() - used().count()),
        };
        let doubtful = used()
            .map(|(at, _)| at)
            .filter(|at| ranks[*at].is_some_and(|it| it.tier == Tier::Doubtful))
            .collect();
        Assignment { table, roles, ties, doubtful, fit }
    }

    /// Returns all matches of a field and a column, with the best first.
    fn candidates(&self, table: &'static Table) -> Vec<(Rank, usize, &'static Column)> {
        let mut candidates = Vec::new();
        let weekdays =
            if table.column(WEEKDAY_COLUMNS[0]).is_some() { self.weekdays() } else { Vec::new() };
        for (at, field) in self
            .fields
            .iter()
            .enumerate()
            .take(RECOGNISED_COLUMNS_MAX)
            .filter(|(_, it)| it.choices.column.is_none())
        {
            let own = folded(field.heading);
            for column in table.columns {
                let is_named = match weekdays.get(at).filter(|_| column.kind == Kind::Mark) {
                    Some(day) => day.is_some_and(|day| WEEKDAY_COLUMNS[day] == column.name),
                    None => {
                        !own.is_empty()
                            && [column.name, column.title()].iter().any(|it| folded(it) == own)
                    }
                };
                candidates
                    .extend(self.rank(field, column, is_named).map(|rank| (rank, at, column)));
            }
        }
        candidates.sort_shared_by_key(|(rank, ..)| *rank);
        candidates
    }

    /// Returns the day that each heading names, in the language in which most do. The digits 1 to 7 are one too.
    fn weekdays(&self) -> Vec<Option<usize>> {
        let named = LANGUAGES.iter().map(|names| {
            self.fields.iter().map(|it| day_named(it.heading, names)).collect::<Vec<_>>()
        });
        let number = |field: &Field<'_>| {
            let own = folded(field.heading);
            "1234567"
                .find(own.trim_start_matches(['d', 'a', 'y']))
                .filter(|_| own.ends_with(char::is_numeric) && own.len() <= 4)
        };
        let numbered: Vec<_> = self.fields.iter().map(number).collect();
        let numbered = Some(numbered).filter(|days| (0..7).all(|day| days.contains(&Some(day))));
        named
            .chain(numbered)
            .chain(self.weekday_initials())
            .min_by_key(|days| Reverse(days.iter().flatten().count()))
            .unwrap_or_default()
    }

    /// Returns the days of seven adjacent headings such as `M T W T F S S`, in which only the order distinguishes the two `T`.
    fn weekday_initials(&self) -> Option<Vec<Option<usize>>> {
        let initial = |field: &Field<'_>| match folded(field.heading).as_bytes() {
            [letter] => char::from(*letter),
            _ => ' ',
        };
        let initials: String = self.fields.iter().map(initial).collect();
        let weeks =
            [("mtwtfss", 0), ("smtwtfs", 6), ("mdmdfss", 0), ("lmmjvsd", 0), ("lmxjvsd", 0)];
        let (first, day) =
            weeks.into_iter().find_map(|(week, day)| Some((initials.find(week)?, day)))?;
        let day_at = |at: usize| Some((at.checked_sub(first).filter(|it| *it < 7)? + day) % 7);
        Some((0..self.fields.len()).map(day_at).collect())
    }

    fn rank(&self, field: &Field<'_>, column: &'static Column, is_named: bool) -> Option<Rank> {
        let meaning = &field.meaning;
        if meaning.is_number && matches!(column.kind, Kind::Time(_)) {
            return None;
        }
        let patterns =
            || column.headings.iter().map(|it| &PATTERNS[it]).filter(|_| column.kind != Kind::Mark);
        let exact = is_named
            .then_some(0)
            .or_else(|| patterns().position(|it| !it.is_empty() && *it == meaning.words));
        let is_timed = matches!(
            column.kind,
            Kind::Time(_) | Kind::Date | Kind::BlockTime | Kind::Instant | Kind::Clock
        );
        let stage = if is_timed { meaning.stage } else { Stage::Plain };
        let (tier, pattern) = match exact {
            Some(pattern) => (self.tier(field, column, pattern)?, pattern),
            None => {
                let pattern = patterns()
                    .position(|it| !it.is_empty() && it.iter().all(|word| meaning.has(word)))?;
                (self.loose_tier(field, column, &PATTERNS[column.headings[pattern]])?, pattern)
            }
        };
        Some(Rank {
            tier: if stage >= Stage::Estimated { tier.max(Tier::Unscheduled) } else { tier },
            is_optional: column.usage != Usage::Required,
            stage,
            pattern,
            code_rank: meaning.code_rank,
            base: match meaning.base {
                Some(TimeBase::Offset(0)) => 0,
                Some(_) => 1,
                None => 2,
            },
        })
    }

    /// Returns the tier of a heading that has exactly one of the column's meanings.
    fn tier(&self, field: &Field<'_>, column: &'static Column, pattern: usize) -> Option<Tier> {
        use Kind::{
            AircraftType, BlockTime, Carrier, Date, DatePart, Days, Id, Letter, Offset,
            Registration, Route,
        };
        let is_required = column.usage == Usage::Required;
        // Beside a month, the day is that of the month.
        if column.kind == Days
            && field.meaning.words == ["day"]
            && self.fields.iter().any(|it| it.meaning.words == ["month"])
        {
            return None;
        }
        if field.is_empty() {
            let is_needless = !is_required
                && self.has_rows
                && matches!(column.kind, Date | DatePart | Days | Route | BlockTime);
            return (!is_needless).then_some(Tier::Loose);
        }
        if !column.is_imported() || field.fits(column, self.calendar) {
            let is_fleet = |text: &str| is_national_registration(text) || self.fleet.has(text);
            let is_doubtful = column.kind == Registration
                && !is_required
                && field.meaning.words == ["aircraft"]
                && !field.is_mostly(is_fleet);
            return Some(if is_doubtful { Tier::Doubtful } else { Tier::Exact });
        }
        match column.kind {
            _ if is_required => Some(Tier::Forced),
            AircraftType | Registration | Carrier | Letter | Id | BlockTime | Offset | Route
            | DatePart => Some(Tier::Unfit),
            _ if pattern == 0 && field.meaning.words != ["day"] => Some(Tier::Forced),
            Date => field.meaning.has_any(&["date", "period"]).then_some(Tier::Forced),
            _ => Some(Tier::Unfit),
        }
    }

    /// Returns the tier of a heading that has other words besides those of `pattern`.
    fn loose_tier(
        &self,
        field: &Field<'_>,
        column: &'static Column,
        pattern: &[String],
    ) -> Option<Tier> {
        let sides = ["departure", "arrival"];
        let has_side = pattern.iter().any(|word| sides.contains(&word.as_str()));
        let is_excluded = field.meaning.has_any(&["delay", "offset", "zone"])
            || sides.iter().all(|side| field.meaning.has(side));
        if is_excluded || field.is_empty() {
            return None;
        }
        let is_clock = || {
            pattern.len() > 1 || field.is_mostly(|text| any_moment(text, self.calendar).is_some())
        };
        let tier = match column.kind {
            Kind::Airport if has_side || column.name == "code" => Tier::Loose,
            Kind::Time(_) if has_side && is_clock() => Tier::Loose,
            Kind::Minutes => Tier::Near,
            Kind::Registration if pattern == ["registration"] => Tier::Near,
            _ => return None,
        };
        field.fits(column, self.calendar).then_some(tier)
    }

    /// Releases the columns that are useful only together with others which the sheet lacks.
    fn release_unneeded(&self, table: &Table, roles: &mut [Role]) {
        let field = |name: &str| user_of(roles, name).map(|at| &self.fields[at]);
        let has_parts = field("month").is_some() && field("day").is_some();
        let is_dated =
            |text: &str| any_moment(text, self.calendar).is_some_and(|it| it.date.is_some());
        let has_date = has_parts
            || field("day_of_origin").is_some()
            || field("departure_time").is_some_and(|it| it.is_mostly(is_dated));
        let stage = |name| field(name).map(|it| it.meaning.stage);
        let (departure, arrival, block) =
            (stage("departure_time"), stage("arrival_time"), stage("block_time"));
        // Beside a scheduled and a plain departure, a plain arrival is not the scheduled one.
        let is_like_arrival = |(field, role): (&Field<'_>, &Role)| {
            matches!(role, Role::Twin(it) if it.name == "departure_time")
                && Some(field.meaning.stage) == arrival
        };
        let is_arrival_worse = arrival > departure
            && (arrival >= Some(Stage::Estimated)
                || self.fields.iter().zip(&*roles).any(is_like_arrival));
        let has_airports =
            field("departure_airport").is_some() && field("arrival_airport").is_some();
        for (role, field) in
            roles.iter_mut().zip(self.fields).filter(|(_, it)| it.choices.column.is_none())
        {
            let Role::Used(column) = *role else { continue };
            *role = match column.name {
                "year" | "month" | "day" if !has_parts => Role::Unused(None),
                "days_of_operation" if table.name == "legs" && !has_date => Role::Unused(None),
                "route" if has_airports => Role::Twin(column),
                "arrival_time" if is_arrival_worse && block.is_some() && block < arrival => {
                    Role::Twin(column)
                }
                "block_time"
                    if field.meaning.stage >= Stage::Estimated
                        && arrival.is_some()
                        && arrival < block =>
                {
                    Role::Twin(column)
                }
                _ => continue,
            };
        }
    }
}

fn user_of(roles: &[Role], name: &str) -> Option<usize> {
    roles.iter().position(|role| matches!(role, Role::Used(column) if column.name == name))
}
