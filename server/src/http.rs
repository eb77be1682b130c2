//! The HTTP server. It serves Prometheus metrics, liveness and readiness checks, and additional routes such as the
//! console's.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, HttpBody as _};
use axum::extract::connect_info::Connected;
use axum::extract::{ConnectInfo, Query, Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::serve::IncomingStream;
use futures::StreamExt as _;
use rotabase_console::Peer;
use rotabase_engine::supervision::supervised;
use rotabase_raft::offload;
use serde::Deserialize;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;

pub use crate::http_connections::HttpTls;
pub use rotabase_database::internal::health::Health;
use rotabase_database::internal::metrics::Metrics;

use crate::http_connections::{Client, LimitedListener};

/// A running HTTP server.
#[derive(Debug)]
pub struct HttpServer {
    address: SocketAddr,
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
}

#[derive(Clone)]
struct HttpState {
    metrics: Arc<Metrics>,
    health: Arc<dyn Health>,
}

impl HttpServer {
    /// Starts serving `/metrics`, `/healthz`, `/readyz` and the routes in `more` on a bound listener.
    pub fn start(
        listener: TcpListener,
        metrics: Arc<Metrics>,
        health: Arc<dyn Health>,
        more: Router,
        tls: HttpTls,
    ) -> io::Result<Self> {
        let router = Router::new()
            .route("/metrics", get(page))
            .route("/healthz", get(alive))
            .route("/readyz", get(ready))
            .with_state(HttpState { metrics, health })
            .merge(more);
        Self::serve(listener, router, tls)
    }

    /// Responds to probes while the database is closed: `/healthz` succeeds, and all other requests fail with 503.
    pub(crate) fn start_probes(listener: TcpListener, tls: HttpTls) -> io::Result<Self> {
        let unavailable =
            async || (StatusCode::SERVICE_UNAVAILABLE, "node is starting or repairing its data\n");
        let router = Router::new().route("/healthz", get(async || "ok\n")).fallback(unavailable);
        Self::serve(listener, router, tls)
    }

    fn serve(listener: TcpListener, router: Router, tls: HttpTls) -> io::Result<Self> {
        let address = listener.local_addr()?;
        let router =
            router.layer(from_fn(attach_peer)).into_make_service_with_connect_info::<Client>();
        let listener = LimitedListener::new(listener, tls);
        let (stop, mut stopped) = watch::channel(false);
        let task = tokio::spawn(supervised(async move {
            let served = axum::serve(listener, router).with_graceful_shutdown(async move {
                let _ = stopped.wait_for(|stopped| *stopped).await;
            });
            if let Err(error) = served.await {
                tracing::error!(%error, "HTTP server stopped");
            }
        }));
        Ok(Self { address, stop, task })
    }

    /// Returns the address on which the server listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Stops the server, waiting at most `grace` for in-flight responses.
    pub async fn shutdown(mut self, grace: Duration) {
        self.stop.send_replace(true);
        if tokio::time::timeout(grace, &mut self.task).await.is_err() {
            self.task.abort();
        }
    }
}

impl Connected<IncomingStream<'_, LimitedListener>> for Client {
    fn connect_info(stream: IncomingStream<'_, LimitedListener>) -> Self {
        stream.io().client.clone()
    }
}

/// Attaches the client's connection details to the request. Closes an unauthenticated connection after its response, so
/// that the connection limits also limit requests.
async fn attach_peer(
    ConnectInfo(client): ConnectInfo<Client>,
    mut request: Request,
    next: Next,
) -> Response {
    let peer = Peer {
        address: client.address,
        is_encrypted: client.is_encrypted(),
        stays: Arc::clone(&client.stays),
    };
    request.extensions_mut().insert(peer);

    let running = client.begin_request();
    let mut response = next.run(request).await;
    if !client.stays() {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        client.upgrade();
    }
    if response.body().size_hint().exact().is_some() {
        return response;
    }

    // A download can pause between its chunks, so its stream keeps the connection busy.
    response.map(|body| {
        Body::from_stream(body.into_data_stream().inspect(move |_| {
            let _running = &running;
        }))
    })
}

