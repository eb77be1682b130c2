//! Tests that every text format of COPY is decoded in the same way.

use futures::TryStreamExt as _;
use rotabase_tests::client::copy;
use rotabase_tests::server::Server;

/// Inputs with their targets. Each has one leg, and a `ü` in line 2.
const FILES: [(&[&str], &str); 3] = [
    (
        &["ssim", "schedule"],
        "1AIRLINE STANDARD SCHEDULE DATA SET\n\
         2LRB          02NOV2608NOV26       Zürich\n\
         3 RB  1000101J02NOV2602NOV261       FRA08000800+0100  MUC09000900+0100  320Y\n\
         5 RB\n",
    ),
    (
        &["schedule_messages", "schedule"],
        "QU FRAOORB\n.ZRHOORB Zürich\nASM\nUTC\nNEW\nRB100/02NOV26\nJ 320 Y\nFRA0800 MUC0900\n",
    ),
    (
        &["schedule"],
        "Flight,Date,From,To,STD (UTC),STA (UTC),Remarks\n\
         RB100,2026-11-02,FRA,MUC,08:00,09:00,Zürich\n",
    ),
];

#[tokio::test]
async fn the_mark_precedes_the_option_and_the_encoding_of_the_client() {
    let server = Server::start();
    let client = server.connect().await;
    let airports = "INSERT INTO airports (code, time_zone) \
                    VALUES ('FRA', 'Europe/Berlin'), ('MUC', 'Europe/Berlin')";
    client.batch_execute(airports).await.unwrap();

    for (targets, text) in FILES {
        let latin1: Vec<u8> = text.chars().map(|it| u8::try_from(it).unwrap()).collect();
        let utf16: Vec<u8> =
            format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_be_bytes).collect();
        let cases = [
            ("UTF8", "(ENCODING 'LATIN1')", &latin1[..], Ok(1)),
            ("LATIN1", "", &latin1, Ok(1)),
            ("LATIN1", "(ENCODING 'WIN1250')", &utf16, Ok(1)),
            ("LATIN1", "(ENCODING 'UTF8', ON_ERROR ignore)", &latin1, Err(("line 2", "ENCODING"))),
            ("UTF8", "", &latin1, Err(("line 2", "ENCODING"))),
            ("UTF8", "", &utf16[2..], Err(("line 1", "UTF-16"))),
        ];

        for target in targets {
            for (encoding, options, input, expected) in cases {
                let begin = format!("BEGIN; SET LOCAL client_encoding = '{encoding}'");
                client.batch_execute(&begin).await.unwrap();
                let sql = format!("COPY {target} FROM STDIN {options}");
                match (copy(&client, &sql, input).await, expected) {
                    (Ok(rows), Ok(legs)) => assert_eq!(rows, legs, "{sql}"),
                    (Err(error), Err((line, hint))) => {
                        let error = error.as_db_error().unwrap();
                        assert_eq!((error.code().code(), error.where_()), ("22021", Some(line)));
                        assert!(error.hint().unwrap().contains(hint), "{sql}: {error:?}");
                    }
                    (found, _) => panic!("{sql} in {encoding}: {found:?}"),
                }
                client.batch_execute("ROLLBACK").await.unwrap();
            }
        }
    }
}

#[tokio::test]
async fn an_ssim_export_has_the_encoding_that_its_import_expects() {
    let server = Server::start();
    let client = server.connect().await;
    let segment = format!("{:28}AB127FRAMUC/Zürich Air\n5 RB", "4 RB  1000101J");
    let file = FILES[0].1.replace("5 RB", &segment);
    copy(&client, "COPY ssim FROM STDIN", file.as_bytes()).await.unwrap();

    client.batch_execute("SET client_encoding = 'LATIN1'").await.unwrap();
    for (options, name) in [("", &b"Z\xfcrich"[..]), ("(ENCODING 'UTF8')", "Zürich".as_bytes())] {
        let lines = client.copy_out(&format!("COPY ssim TO STDOUT {options}")).await.unwrap();
        let export = lines.try_collect::<Vec<_>>().await.unwrap().concat();
        assert!(export.windows(name.len()).any(|it| it == name), "{options}");
        copy(&client, &format!("COPY ssim FROM STDIN {options}"), &export).await.unwrap();
    }

    let error = client.batch_execute("COPY ssim TO STDOUT (ENCODING 'WIN1251')").await.unwrap_err();
    assert_eq!(error.as_db_error().unwrap().code().code(), "22P05");
}
