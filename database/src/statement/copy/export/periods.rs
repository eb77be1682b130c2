//! Finds the dates for which an SSIM export is the complete schedule: it covers the dates that legs have left, but no day
//! of a leg that its condition omits.
//!
//! A condition on the service type can omit ferry flights, because the receiver must still get the other cancellations of
//! their days. No import cancels an automatic one without a filing, and a remark protects the others.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{
    Carrier, DayOfOrigin, FlightId, Leg, LegId, POSITIONING, UtcTime, is_automatic,
};
use rotabase_merge::filed_legs;
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::exec::{Evaluator, ExecContext};
use rotabase_queries::optimize::ScanRestrictions;
use rotabase_queries::plan::{Expr, Plan, references, walk};
use rotabase_queries::projection::Days;
use rotabase_queries::relation::{AccessPath, Relation};
use rotabase_queries::sql::selects_schedule;
use rotabase_queries::tables::{Target, legs};
use rotabase_queries::types::Datum;
use rotabase_ssim::SsimWriter;

use crate::context::notice_cause::NoticeCause;
use crate::context::notices::TypedNotice;

/// The number of legs scanned at a time.
const SCAN_ROWS: usize = 4096;

/// The maximum number of legs that are looked up by date. Beyond it, all legs and their histories are scanned.
const DATED_LEGS_MAX: usize = 50_000;

/// More days than lie between the day of origin and the UTC departure of any leg that SSIM can represent.
const ORIGIN_DISTANCE_DAYS: i32 = 11;

/// The columns that date a leg.
const COLUMNS: [&str; 3] = ["carrier", "day_of_origin", "departure_time"];

/// The columns that all legs of a flight share.
const FLIGHT_COLUMNS: [&str; 4] = ["carrier", "flight_number", "suffix", "day_of_origin"];

/// The dates of some legs, by carrier.
#[derive(Default)]
struct LegDates {
    days: BTreeSet<(Carrier, DayOfOrigin)>,
    utc_departures: BTreeSet<(Carrier, Days)>,
}

/// The dates of the legs that a condition selects, and of the others.
#[derive(Default)]
pub(super) struct SelectedDates {
    selected: LegDates,
    omitted: LegDates,
    /// Whether the condition refers to the service type, so that ferry flights need not count as `omitted`.
    spares_ferries: bool,
    /// The days of the ferry flights that do not count.
    ferries: BTreeSet<(Carrier, DayOfOrigin)>,
    /// The carriers with such a flight that an import could cancel.
    protected: BTreeSet<Carrier>,
    /// Whether the condition selects flights by number. The dates are then unknown.
    pub(super) selects_flights: bool,
}

impl SelectedDates {
    /// Adds those of `ids` that exist.
    fn add_legs(&mut self, exec: &ExecContext, condition: &Evaluator, ids: &[LegId]) -> Result<()> {
        exec.eval.cancel.check()?;
        for row in exec.snapshot.legs(ids)?.into_iter().flatten() {
            let is_selected = condition.holds(&legs::leg_row(&row.leg, row.rotation()))?;
            if !is_selected && self.spare_ferry(exec, &row.leg)? {
                continue;
            }
            let side = if is_selected { &mut self.selected } else { &mut self.omitted };
            side.insert(
                row.leg.carrier(),
                row.leg.designator.day_of_origin,
                row.leg.block.departure(),
            );
        }
        Ok(())
    }

    /// Records an omitted leg if it is a ferry flight, which leaves its day complete. Returns whether it is.
    fn spare_ferry(&mut self, exec: &ExecContext, leg: &Leg) -> Result<bool> {
        if !self.spares_ferries || leg.service_type.as_str() != POSITIONING {
            return Ok(false);
        }
        self.ferries.insert((leg.carrier(), leg.designator.day_of_origin));
        let filed = || filed_legs(&exec.snapshot.filing(leg.designator.flight)?);
        if !is_automatic(leg) || filed()?.iter().any(|it| it.id == leg.id) {
            self.protected.insert(leg.carrier());
        }
        Ok(true)
    }

    /// Returns the notice for a file that omits ferry flights within its carriers' days.
    pub(super) fn ferry_notice(&self) -> Option<TypedNotice> {
        let days = &self.selected.days;
        let is_within = |ferry: &(Carrier, DayOfOrigin)| {
            let neighbours = [days.range(..=ferry).next_back(), days.range(ferry..).next()];
            neighbours.iter().all(|it| it.is_some_and(|(carrier, _)| *carrier == ferry.0))
        };
        let error = error!(SUCCESSFUL_COMPLETION, "the file omits ferry flights")
            .with_detail("A receiver may cancel such flights that it has from earlier files.");
        let notice = TypedNotice::new(error, Some(NoticeCause::OmittedFerries));
        self.ferries.iter().any(is_within).then_some(notice)
    }

