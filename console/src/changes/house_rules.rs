//! Runs each house rule separately, within a time budget.
//!
//! A rule is another role's query, and may be slow, broken or forbidden. Rules therefore run only in transactions that
//! never commit, and a failure leaves only that rule unchecked.

use std::time::{Duration, Instant};

use rotabase_database::internal::HouseRule;
use rotabase_database::internal::session::Session;
use rotabase_database::internal::session::inspection::Side;
use rotabase_queries::error::{SqlError, SqlState};
use serde::{Deserialize, Serialize};

use crate::error::{HttpError, Result, SqlResult};
use crate::format::grouped;
use crate::sessions::{AuthenticatedRequest, SessionResult, Settings, ask, inspected};

/// The time for all rules while a user waits for a preview or a page.
pub(crate) const SHORT_BUDGET: Duration = Duration::from_secs(1);

/// The time for all rules if they load after the rest of a page.
pub(crate) const LONG_BUDGET: Duration = Duration::from_secs(5);

/// The maximum number of breaches that are read of one rule.
const BREACHES_MAX: usize = 100_000;

/// The number of characters at which a message is cut.
const MESSAGE_CHARACTERS_MAX: usize = 300;

/// A row of a rule. A rule can return NULL in both columns, or an id that no leg has.
#[derive(Deserialize)]
pub(crate) struct Breach {
    pub(crate) leg: Option<String>,
    pub(crate) message: Option<String>,
    /// The leg's flight and route, such as `RB100 FRA–MUC`.
    pub(crate) flight: Option<String>,
    /// The leg's day of origin.
    pub(crate) day: Option<String>,
}

/// A rule whose breaches are not all known.
#[derive(Clone, Serialize)]
pub(crate) struct UncheckedRule {
    pub(crate) rule: String,
    pub(crate) reason: String,
    #[serde(skip)]
    pub(crate) has_timed_out: bool,
}

/// The result of one rule on one state of the schedule.
pub(crate) struct RuleCheck {
    pub(crate) rule: HouseRule,
    pub(crate) breaches: Vec<Breach>,
    pub(crate) unchecked: Option<UncheckedRule>,
}

/// Checks all rules on the request's schedule.
pub(crate) async fn check_all(
    request: &AuthenticatedRequest,
    settings: Settings,
    budget: Duration,
) -> Result<SessionResult<Vec<RuleCheck>>> {
    let permit = request.login.rule_checks.acquire().await;
    let _permit = permit.map_err(|_| HttpError::logged_out())?;
    request.work(settings, move |session| Box::pin(check_in_session(session, budget))).await
}

async fn check_in_session(session: &mut Session, budget: Duration) -> SqlResult<Vec<RuleCheck>> {
    let rules = HouseRule::all(session);
    if rules.is_empty() {
        return Ok(Vec::new());
    }

    // The first read applies the scenario or rebuilds the past, which must not count toward the budget.
    ask(session, "BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY", &[]).await?;
    ask(session, "SELECT 1 FROM legs LIMIT 1", &[]).await?;

    let end = Instant::now() + budget;
    let mut checks = Vec::new();
    for (index, rule) in rules.iter().enumerate() {
        let deadline = next_deadline(end, rules.len() - index);
        checks.push(check(session, rule, Side::After, deadline).await);
    }
    Ok(checks)
}

/// Returns the deadline of the next rule. Each but the last gets half of the time until `end`, so that a slow rule
/// does not leave the later ones unchecked.
pub(super) fn next_deadline(end: Instant, rules_left: usize) -> Instant {
    let now = Instant::now();
    if rules_left > 1 { now + end.saturating_duration_since(now) / 2 } else { end }
}

/// Checks a rule on one state of the open transaction, which the caller must roll back afterwards.
pub(super) async fn check(
    session: &mut Session,
    rule: &HouseRule,
    side: Side,
    deadline: Instant,
) -> RuleCheck {
    let unchecked = |reason: String, has_timed_out: bool| {
        Some(UncheckedRule { rule: rule.name.clone(), reason, has_timed_out })
    };
    let (mut breaches, unchecked) = match read(session, rule, side, deadline).await {
        Ok(rows) if rows.len() > BREACHES_MAX => {
            let reason = format!("it has more than {} breaches", grouped(BREACHES_MAX));
            (rows, unchecked(reason, false))
        }
        Ok(rows) => (rows, None),
        Err(error) if error.state == SqlState::QUERY_CANCELED => {
            (Vec::new(), unchecked("it timed out".to_owned(), true))
        }
        Err(error) => (Vec::new(), unchecked(error.message, false)),
    };

    breaches.truncate(BREACHES_MAX);
    RuleCheck { rule: rule.clone(), breaches, unchecked }
}

async fn read(
    session: &mut Session,
    rule: &HouseRule,
    side: Side,
    deadline: Instant,
) -> SqlResult<Vec<Breach>> {
    // A timeout of zero would mean no limit.
    let timeout = deadline.saturating_duration_since(Instant::now()).as_millis();
    if timeout == 0 {
        return Err(SqlError::new(SqlState::QUERY_CANCELED, "no time is left for the rule"));
    }

    let source = rule.breaches();
    let limit = BREACHES_MAX + 1;
    let select = format!(
        "SELECT leg_id AS leg, left(message, {MESSAGE_CHARACTERS_MAX}) AS message,
            carrier || flight_number || suffix || ' ' || departure_airport || '–'
                || arrival_airport AS flight, day_of_origin AS day
        FROM (SELECT * FROM {source} LIMIT {limit}) breach LEFT JOIN legs ON id = leg_id"
    );

    let begin = format!("SAVEPOINT house_rule; SET LOCAL statement_timeout = {timeout}");
    ask(session, &begin, &[]).await?;
    let rows = inspected(session, side, &select, &[]).await;
    ask(session, "ROLLBACK TO house_rule; RELEASE house_rule", &[]).await?;
    rows
}
