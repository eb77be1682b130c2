//! Mixes imports with planners' edits, and checks each law on the legs before and after an import.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use rotabase_tests::random::SplitMix;

use super::absences::Absences;
use super::database::{Database, Legs, sql_date, sql_time, values};
use super::edit::{Action, Edit};
use super::sheets::{Arrivals, Formats, without_title};
use super::timetable::{DAY, Dates, Leg, Mode, SEASON, Timetable, between, date};

/// Returns whether two legs are equal in one field.
type SameField = fn(&Leg, &Leg) -> bool;

/// The fields that law 4 protects in every leg.
const FIELDS: [SameField; 5] = [
    |a, b| a.number == b.number,
    |a, b| a.times == b.times,
    |a, b| a.airports[0] == b.airports[0],
    |a, b| a.airports[1] == b.airports[1],
    |a, b| a.aircraft_type == b.aircraft_type,
];

/// The fields that law 4 protects only in a filed leg. An entered leg can have defaults in them, which are no edits.
const DEPENDENT_FIELDS: [SameField; 5] = [
    |a, b| a.day == b.day,
    |a, b| a.offsets[0] == b.offsets[0],
    |a, b| a.offsets[1] == b.offsets[1],
    |a, b| a.sequence == b.sequence,
    |a, b| a.variation == b.variation,
];

/// The checks that compare two ways to the same legs. An answer to a conflict decides between them.
const WITHOUT_CONFLICTS: [&str; 2] = ["law 3: two periods equal one", "law 5: later files apply"];

/// A carrier's timetable, and the database of its planners.
pub(super) struct Airline {
    pub(super) database: Database,
    pub(super) random: SplitMix,
    pub(super) timetable: Timetable,
    /// The maximum number of edits between two files.
    pub(super) edits_max: i64,
    /// Whether the carrier often retimes flights across local midnight, in files and ASMs.
    pub(super) retimes_nights: bool,
    pub(super) formats: Formats,
    /// Whether the previous file was a sheet.
    has_sent_sheet: Cell<bool>,
    arrivals: RefCell<Arrivals>,
    pub(super) violations: Vec<String>,
    /// The steps so far, for the report of a violation.
    pub(super) steps: Vec<String>,
    /// The previous week's file and its options.
    last_file: Option<(String, &'static str)>,
    absences: Absences,
    /// The first legs that can be filed beneath an ASM, where `filed_legs` does not show them.
    hidden: BTreeSet<Leg>,
}

/// The legs before an import.
struct Before {
    legs: Legs,
    filed: Vec<(String, Leg)>,
    /// The first leg of the flight of each current leg, and of each filed leg.
    firsts: [BTreeMap<Leg, Leg>; 2],
}

impl Airline {
    pub(super) fn new(database: Database, random: SplitMix, timetable: Timetable) -> Self {
        Self {
            database,
            random,
            timetable,
            edits_max: 3,
            retimes_nights: false,
            formats: Formats::Ssim,
            has_sent_sheet: Cell::new(false),
            arrivals: RefCell::default(),
            hidden: BTreeSet::new(),
            violations: Vec::new(),
            steps: Vec::new(),
            last_file: None,
            absences: Absences::default(),
        }
    }

    pub(super) async fn start_afresh(&mut self) {
        self.database.run("TRUNCATE legs").await;
        let file = self.file_around(SEASON);
        self.database.load(&file, "").await;

        // With one rotation per leg, no edit can cause an overlap.
        let assign = "INSERT INTO rotations (id) SELECT id FROM legs WHERE flight_number = 1;
            UPDATE legs SET rotation_id = id WHERE flight_number = 1";
        self.database.run(assign).await;
    }

    /// Law 5. The database must have the timetable's legs, and has them again afterwards.
    pub(super) async fn check_agreement(&mut self, days: Dates) {
        self.database.has_conflicts.set(false);
        let edit = Edit::random(&self.random, &self.timetable, days);
        if edit.apply(&mut self.timetable) {
            self.edit(&edit).await;
        }
        let edited = self.database.legs().await;
        if matches!(edit.action, Action::Move(_)) {
            // The database derives new offsets after a move across a clock change, and the carrier agrees with them too.
            for leg in edited.values().filter(|it| it.number == edit.number) {
                self.timetable.adopt_offsets(leg);
            }
            self.correct_days_of_origin(&edited).await;
        }
        let file = self.file_around(days);
        self.load_and_check(&file, "(REPLACE)").await;

        let agreed = self.database.legs().await;
        let [was, is] = [&edited, &agreed].map(|legs| {
            legs.iter().map(|(id, leg)| (id.clone(), leg.number, leg.times)).collect::<Vec<_>>()
        });
        self.require_same("law 5: a file that agrees keeps the legs", &was, &is);

        self.change_timetable(days);
        let file = self.file_around(days);
        self.database.load(&file, "(REPLACE)").await;
        let both = [self.timetable.legs(), self.database.values().await];
        let [expected, found] = both.map(|legs| self.as_stated(legs));
        self.require_same("law 5: later files apply", &expected, &found);
    }

