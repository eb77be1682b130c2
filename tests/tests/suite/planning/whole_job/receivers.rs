//! The partners: two loaders of whole files, and a second server that gets one file and then only messages.

use std::collections::BTreeSet;

use futures::TryStreamExt as _;
use rotabase_tests::client::TestClient;
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

use super::leg::{Leg, StoredLegs, assert_same, stored_legs};
use super::loader::Loader;
use super::register_airports;
use crate::suite::files::messages::unsent;

const OPTIONS: &str = "CONFIGURATIONS '320=C12Y156', TERMINALS 'DEL=3'";

/// Selects the legs whose UTC offsets contradict their time zones. Messages cannot carry such offsets.
const CONTRADICTING_LEGS: &str = "SELECT id FROM legs
    JOIN airports d ON d.code = departure_airport JOIN airports a ON a.code = arrival_airport
    WHERE departure_time AT TIME ZONE d.time_zone
            <> departure_time AT TIME ZONE 'UTC' + departure_utc_offset * interval '1 minute'
        OR arrival_time AT TIME ZONE a.time_zone
            <> arrival_time AT TIME ZONE 'UTC' + arrival_utc_offset * interval '1 minute'";

pub(super) struct Receivers {
    utc: Loader,
    local: Loader,
    pub(super) partner: TestClient,
    _server: Server,
    /// The time of the previous export.
    since: String,
    /// The last day whose changes are ad hoc messages.
    asm_until: String,
    /// The legs with other UTC offsets at the partner, of which an export has warned.
    lacking_offsets: BTreeSet<Leg>,
    /// The number of messages so far.
    pub(super) messages: usize,
}

impl Receivers {
    pub(super) async fn start(sender: &TestClient, random: &SplitMix) -> Self {
        let since = sender.one("SELECT clock_timestamp()").await;
        let days = random.pick(&[0, 10, 100]);
        let asm_until = sender.one(&format!("SELECT min(day_of_origin) + {days} FROM legs")).await;
        let file = export(sender, &format!("COPY ssim TO STDOUT ({OPTIONS})")).await;

        let server = Server::start();
        let partner = TestClient::to(&server).await;
        partner.copy("COPY ssim FROM STDIN (STRICT)", &file).await.unwrap();
        register_airports(&partner).await;

        let (utc, local) = Default::default();
        Self {
            utc,
            local,
            partner,
            _server: server,
            since,
            asm_until,
            lacking_offsets: BTreeSet::new(),
            messages: 0,
        }
    }

    /// Publishes the sender's schedule, and asserts that every receiver then has its `legs`.
    pub(super) async fn update(
        &mut self,
        sender: &TestClient,
        legs: &StoredLegs,
        message_mode: &str,
        step: &str,
    ) {
        for (mode, loader) in [("utc", &mut self.utc), ("local", &mut self.local)] {
            let statement = format!("COPY ssim TO STDOUT (TIME_MODE {mode}, {OPTIONS})");
            loader.load(&export(sender, &statement).await);
            assert_same(legs.values(), loader.legs(), &format!("{step}: the {mode} file"));
        }

        let warned = self.send_messages(sender, message_mode, step).await;
        let received = stored_legs(&self.partner).await;
        assert_same(legs.values(), received.values(), &format!("{step}: the partner"));

        // The partner's own export shows the seats, terminals and onward flights that the messages have left there.
        let file = export(&self.partner, "COPY ssim TO STDOUT (TIME_MODE utc)").await;
        let subject = format!("{step}: the partner's export");
        let exported = Loader::with_file(&file);
        let loaded = [&self.utc.loaded, &exported.loaded];
        let [sent, received] = loaded.map(|legs| legs.iter().map(|it| (&it.leg, &it.details)));
        assert_same(sent, received, &subject);

        let [sent, received]: [BTreeSet<_>; 2] =
            loaded.map(|legs| legs.iter().map(|it| (&it.leg, &it.offsets)).collect());
        let lacking: BTreeSet<Leg> = sent.difference(&received).map(|it| it.0.clone()).collect();
        let contradicting: BTreeSet<&Leg> =
            sender.rows(CONTRADICTING_LEGS).await.iter().map(|id| &legs[id]).collect();
        let added: Vec<&Leg> = lacking.difference(&self.lacking_offsets).collect();
        assert!(
            added.len() <= warned && lacking.iter().all(|leg| contradicting.contains(leg)),
            "{subject} has other UTC offsets, after a warning about {warned} legs: {added:#?}"
        );
        self.lacking_offsets = lacking;
    }

    /// Delivers the messages since the last call. Returns the number of legs in the warning about UTC offsets.
    async fn send_messages(&mut self, sender: &TestClient, mode: &str, step: &str) -> usize {
        let until = sender.one("SELECT clock_timestamp()").await;
        let statement = format!(
            "COPY schedule_messages TO STDOUT
            (SINCE '{}', UNTIL '{until}', ASM_UNTIL '{}', TIME_MODE {mode}, {OPTIONS})",
            self.since, self.asm_until
        );

        for message in export(sender, &statement).await.split_inclusive("\n\n") {
            let applied = self.partner.copy("COPY schedule_messages FROM STDIN", message).await;
            applied.unwrap_or_else(|error| panic!("{step}: {error:?}\n{message}"));
            self.messages += 1;
        }
        self.since = until;

        let notices = sender.notices();
        let warnings = notices.iter().filter(|it| it.message().contains("cannot carry"));
        let details = warnings.filter_map(|it| it.detail());
        details.map(|detail| unsent::warned_legs(detail, "UTC offsets")).sum()
    }
}

async fn export(client: &TestClient, statement: &str) -> String {
    let pieces = client.0.copy_out(statement).await.unwrap();
    String::from_utf8(pieces.try_collect::<Vec<_>>().await.unwrap().concat()).unwrap()
}
