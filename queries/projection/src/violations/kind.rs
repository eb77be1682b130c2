//! The kinds of violations, which are the rules about turns and three others.

use crate::layout::count::Count;
use crate::layout::key::table;
use crate::rules::turn_rules::TURN_RULES;

/// A kind of violation, and the place where it is stored.
#[derive(Clone, Copy, Debug)]
pub struct Kind {
    /// The value of the column `kind`.
    pub name: &'static str,
    /// The table of its rows.
    pub table: u8,
    /// The counter of its violations.
    pub count: Count,
}

impl Kind {
    pub(crate) const DESIGNATOR: Self =
        Self { name: "designator", table: table::DESIGNATOR, count: Count::DesignatorViolations };
    pub(crate) const AIRPLANE: Self =
        Self { name: "airplane", table: table::AIRPLANE, count: Count::AirplaneViolations };
    pub(crate) const MAINTENANCE: Self = Self {
        name: "maintenance",
        table: table::MAINTENANCE,
        count: Count::MaintenanceViolations,
    };

    /// Returns all kinds, in the order of a scan.
    pub fn all() -> impl DoubleEndedIterator<Item = Self> {
        Self::with_rows().chain([Self::MAINTENANCE])
    }

    /// Returns the kinds whose violations have a row each, which excludes maintenance.
    pub(crate) fn with_rows() -> impl DoubleEndedIterator<Item = Self> {
        Self::of_turns().chain([Self::DESIGNATOR, Self::AIRPLANE])
    }

    /// Returns the kinds whose keys start with a rotation. They also occur between an airplane's rotations.
    pub(crate) fn by_rotation() -> impl Iterator<Item = Self> {
        Self::of_turns().chain([Self::AIRPLANE])
    }

    pub(crate) fn of_turns() -> impl DoubleEndedIterator<Item = Self> {
        TURN_RULES.iter().map(|it| Self { name: it.kind, table: it.table, count: it.count })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_kind_has_its_own_name_table_and_counter() {
        let kinds = Kind::all().count();
        assert_eq!(Kind::all().map(|it| it.name).collect::<BTreeSet<_>>().len(), kinds);
        assert_eq!(Kind::all().map(|it| it.table).collect::<BTreeSet<_>>().len(), kinds);
        assert_eq!(Kind::all().map(|it| it.count.place()).collect::<BTreeSet<_>>().len(), kinds);
        assert!(TURN_RULES.is_sorted(), "list the rules in the order of their tables");

        for Kind { name, table, count } in Kind::all() {
            let is_free = (table::CONTINUITY..table::LEG_HISTORY).contains(&table);
            assert!(is_free && table != table::STEPS, "{name} uses a table of other rows");
            assert_eq!(Count::ALL.get(count.place()), Some(&count));
        }
    }
}
