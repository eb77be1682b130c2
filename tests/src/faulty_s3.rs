//! An S3 server on loopback with one bucket in memory, and a hook that injects faults.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use tokio::net::TcpSocket;

use crate::server::binary;

/// The URL of a folder in the bucket.
pub const LOCATION: &str = "s3://bucket/backups";

/// An HTTP request.
#[derive(Debug)]
pub struct Request {
    /// The method.
    pub method: String,
    /// The object's key; empty in a request for the bucket.
    pub key: String,
    /// The headers, with names in lower case.
    pub headers: BTreeMap<String, String>,
    /// The body.
    pub body: Vec<u8>,
    query: BTreeMap<String, String>,
}

impl Request {
    /// Whether the request replaces the manifest of a backup.
    pub fn writes_manifest(&self) -> bool {
        self.method == "PUT" && self.key.ends_with("/newest.json")
    }
}

/// How the server treats a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Treatment {
    /// Executes it.
    Serve,
    /// Returns 503 without executing it.
    Reject,
    /// Executes it, but returns 503.
    LoseResponse,
    /// Executes it without `If-Match` and `If-None-Match`.
    IgnoreConditions,
    /// Returns this status and error code without executing it.
    Fail(u16, &'static str),
    /// Resets the connection without executing it.
    Reset,
    /// Executes it, but resets the connection.
    ResetAfterExecuting,
}

type Hook = Arc<dyn Fn(&Request) -> Treatment + Send + Sync>;

/// A status, additional header lines and a body.
type Response = (u16, String, Vec<u8>);

#[derive(Default)]
struct Bucket {
    objects: BTreeMap<String, Vec<u8>>,
    /// The parts of unfinished multipart uploads, by key and part number.
    parts: BTreeMap<String, BTreeMap<u32, Vec<u8>>>,
}

#[derive(Default)]
struct Shared {
    bucket: Mutex<Bucket>,
    hook: Mutex<Option<Hook>>,
    stopped: AtomicBool,
}

/// The server, which stops when it is dropped.
pub struct FaultyS3 {
    port: u16,
    shared: Arc<Shared>,
}

impl std::fmt::Debug for FaultyS3 {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "FaultyS3({})", self.port)
    }
}

impl FaultyS3 {
    /// Starts a server with an empty bucket.
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let port = listener.local_addr().expect("an address").port();
        let shared = Arc::<Shared>::default();
        let state = Arc::clone(&shared);
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                if state.stopped.load(Ordering::SeqCst) {
                    return;
                }
                let state = Arc::clone(&state);
                std::thread::spawn(move || state.serve(&socket));
            }
        });
        Self { port, shared }
    }

    /// Calls `hook` before each request. The hook may block without delaying other requests.
    pub fn set_hook(&self, hook: impl Fn(&Request) -> Treatment + Send + Sync + 'static) {
        *self.shared.hook.lock().expect("not poisoned") = Some(Arc::new(hook));
    }

    /// A command for the `rotabase` program with dummy keys, and this server as its only endpoint.
    pub fn rotabase(&self) -> Command {
        let mut program = Command::new(binary());
        program.env_clear().env("AWS_ENDPOINT_URL", format!("http://127.0.0.1:{}", self.port));
        program.envs([
            ("AWS_ACCESS_KEY_ID", "test"),
            ("AWS_SECRET_ACCESS_KEY", "test"),
            ("AWS_REGION", "us-east-1"),
            ("AWS_ALLOW_HTTP", "true"),
            ("AWS_DISABLE_BULK_DELETE", "true"),
        ]);
        program
    }

    /// All objects by key.
    pub fn objects(&self) -> BTreeMap<String, Vec<u8>> {
        self.shared.bucket.lock().expect("not poisoned").objects.clone()
    }

    /// Stores an object.
    pub fn put(&self, key: &str, bytes: &[u8]) {
        let mut bucket = self.shared.bucket.lock().expect("not poisoned");
        bucket.objects.insert(key.to_owned(), bytes.to_vec());
    }

    /// The manifests of all backups by cluster ID.
    pub fn manifests(&self) -> BTreeMap<String, serde_json::Value> {
        let objects = self.objects();
        let manifests = objects.iter().filter_map(|(key, bytes)| {
            let database = key.strip_suffix("/newest.json")?.rsplit('/').next()?;
            let json = bytes.split(|byte| *byte == b'\n').next()?;
            Some((database.to_owned(), serde_json::from_slice(json).expect("a manifest is JSON")))
        });
        manifests.collect()
    }
}

impl Drop for FaultyS3 {
    fn drop(&mut self) {
        self.shared.stopped.store(true, Ordering::SeqCst);
        // Wakes the thread that accepts connections.
        let _ = TcpStream::connect(("127.0.0.1", self.port));
    }
}

impl Shared {
    fn serve(&self, mut socket: &TcpStream) -> io::Result<()> {
        let mut request = read_request(socket)?;
        let hook = self.hook.lock().expect("not poisoned").clone();
        let treatment = hook.map_or(Treatment::Serve, |hook| hook(&request));
        if treatment == Treatment::IgnoreConditions {
            request.headers.retain(|name, _| !name.starts_with("if-"));
        }

        let execute = || self.bucket.lock().expect("not poisoned").execute(&request);
        if matches!(treatment, Treatment::LoseResponse | Treatment::ResetAfterExecuting) {
            execute();
        }
        let (status, headers, body) = match treatment {
            Treatment::Serve | Treatment::IgnoreConditions => execute(),
            Treatment::Reject | Treatment::LoseResponse => empty(503),
            Treatment::Fail(status, code) => {
                let content = format!("<Code>{code}</Code><Message>Injected.</Message>");
                (status, String::new(), xml("Error", &content).2)
            }
            Treatment::Reset | Treatment::ResetAfterExecuting => {
                return TcpSocket::from_std_stream(socket.try_clone()?).set_zero_linger();
            }
        };

        let length = body.len();
        let head = format!(
            "HTTP/1.1 {status} S3\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}\r\n"
        );
        socket.write_all(head.as_bytes())?;
        if request.method == "HEAD" { Ok(()) } else { socket.write_all(&body) }
    }
}

