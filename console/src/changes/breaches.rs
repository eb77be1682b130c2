//! Groups the breaches of house rules by flight, and compares those of two states of the schedule.
//!
//! A comparison covers each whole rule, because an edit can put other legs in breach.

use std::collections::BTreeMap;
use std::time::Instant;

use rotabase_database::internal::HouseRule;
use rotabase_database::internal::session::inspection::Side;
use rotabase_database::internal::session::{Session, offload};
use serde::Serialize;

use super::house_rules::{
    Breach, RuleCheck, SHORT_BUDGET, UncheckedRule, check, check_all, next_deadline,
};
use crate::error::Result;
use crate::format::{blank_if_none, time};
use crate::sessions::{AuthenticatedRequest, settings};

/// The maximum number of flights that a comparison lists for each rule and direction.
const LISTED_MAX: usize = 20;

/// The breaches of one rule by one flight. Those without a leg form one series per message.
#[derive(Serialize)]
pub(crate) struct BreachSeries {
    pub(crate) rule: String,
    #[serde(serialize_with = "blank_if_none")]
    pub(crate) flight: Option<String>,
    /// The leg of the first breach.
    #[serde(serialize_with = "blank_if_none")]
    pub(crate) leg: Option<String>,
    /// The message of the first breach.
    #[serde(serialize_with = "blank_if_none")]
    pub(crate) message: Option<String>,
    pub(crate) has_other_messages: bool,
    #[serde(serialize_with = "blank_if_none")]
    pub(crate) first_day: Option<String>,
    #[serde(serialize_with = "blank_if_none")]
    pub(crate) last_day: Option<String>,
    /// The weekdays of the breaches, with Monday as the lowest bit.
    #[serde(skip)]
    pub(crate) weekdays: u8,
    pub(crate) count: usize,
}

impl BreachSeries {
    /// Groups breaches of a rule, in the order of their flights.
    pub(crate) fn group<'b>(rule: &str, breaches: impl Iterator<Item = &'b Breach>) -> Vec<Self> {
        let mut groups: BTreeMap<_, Vec<&Breach>> = BTreeMap::new();
        for breach in breaches {
            let message = if breach.flight.is_none() { breach.message.as_ref() } else { None };
            groups.entry((&breach.flight, message)).or_default().push(breach);
        }
        groups.values().filter_map(|group| Self::of(rule, group)).collect()
    }

    pub(crate) fn of(rule: &str, breaches: &[&Breach]) -> Option<Self> {
        let first = breaches.iter().min_by_key(|it| (&it.day, &it.message))?;
        let days = breaches.iter().filter_map(|it| it.day.as_deref());
        Some(Self {
            rule: rule.to_owned(),
            flight: first.flight.clone(),
            leg: first.leg.clone(),
            message: first.message.clone(),
            has_other_messages: breaches.iter().any(|it| it.message != first.message),
            first_day: first.day.clone(),
            last_day: breaches.iter().map(|it| &it.day).max()?.clone(),
            weekdays: days.fold(0, |all, day| all | time::weekday_bit(day)),
            count: breaches.len(),
        })
    }
}

/// The exact number of some breaches, and their first series.
#[derive(Default, Serialize)]
pub(crate) struct BreachList {
    pub(crate) count: usize,
    pub(crate) series: Vec<BreachSeries>,
}

impl BreachList {
    /// Adds the breaches that `check` has and `other` lacks. A leg and a message identify a breach.
    fn add_surplus(&mut self, check: &RuleCheck, other: &[Breach]) {
        let mut unmatched: BTreeMap<_, usize> = BTreeMap::new();
        for breach in other {
            *unmatched.entry((&breach.leg, &breach.message)).or_default() += 1;
        }

        let mut surplus = Vec::new();
        for breach in &check.breaches {
            match unmatched.get_mut(&(&breach.leg, &breach.message)) {
                Some(count) if *count > 0 => *count -= 1,
                _ => surplus.push(breach),
            }
        }

        self.count += surplus.len();
        let series = BreachSeries::group(&check.rule.name, surplus.into_iter());
        self.series.extend(series.into_iter().take(LISTED_MAX));
    }
}

/// The breaches that a change or a scenario adds and ends.
#[derive(Default, Serialize)]
pub(crate) struct BreachChanges {
    pub(crate) added: BreachList,
    pub(crate) ended: BreachList,
    /// The number of breaches of the compared rules afterwards, including the added ones.
    pub(crate) total: usize,
    /// The names of the rules that were compared.
    pub(crate) checked: Vec<String>,
    pub(crate) unchecked: Vec<UncheckedRule>,
}

impl BreachChanges {
    /// Compares the two states of the open transaction, which the caller must roll back afterwards.
    pub(super) async fn of_transaction(session: &mut Session) -> Self {
        let rules = HouseRule::all(session);
        let end = Instant::now() + SHORT_BUDGET;

        let mut changes = Self::default();
        for (index, rule) in rules.iter().enumerate() {
            let deadline = next_deadline(end, rules.len() - index);
            let before = check(session, rule, Side::Before, deadline).await;
            if let Some(unchecked) = before.unchecked {
                changes.unchecked.push(unchecked);
                continue;
            }

            let after = check(session, rule, Side::After, deadline).await;
            changes.compare(&before, &after);
        }
        changes
    }

    /// Compares the request's scenario with the plan.
    pub(crate) async fn of_scenario(request: &AuthenticatedRequest) -> Result<Self> {
        let in_plan = request.within(None);
        let (plan, scenario) = tokio::try_join!(
            check_all(&in_plan, settings(), SHORT_BUDGET),
            check_all(request, settings(), SHORT_BUDGET)
        )?;

        let mut changes = Self::default();
        for after in &scenario.value {
            match plan.value.iter().find(|it| it.rule.name == after.rule.name) {
                Some(before) => changes.compare(before, after),
                None => changes.unchecked.push(UncheckedRule {
                    rule: after.rule.name.clone(),
                    reason: "it was created or dropped during the check".to_owned(),
                    has_timed_out: false,
                }),
            }
        }
        Ok(changes)
    }

    fn compare(&mut self, before: &RuleCheck, after: &RuleCheck) {
        if let Some(unchecked) = before.unchecked.as_ref().or(after.unchecked.as_ref()) {
            self.unchecked.push(unchecked.clone());
            return;
        }

        self.total += after.breaches.len();
        self.checked.push(after.rule.name.clone());
        offload::run_if_large(before.breaches.len() + after.breaches.len(), || {
            self.added.add_surplus(after, &before.breaches);
            self.ended.add_surplus(before, &after.breaches);
        });
    }
}
