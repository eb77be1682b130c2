//! Reads the view `planning_closures`, and replaces it with one that has other rows.

use rotabase_database::internal::session::Session;
use rotabase_engine::schedule::{AircraftType, AirportCode, Registration};
use rotabase_queries::error::{SqlState, bail, error};
use rotabase_queries::types::functions::quote_literal;
use serde::Deserialize;

use crate::changes::{Applied, Transaction, preview_or_save, stale};
use crate::error::{Result, SqlResult};
use crate::format::checksum;
use crate::sessions::{AuthenticatedRequest, ask, bound, fetch};

/// The maximum number of closures that the page shows and stores.
pub(super) const ROWS_MAX: usize = 2_000;

/// The name and the columns of the view.
const SIGNATURE: &str = "planning_closures(airport, closes, opens, aircraft_type, registration)";

/// Creates the rule that reports the breaches. The manual has the same text.
const HOUSE_RULE: &str = include_str!("house_rule.sql");

/// Lets only one of several concurrent saves commit, on any nodes. Two replacements of a view would both succeed, and
/// a cluster has no advisory locks. A transaction does fail if another one has recreated a view that it drops.
/// Recreating `planning_closures` itself would lose its owner and its comments.
const GUARD: &str = "DROP VIEW IF EXISTS console_closures_guard;
    CREATE OR REPLACE VIEW console_closures_guard AS
    SELECT 'The console recreates this view to detect concurrent saves of closures.' AS purpose";

/// A row of the view, with an empty string for NULL. The times have the form `23:00`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(default)]
pub(super) struct Closure {
    pub(super) airport: String,
    pub(super) closes: String,
    pub(super) opens: String,
    pub(super) aircraft_type: String,
    pub(super) registration: String,
}

impl Closure {
    /// Returns the value that identifies the row in an address. It begins with the row's [subject](Self::subject).
    pub(super) fn key(&self) -> String {
        self.subject() + &checksum(self)
    }

    /// Returns a checksum of everything but the hours of a curfew.
    pub(super) fn subject(&self) -> String {
        checksum(&(&self.airport, self.is_curfew(), &self.aircraft_type, &self.registration))
    }

    pub(super) fn is_curfew(&self) -> bool {
        !self.closes.is_empty() || !self.opens.is_empty()
    }

    /// Converts a user's input to a row. Rejects the rows that would make planning fail.
    pub(super) fn checked(&self) -> SqlResult<Self> {
        let closure = Self {
            airport: code::<AirportCode>(&self.airport, "an airport code such as FRA")?,
            closes: clock(&self.closes)?,
            opens: clock(&self.opens)?,
            aircraft_type: code::<AircraftType>(&self.aircraft_type, "a type such as 320")?,
            registration: code::<Registration>(&self.registration, "one registration")?,
        };

        let (message, hint) = if closure.airport.is_empty() {
            ("a closure needs an airport", "Enter its code, such as FRA.")
        } else if closure.closes.is_empty() != closure.opens.is_empty() {
            ("a curfew needs both times", "Enter the other time, or clear both for a ban.")
        } else if closure.is_curfew() && closure.closes == closure.opens {
            ("a curfew needs two different times", "To close the airport all day, clear both.")
        } else if closure.is_curfew() && !closure.registration.is_empty() {
            ("a curfew cannot apply to a single aircraft", "Enter its type instead.")
        } else {
            return Ok(closure);
        };
        Err(error!(INVALID_PARAMETER_VALUE, "{message}").with_hint(hint))
    }

    fn as_sql(&self) -> String {
        let value = |ty: &str, text: &str| match text {
            "" => format!("NULL::{ty}"),
            text => format!("{ty} {}", quote_literal(text)),
        };
        let values = [
            value("text", &self.airport),
            value("time", &self.closes),
            value("time", &self.opens),
            value("text", &self.aircraft_type),
            value("text", &self.registration),
        ];
        format!("({})", values.join(", "))
    }
}

/// Returns the input in capitals, if it is empty or a valid `T`.
fn code<T: std::str::FromStr>(input: &str, expected: &str) -> SqlResult<String> {
    let code = input.trim().to_uppercase();
    if !code.is_empty() && code.parse::<T>().is_err() {
        bail!(INVALID_TEXT_REPRESENTATION, "\"{}\" is not {expected}", input.trim());
    }
    Ok(code)
}

/// Converts a time of day such as `5:00`, `0500` or `24:00` to the form `05:00`. Empty input stays empty.
fn clock(input: &str) -> SqlResult<String> {
    let input = input.trim();
    if input.is_empty() {
        return Ok(String::new());
    }

    let parts = input.split_once([':', '.']).or_else(|| input.split_at_checked(2));
    let number = |text: &str| text.parse::<u8>().ok();
    match parts.map(|(hours, minutes)| (number(hours), number(minutes), minutes.len())) {
        Some((Some(24), Some(0), 2)) => Ok("00:00".to_owned()),
        Some((Some(hours @ ..24), Some(minutes @ ..60), 2)) => {
            Ok(format!("{hours:02}:{minutes:02}"))
        }
        _ => Err(error!(INVALID_DATETIME_FORMAT, "\"{input}\" is not a time of day")
            .with_hint("Enter the airport's local time, such as 23:00.")),
    }
}

/// The stored view. A database without one has no rows.
pub(super) struct Closures {
    /// The rows in ascending order. More than [`ROWS_MAX`] mean that the view has further ones.
    pub(super) rows: Vec<Closure>,
    /// A checksum of the view's definition.
    pub(super) version: String,
    /// Whether replacing the view loses nothing, because it has the definition that the console gives these rows.
    pub(super) is_editable: bool,
}