    /// Gives the stored `legs` the timetable's days of origin, as a planner would after the move's warning. New offsets
    /// can take a departure across local midnight, and no file could agree with the former day.
    async fn correct_days_of_origin(&mut self, legs: &Legs) {
        for wanted in self.timetable.legs() {
            let is_same = |it: &Leg| it.number == wanted.number && it.moves_like(&wanted);
            let outdated = legs.iter().find(|(_, it)| is_same(it) && it.day != wanted.day);
            let Some((id, _)) = outdated else { continue };

            let day = sql_date(wanted.day);
            let update = format!("UPDATE legs SET day_of_origin = {day} WHERE id = '{id}'");
            self.database.run(&update).await;
            self.steps.push(update);
        }
    }

    /// Laws 1 to 4, for some edits and the next file.
    pub(super) async fn check_week(&mut self, days: Dates) {
        for _ in 0..between(&self.random, (1, self.edits_max)) {
            let mut edit = Edit::random(&self.random, &self.timetable, days);
            if self.random.chance(50) {
                // The carrier never files this type.
                edit.action = Action::ChangeType("32N");
            } else if self.random.chance(400) && edit.apply(&mut self.timetable) {
                self.steps.push("the carrier agrees with the next edit".to_owned());
            }
            self.edit(&edit).await;
        }
        if let Some((file, options)) = self.last_file.take()
            && self.random.chance(500)
        {
            self.check_same_file(&file, options).await;
        }
        if self.random.chance(200) {
            self.send_message(days).await;
        }
        if self.retimes_nights && self.random.chance(400) {
            self.send_night_message(days).await;
        }
        self.change_timetable(days);
        if self.formats == Formats::WithPartial {
            self.check_partial_sheet(days).await;
        }

        let mode = self.mode();
        let before = Before::read(&self.database).await;
        self.absences.note(&before.legs, &before.filed);
        self.check_export(&before.legs, days).await;

        // A complete sheet always replaces the schedule, and has one period.
        let is_ssim = self.formats == Formats::Ssim;
        let options = if is_ssim { *self.random.pick(&["", "(REPLACE)"]) } else { "(REPLACE)" };
        let split = between(&self.random, (days.0, days.1 - 1));
        let gap = i64::from(is_ssim && self.random.chance(200));
        let first = (between(&self.random, (days.0 - 1, split)), split);
        let second = (split + 1 + gap, between(&self.random, (split + 1 + gap, days.1 + 1)));
        let parts = *self.random.pick(&[[first, second], [second, first]]);
        self.steps.push(format!("load {mode:?} {parts:?} {options}"));

        self.database.has_conflicts.set(false);
        self.database.run("BEGIN").await;
        let mut warned = String::new();
        for part in parts {
            warned += &self.database.import(&self.file(mode, &[part]), options).await.boundary;
        }
        let mut separately = self.database.values().await;
        self.database.run("ROLLBACK").await;

        let periods = if gap == 0 { vec![(first.0, second.1)] } else { parts.to_vec() };
        let file = self.file(mode, &periods);
        let counted = self.load_and_check(&file, options).await;
        let after = self.database.legs().await;
        self.check_outside(&before, &after, mode, &periods);
        // A UTC file does not specify the day of origin.
        self.check_added(&before, &after, (mode, &periods), mode == Mode::Local);
        self.check_edits(&before, &after, counted).await;

        // The laws conflict if a retiming crosses the boundary. A warning must then name the flight.
        let mut crossing = before.retimed_across(&self.timetable, &self.hidden, mode, split);
        crossing.retain(|it| warned.contains(&format!("{}{it}/", self.database.carrier)));
        self.steps.push(format!("warned: {warned:?}"));
        let crossing = before.with_former_numbers(crossing);
        let mut together = values(&after);
        for legs in [&mut separately, &mut together] {
            legs.retain(|leg| !crossing.contains(&leg.number));
        }
        if self.formats == Formats::InTurn {
            // The two loads have different formats.
            [together, separately] = [together, separately].map(|legs| self.as_stated(legs));
        }
        self.require_same("law 3: two periods equal one", &together, &separately);

        self.database.load(&file, options).await;
        self.require_legs("law 3: twice equals once", &after).await;
        self.last_file = Some((file, options));
        self.note_hidden();
    }

