//! `/api/live`: notifies open boards of changes over a WebSocket. All boards share one event subscription, which runs
//! only while a board is connected.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Extension;
use axum::extract::ws::{CloseFrame, Message, WebSocket, close_code};
use axum::extract::{Query, WebSocketUpgrade};
use axum::response::Response;
use parking_lot::Mutex;
use rotabase_database::Database;
use rotabase_database::internal::session::Backend as _;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::{AggregateId, ScenarioId, Schedule};
use serde::Deserialize;
use serde_json::json;
use tokio::sync::broadcast::{self, error::RecvError};

use super::live_scenario::ShownScenario;
use crate::error::{HttpError, Result};
use crate::sessions::AuthenticatedRequest;

/// The maximum number of notifications queued for a board. A board that falls further behind must reload.
const WAITING_MAX: usize = 1000;

/// The maximum number of rotations in a notification. If more changed, boards must reload.
const ROTATIONS_MAX: usize = 1000;

/// The time for which events are collected into one notification.
const GATHERED_FOR: Duration = Duration::from_millis(100);

/// The interval between checks that any board is still connected.
const CHECKED_EVERY: Duration = Duration::from_secs(30);

/// The interval between checks of an idle board's login. It is also checked before each message.
const LOGIN_CHECKED_EVERY: Duration = Duration::from_secs(1);

/// The interval between WebSocket pings. Proxies commonly close a connection after 30 or 60 idle seconds.
const PING_INTERVAL: Duration = Duration::from_secs(15);

/// A notification, with the log positions that it covers.
struct Broadcast {
    note: Notification,
    internal: Positions,
    public: Positions,
}

type Notes = broadcast::Sender<Arc<Broadcast>>;

/// The event subscription that all boards share.
pub(crate) struct Live {
    database: Database,
    followed: Arc<Mutex<Option<Subscription>>>,
}

struct Subscription {
    notes: Notes,
    /// The log positions at which the next notification starts.
    sent: Positions,
}

impl Live {
    pub(crate) fn new(database: Database) -> Self {
        Self { database, followed: Arc::default() }
    }

    /// Returns the public positions that the projections have applied, which every later statement sees.
    pub(crate) fn positions(&self) -> Positions {
        self.database.public_positions(&self.database.projections().positions())
    }

    /// Subscribes to notifications, starting the shared task if necessary. Also returns the positions at which they
    /// start.
    fn listen(&self) -> (broadcast::Receiver<Arc<Broadcast>>, Positions) {
        let mut followed = self.followed.lock();
        let followed = followed.get_or_insert_with(|| {
            let sent = self.database.projections().positions();
            let (database, shared) = (self.database.clone(), Arc::clone(&self.followed));
            let positions = sent.clone();
            tokio::spawn(self.database.supervisor().task(async move {
                if let Err(error) = follow(&database, positions, &shared).await {
                    tracing::warn!(%error, "could not subscribe to events for the console");
                    *shared.lock() = None;
                }
            }));
            Subscription { notes: Notes::new(WAITING_MAX), sent }
        });
        (followed.notes.subscribe(), self.database.public_positions(&followed.sent))
    }
}

async fn follow(
    database: &Database,
    mut positions: Positions,
    shared: &Mutex<Option<Subscription>>,
) -> std::result::Result<(), rotabase_engine::db::StoreError> {
    let mut events = database.subscribe(&positions);
    while shared.lock().take_if(|it| it.notes.receiver_count() == 0).is_none() {
        let Ok(entries) = tokio::time::timeout(CHECKED_EVERY, events.next()).await else {
            continue;
        };
        let mut note = Notification::default();
        note.add(&entries?, &mut positions);
        tokio::time::sleep(GATHERED_FOR).await;
        // The deadline keeps continuous writes from delaying the notification indefinitely.
        let until = Instant::now() + GATHERED_FOR;
        while Instant::now() < until {
            let more = events.read().await?;
            if more.is_empty() {
                break;
            }
            note.add(&more, &mut positions);
        }
        if let Some(followed) = &mut *shared.lock() {
            followed.sent.clone_from(&positions);
            let (internal, public) = (positions.clone(), database.public_positions(&positions));
            // Sending fails if no board is connected. The loop condition handles that.
            let _ = followed.notes.send(Arc::new(Broadcast { note, internal, public }));
        }
    }
    Ok(())
}

/// Returns the message that makes a board reload all its data.
fn reload(positions: &Positions) -> String {
    json!({ "reload": true, "position": positions.to_string() }).to_string()
}

/// A notification that summarises a batch of events.
#[derive(Default)]
struct Notification {
    /// The ids of the rotations whose legs or names changed, each with the role that changed it.
    rotations: BTreeMap<String, String>,
    /// The other kinds of data that changed: open legs, airplanes or airports.
    kinds: BTreeSet<&'static str>,
    /// The changed scenarios, each with the role that changed it last.
    scenarios: BTreeMap<ScenarioId, String>,
}