    /// Returns whether only some legs of a carrier's day of origin are selected.
    pub(super) fn divides_days(&self) -> bool {
        !self.selected.days.is_disjoint(&self.omitted.days)
    }

    /// Returns whether only some of a carrier's departures on a UTC date are selected.
    pub(super) fn divides_utc_dates(&self) -> bool {
        !self.selected.utc_departures.is_disjoint(&self.omitted.utc_departures)
    }
}

/// Passes the dates of omitted legs to `writer`. `selection` has the condition and the plan of the selected legs. A
/// condition that selects whole flights by number needs no scan, because only the `exported` flights count as complete.
/// If it refers only to carriers, times and service types, also passes the dates of former legs.
pub(super) fn declare_periods(
    exec: &ExecContext,
    relation: &dyn Relation,
    selection: Option<(&Expr, &Plan)>,
    exported: &dyn Fn() -> Result<BTreeSet<FlightId>>,
    utc: bool,
    writer: &mut SsimWriter,
) -> Result<SelectedDates> {
    let (condition, plan) = selection.unzip();
    let is_schedule = condition.is_none_or(selects_schedule);
    let used = condition.map_or_default(references::columns);
    let condition =
        condition.map(|it| Evaluator::new(std::slice::from_ref(it), exec)).transpose()?;

    let names = || used.iter().map(|it| Target::Legs.columns()[*it]);
    if !is_schedule && names().all(|it| FLIGHT_COLUMNS.contains(&it)) {
        writer.omit_other_flights();
        if let Some(condition) = condition.filter(|_| names().any(|it| it == "day_of_origin")) {
            omit_days(exec, &condition, exported()?, writer)?;
        }
        return Ok(SelectedDates { selects_flights: true, ..SelectedDates::default() });
    }

    let plan = plan.filter(|_| !used.contains(&legs::VERSION));
    let dated = plan.map(|plan| DatedLegs::of(exec, plan)).transpose()?.flatten();

    if is_schedule {
        let stopped = || exec.eval.cancel.check().is_err();
        let ids = dated.as_ref().map(|it| &it.ids);
        exec.snapshot.visit_former_values::<SqlError>(ids, &stopped, &mut |leg| {
            if condition.as_ref().map_or(Ok(true), |it| it.holds(&legs::leg_row(leg, None)))? {
                writer.cover_cancelled(leg);
            }
            Ok(())
        })?;
        exec.eval.cancel.check()?;
    }

    let Some(condition) = condition else { return Ok(SelectedDates::default()) };
    let spares_ferries = names().any(|it| it == "service_type");
    let mut dates = SelectedDates { spares_ferries, ..SelectedDates::default() };
    match dated {
        Some(dated) => dated.add_dates(exec, &condition, utc, &mut dates)?,
        None => add_all_dates(exec, relation, &condition, used, &mut dates)?,
    }
    for (carrier, day) in &dates.omitted.days {
        writer.omit(*carrier, *day);
    }
    dates.protected.iter().for_each(|carrier| writer.omit_ferries(*carrier));
    Ok(dates)
}

/// Passes the days of the legs of `flights` that `condition` omits to `writer`.
fn omit_days(
    exec: &ExecContext,
    condition: &Evaluator,
    flights: BTreeSet<FlightId>,
    writer: &mut SsimWriter,
) -> Result<()> {
    for flight in flights {
        exec.eval.cancel.check()?;
        for row in exec.snapshot.legs_of_flight(flight)? {
            if !condition.holds(&legs::leg_row(&row.leg, None))? {
                writer.omit(flight.carrier, row.leg.designator.day_of_origin);
            }
        }
    }
    Ok(())
}

/// Returns the notice for a file whose periods may include omitted legs.
pub(super) fn incomplete_period() -> TypedNotice {
    let detail = "A remark in the carrier record protects them when Rotabase imports the file. \
                  Another system may cancel them.";
    let error = error!(
        SUCCESSFUL_COMPLETION,
        "the file's period may include legs that the condition omits"
    )
    .with_detail(detail)
    .with_hint("For another system, export whole days of origin in local time.");
    TypedNotice::new(error, Some(NoticeCause::IncompletePeriod))
}