    /// Laws 2 to 4 for a sheet with the next version of one flight, which cancels no leg.
    async fn check_partial_sheet(&mut self, days: Dates) {
        let (mode, number) = (self.mode(), between(&self.random, (1, 2)));
        let from = between(&self.random, (days.0 - 1, days.1));
        let period = (from, between(&self.random, (from, days.1 + 1)));
        self.steps.push(format!("partial sheet of flight {number} {mode:?} {period:?}"));

        let mut part = self.timetable.clone();
        let has_sequences = self.arrivals.borrow_mut().add(&part);
        part.0.retain(|it| {
            it[0].number == number && (period.0..=period.1).contains(&mode.date(&it[0]))
        });
        if part.0.is_empty() {
            return;
        }
        let sheet = part.sheet(&self.database.carrier, mode, period, has_sequences, false);
        let sheet = without_title(&sheet);

        let (before, baseline) = (Before::read(&self.database).await, self.baseline().await);
        let Some(report) = self.database.import_partial(sheet).await else {
            if !part.has_shared_stop() {
                self.violate("only a shared stop refuses a partial sheet", &sheet);
            }
            return;
        };
        self.absences.note(&before.legs, &before.filed);
        self.check_affected_edits(&baseline, &report).await;

        let after = self.database.legs().await;
        for (id, leg) in &before.legs {
            if after.get(id).is_none_or(|it| it != leg && leg.number != number) {
                self.violate("a partial sheet keeps the omitted legs", &(leg, after.get(id)));
            }
        }

        // The sheet has no period, so a row also retimes the flight of its day of origin from another UTC date.
        let firsts = before.firsts.iter().flat_map(BTreeMap::values);
        let stated = firsts.filter(|it| part.0.iter().any(|flight| flight[0].has_day_of(it)));
        let mut dates: Vec<Dates> = stated.map(|it| (mode.date(it), mode.date(it))).collect();
        dates.push(period);
        self.check_outside(&before, &after, mode, &dates);
        self.check_added(&before, &after, (mode, &[period]), mode == Mode::Local);
        self.check_edits(&before, &after, report.overruled).await;

        self.database.import_partial(sheet).await;
        self.require_legs("law 3: twice equals once", &after).await;
        self.note_hidden();
    }

    /// Records that the timetable's flights can now be filed beneath their ASMs.
    fn note_hidden(&mut self) {
        let ad_hoc: BTreeSet<i64> = self.hidden.iter().map(|it| it.number).collect();
        let firsts = self.timetable.0.iter().map(|it| &it[0]);
        self.hidden.extend(firsts.filter(|it| ad_hoc.contains(&it.number)).cloned());
    }

    /// Law 6 after all edits so far, for a file that has the old and the new dates in both time modes.
    pub(super) async fn check_time_modes(&mut self, days: Dates) {
        self.retime_night(days);
        let has_sent_sheet = self.has_sent_sheet.get();
        let [local, utc] = [Mode::Local, Mode::Utc].map(|mode| {
            self.has_sent_sheet.set(has_sent_sheet);
            self.file(mode, &[(days.0 - 9, days.1 + 9)])
        });

        self.database.run("BEGIN").await;
        self.database.load(&local, "(REPLACE)").await;
        let legs = self.database.legs().await;
        self.database.run("ROLLBACK").await;

        self.load_and_check(&utc, "(REPLACE)").await;
        self.require_legs("law 6: UTC equals local time", &legs).await;
    }

    /// Law 4 for the previous file. Its only effect is that returned legs get the changes that they have missed.
    async fn check_same_file(&mut self, file: &str, options: &str) {
        self.steps.push("the same file again".to_owned());
        let before = Before::read(&self.database).await;
        let counted = self.load_and_check(file, options).await;
        let after = self.database.legs().await;
        self.check_edits(&before, &after, counted).await;

        let mut expected = before.legs.clone();
        for (id, leg) in expected.iter_mut().filter(|(id, leg)| after.get(*id) != Some(&**leg)) {
            *leg = self.absences.with_missed_changes(id, leg, &before.filed);
        }
        let [expected, found] = [&expected, &after].map(Vec::from_iter);
        self.require_same("law 4: edits survive the same file", &expected, &found);
    }

