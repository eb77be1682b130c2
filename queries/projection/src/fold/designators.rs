//! Maintains the index of legs by designator. The row of a unique designator holds its leg. The row of a shared
//! designator holds a count, and each of its legs has a violation row.

use rotabase_engine::schedule::{FlightDesignator, LegId};

use super::Fold;
use crate::layout::count::Count;
use crate::layout::key::Key;
use crate::layout::row::{Fields, Sharing, corrupted};
use crate::layout::rows::{Direction, Range, Result, WriteRows};

impl<R: WriteRows> Fold<R> {
    pub(super) fn add_designator(
        &mut self,
        designator: &FlightDesignator,
        leg: LegId,
    ) -> Result<()> {
        let key = Key::designator(designator);
        let sharing = match self.rows.get(&key, Sharing::decode)? {
            None => Sharing::One(leg),
            Some(Sharing::One(other)) => {
                self.put_designator_violation(designator, other);
                self.put_designator_violation(designator, leg);
                Sharing::Many(2)
            }
            Some(Sharing::Many(legs)) => {
                self.put_designator_violation(designator, leg);
                Sharing::Many(legs + 1)
            }
        };
        self.rows.put(key, &sharing.encode());
        Ok(())
    }

    pub(super) fn remove_designator(
        &mut self,
        designator: &FlightDesignator,
        leg: LegId,
    ) -> Result<()> {
        let key = Key::designator(designator);
        match self.rows.get(&key, Sharing::decode)? {
            None | Some(Sharing::One(_)) => self.rows.delete(key),
            Some(Sharing::Many(legs)) => {
                self.delete_designator_violation(designator, leg);
                if legs > 2 {
                    self.rows.put(key, &Sharing::Many(legs - 1).encode());
                    return Ok(());
                }
                let members = Range::prefix(Key::designator_violations(designator));
                let last = self.rows.first(&members, Direction::Forward, |key, _| {
                    Ok(LegId(Fields(&key[16..]).uuid()?))
                })?;
                let last = last.ok_or_else(|| corrupted("the legs of a designator are missing"))?;
                self.delete_designator_violation(designator, last);
                self.rows.put(key, &Sharing::One(last).encode());
            }
        }
        Ok(())
    }

    fn put_designator_violation(&mut self, designator: &FlightDesignator, leg: LegId) {
        self.rows.put(Key::designator_violation(designator, leg), &[]);
        self.count(Count::DesignatorViolations, 1);
    }

    fn delete_designator_violation(&mut self, designator: &FlightDesignator, leg: LegId) {
        self.rows.delete(Key::designator_violation(designator, leg));
        self.count(Count::DesignatorViolations, -1);
    }
}
