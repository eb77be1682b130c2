//! Weekly imports of a carrier that renumbers, reroutes and redates its flights, while planners edit the legs. Each
//! conflict gets a random answer. The checks follow from the manual, and know nothing about how legs are matched.

mod carrier;
mod schedule;

use std::collections::BTreeSet;

use carrier::{Format, Timetable};
use rotabase_test_size::sized;
use rotabase_tests::client::{LAST_CHANGE, TestClient};
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;
use schedule::Schedule;

/// The flight numbers that each conflict names.
type Conflicts = Vec<Vec<u32>>;

/// One week's import.
struct Import<'a> {
    client: &'a TestClient,
    format: Format,
    file: String,
}

impl Import<'_> {
    /// Loads the file as the whole schedule, or returns the conflicts that lack an answer in `answers`.
    async fn load(&self, answers: &str) -> Result<(), Conflicts> {
        let copy = format!("COPY schedule FROM STDIN ({}{answers})", self.format.whole());
        let Err(error) = self.client.copy(&copy, &self.file).await else { return Ok(()) };

        let error = error.as_db_error().unwrap();
        assert_eq!(error.constraint(), Some("file_conflict"), "{copy}: {error}");
        assert_eq!(error.code().code(), "55000");
        let flights = |line: &str| {
            let names = line.split_once(" on ").unwrap().0.split(" and ");
            names.map(|name| name.strip_prefix("RB").unwrap().parse().unwrap()).collect()
        };
        println!("{}", error.detail().unwrap());
        Err(error.detail().unwrap().lines().map(flights).collect())
    }

    /// Checks that the file needs no answer and changes nothing, with and without its option.
    async fn check_repetition(&self) {
        let before = Schedule::read(self.client).await;
        self.load("").await.expect("a repeated file has no conflict");
        let repeated = self.client.copy("COPY schedule FROM STDIN", &self.file).await;
        repeated.expect("a repeated file needs no option");
        assert_eq!(Schedule::read(self.client).await, before, "a repeated file changes nothing");
    }
}

/// Returns the options that decide `conflicts` at random. Those that share a flight get the same answer.
fn random_answers(conflicts: &Conflicts, random: &SplitMix) -> String {
    let mut groups: Vec<BTreeSet<u32>> = Vec::new();
    for flights in conflicts {
        let related = groups.extract_if(.., |group| flights.iter().any(|it| group.contains(it)));
        let group = related.flatten().chain(flights.iter().copied()).collect();
        groups.push(group);
    }

    let mut lists = [Vec::new(), Vec::new()];
    for group in groups {
        let list = &mut lists[usize::from(random.chance(500))];
        list.extend(group.iter().map(|flight| format!("RB{flight}")));
    }
    let options = ["ACCEPT", "KEEP"].into_iter().zip(lists).filter(|(_, names)| !names.is_empty());
    options
        .map(|(option, names)| format!(", {option} '{}'", names.join(", ")))
        .collect::<Vec<_>>()
        .concat()
}

/// Imports `timetable`, and checks the result. Returns the number of conflicts.
async fn import_week(import: &Import<'_>, timetable: &Timetable, random: &SplitMix) -> usize {
    let client = import.client;
    let before = Schedule::read(client).await;
    let previous_change = client.rows(LAST_CHANGE).await;

    client.run("BEGIN").await;
    import.load(", ACCEPT 'all'").await.expect("ACCEPT 'all' decides every conflict");
    import.check_repetition().await;
    client.run("ROLLBACK").await;

    let conflicts = import.load("").await.err().unwrap_or_default();
    if !conflicts.is_empty() {
        assert_eq!(Schedule::read(client).await, before, "a refused file stores nothing");
        let answers = random_answers(&conflicts, random);
        println!("answers{answers}");
        import.load(&answers).await.expect("the error has listed all conflicts");
    }

    let change = client.rows(LAST_CHANGE).await;
    let mut listed = Vec::new();
    if change != previous_change {
        listed = client.rows(&format!("SELECT leg_id FROM overruled_edits('{}')", change[0])).await;
    }
    let after = Schedule::read(client).await;
    let answered: BTreeSet<u32> = conflicts.iter().flatten().copied().collect();
    after.check_filing(timetable);
    after.check_file_applies(&before, &answered);
    after.check_no_doubles(&before, &answered);
    after.check_edits_survive(&before, &listed, &answered);

    import.check_repetition().await;
    conflicts.len()
}

/// Runs the weeks of one seed, whose files take turns among `formats`. `WEEKLY_SEED` selects another seed.
async fn run_weeks(seed: u64, formats: &[Format]) {
    let seed = std::env::var("WEEKLY_SEED").map_or(seed, |it| it.parse().unwrap());
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let random = SplitMix::new(seed);
    let mut timetable = Timetable::new();
    let mut conflicts = 0;

    for (week, &format) in (0..sized(10, 200)).zip(formats.iter().cycle()) {
        println!("seed {seed}, week {week}, {format:?}");
        let import = Import { client: &client, format, file: timetable.file(format) };
        conflicts += import_week(&import, &timetable, &random).await;

        for _ in 0..4 {
            let edit = Schedule::read(&client).await.random_edit(&random);
            println!("{edit}");
            client.run(&edit).await;
        }
        for _ in 0..3 {
            timetable.change(&random);
        }
    }
    assert!(conflicts > 0, "the seed has no conflict");
}

#[tokio::test]
async fn ssim_files_lose_no_edit_and_double_no_leg() {
    run_weeks(1, &[Format::Ssim]).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn sheets_lose_no_edit_and_double_no_leg() {
    run_weeks(2, &[Format::Sheet]).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn alternating_formats_lose_no_edit_and_double_no_leg() {
    run_weeks(3, &[Format::Ssim, Format::Sheet]).await;
}