    /// Law 1.
    async fn check_export(&mut self, legs: &Legs, days: Dates) {
        let from = between(&self.random, days);
        let to = between(&self.random, (from, days.1));
        let [start, end] = [from * DAY, (to + 1) * DAY].map(sql_time);
        let condition = match self.random.below(6) {
            0 => String::new(),
            1 => format!("WHERE departure_time >= {start} AND departure_time < {end}"),
            2 => format!("WHERE day_of_origin IN ({}, {})", sql_date(from), sql_date(to)),
            3 => format!(
                "WHERE flight_number % 2 = {} AND day_of_origin <> {}",
                to % 2,
                sql_date(from)
            ),
            _ => format!("WHERE day_of_origin BETWEEN {} AND {}", sql_date(from), sql_date(to)),
        };
        let clauses = format!("(TIME_MODE {:?}) {condition}", self.mode());
        let options = *self.random.pick(&["", "(REPLACE)", "(REPLACE)"]);
        self.steps.push(format!("reload {clauses} {options}"));

        let file = self.database.export(&clauses).await;
        self.database.run("BEGIN").await;
        self.database.load(&file, options).await;
        self.require_legs("law 1: an export changes no leg", legs).await;
        self.database.run("ROLLBACK").await;
    }

    /// Law 2 for the existing legs.
    fn check_outside(&mut self, before: &Before, after: &Legs, mode: Mode, periods: &[Dates]) {
        let is_inside = |date: i64| periods.iter().any(|(from, to)| (*from..=*to).contains(&date));
        for (id, leg) in before.legs.iter().filter(|(id, leg)| after.get(*id) != Some(leg)) {
            // A delay can give a flight a second date, but the day that a moved leg has left never counts.
            let first = &before.firsts[0][leg];
            let own = before.filed(id, leg).filter(|it| it.has_day_of(leg));
            let filed = before.firsts[1]
                .iter()
                .filter(|(it, _)| own.map_or(it.has_day_of(leg), |own| own == *it));
            let hidden = self.hidden.iter().filter(|it| it.has_day_of(leg));
            let has_date_inside = filed
                .map(|(_, it)| it)
                .chain(hidden)
                .chain([first])
                .any(|it| is_inside(mode.date(it)));
            let is_agreed = own
                .is_none_or(|it| !it.moves_like(leg) || before.firsts[1][it] != *first)
                && after.get(id).is_some_and(|it| it.moves_like(leg));
            if !has_date_inside && !is_agreed {
                self.violate("law 2: other dates stay", &(leg, after.get(id)));
            }
        }
    }

    /// Law 2 for the new legs. Each must belong to a flight that the timetable has in `periods`, and have its day of
    /// origin if the file `specifies_days`.
    fn check_added(
        &mut self,
        before: &Before,
        after: &Legs,
        (mode, periods): (Mode, &[Dates]),
        specifies_days: bool,
    ) {
        let is_inside = |date: i64| periods.iter().any(|(from, to)| (*from..=*to).contains(&date));
        for (_, leg) in after.iter().filter(|(id, _)| !before.legs.contains_key(*id)) {
            let is_same = |it: &Leg| it.moves_like(leg) && (!specifies_days || it.day == leg.day);
            let mut flights = self.timetable.0.iter().filter(|it| is_inside(mode.date(&it[0])));
            if !flights.any(|flight| flight.iter().any(is_same)) {
                self.violate("law 2: other dates get no legs", leg);
            }
        }
    }

    /// Law 4.
    async fn check_edits(&mut self, before: &Before, after: &Legs, counted: usize) {
        let listed =
            if before.legs == *after { Vec::new() } else { self.database.overruled().await };
        if listed.len() != counted {
            self.violate("law 4: the notice counts the listed legs", &(counted, &listed));
        }

        for (id, leg) in before.legs.iter().filter(|(id, leg)| after.get(*id) != Some(leg)) {
            let filed = before.filed(id, leg);
            let keeps = |same: &SameField| {
                [filed, after.get(id)].into_iter().flatten().any(|it| same(it, leg))
            };
            let survives =
                FIELDS.iter().all(keeps) && (filed.is_none() || DEPENDENT_FIELDS.iter().all(keeps));
            if !survives && !listed.contains(id) {
                self.violate("law 4: an edit survives or is listed", &(leg, after.get(id)));
            }
        }

        for (_, deleted) in before.filed.iter().filter(|(id, _)| !before.legs.contains_key(id)) {
            let mut added = after.iter().filter(|(id, _)| !before.legs.contains_key(*id));
            if added.any(|(id, leg)| leg == deleted && !listed.contains(id)) {
                self.violate("law 4: a deletion survives or is listed", deleted);
            }
        }
    }

