//! The bulk fold's violation stage: updates the violations of the turns in the changed rotations.
//! Rotations and legs are processed in key order, so the changes to each table are already sorted.

use super::rotations::order;
use crate::fold::Fold;
use crate::layout::row::RotationLeg;
use crate::layout::rows::{ReadRows, Result};
use crate::rules::short_turn::AirportMinimum;
use crate::rules::turn_rules::TURN_RULES;
use crate::store::batch::Batched;
use crate::store::sorted_changes::SortedChanges;

/// Two consecutive legs.
pub(super) type Pair = (RotationLeg, RotationLeg);

/// A pair of legs, and the minimum ground time of the first leg's arrival airport.
type PairWithMinimum<'p> = (&'p Pair, AirportMinimum);

/// The changes to the table of each of the [`TURN_RULES`].
pub(super) type ViolationChanges = [SortedChanges; TURN_RULES.len()];

impl<B: ReadRows + Sync> Fold<Batched<B>> {
    /// Updates the violations of one rotation for its removed pairs (`ends`) and added pairs (`begins`). Both must be
    /// sorted by first leg.
    pub(super) fn replace_pairs(
        &mut self,
        ends: &[Pair],
        begins: &[Pair],
        violations: &mut ViolationChanges,
    ) -> Result<()> {
        let Some((leg, _)) = ends.first().or(begins.first()) else { return Ok(()) };
        let airplanes = self.checked_airplanes(leg.rotation)?;
        let mut ends = ends.iter().peekable();
        let mut begins = begins.iter().peekable();
        loop {
            let firsts = ends.peek().into_iter().chain(begins.peek());
            let Some((leg, _)) = firsts.min_by_key(|(leg, _)| order(leg)).copied() else {
                return Ok(());
            };
            let is_next = |pair: &&Pair| order(&pair.0) == order(leg);
            let was = self.with_minimum(ends.next_if(is_next))?;
            let is = self.with_minimum(begins.next_if(is_next))?;

            for (rule, run) in TURN_RULES.iter().zip(&mut *violations) {
                let airplanes = rule.airplanes(&airplanes);
                for airplane in airplanes {
                    let check = |((leg, next), airport): PairWithMinimum<'_>| {
                        rule.check(leg, next, || airport, *airplane)
                    };
                    match (was.and_then(check), is.and_then(check)) {
                        // These rows number the legs times the airplanes, and presorted changes cannot spill.
                        (before, after) if airplanes.len() > 1 => {
                            self.replace_violation(before, after)?;
                        }
                        (before, Some(after)) if before != Some(after) => {
                            run.put(&after.key(), &after.encode());
                            self.count(rule.count, i64::from(before.is_none()));
                        }
                        (Some(before), None) => {
                            run.delete(&before.key());
                            self.count(rule.count, -1);
                        }
                        _ => {}
                    }
                }
            }
        }
    }

    /// Looks up the minimum ground time at the arrival airport of the pair's first leg.
    fn with_minimum<'p>(&mut self, pair: Option<&'p Pair>) -> Result<Option<PairWithMinimum<'p>>> {
        pair.map(|pair| Ok((pair, self.minimum_after(&pair.0)?))).transpose()
    }
}
