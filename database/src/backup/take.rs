//! Takes a copy of a running database: follows a node as a read replica does, and adds what comes.

use std::time::Duration;

use rotabase_backup::{CopyWriter, Location, Saved};
use rotabase_engine::position::Positions;
use rotabase_queries::error::{Result, SqlError, SqlState};
use tokio::time::Instant;

use super::error::copy_error;
use super::source::Source;
use crate::replica::{BACKED_UP, Hello, INSTANT_BARRIER, Message, UpstreamError};

/// How far a copy that goes on may be behind: what is new is written so often.
pub const FOLLOW_INTERVAL: Duration = Duration::from_secs(2);

/// How often one that goes on says how far it is.
const REPORT_INTERVAL: Duration = Duration::from_secs(600);

/// How long nothing may come until the connection is given up: heartbeats do.
const PATIENCE: Duration = Duration::from_secs(10);

/// The pause before a node that was lost is asked again.
const PAUSE: Duration = Duration::from_secs(1);

/// Why nothing more comes.
enum Ended {
    /// The node, or the way to it.
    Source(UpstreamError),
    /// It will not get better by itself.
    Other(SqlError),
}

impl From<UpstreamError> for Ended {
    fn from(error: UpstreamError) -> Self {
        Self::Source(error)
    }
}

impl From<rotabase_backup::CopyError> for Ended {
    fn from(error: rotabase_backup::CopyError) -> Self {
        Self::Other(copy_error(error))
    }
}

impl From<Ended> for SqlError {
    fn from(ended: Ended) -> Self {
        match ended {
            Ended::Source(error) => {
                let message = format!("could not follow the node: {error}");
                Self::new(SqlState::CANNOT_CONNECT_NOW, message)
            }
            Ended::Other(error) => error,
        }
    }
}

/// Copies what a database has that the copy lacks. With `follows` it goes on, and connects again when the node is lost.
pub async fn take(
    source: &Source,
    place: &Location,
    follows: bool,
    mut report: impl FnMut(&Saved),
) -> Result<()> {
    let mut writer = None;
    loop {
        let error = match follow(source, place, &mut writer, follows, &mut report).await {
            Ok(()) => return Ok(()),
            Err(Ended::Source(error)) if follows && writer.is_some() => error,
            Err(ended) => return Err(ended.into()),
        };
        tracing::warn!(%error, "the node is lost");
        tokio::time::sleep(PAUSE).await;
    }
}

async fn follow(
    source: &Source,
    place: &Location,
    writer: &mut Option<CopyWriter>,
    follows: bool,
    report: &mut impl FnMut(&Saved),
) -> std::result::Result<(), Ended> {
    let hello = introduce(source).await?;
    let writer = match writer {
        Some(writer) => writer,
        none => none.insert(open(place, &hello).await?),
    };
    let (upstream, asking) = (source.connect().await?, source.connect().await?);
    let mut messages = upstream.entries(&writer.resume()).await?;
    let (mut saved_at, mut reported_at) = (None::<Instant>, None::<Instant>);
    let mut catalog = None;
    // A moment, and what there was by then: all of it has to be here before that is said.
    let mut wanted: Option<(i64, Positions)> = None;
    loop {
        for message in messages.next(PATIENCE).await? {
            match message {
                Message::Row(shard, row) => writer.push(shard, &[row]).await?,
                Message::Catalog(text) => catalog = Some(text),
                Message::Hello(now) if now.cluster != hello.cluster => {
                    let message = "the node belongs to another database now";
                    return Err(Ended::Other(SqlError::new(SqlState::CANNOT_CONNECT_NOW, message)));
                }
                Message::Hello(_) => {}
                Message::Heartbeat(at, _) => {
                    if let Some(text) = catalog.take() {
                        writer.push_catalog(at, &String::from_utf8_lossy(&text));
                    }
                    if saved_at.is_some_and(|saved| saved.elapsed() < FOLLOW_INTERVAL) {
                        continue;
                    }
                    let (at, positions) = match wanted.take() {
                        Some(wanted) => wanted,
                        None => (at, asking.barrier(INSTANT_BARRIER).await?),
                    };
                    if !writer.positions().covers(&positions) {
                        wanted = Some((at, positions));
                        continue;
                    }
                    let saved = writer.save(at).await?;
                    // Whoever watches it asks the node. One of an earlier version does not know of it.
                    let _ = asking.barrier(BACKED_UP).await;
                    saved_at = Some(Instant::now());
                    if reported_at.is_none_or(|reported| reported.elapsed() >= REPORT_INTERVAL) {
                        reported_at = saved_at;
                        report(&saved);
                    }
                    if !follows {
                        return Ok(());
                    }
                }
            }
        }
    }
}

/// What a node says of itself first.
async fn introduce(source: &Source) -> std::result::Result<Hello, UpstreamError> {
    let upstream = source.connect().await?;
    let mut messages = upstream.entries(&Positions::default()).await?;
    match messages.next(PATIENCE).await?.into_iter().next() {
        Some(Message::Hello(hello)) => Ok(hello),
        _ => Err(UpstreamError::Malformed("hello")),
    }
}

async fn open(place: &Location, hello: &Hello) -> std::result::Result<CopyWriter, Ended> {
    let opened =
        CopyWriter::open(place.clone(), &hello.cluster, hello.shards, &hello.origins).await;
    opened.map_err(|error| {
        let is_foreign = matches!(error, rotabase_backup::CopyError::Foreign { .. });
        let error = copy_error(error);
        Ended::Other(if is_foreign {
            error.with_hint("Give each database a place of its own.")
        } else {
            error
        })
    })
}