    /// Sends an ASM, which is skipped if its flight does not operate.
    async fn send_message(&mut self, days: Dates) {
        let Edit { number, days: (day, _), .. } = Edit::random(&self.random, &self.timetable, days);
        let flight = format!("{}{number:03}/{}", self.database.carrier, date(day));
        let action = if self.random.chance(500) {
            format!("CNL\n{flight}")
        } else {
            format!("EQT\n{flight}\nJ 333 Y")
        };
        self.send_ad_hoc(number, &format!("ASM\nLT\n{action}\n")).await;
    }

    /// Sends an ASM that cancels or changes a night flight, or retimes it across midnight.
    async fn send_night_message(&mut self, days: Dates) {
        let edit = Edit::across_midnight(&self.random, &self.timetable, days);
        let Some(Edit { number, days, action: Action::Delay(minutes) }) = edit else { return };
        let is_edited = |it: &&Vec<Leg>| it[0].number == number && it[0].day >= days.0;
        let flight = self.timetable.0.iter().find(is_edited).expect("the edit has a flight");

        let retimed = |leg: &Leg| Leg { times: leg.times.map(|it| it + minutes), ..leg.clone() };
        let action = *self.random.pick(&["CNL", "EQT", "TIM"]);
        let legs: Vec<Leg> = flight.iter().filter(|_| action == "TIM").map(retimed).collect();
        self.send_ad_hoc(number, &self.asm(Mode::Utc, action, &flight[0], &legs)).await;
    }

    async fn send_ad_hoc(&mut self, number: i64, message: &str) {
        let firsts = Before::read(&self.database).await.firsts.into_iter();
        self.hidden.extend(firsts.flat_map(BTreeMap::into_values).filter(|it| it.number == number));
        self.steps.push(format!("{message:?}"));

        let before = self.baseline().await;
        let report = self.database.send(message, "(ON_ERROR ignore, KEEP 'all')").await;
        self.check_affected_edits(&before, &report).await;
    }

    pub(super) async fn edit(&mut self, edit: &Edit) {
        self.steps.push(format!("planner: {edit:?}"));
        self.database.run(&edit.sql(&self.database.carrier)).await;
    }

    fn retime_night(&mut self, days: Dates) {
        if let Some(edit) = Edit::across_midnight(&self.random, &self.timetable, days)
            && edit.apply(&mut self.timetable)
        {
            self.steps.push(format!("carrier: {edit:?}"));
        }
    }

    pub(super) fn change_timetable(&mut self, days: Dates) {
        if self.retimes_nights && self.random.chance(500) {
            self.retime_night(days);
        }
        for _ in 0..between(&self.random, (1, self.edits_max)) {
            let edit = Edit::random(&self.random, &self.timetable, days);
            if edit.apply(&mut self.timetable) {
                self.steps.push(format!("carrier: {edit:?}"));
            }
        }
    }

    pub(super) fn mode(&self) -> Mode {
        let mode = *self.random.pick(&[Mode::Local, Mode::Utc]);
        // A shared stop needs a sheet with days of origin, whose period is in local dates.
        let has_days = self.formats != Formats::Ssim && self.timetable.has_shared_stop();
        if has_days { Mode::Local } else { mode }
    }

    fn file(&self, mode: Mode, periods: &[Dates]) -> String {
        self.file_of(&self.timetable, mode, periods)
    }

    /// Returns the carrier's next file, in the format whose turn it is.
    pub(super) fn file_of(&self, timetable: &Timetable, mode: Mode, periods: &[Dates]) -> String {
        let is_sheet = match self.formats {
            Formats::Ssim => false,
            Formats::Sheets | Formats::WithPartial => true,
            Formats::InTurn => !self.has_sent_sheet.get(),
        };
        self.has_sent_sheet.set(is_sheet);
        let has_sequences = self.arrivals.borrow_mut().add(timetable);

        let carrier = &self.database.carrier;
        if is_sheet {
            timetable.sheet(carrier, mode, periods[0], has_sequences, timetable.has_shared_stop())
        } else {
            timetable.file(carrier, mode, periods)
        }
    }