fn read_request(socket: &TcpStream) -> io::Result<Request> {
    let mut reader = BufReader::new(socket);
    let mut lines = reader.by_ref().lines().map_while(Result::ok);
    let first = lines.next().unwrap_or_default();
    let [method, target, _] = first.split(' ').collect::<Vec<_>>()[..] else {
        return Err(io::ErrorKind::InvalidData.into());
    };
    let headers: BTreeMap<_, _> = lines
        .map_while(|line| {
            line.split_once(": ").map(|(name, value)| (name.to_lowercase(), value.to_owned()))
        })
        .collect();
    let length = headers.get("content-length").and_then(|it| it.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body)?;
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let query = query.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    let query = query.map(|(name, value)| (name.to_owned(), value.replace("%2F", "/"))).collect();
    let key = path.strip_prefix("/bucket/").unwrap_or_default().to_owned();
    Ok(Request { method: method.to_owned(), key, headers, body, query })
}

fn empty(status: u16) -> Response {
    (status, String::new(), Vec::new())
}

fn etag(bytes: &[u8]) -> String {
    let mut hasher = DefaultHasher::new();
    bytes.hash(&mut hasher);
    format!("\"{:x}\"", hasher.finish())
}

fn stored(bytes: &[u8]) -> Response {
    (200, format!("ETag: {}\r\n", etag(bytes)), Vec::new())
}

fn xml(root: &str, content: &str) -> Response {
    (200, String::new(), format!("<{root}>{content}</{root}>").into_bytes())
}

impl Bucket {
    fn execute(&mut self, request: &Request) -> Response {
        let Request { key, body, query, .. } = request;
        match (request.method.as_str(), query.contains_key("uploadId")) {
            ("GET", _) if key.is_empty() => self.list(request),
            ("GET" | "HEAD", _) => self.get(request),
            ("PUT", false) => self.put(request),
            ("DELETE", false) => {
                self.objects.remove(key);
                empty(204)
            }
            ("POST", false) => xml("InitiateMultipartUploadResult", "<UploadId>1</UploadId>"),
            ("PUT", true) => {
                let number = query["partNumber"].parse().expect("a part number");
                self.parts.entry(key.clone()).or_default().insert(number, body.clone());
                stored(body)
            }
            ("POST", true) => {
                let Some(parts) = self.parts.remove(key) else { return empty(404) };
                let bytes = parts.into_values().collect::<Vec<_>>().concat();
                let content = format!("<ETag>{}</ETag>", etag(&bytes));
                self.objects.insert(key.clone(), bytes);
                xml("CompleteMultipartUploadResult", &content)
            }
            _ => empty(501),
        }
    }

    fn put(&mut self, request: &Request) -> Response {
        let current = self.objects.get(&request.key).map(|bytes| etag(bytes));
        let expected = request.headers.get("if-match");
        if expected.is_some_and(|expected| Some(expected) != current.as_ref())
            || (request.headers.contains_key("if-none-match") && current.is_some())
        {
            return empty(412);
        }
        self.objects.insert(request.key.clone(), request.body.clone());
        stored(&request.body)
    }

    fn get(&self, request: &Request) -> Response {
        let Some(bytes) = self.objects.get(&request.key) else { return empty(404) };
        let headers =
            format!("ETag: {}\r\nLast-Modified: Sat, 01 Jan 2000 00:00:00 GMT\r\n", etag(bytes));
        let range = request.headers.get("range").and_then(|range| {
            let (first, last) = range.strip_prefix("bytes=")?.split_once('-')?;
            Some((first.parse::<usize>().ok()?, last.parse::<usize>().ok()?))
        });
        let Some((first, last)) = range else { return (200, headers, bytes.clone()) };
        let Some(part) = bytes.get(first..=last) else { return empty(416) };
        let headers = format!("{headers}Content-Range: bytes {first}-{last}/{}\r\n", bytes.len());
        (206, headers, part.to_vec())
    }

    fn list(&self, request: &Request) -> Response {
        let prefix = request.query.get("prefix").map_or("", String::as_str);
        let (mut content, mut folders) = (String::new(), BTreeSet::new());
        for (key, bytes) in &self.objects {
            let Some(rest) = key.strip_prefix(prefix) else { continue };
            if let Some((folder, _)) = rest.split_once('/')
                && request.query.contains_key("delimiter")
            {
                folders.insert(folder);
                continue;
            }
            let _ = write!(
                content,
                "<Contents><Key>{key}</Key><Size>{}</Size><LastModified>2000-01-01T00:00:00Z</LastModified></Contents>",
                bytes.len()
            );
        }
        for folder in folders {
            let _ = write!(
                content,
                "<CommonPrefixes><Prefix>{prefix}{folder}/</Prefix></CommonPrefixes>"
            );
        }
        xml("ListBucketResult", &content)
    }
}