impl Notification {
    fn add(&mut self, entries: &[CommittedEntry], positions: &mut Positions) {
        for committed in entries {
            let events = &committed.entry.events;
            for of_aggregate in events.by_aggregate() {
                let first = events.at(of_aggregate.start);
                let user = committed.entry.metadata.get(usize::from(first.metadata));
                let user = user.map_or_default(|it| it.user.clone());
                match Schedule::decode_id(first.aggregate) {
                    Ok(AggregateId::Rotation(_)) if self.rotations.len() > ROTATIONS_MAX => {}
                    Ok(AggregateId::Rotation(id)) => {
                        self.rotations.insert(id.0.to_string(), user);
                    }
                    Ok(AggregateId::Flight(_)) => _ = self.kinds.insert("open"),
                    Ok(AggregateId::Airplane(_)) => _ = self.kinds.insert("airplanes"),
                    Ok(AggregateId::Airport(_)) => _ = self.kinds.insert("airports"),
                    Ok(AggregateId::Scenario(id)) => _ = self.scenarios.insert(id, user),
                    // Reporting undecodable events is the job of `verify`.
                    Ok(AggregateId::IdempotencyKey(_)) | Err(_) => {}
                }
            }
            if let Some((position, _)) = committed.events().last() {
                positions.advance(committed.shard, position);
            }
        }
    }
}

impl Broadcast {
    /// Returns the message for a board of the plan or of `scenario`, unless its data is unaffected.
    async fn text(&self, scenario: Option<&mut ShownScenario>) -> Option<String> {
        let Notification { rotations, kinds, scenarios } = &self.note;
        let by = scenario.as_ref().and_then(|it| scenarios.get(&ScenarioId::of(&it.name)));
        if rotations.is_empty() && kinds.is_empty() && by.is_none() {
            return None;
        }
        let position = self.public.to_string();
        if let Some(scenario) = scenario
            && (scenario.needs_reload(&self.internal).await || by.is_some())
        {
            return Some(json!({ "reload": true, "by": by, "position": position }).to_string());
        }
        if rotations.len() > ROTATIONS_MAX {
            return Some(reload(&self.public));
        }
        Some(json!({ "rotations": rotations, "kinds": kinds, "position": position }).to_string())
    }
}

/// The query parameters of a board that connects.
#[derive(Debug, Deserialize)]
pub(crate) struct LiveParams {
    /// A position token that all of the board's data covers.
    after: Option<String>,
}

/// Upgrades to a WebSocket and sends notifications until the board disconnects or its access ends.
pub(crate) async fn answer(
    request: AuthenticatedRequest,
    Extension(live): Extension<Arc<Live>>,
    Query(known): Query<LiveParams>,
    upgrade: WebSocketUpgrade,
) -> Result<Response> {
    let catalog = live.database.catalog_generation();
    if !may_read(&request).await? {
        return Err(HttpError::forbidden("permission denied for table legs"));
    }
    let after = known.after.map(|text| text.parse::<Positions>()).transpose();
    let after = after.map_err(|error| HttpError::malformed(error.to_string()))?;
    Ok(upgrade.on_upgrade(move |socket| send_notifications(request, live, after, catalog, socket)))
}

/// Returns whether the role may read the board of the request's schedule.
async fn may_read(request: &AuthenticatedRequest) -> Result<bool> {
    const SQL: &str = "SELECT has_schema_privilege('public', 'USAGE') AND has_table_privilege('legs', 'SELECT')
        AND (current_setting('rotabase.scenario') = '' OR has_table_privilege('scenarios', 'SELECT'))";
    request.row(SQL, &[]).await
}

/// Returns the code that closes the WebSocket if its access has ended. `checked` is the catalog generation for which
/// the privileges are known. The board of a removed user closes. After an expired login, it keeps its unsaved input.
async fn closing_code(request: &AuthenticatedRequest, checked: &mut u64) -> Option<u16> {
    let database = &request.console.database;
    if request.console.logins.peek(&request.token, database).is_none() {
        let is_removed = database.login(&request.login.role).is_none_or(|it| !it.can_login);
        return Some(if is_removed { close_code::POLICY } else { close_code::NORMAL });
    }

    let generation = database.catalog_generation();
    if std::mem::replace(checked, generation) == generation {
        return None;
    }
    match may_read(request).await {
        Ok(true) => None,
        Ok(false) => Some(close_code::POLICY),
        Err(_) => Some(close_code::AGAIN),
    }
}

async fn send_notifications(
    request: AuthenticatedRequest,
    live: Arc<Live>,
    after: Option<Positions>,
    mut catalog: u64,
    mut socket: WebSocket,
) {
    let (mut notes, sent) = live.listen();
    let has_missed = after.as_ref().is_some_and(|after| !after.covers(&sent));
    if has_missed && socket.send(Message::text(reload(&sent))).await.is_err() {
        return;
    }
    let shown = |name| ShownScenario::new(&live.database, name, after.as_ref());
    let mut scenario = request.scenario.as_deref().map(shown);
    let mut checks = tokio::time::interval(LOGIN_CHECKED_EVERY);
    let mut pings = tokio::time::interval(PING_INTERVAL);
    let mut checked = catalog;
    loop {
        let message = tokio::select! {
            note = notes.recv() => match note {
                Ok(note) => note.text(scenario.as_mut()).await.map(Message::text),
                Err(RecvError::Lagged(_)) => Some(Message::text(reload(&live.positions()))),
                Err(RecvError::Closed) => return,
            },
            received = socket.recv() => match received {
                Some(Ok(_)) => continue,
                _ => return,
            },
            _ = pings.tick() => Some(Message::Ping(bytes::Bytes::new())),
            // A board that reloads also reads its privileges again.
            _ = checks.tick() => {
                let before = std::mem::replace(&mut catalog, live.database.catalog_generation());
                (before != catalog).then(|| Message::text(reload(&live.positions())))
            }
        };
        if let Some(code) = closing_code(&request, &mut checked).await {
            let frame = CloseFrame { code, reason: "the access has ended".into() };
            let _ = socket.send(Message::Close(Some(frame))).await;
            return;
        }
        if let Some(message) = message
            && socket.send(message).await.is_err()
        {
            return;
        }
    }
}