async fn page(State(shared): State<HttpState>) -> Response {
    let kind = "text/plain; version=0.0.4; charset=utf-8";
    ([(header::CONTENT_TYPE, kind)], offload::run(|| shared.metrics.render())).into_response()
}

async fn alive(State(shared): State<HttpState>) -> (StatusCode, String) {
    match shared.health.failed() {
        None => (StatusCode::OK, "ok\n".to_owned()),
        Some(reason) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{reason}\n")),
    }
}

/// The query parameters of `/readyz`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Readiness {
    /// The maximum acceptable projection lag: a number of seconds, or a number with the unit `ms` or `s`.
    max_lag: Option<String>,
}

async fn ready(
    State(shared): State<HttpState>,
    Query(asked): Query<Readiness>,
) -> (StatusCode, String) {
    let (status, mut text) = readiness(&shared, asked).await;
    text.extend(shared.health.warnings().into_iter().map(|warning| warning + "\n"));
    (status, text)
}

async fn readiness(shared: &HttpState, asked: Readiness) -> (StatusCode, String) {
    let unready = |reason: String| (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n"));
    if let Some(reason) = shared.health.failed() {
        return unready(reason);
    }
    if let Err(reason) = shared.health.is_ready() {
        return unready(reason);
    }
    let mut lag = shared.health.lag();
    if let Some(text) = asked.max_lag {
        let Some(accepted) = duration(&text) else {
            return (StatusCode::BAD_REQUEST, format!("max_lag is not a valid duration: {text}\n"));
        };
        if lag > accepted {
            shared.health.refresh_lag().await;
            lag = shared.health.lag();
        }
        if lag > accepted {
            return unready(format!("projections are {} ms behind", lag.as_millis()));
        }
    }
    (StatusCode::OK, format!("ready, projections are {} ms behind\n", lag.as_millis()))
}

fn duration(text: &str) -> Option<Duration> {
    let (number, unit) = match text.strip_suffix("ms") {
        Some(number) => (number, 0.001),
        None => (text.strip_suffix('s').unwrap_or(text), 1.0),
    };
    Duration::try_from_secs_f64(number.trim().parse::<f64>().ok()? * unit).ok()
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    use super::*;

    struct Behind(Duration);

    impl Health for Behind {
        fn warnings(&self) -> Vec<String> {
            Vec::new()
        }

        fn failed(&self) -> Option<String> {
            None
        }

        fn is_ready(&self) -> Result<(), String> {
            Ok(())
        }

        fn lag(&self) -> Duration {
            self.0
        }
    }

    async fn get(address: SocketAddr, path: &str) -> String {
        let mut socket = TcpStream::connect(address).await.unwrap();
        let request = format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
        socket.write_all(request.as_bytes()).await.unwrap();
        let mut answer = String::new();
        socket.read_to_string(&mut answer).await.unwrap();
        answer
    }

    #[tokio::test]
    async fn readiness_depends_on_the_lag_accepted() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let metrics = Arc::new(Metrics::default());
        metrics.gauge("x", "Xs.", || 1.0);
        let behind = Arc::new(Behind(Duration::from_millis(300)));
        let server =
            HttpServer::start(listener, metrics, behind, Router::new(), HttpTls::default())
                .unwrap();
        for (path, status) in [
            ("/healthz", "200"),
            ("/readyz", "200"),
            ("/readyz?max_lag=1", "200"),
            ("/readyz?max_lag=100ms", "503"),
            ("/readyz?max_lag=0.2s", "503"),
            ("/readyz?max_lag=x", "400"),
            ("/readyz?colour=1", "400"),
            ("/elsewhere", "404"),
        ] {
            let answer = get(server.address(), path).await;
            assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{path}: {answer}");
        }
        assert!(get(server.address(), "/metrics").await.ends_with("x 1\n"));
        server.shutdown(Duration::from_secs(5)).await;
    }
}
