//! The validation queries, and the comparison of each replica's rows with the primary's.

use rotabase_database::unstable::ClientStatement;
use rotabase_queries::error::{Result, error};

use crate::backup::Client;
use crate::cli::workload::connect;

/// The views that the requests list in turn.
pub(super) const VIEWS: [&str; 3] =
    ["continuity_violations", "ground_time_violations", "designator_violations"];

/// The sorted rows of each view on the primary.
pub(super) struct Expected([Vec<String>; 3]);

impl Expected {
    pub(super) async fn read(primary: &Client) -> Result<Self> {
        let mut expected = Self(Default::default());
        for (view, found) in VIEWS.iter().zip(&mut expected.0) {
            *found = rows(primary, view).await?;
        }
        Ok(expected)
    }

    /// Returns the number of rows of each view.
    pub(super) fn counts(&self) -> [usize; 3] {
        self.0.each_ref().map(Vec::len)
    }

    /// Fails unless each connection string leads to a replica with the same rows.
    pub(super) async fn verify(&self, replicas: &[String]) -> Result<()> {
        for conninfo in replicas {
            let client = connect(conninfo, "strong").await?;
            let name = client.conninfo();
            if client.query_integer("SELECT count(*) WHERE pg_is_in_recovery()").await? == 0 {
                return Err(error!(
                    OBJECT_NOT_IN_PREREQUISITE_STATE,
                    "\"{name}\" is not a read replica"
                )
                .with_hint("List servers that were started with --replica-of."));
            }

            for (view, expected) in VIEWS.iter().zip(&self.0) {
                let found = rows(&client, view).await?;
                if found != *expected {
                    let (found, expected) = (found.len(), expected.len());
                    return Err(error!(
                        OBJECT_NOT_IN_PREREQUISITE_STATE,
                        "{view} on \"{name}\" differs from the primary"
                    )
                    .with_detail(format!("It has {found} rows, and the primary had {expected}."))
                    .with_hint("Check the replica's upstream, and stop other writers."));
                }
            }
        }
        Ok(())
    }
}

async fn rows(client: &Client, view: &str) -> Result<Vec<String>> {
    let sql = format!("SELECT row_to_json(v)::text FROM {view} v ORDER BY 1");
    ClientStatement::prepare(client, &sql).await?.texts(client).await
}