impl Closures {
    pub(super) async fn read(session: &mut Session) -> SqlResult<Self> {
        const DEFINITION: &str = "SELECT definition FROM pg_views
            WHERE schemaname = 'public' AND viewname = 'planning_closures'";
        const ROWS: &str = "SELECT airport, closes::time, opens::time, aircraft_type, registration
            FROM public.planning_closures LIMIT $1";
        let definition: Option<String> = fetch(session, DEFINITION, &[]).await?.pop();
        let version = checksum(&definition);
        let Some(definition) = definition else {
            return Ok(Self { rows: Vec::new(), version, is_editable: true });
        };

        let limit = (ROWS_MAX + 1).to_string();
        let mut rows = Vec::new();
        for row in fetch::<[Option<String>; 5]>(session, ROWS, &bound(&[&limit])).await? {
            let [airport, closes, opens, aircraft_type, registration] =
                row.map(Option::unwrap_or_default);
            let [closes, opens] =
                [closes, opens].map(|it| it.strip_suffix(":00").unwrap_or(&it).to_owned());
            rows.push(Closure { airport, closes, opens, aircraft_type, registration });
        }
        rows.sort();

        let is_editable = consists_of(&definition, &query(&rows));
        Ok(Self { rows, version, is_editable })
    }
}

/// Returns whether the view's definition has nothing but `query`. The server encloses a query in a SELECT that names
/// the columns, and does so again when it restores a dump.
fn consists_of(definition: &str, query: &str) -> bool {
    let [definition, query, suffix] = [definition, query, &format!("){SIGNATURE}")]
        .map(|it| it.split_whitespace().collect::<String>());
    let mut layers = std::iter::successors(definition.strip_suffix(';'), |it| {
        it.strip_prefix("SELECT*FROM(")?.strip_suffix(&suffix)
    });
    layers.any(|it| it == query)
}

/// Returns the query of a view with these rows.
fn query(rows: &[Closure]) -> String {
    if rows.is_empty() {
        return format!("SELECT * FROM (VALUES {}) none WHERE false", Closure::default().as_sql());
    }
    format!("VALUES {}", rows.iter().map(Closure::as_sql).collect::<Vec<_>>().join(",\n  "))
}

/// Removes the row with the key `removed` and adds `added`. Fails unless the view still has the version `seen`.
pub(super) async fn change(
    request: &AuthenticatedRequest,
    seen: String,
    removed: String,
    added: Option<Closure>,
) -> Result<()> {
    // The version must be read after the guard, not from an earlier snapshot. The transaction locks no rows.
    let transaction = Transaction::unconditional("BEGIN ISOLATION LEVEL READ COMMITTED");
    let saved = preview_or_save(request, transaction, move |session| {
        Box::pin(async move {
            session.run_text(GUARD, &[], 0).await?;
            let Closures { mut rows, version, is_editable } = Closures::read(session).await?;
            if version != seen || !is_editable {
                return Err(stale("the list of closures"));
            }

            rows.retain(|it| it.key() != removed);
            if let Some(added) = added {
                check_addition(session, &rows, &added).await?;
                rows.push(added);
                rows.sort();
            }
            write(session, &rows).await.map(|()| Applied::new((), None))
        })
    });
    saved.await.map(drop).map_err(|failure| match failure.error.state {
        SqlState::SERIALIZATION_FAILURE => stale("the list of closures").into(),
        _ => failure,
    })
}

async fn check_addition(session: &mut Session, rows: &[Closure], added: &Closure) -> SqlResult<()> {
    const ZONES: &str = "SELECT time_zone FROM airports WHERE code = $1
        UNION ALL SELECT time_zone FROM known_airports WHERE code = $1";
    if rows.contains(added) {
        bail!(UNIQUE_VIOLATION, "this closure already exists");
    }
    if rows.len() >= ROWS_MAX {
        return Err(error!(PROGRAM_LIMIT_EXCEEDED, "this page stores at most {ROWS_MAX} closures")
            .with_hint("Ban a type instead of each of its aircraft."));
    }

    let airport = &added.airport;
    let zones: Vec<Option<String>> = fetch(session, ZONES, &bound(&[airport])).await?;
    if zones.is_empty() {
        return Err(error!(INVALID_PARAMETER_VALUE, "airport {airport} is unknown")
            .with_hint("Check the code, or first add it under \"Airports\"."));
    }
    if added.is_curfew() && zones.iter().all(Option::is_none) {
        return Err(error!(INVALID_PARAMETER_VALUE, "airport {airport} has no time zone")
            .with_hint("A curfew is in local time. First enter the zone under \"Airports\"."));
    }
    Ok(())
}

/// Replaces the view, and creates the house rule unless a view has its name.
async fn write(session: &mut Session, rows: &[Closure]) -> SqlResult<()> {
    const RULE: &str =
        "SELECT 1 FROM pg_views WHERE schemaname = 'public' AND viewname = 'house_rule_closures'";
    let mut statements = format!(
        "CREATE OR REPLACE VIEW {SIGNATURE} AS {}; GRANT SELECT ON planning_closures TO PUBLIC;",
        query(rows)
    );
    if ask(session, RULE, &[]).await?.rows.is_empty() {
        statements.push_str(HOUSE_RULE);
        statements.push_str("GRANT SELECT ON house_rule_closures TO PUBLIC;");
    }
    session.run_text(&statements, &[], 0).await.map(drop)
}
