//! The partners: two loaders of whole files, and a second server that gets one file and then only messages.

use futures::TryStreamExt as _;
use rotabase_tests::client::TestClient;
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

use super::REGISTER_AIRPORTS;
use super::leg::{StoredLegs, assert_same, stored_legs};
use super::loader::Loader;

const OPTIONS: &str = "CONFIGURATIONS '320=C12Y156', TERMINALS 'DEL=3'";

pub(super) struct Receivers {
    utc: Loader,
    local: Loader,
    partner: TestClient,
    _server: Server,
    /// The time of the previous export.
    since: String,
    /// The last day whose changes are ad hoc messages.
    asm_until: String,
    /// Whether an export has warned that its messages cannot carry some UTC offsets.
    lacks_offsets: bool,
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
        partner.run(REGISTER_AIRPORTS).await;

        let (utc, local) = Default::default();
        Self {
            utc,
            local,
            partner,
            _server: server,
            since,
            asm_until,
            lacks_offsets: false,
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

        self.send_messages(sender, message_mode, step).await;
        let received = stored_legs(&self.partner).await;
        assert_same(legs.values(), received.values(), &format!("{step}: the partner"));

        // The partner's own export shows the seats, terminals and onward flights that the messages have left there.
        let file = export(&self.partner, "COPY ssim TO STDOUT (TIME_MODE utc)").await;
        let subject = format!("{step}: the partner's export");
        let (exported, has_offsets) = (Loader::with_file(&file), !self.lacks_offsets);
        let [sent, received] = [&self.utc, &exported].map(|loader| {
            let legs = loader.loaded.iter();
            legs.map(move |it| (&it.leg, &it.details, has_offsets.then_some(&it.offsets)))
        });
        assert_same(sent, received, &subject);
    }

    async fn send_messages(&mut self, sender: &TestClient, mode: &str, step: &str) {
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
        self.lacks_offsets |=
            warnings.filter_map(|it| it.detail()).any(|it| it.contains("UTC offsets"));
    }
}

async fn export(client: &TestClient, statement: &str) -> String {
    let pieces = client.0.copy_out(statement).await.unwrap();
    String::from_utf8(pieces.try_collect::<Vec<_>>().await.unwrap().concat()).unwrap()
}
