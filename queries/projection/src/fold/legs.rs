//! Applies the events of legs: resolves competing claims (see [`LegRow`]), and maintains the leg rows and their
//! indexes.

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{Leg, LegId};

use super::Fold;
use crate::layout::count::Count;
use crate::layout::key::Key;
use crate::layout::row::{LegOwner, LegRow, RotationLeg};
use crate::layout::rows::{Range, Result, WriteRows};

impl<R: WriteRows> Fold<R> {
    /// Records that `owner` acquired the leg at time `claimed`. The newest claim is visible. One statement can produce
    /// equal timestamps, so the greater owner wins a tie.
    pub(super) fn claim(&mut self, owner: LegOwner, claimed: Timestamp, leg: &Leg) -> Result<()> {
        let claim = LegRow { leg: *leg, owner, claimed, rivals: 0 };
        let Some(shown) = self.leg(leg.id)? else {
            self.put_leg(&claim);
            return self.show(&claim);
        };
        if shown.owner == owner {
            return self.replace(&shown, &LegRow { rivals: shown.rivals, ..claim });
        }
        let again = shown.rivals > 0 && self.rival(leg.id, owner)?.is_some();
        let rivals = shown.rivals + u32::from(!again);
        if (claimed, owner) > (shown.claimed, shown.owner) {
            if again {
                self.rows.delete(Key::rival(leg.id, owner));
            }
            self.put_rival(&shown);
            self.replace(&shown, &LegRow { rivals, ..claim })
        } else {
            self.put_rival(&claim);
            self.put_leg(&LegRow { rivals, ..shown });
            Ok(())
        }
    }

    /// Updates the leg in `owner`'s claim.
    pub(super) fn amend(&mut self, owner: LegOwner, leg: &Leg) -> Result<()> {
        let Some(shown) = self.leg(leg.id)? else { return Ok(()) };
        if shown.owner == owner {
            self.index_former_designator(&shown.leg, Some(leg));
            return self.replace(&shown, &LegRow { leg: *leg, ..shown });
        }
        if shown.rivals > 0
            && let Some(rival) = self.rival(leg.id, owner)?
        {
            self.index_former_designator(&rival.leg, Some(leg));
            self.put_rival(&LegRow { leg: *leg, ..rival });
        }
        Ok(())
    }

    /// Removes `owner`'s claim on a leg. If it was the visible claim, the newest rival takes its place.
    pub(super) fn release(&mut self, owner: LegOwner, id: LegId) -> Result<()> {
        let Some(shown) = self.leg(id)? else { return Ok(()) };
        if shown.owner != owner {
            if shown.rivals > 0
                && let Some(rival) = self.rival(id, owner)?
            {
                self.index_former_designator(&rival.leg, None);
                self.rows.delete(Key::rival(id, owner));
                self.put_leg(&LegRow { rivals: shown.rivals - 1, ..shown });
            }
            return Ok(());
        }
        self.index_former_designator(&shown.leg, None);
        let Some(rival) = self.newest_rival(&shown)? else {
            self.rows.delete(Key::leg(id));
            return self.hide(&shown);
        };
        self.rows.delete(Key::rival(id, rival.owner));
        self.replace(&shown, &LegRow { rivals: shown.rivals - 1, ..rival })
    }

    /// Adds the leg to the index of former designators if its claim ends (`after` is `None`) or changes its designator.
    /// A move to another aggregate also ends a claim and is indexed, because the index must not depend on the order in
    /// which the two aggregates are folded.
    fn index_former_designator(&mut self, before: &Leg, after: Option<&Leg>) {
        if after.is_none_or(|after| after.designator != before.designator) {
            self.rows.put(Key::former_holders(&before.designator).uuid(before.id.0), &[]);
        }
    }

    pub(super) fn leg(&self, id: LegId) -> Result<Option<LegRow>> {
        self.rows.row(&Key::leg(id), LegRow::decode)
    }

    fn rival(&self, id: LegId, owner: LegOwner) -> Result<Option<LegRow>> {
        let key = Key::rival(id, owner);
        self.rows.get(&key, |value| LegRow::decode(&key[..17], value))
    }

    fn newest_rival(&self, shown: &LegRow) -> Result<Option<LegRow>> {
        if shown.rivals == 0 {
            return Ok(None);
        }
        let range = Range::prefix(Key::rivals(shown.leg.id));
        let rivals = self.rows.decode_all(range, |key, value| LegRow::decode(&key[..17], value))?;
        Ok(rivals.into_iter().max_by_key(|rival| (rival.claimed, rival.owner)))
    }

    fn put_leg(&mut self, row: &LegRow) {
        self.value.clear();
        row.encode(&mut self.value);
        self.rows.put(Key::leg(row.leg.id), &self.value);
    }

    pub(super) fn put_rival(&mut self, row: &LegRow) {
        self.value.clear();
        LegRow { rivals: 0, ..*row }.encode(&mut self.value);
        self.rows.put(Key::rival(row.leg.id, row.owner), &self.value);
    }

    /// Replaces the visible row of a leg, and updates the affected indexes and violations.
    fn replace(&mut self, before: &LegRow, after: &LegRow) -> Result<()> {
        self.put_leg(after);
        if before.leg.designator != after.leg.designator {
            self.hide(before)?;
            return self.show(after);
        }
        if before.leg.block.departure() != after.leg.block.departure() {
            self.rows.delete(departure_key(&before.leg));
            self.rows.put(departure_key(&after.leg), &[]);
        }

        let member = |row: &LegRow| row.rotation().map(|it| RotationLeg::of(it, &row.leg));
        if member(before) == member(after) {
            return Ok(());
        }
        if let Some(rotation) = before.rotation().filter(|it| Some(*it) == after.rotation()) {
            return self.retime_in_rotation(rotation, &before.leg, &after.leg);
        }
        if let Some(rotation) = before.rotation() {
            self.leave_rotation(rotation, &before.leg)?;
        }
        if let Some(rotation) = after.rotation() {
            self.enter_rotation(rotation, &after.leg)?;
        }
        Ok(())
    }

    /// Adds a leg to the counts and indexes, and updates the violations.
    fn show(&mut self, row: &LegRow) -> Result<()> {
        self.count(Count::Legs, 1);
        self.count(Count::NamedLegs, Count::named(row.leg.id));
        self.rows.put(departure_key(&row.leg), &[]);
        self.add_designator(&row.leg.designator, row.leg.id)?;
        row.rotation().map_or(Ok(()), |rotation| self.enter_rotation(rotation, &row.leg))
    }

    /// Removes a leg from the counts and indexes, and updates the violations.
    fn hide(&mut self, row: &LegRow) -> Result<()> {
        self.count(Count::Legs, -1);
        self.count(Count::NamedLegs, -Count::named(row.leg.id));
        self.rows.delete(departure_key(&row.leg));
        self.remove_designator(&row.leg.designator, row.leg.id)?;
        row.rotation().map_or(Ok(()), |rotation| self.leave_rotation(rotation, &row.leg))
    }
}

fn departure_key(leg: &Leg) -> Key {
    Key::departure(leg.designator.departure_airport, leg.block.departure(), leg.id)
}
