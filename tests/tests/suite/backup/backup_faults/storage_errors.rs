//! The messages for a misconfigured object storage.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::process::Command;

use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;

/// Starts a server that rejects every request as S3 does, and returns its URL.
fn rejecting(status: &'static str, code: &str, message: &str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let body = format!(
        "<?xml version=\"1.0\"?>\n<Error><Code>{code}</Code><Message>{message}</Message><HostId>1</HostId></Error>"
    );
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            lines.take_while(|line| !line.is_empty()).for_each(drop);
            let head =
                format!("HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {}", body.len());
            let _ = write!(stream, "{head}\r\n\r\n{body}");
        }
    });
    url
}

#[test]
fn storage_errors_name_their_cause_and_remedy() {
    let server = Server::start();
    let no_bucket = rejecting("404 Not Found", "NoSuchBucket", "The bucket does not exist");
    let wrong_key = rejecting("403 Forbidden", "InvalidAccessKeyId", "No key &apos;test&apos;.");
    for (endpoint, allow_http, expected) in [
        (&no_bucket, "false", "set AWS_ALLOW_HTTP=true"),
        (&no_bucket, "true", "NoSuchBucket: The bucket does not exist. Check the name"),
        (&wrong_key, "true", "InvalidAccessKeyId: No key 'test'. Check AWS_ACCESS_KEY_ID"),
    ] {
        for arguments in [&["--from", &server.conninfo()][..], &["--verify"]] {
            let mut program = Command::new(binary());
            program.args(["backup", "--to", "s3://bucket/backups"]).args(arguments);
            program.env_clear().envs([
                ("AWS_ENDPOINT_URL", endpoint.as_str()),
                ("AWS_ACCESS_KEY_ID", "test"),
                ("AWS_SECRET_ACCESS_KEY", "test"),
                ("AWS_REGION", "us-east-1"),
                ("AWS_ALLOW_HTTP", allow_http),
            ]);
            let printed = tool::run(&mut program, "");
            let is_clear = printed.err.contains(expected) && !printed.err.contains('<');
            assert!(!printed.success && is_clear, "{expected}: {printed:?}");
        }
    }
}
