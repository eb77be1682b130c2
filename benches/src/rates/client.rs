//! The requests of applications, and a client that repeats one. Each client changes only its own rotations.

use std::time::{Duration, Instant, SystemTime};

use rotabase_tests::random::SplitMix;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::ToSql;
use tokio_postgres::{Error, Statement};
use uuid::Uuid;

use super::contestant::System;
use super::shuttles::{self, DAYS, LIST, Shuttle};
use crate::connection;

/// The number of rotations that a client edits after a list. One of them has a listed leg.
const ROTATIONS_NEAR_LIST: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Request {
    /// Reads no table.
    SelectOne,
    /// Reads a leg by its id.
    Lookup,
    /// Appends a leg to a rotation.
    Insert,
    InsertWithId,
    Update,
    /// The same with an idempotency key, which PostgreSQL inserts into a table.
    KeyedUpdate,
    /// This and the following requests run between BEGIN and COMMIT.
    InsertWithIdInTransaction,
    SelectAndUpdate,
    UpdateTwoRotations,
    /// Updates five legs of a rotation, each with its own statement.
    FiveUpdates,
    /// Lists 20 legs and updates another.
    List,
}

impl Request {
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::SelectOne => "SELECT 1",
            Self::Lookup => "Lookup of a leg",
            Self::Insert => "INSERT of a leg",
            Self::InsertWithId | Self::InsertWithIdInTransaction => "INSERT with a chosen id",
            Self::Update => "UPDATE of a leg",
            Self::KeyedUpdate => "UPDATE with an idempotency key",
            Self::SelectAndUpdate => "SELECT and UPDATE",
            Self::UpdateTwoRotations => "UPDATEs in two rotations",
            Self::FiveUpdates => "Five UPDATEs in a transaction",
            Self::List => "SELECT of 20 legs and UPDATE of one",
        }
    }

    fn is_transaction(self) -> bool {
        !matches!(
            self,
            Self::SelectOne
                | Self::Lookup
                | Self::Insert
                | Self::InsertWithId
                | Self::Update
                | Self::KeyedUpdate
        )
    }

    pub(crate) fn changed_legs(self) -> u64 {
        match self {
            Self::SelectOne | Self::Lookup => 0,
            Self::UpdateTwoRotations => 2,
            Self::FiveUpdates => 5,
            Self::Insert
            | Self::InsertWithId
            | Self::Update
            | Self::KeyedUpdate
            | Self::InsertWithIdInTransaction
            | Self::SelectAndUpdate
            | Self::List => 1,
        }
    }
}

/// The requests that a client completed in one run.
pub(super) struct Completed {
    pub(super) requests: u64,
    pub(super) fastest: Duration,
}

/// A session with its prepared statements.
pub(super) struct Client {
    pub(super) session: tokio_postgres::Client,
    select_one: Statement,
    lookup: Statement,
    list: Statement,
    update: Statement,
    keyed_update: Statement,
    insert: Statement,
    insert_with_id: Statement,
    shuttles: Vec<Shuttle>,
    random: SplitMix,
    inserted: usize,
    /// The number of edits of each initial leg, by rotation and day.
    edits: Vec<[usize; DAYS]>,
    last_key: Option<String>,
}

impl Client {
    pub(super) async fn connect(
        system: System,
        conninfo: &str,
        shuttles: Vec<Shuttle>,
    ) -> Result<Self, Error> {
        let insert = |column: &str, value: &str| {
            format!(
                "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport,
                                   arrival_airport, departure_time, arrival_time{column})
                 VALUES ($1, 'RB', $2, date '2027-01-01' + $3::int, $4, $5, $6, $7{value})"
            )
        };

        let update = "UPDATE legs SET arrival_time = $2 WHERE id = $1";
        let keyed_update = match system {
            System::Rotabase => {
                format!("{update} AND set_config('rotabase.idempotency_key', $3, true) <> ''")
            }
            System::Postgres => {
                format!("WITH used AS (INSERT INTO idempotency_keys VALUES ($3)) {update}")
            }
        };

