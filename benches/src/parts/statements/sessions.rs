//! The sessions on the compared systems, and the untimed changes that keep their data equal.

use std::fmt;

use super::compare;
use crate::connection::{Connection, Response};
use crate::entries::Step;
use crate::placeholders::{self, Parameters};
use crate::systems::loaded_season::LoadedSeason;

/// Waits until Rotabase's projections contain all earlier writes. It finds no row, so it warms no cache for a read.
pub(super) const CATCH_UP: &str =
    "SELECT 1 FROM legs WHERE id = '00000000-0000-0000-0000-000000000000'";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum System {
    Rotabase,
    Postgres,
    /// PostgreSQL with violation triggers, which runs only writes.
    WithTriggers,
    /// The Rotabase server that `--baseline` names.
    Baseline,
}

impl fmt::Display for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Rotabase => "Rotabase",
            Self::Postgres => "PostgreSQL",
            Self::WithTriggers => "PostgreSQL with violation triggers",
            Self::Baseline => "the baseline",
        })
    }
}

/// One session per system. The first is Rotabase's, with whose responses the others must agree.
pub(super) struct Sessions<'a>(pub(super) Vec<(System, &'a Connection)>);

impl<'a> Sessions<'a> {
    pub(super) fn for_reads(season: &'a LoadedSeason, baseline: Option<&'a Connection>) -> Self {
        let mut sessions =
            vec![(System::Rotabase, &season.rotabase), (System::Postgres, &season.postgres)];
        sessions.extend(baseline.map(|session| (System::Baseline, session)));
        Self(sessions)
    }

    pub(super) fn for_writes(season: &'a LoadedSeason, baseline: Option<&'a Connection>) -> Self {
        let mut sessions = Self::for_reads(season, baseline);
        sessions.0.push((System::WithTriggers, &season.with_triggers));
        sessions
    }

    pub(super) fn connections(&self) -> impl Iterator<Item = &'a Connection> {
        self.0.iter().map(|(_, session)| *session)
    }

    /// Runs statements on all systems, compares the responses, and waits until the changes are readable.
    pub(super) fn change(&self, steps: &[Step], values: &Parameters) -> Result<(), String> {
        let mut expected: Option<Vec<Response>> = None;
        for (system, session) in &self.0 {
            let statements = expand(session, steps, values, placeholders::fill)?;
            let (responses, _) =
                session.timed(&statements).map_err(|error| format!("{system} returned {error}"))?;
            session.query(CATCH_UP);

            match &expected {
                Some(ours) => {
                    let statements = statements.iter().map(String::as_str);
                    compare::sequences(statements, None, *system, [ours, &responses])?;
                }
                None => expected = Some(responses),
            }
        }
        Ok(())
    }
}

/// Repeats the groups of `steps`, and combines each statement with its values. Each system selects the rows of a group
/// itself, because it has its own ids and times of changes.
pub(super) fn expand<T>(
    session: &Connection,
    steps: &[Step],
    values: &Parameters,
    combine: fn(&str, &Parameters) -> Result<T, String>,
) -> Result<Vec<T>, String> {
    let mut statements = Vec::new();
    for step in steps {
        match step {
            Step::Once(template) => statements.push(combine(template, values)?),
            Step::ForEach { query, body } => {
                let (responses, _) = session.timed(&[placeholders::fill(query, values)?])?;
                if responses[0].rows.is_empty() {
                    return Err(format!("@for-each has no rows, in: {query}"));
                }

                for row in placeholders::parameters(&responses[0]) {
                    let values: Parameters = values.clone().into_iter().chain(row).collect();
                    for template in body {
                        statements.push(combine(template, &values)?);
                    }
                }
            }
        }
    }
    Ok(statements)
}