    /// Sorts legs, and resets their itinerary variations unless all files state them.
    fn as_stated(&self, mut legs: Vec<Leg>) -> Vec<Leg> {
        for leg in legs.iter_mut().filter(|_| self.formats != Formats::Ssim) {
            leg.variation = 1;
        }
        legs.sort();
        legs
    }

    /// Returns a file with all dates that edits of `days` can reach.
    pub(super) fn file_around(&mut self, (from, to): Dates) -> String {
        let mode = self.mode();
        self.steps.push(format!("whole file {mode:?}"));
        self.file(mode, &[(from - 4, to + 4)])
    }

    pub(super) async fn require_legs(&mut self, law: &str, legs: &Legs) {
        let found = self.database.legs().await;
        self.require_same(law, &Vec::from_iter(legs), &Vec::from_iter(&found));
    }

    /// Compares two sorted lists.
    pub(super) fn require_same<T: Ord + Debug>(&mut self, law: &str, expected: &[T], found: &[T]) {
        if expected != found {
            let missing: Vec<_> =
                expected.iter().filter(|it| found.binary_search(it).is_err()).collect();
            let extra: Vec<_> =
                found.iter().filter(|it| expected.binary_search(it).is_err()).collect();
            self.violate(law, &format_args!("missing {missing:?}\n  extra {extra:?}"));
        }
    }

    pub(super) fn violate(&mut self, law: &str, evidence: &dyn Debug) {
        if self.database.has_conflicts.get() && WITHOUT_CONFLICTS.contains(&law) {
            return;
        }
        self.violations.push(format!("{law}\n  {evidence:?}\n    {}", self.steps.join("\n    ")));
    }
}

impl Before {
    async fn read(database: &Database) -> Self {
        let legs = database.legs().await;
        let filed = database.filed().await;

        let firsts = [&Vec::from_iter(legs.clone()), &filed].map(|legs| {
            let flights = Timetable::of(legs.iter().map(|(_, leg)| leg.clone())).0;
            flights
                .iter()
                .flat_map(|it| it.iter().map(|leg| (leg.clone(), it[0].clone())))
                .collect()
        });
        Self { legs, filed, firsts }
    }

    fn filed(&self, id: &str, leg: &Leg) -> Option<&Leg> {
        self.filed.iter().find(|it| it.0 == id && it.1.number == leg.number).map(|it| &it.1)
    }

    /// Returns the numbers of the flights of which one day of origin or night has dates on both sides of the end of
    /// `split`, in the legs, the filing or `timetable`. A move changes the day of origin too, so it does not count.
    fn retimed_across(
        &self,
        timetable: &Timetable,
        hidden: &BTreeSet<Leg>,
        mode: Mode,
        split: i64,
    ) -> BTreeSet<i64> {
        let known = self.firsts.iter().flat_map(BTreeMap::values).chain(hidden);
        let mut sides: BTreeMap<_, BTreeSet<bool>> = BTreeMap::new();
        for first in known.chain(timetable.0.iter().map(|it| &it[0])) {
            let departure = if mode == Mode::Utc { mode.date(first) } else { first.local_date() };
            let dates = [mode.date(first), departure];
            sides.entry((first.number, first.day)).or_default().extend(dates.map(|it| it > split));
        }

        for new in timetable.0.iter().map(|it| &it[0]).filter(|it| (it.day - split).abs() < 3) {
            for old in self.firsts[1].values().chain(hidden).filter(|it| it.has_night_of(new)) {
                sides.entry((old.number, old.day)).or_default().insert(mode.date(new) > split);
            }
        }

        // A flight also changes its date if it loses or regains its first leg.
        for flight in timetable.0.iter().filter(|it| (it[0].day - split).abs() < 7) {
            for leg in self.legs.values().filter(|leg| flight.iter().any(|it| it.moves_like(leg))) {
                sides
                    .entry((leg.number, leg.day))
                    .or_default()
                    .insert(mode.date(&flight[0]) > split);
            }
        }
        sides.into_iter().filter(|(_, it)| it.len() > 1).map(|((number, _), _)| number).collect()
    }

    /// Adds the numbers under which legs of these flights are filed. A file that takes over such a leg frees its number.
    fn with_former_numbers(&self, mut numbers: BTreeSet<i64>) -> BTreeSet<i64> {
        let has_joined =
            |id: &str| self.legs.get(id).is_some_and(|it| numbers.contains(&it.number));
        let former = self.filed.iter().filter(|(id, _)| has_joined(id));
        let mut former: BTreeSet<i64> = former.map(|(_, leg)| leg.number).collect();
        numbers.append(&mut former);
        numbers
    }
}
