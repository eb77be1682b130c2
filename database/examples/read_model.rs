//! A read model that counts the events of each type, and keeps the counts in a file.
//!
//! `cargo run --example read_model DIRECTORY FILE` runs until it is interrupted.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fs::{self, File};
use std::path::PathBuf;

use rotabase_database::{Database, Error, Event, ReadModel, Result};

/// The path of a JSON file with a token and the counts.
struct Counts(PathBuf);

impl Counts {
    fn read(&self) -> Result<(Option<String>, BTreeMap<String, u64>)> {
        if !self.0.try_exists()? {
            return Ok((None, BTreeMap::new()));
        }
        Ok(serde_json::from_slice(&fs::read(&self.0)?)?)
    }
}

impl ReadModel for Counts {
    type Error = Error;

    async fn position(&mut self) -> Result<Option<String>> {
        Ok(self.read()?.0)
    }

    async fn apply(
        &mut self,
        events: &[Event],
        position: &str,
        previous: Option<&str>,
    ) -> Result<()> {
        // The lock excludes other feeders until the function returns.
        let lock = File::create(self.0.with_added_extension("lock"))?;
        lock.lock()?;
        let (stored, mut counts) = self.read()?;
        if stored.as_deref() != previous {
            return Ok(());
        }

        for event in events {
            *counts.entry(event.event_type.clone()).or_default() += 1;
        }

        // The rename stores the counts and the token together.
        let draft = self.0.with_added_extension("new");
        fs::write(&draft, serde_json::to_vec(&(position, counts))?)?;
        File::open(&draft)?.sync_all()?;
        Ok(fs::rename(draft, &self.0)?)
    }
}

pub(crate) async fn count_events(db: &Database, file: PathBuf) -> Result<Infallible> {
    db.project(&mut Counts(file)).await
}

#[tokio::main]
async fn main() -> Result<Infallible> {
    let argument = |number| std::env::args().nth(number).expect("arguments: DIRECTORY FILE");
    let db = Database::open(argument(1)).await?;
    count_events(&db, argument(2).into()).await
}