/// The days of origin to which a condition limits an export, and the legs that have or ever had one of them.
struct DatedLegs {
    days: Days,
    ids: BTreeSet<LegId>,
}

impl DatedLegs {
    /// Returns `None` if `plan` can select legs of any date, or of dates with too many legs.
    fn of(exec: &ExecContext, plan: &Plan) -> Result<Option<Self>> {
        let mut scans = Vec::new();
        walk::each_plan(plan, &mut |node| scans.extend(ScanRestrictions::of(node, exec)));
        let [scan] = &*scans else { return Ok(None) };

        let days = match scan.days("day_of_origin") {
            Days::ALL => scan.days("departure_time").widened(ORIGIN_DISTANCE_DAYS),
            days => days,
        };
        if days == Days::ALL {
            return Ok(None);
        }

        let stopped = || exec.eval.cancel.check().is_err();
        let ids = exec.snapshot.legs_ever_on(&[], days, DATED_LEGS_MAX, &stopped)?;
        Ok(ids.map(|ids| Self { days, ids }))
    }

    /// Adds the dates of these legs, and of those other legs that affect a file in UTC.
    fn add_dates(
        self,
        exec: &ExecContext,
        condition: &Evaluator,
        utc: bool,
        dates: &mut SelectedDates,
    ) -> Result<()> {
        for ids in Vec::from_iter(self.ids).chunks(SCAN_ROWS) {
            dates.add_legs(exec, condition, ids)?;
        }
        if !utc {
            return Ok(());
        }

        let (carriers, departures): (BTreeSet<Carrier>, BTreeSet<Days>) =
            dates.selected.utc_departures.iter().copied().unzip();
        for date in departures {
            exec.snapshot
                .visit_departures(date.times(), &mut |ids| dates.add_legs(exec, condition, ids))?;
        }

        // The file lists its complete days as soon as it omits any leg of the carrier.
        for carrier in carriers {
            let other = exec.snapshot.day_outside(carrier, self.days)?;
            dates.omitted.days.extend(other.map(|day| (carrier, day)));
        }
        Ok(())
    }
}

/// Scans all legs. `used` has the columns of `condition`.
fn add_all_dates(
    exec: &ExecContext,
    relation: &dyn Relation,
    condition: &Evaluator,
    mut used: BTreeSet<usize>,
    dates: &mut SelectedDates,
) -> Result<()> {
    let names = Target::Legs.columns();
    let position = |name| names.iter().position(|it| *it == name).expect("a column of legs");
    let (dating, service_type) = (COLUMNS.map(position), position("service_type"));
    used.extend(dating.into_iter().chain(dates.spares_ferries.then_some(legs::ID)));
    let columns = Vec::from_iter(used);
    let mut scan = relation.scan(exec, &AccessPath::Full, &columns)?;

    let mut row = vec![Datum::Null; relation.schema().columns.len()];
    let mut batch = Vec::new();
    let mut has_more = true;
    while has_more {
        exec.eval.cancel.check()?;
        batch.clear();
        has_more = scan.next(SCAN_ROWS, &mut batch)?;

        for values in batch.chunks_exact(columns.len()) {
            for (column, value) in columns.iter().zip(values) {
                row[*column].clone_from(value);
            }
            let is_selected = condition.holds(&row)?;
            if let (Datum::Text(service), Datum::Uuid(id)) = (&row[service_type], &row[legs::ID])
                && !is_selected
                && &**service == "P"
                && let Some(stored) = exec.snapshot.leg(LegId(*id))?
                && dates.spare_ferry(exec, &stored.leg)?
            {
                continue;
            }

            let side = if is_selected { &mut dates.selected } else { &mut dates.omitted };
            side.add(dating.map(|column| &row[column]))?;
        }
    }
    Ok(())
}

impl LegDates {
    /// Adds a leg, given its [`COLUMNS`].
    fn add(&mut self, values: [&Datum; 3]) -> Result<()> {
        let malformed = || SqlError::internal("a leg lacks its carrier or its dates");
        let [Datum::Text(carrier), Datum::Date(day), Datum::TimestampTz(departure)] = values else {
            return Err(malformed());
        };
        let carrier = carrier.parse().map_err(|_| malformed())?;

        self.insert(carrier, DayOfOrigin(*day), UtcTime(*departure));
        Ok(())
    }

    fn insert(&mut self, carrier: Carrier, day: DayOfOrigin, departure: UtcTime) {
        self.days.insert((carrier, day));
        self.utc_departures.insert((carrier, Days::between(departure, departure)));
    }
}
