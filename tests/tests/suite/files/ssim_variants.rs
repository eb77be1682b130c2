//! SSIM files as other systems write them. All of them load, and strict mode names each deviation from the standard.

use rotabase_tests::client::TestClient;
use rotabase_tests::files::{in_repository, read};
use rotabase_tests::server::Server;

const STRICT: &str = "COPY ssim FROM STDIN (STRICT)";

/// The records of the example without zero records: header, carrier, five legs and trailer. They have 17 dated legs.
struct Records(Vec<String>);

impl Records {
    fn new() -> Self {
        let file = sample("example_local");
        Self(file.lines().filter(|line| !line.starts_with('0')).map(str::to_owned).collect())
    }

    /// Overwrites part of a record. Records and bytes count from 1.
    fn put(mut self, record: usize, byte: usize, text: &str) -> Self {
        self.0[record - 1].replace_range(byte - 1..byte - 1 + text.len(), text);
        self
    }

    /// Keeps these records in this order.
    fn select(self, records: &[usize]) -> Self {
        Self(records.iter().map(|record| self.0[record - 1].clone()).collect())
    }

    /// Adds a code share and an e-ticket indicator to the first leg, as records 4 and 5.
    fn with_segment_data(mut self) -> Self {
        let record = |data| format!("{:200}", format!("4 RB  1450101J{:14}AB{data}", ""));
        self.0.splice(3..3, ["010FRADELZZ 1330", "505FRADELET"].map(record));
        self.renumbered()
    }

    /// Recomputes the serial numbers and the trailers' references to them.
    fn renumbered(mut self) -> Self {
        for record in 1..=self.0.len() {
            self = self.put(record, 195, &format!("{record:06}"));
            if self.0[record - 1].starts_with('5') {
                self = self.put(record, 188, &format!("{:06}", record - 1));
            }
        }
        self
    }

    /// Returns a file with CRLF between its lines and no final line break.
    fn file(&self) -> String {
        self.0.join("\r\n")
    }
}

fn sample(name: &str) -> String {
    read(&in_repository(&format!("tests/data/ssim/{name}.ssim")))
}

#[tokio::test]
async fn deviations_load_and_strict_mode_names_them() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let new = Records::new;
    let fragment = new().put(2, 22, "00XXX00").put(5, 22, "00XXX00").select(&[2, 5, 2, 6]);
    let cases: [(String, u64, &[&str]); 12] = [
        (sample("me_2022_netline"), 168, &[]),
        (sample("gna_duplicates_crlf"), 6, &["record 13, byte 10: E328", "E325", "E501"]),
        (new().with_segment_data().put(4, 29, "XX").file(), 17, &["record 4, byte 29: E401"]),
        (new().put(1, 192, "000").file(), 17, &[]),
        (new().put(1, 192, "   ").file(), 17, &["record 1, byte 192: E111"]),
        (new().put(3, 195, "      ").file(), 17, &["record 3, byte 195: E105"]),
        (new().put(7, 195, "000009").file(), 17, &["record 7, byte 195: E106"]),
        (new().put(2, 11, "    W26 01NOV2630NOV26").file(), 17, &["record 2, byte 15"]),
        (new().put(5, 3, "XX").file(), 17, &["record 5, byte 3: E301"]),
        (new().put(5, 12, "02").file(), 17, &["record 5, byte 12: E304"]),
        (new().with_segment_data().put(4, 6, "0145").file(), 17, &["record 4, byte 2: E400"]),
        // RB901 flies on the nine Mondays up to the horizon, and RB903 once.
        (fragment.file(), 10, &["E002", "E106", "E005", "E006"]),
    ];
    for (file, legs, deviations) in cases {
        client.run("BEGIN").await;
        match client.copy(STRICT, &file).await {
            Ok(loaded) => assert_eq!((loaded, deviations), (legs, &[][..]), "{file}"),
            Err(error) => {
                let error = format!("{error:?}");
                let is_named = deviations.iter().all(|it| error.contains(it));
                assert!(is_named && !deviations.is_empty(), "{deviations:?}: {error}");
            }
        }
        client.run("ROLLBACK; BEGIN").await;
        let loaded =
            client.copy("COPY ssim FROM STDIN (PARTIAL, HORIZON '2026-12-28')", &file).await;
        assert_eq!(loaded.unwrap(), legs, "{deviations:?}");
        client.run("ROLLBACK").await;
    }
}

#[tokio::test]
async fn several_carriers_with_segment_data_survive_an_export() {
    let blocks = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 2, 3, 4, 5, 6, 7, 8, 9, 10];
    let both = Records::new().with_segment_data().select(&blocks).put(10, 194, "C");
    let both = (11..=19).fold(both, |records, record| records.put(record, 3, "XY")).renumbered();
    let (first, second) = (Server::start(), Server::start());
    assert_eq!(TestClient::to(&first).await.copy(STRICT, &both.file()).await.unwrap(), 34);

    let export = first.run("COPY ssim TO STDOUT");
    let schedule = |file: &str| -> Vec<String> {
        let records = file.lines().filter(|line| line.starts_with(['3', '4']));
        records.map(|line| line[..194].to_owned()).collect()
    };
    assert_eq!(schedule(&export), schedule(&both.file()));
    assert_eq!(TestClient::to(&second).await.copy(STRICT, &export).await.unwrap(), 34);
    assert_eq!(schedule(&second.run("COPY ssim TO STDOUT")), schedule(&export));
}
