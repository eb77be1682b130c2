//! Gives the reader of sheets the stored rows with which it compares a file, within the role's privileges.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{
    AggregateId, AircraftType, ChildRow, MaintenancePeriod, Registration, UtcTime,
};
use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::Result;
use rotabase_queries::exec::Cancel;
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::{CopyConflict, CopyFrom, CopyTarget};
use rotabase_sheets::Lookup;
use rotabase_sheets::tables::TableId;

use super::parts::check_privileges;
use crate::state::roles::Privilege;
use crate::state::session::running;
use crate::transaction::StatementContext;

pub(crate) struct SheetLookup {
    snapshot: Snapshot,
    cancel: Cancel,
    readable: Vec<TableId>,
    may_write_periods: bool,
    on_conflict: CopyConflict,
}

impl SheetLookup {
    pub(crate) fn new(
        context: &StatementContext,
        copy: &CopyFrom,
        snapshot: Snapshot,
        statement: &running::StatementGuard,
    ) -> Result<Self> {
        let mut readable = vec![TableId::Legs, TableId::Airplanes, TableId::MaintenancePeriods];
        readable.retain(|it| {
            context.names.check_privilege(Privilege::Select, PUBLIC, it.name()).is_ok()
        });

        let table = context.database.shared().relation(TableId::MaintenancePeriods.name())?;
        let target = CopyTarget::Table { table, columns: Vec::new() };
        let may_write_periods =
            check_privileges(context, &CopyFrom { target, ..copy.clone() }).is_ok();

        let (cancel, on_conflict) = (statement.cancel(), copy.options.on_conflict);
        Ok(Self { snapshot, cancel, readable, may_write_periods, on_conflict })
    }
}

impl Lookup for SheetLookup {
    fn leg_types(&self) -> Result<BTreeSet<AircraftType>> {
        let mut types = BTreeSet::new();
        if self.readable.contains(&TableId::Legs) {
            self.snapshot.visit_departures((UtcTime(i64::MIN), UtcTime(i64::MAX)), &mut |ids| {
                types.extend(
                    self.snapshot.legs(ids)?.into_iter().filter_map(|it| it?.leg.aircraft_type),
                );
                self.cancel.check()
            })?;
        }
        Ok(types)
    }

    fn fleet_types(&self) -> Result<BTreeSet<AircraftType>> {
        let mut types = BTreeSet::new();
        if self.readable.contains(&TableId::Airplanes) {
            for registration in self.snapshot.registrations()? {
                types.extend(self.snapshot.airplane(registration)?.and_then(|it| it.aircraft_type));
            }
        }
        Ok(types)
    }

    fn periods(&self, airplane: Registration) -> Result<Vec<MaintenancePeriod>> {
        let mut periods = Vec::new();
        if self.readable.contains(&TableId::MaintenancePeriods) {
            for row in self.snapshot.children(AggregateId::Airplane(airplane))?.rows() {
                if let ChildRow::Period(period) = row {
                    periods.push(period.clone());
                }
            }
        }
        Ok(periods)
    }

    fn accepts_periods(&self) -> bool {
        self.may_write_periods && self.readable.contains(&TableId::MaintenancePeriods)
    }

    fn matches_periods_by_start(&self) -> bool {
        self.on_conflict != CopyConflict::Refuse
    }
}