        let session = connection::connect(conninfo).await;
        Ok(Self {
            select_one: session.prepare("SELECT 1").await?,
            lookup: session.prepare("SELECT * FROM legs WHERE id = $1").await?,
            list: session.prepare(LIST).await?,
            update: session.prepare(update).await?,
            keyed_update: session.prepare(&keyed_update).await?,
            insert: session.prepare(&insert("", "")).await?,
            insert_with_id: session.prepare(&insert(", id", ", $8")).await?,
            session,
            random: SplitMix::new(shuttles[0].rotation.as_u64_pair().0),
            inserted: 0,
            edits: vec![[0; DAYS]; shuttles.len()],
            last_key: None,
            shuttles,
        })
    }

    /// Repeats a request at least once, and until `deadline`. Serialization failures cost time and do not count.
    pub(super) async fn run(
        &mut self,
        request: Request,
        deadline: Instant,
    ) -> Result<Completed, Error> {
        let mut completed = Completed { requests: 0, fastest: Duration::MAX };
        while completed.requests == 0 || Instant::now() < deadline {
            let start = Instant::now();
            match self.send(request).await {
                Ok(()) => {
                    completed.requests += 1;
                    completed.fastest = completed.fastest.min(start.elapsed());
                }
                Err(error) if error.code() == Some(&SqlState::T_R_SERIALIZATION_FAILURE) => {
                    self.session.batch_execute("ROLLBACK").await?;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(completed)
    }

    /// Brings the data that a request reads into the server's caches. Returns the number of changed legs.
    pub(super) async fn fill_caches(&mut self, request: Request) -> Result<u64, Error> {
        let mut changes = 0;
        for rotation in 0..self.shuttles.len() {
            if request == Request::Lookup {
                for day in 0..DAYS - 1 {
                    self.look_up(rotation, day).await?;
                }
            } else if request.changed_legs() > 0 {
                self.edit(rotation, 0).await?;
                changes += 1;
            }
        }
        Ok(changes)
    }

    pub(super) async fn send(&mut self, request: Request) -> Result<(), Error> {
        let rotation = self.random.index(self.shuttles.len());
        let day = self.random.index(DAYS - 1);

        let is_transaction = request.is_transaction();
        if is_transaction {
            self.session.batch_execute("BEGIN").await?;
        }

        match request {
            Request::SelectOne => {
                self.session.execute(&self.select_one, &[]).await?;
            }
            Request::Lookup => self.look_up(rotation, day).await?,
            Request::Insert => self.insert(None).await?,
            Request::InsertWithId | Request::InsertWithIdInTransaction => {
                self.insert(Some(self.random_id())).await?;
            }
            Request::Update => self.edit(rotation, day).await?,
            Request::KeyedUpdate => self.edit_with_key(rotation, day).await?,
            Request::SelectAndUpdate => {
                self.look_up(rotation, day).await?;
                self.edit(rotation, day).await?;
            }
            Request::UpdateTwoRotations => {
                self.edit(rotation, day).await?;
                self.edit((rotation + 1) % self.shuttles.len(), day).await?;
            }
            Request::FiveUpdates => {
                for day in day..day + 5 {
                    self.edit(rotation, day % (DAYS - 1)).await?;
                }
            }
            Request::List => {
                self.session.execute(&self.list, &[]).await?;
                self.edit(rotation % ROTATIONS_NEAR_LIST, day).await?;
            }
        }

        if is_transaction {
            self.session.batch_execute("COMMIT").await?;
        }
        // Only a committed leg counts, because a skipped day would break the rotation's continuity.
        if matches!(
            request,
            Request::Insert | Request::InsertWithId | Request::InsertWithIdInTransaction
        ) {
            self.inserted += 1;
        }
        Ok(())
    }

    async fn look_up(&self, rotation: usize, day: usize) -> Result<(), Error> {
        let rows =
            self.session.execute(&self.lookup, &[&self.shuttles[rotation].legs[day]]).await?;
        assert_eq!(rows, 1, "the leg exists");
        Ok(())
    }

    fn random_id(&self) -> Uuid {
        uuid::Builder::from_random_bytes(self.random.uuid().into_bytes()).into_uuid()
    }

    /// Returns a leg with another arrival, long before the rotation's next leg.
    fn next_arrival(&mut self, rotation: usize, day: usize) -> (Uuid, SystemTime) {
        self.edits[rotation][day] += 1;
        let arrival = shuttles::time(day, 60 + self.edits[rotation][day] % 120);
        (self.shuttles[rotation].legs[day], arrival)
    }

    async fn edit(&mut self, rotation: usize, day: usize) -> Result<(), Error> {
        let (leg, arrival) = self.next_arrival(rotation, day);
        self.session.execute(&self.update, &[&leg, &arrival]).await?;
        Ok(())
    }

    async fn edit_with_key(&mut self, rotation: usize, day: usize) -> Result<(), Error> {
        let (leg, arrival) = self.next_arrival(rotation, day);
        let key = self.random_id().to_string();
        self.session.execute(&self.keyed_update, &[&leg, &arrival, &key]).await?;
        self.last_key = Some(key);
        Ok(())
    }

    /// Asserts that the database has stored the client's last idempotency key, if it has used one.
    pub(super) async fn verify_last_key(&self) {
        let Some(key) = &self.last_key else { return };
        let (leg, arrival) = (self.shuttles[0].legs[0], shuttles::time(0, 59));

        let repeated = self.session.execute(&self.keyed_update, &[&leg, &arrival, key]).await;
        let error = repeated.expect_err("a repeated key is rejected");
        assert_eq!(error.code(), Some(&SqlState::UNIQUE_VIOLATION), "{error:?}");
    }

    /// Appends a leg to the next rotation.
    async fn insert(&self, id: Option<Uuid>) -> Result<(), Error> {
        let Shuttle { rotation, flight, .. } = &self.shuttles[self.inserted % self.shuttles.len()];
        let day = DAYS + self.inserted / self.shuttles.len();
        let (from, to) = if day.is_multiple_of(2) { ("FRA", "MUC") } else { ("MUC", "FRA") };
        let [departure, arrival] = [0, 60].map(|minutes| shuttles::time(day, minutes));
        let day = i32::try_from(day).expect("a small number");

        let values: [&(dyn ToSql + Sync); 8] =
            [rotation, flight, &day, &from, &to, &departure, &arrival, &id];
        match id {
            Some(_) => self.session.execute(&self.insert_with_id, &values).await?,
            None => self.session.execute(&self.insert, &values[..7]).await?,
        };
        Ok(())
    }
}
