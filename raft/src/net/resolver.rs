//! Resolves the host names of other nodes, so that a faulty name server does not keep a node from its peers.
//!
//! If the first of two name servers is silent, each lookup takes five seconds, which exceeds every connect timeout.
//! Callers therefore resolve a name before their timeout starts. Only the first connection to a name waits for its
//! lookup. Later ones use the last known addresses while a lookup is slow or fails.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use parking_lot::Mutex;
use rotabase_engine::supervision::supervised;
use tokio::net::{TcpStream, lookup_host};
use tokio::sync::watch;
use tokio::time::Instant;

/// The age at which a lookup is slow, and no longer delays a connection to a name with known addresses.
const SLOW_LOOKUP: Duration = Duration::from_millis(50);

/// The maximum number of remembered names. It exceeds the members of any cluster, so only former addresses are evicted.
const NAMES_MAX: usize = 1024;

/// The last known addresses of host names. Each name has at most one lookup in flight.
#[derive(Debug, Default)]
pub struct Resolver {
    names: Mutex<BTreeMap<String, watch::Sender<Lookups>>>,
}

/// The results of the lookups of one name.
#[derive(Debug)]
struct Lookups {
    /// The start of the latest lookup.
    began: Instant,
    is_in_flight: bool,
    /// The result of the last successful lookup.
    addresses: Vec<SocketAddr>,
    /// The error of the last completed lookup, if it failed.
    failure: Option<String>,
}

/// The socket addresses of a node.
#[derive(Debug)]
pub struct Resolved {
    addresses: Vec<SocketAddr>,
    /// The error of the last lookup, if the addresses come from an earlier one.
    failure: Option<String>,
}

impl Resolver {
    /// Resolves an address of the form `host:port`. Fails only if no lookup of it has ever succeeded.
    pub async fn resolve(&self, address: &str) -> io::Result<Resolved> {
        if let Ok(literal) = address.parse() {
            return Ok(Resolved { addresses: vec![literal], failure: None });
        }
        let name = address.to_owned();
        self.resolve_with(address, async { Ok(lookup_host(name).await?.collect()) }).await
    }

    async fn resolve_with(
        &self,
        address: &str,
        lookup: impl Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
    ) -> io::Result<Resolved> {
        let lookups = self.lookups_of(address);
        if lookups.send_if_modified(Lookups::begin) {
            // The task outlives a caller that stops waiting, so a slow lookup still finds a node that has moved.
            let lookups = lookups.clone();
            tokio::spawn(supervised(async move {
                let result = lookup.await;
                lookups.send_modify(|it| it.complete(result));
            }));
        }

        let mut results = lookups.subscribe();
        let slow_at = {
            let known = lookups.borrow();
            (!known.addresses.is_empty()).then(|| known.began + SLOW_LOOKUP)
        };
        let completed = async { drop(results.wait_for(|it| !it.is_in_flight).await) };
        match slow_at {
            Some(slow_at) => tokio::time::timeout_at(slow_at, completed).await.unwrap_or(()),
            None => completed.await,
        }

        let known = lookups.borrow();
        if known.addresses.is_empty() {
            let failure = known.failure.as_deref().unwrap_or("the name has no address");
            let message = format!("could not resolve {address}: {failure}");
            return Err(io::Error::new(io::ErrorKind::NotFound, message));
        }
        Ok(Resolved { addresses: known.addresses.clone(), failure: known.failure.clone() })
    }

    fn lookups_of(&self, address: &str) -> watch::Sender<Lookups> {
        let mut names = self.names.lock();
        if names.len() >= NAMES_MAX && !names.contains_key(address) {
            let oldest = names.iter().min_by_key(|(_, lookups)| lookups.borrow().began);
            if let Some(oldest) = oldest.map(|(name, _)| name.clone()) {
                names.remove(&oldest);
            }
        }

        let unknown = || {
            let began = tokio::time::Instant::now();
            Lookups { began, is_in_flight: false, addresses: Vec::new(), failure: None }
        };
        names.entry(address.to_owned()).or_insert_with(|| watch::Sender::new(unknown())).clone()
    }
}

impl Lookups {
    /// Records the start of a lookup. Returns `false`, and records nothing, if one is in flight.
    fn begin(&mut self) -> bool {
        if self.is_in_flight {
            return false;
        }
        (self.began, self.is_in_flight) = (tokio::time::Instant::now(), true);
        true
    }

    fn complete(&mut self, result: io::Result<Vec<SocketAddr>>) {
        self.is_in_flight = false;
        match result {
            Ok(addresses) => (self.addresses, self.failure) = (addresses, None),
            Err(error) => self.failure = Some(error.to_string()),
        }
    }
}

impl Resolved {
    /// Connects to the first address that accepts the connection.
    pub async fn connect(&self) -> io::Result<TcpStream> {
        let socket = TcpStream::connect(self.addresses.as_slice()).await;
        let socket = socket.map_err(|error| self.explain(error))?;
        socket.set_nodelay(true)?;
        Ok(socket)
    }

    /// Adds a failed lookup to the error of a connection, because the node may have moved since the last successful one.
    pub(super) fn explain(&self, error: io::Error) -> io::Error {
        let Some(failure) = &self.failure else { return error };
        io::Error::new(error.kind(), format!("{error} at the last known address ({failure})"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Resolves a name with a lookup that takes `seconds`, and then returns `port` or fails.
    async fn port_after(resolver: &Resolver, seconds: u64, port: Option<u16>) -> io::Result<u16> {
        let lookup = async move {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            let port = port.ok_or_else(|| io::Error::other("no name server responds"))?;
            Ok(vec![SocketAddr::from(([127, 0, 0, 1], port))])
        };
        Ok(resolver.resolve_with("node:1", lookup).await?.addresses[0].port())
    }

    #[tokio::test(start_paused = true)]
    async fn first_connection_waits_for_its_lookup() {
        let resolver = Resolver::default();
        let error = port_after(&resolver, 10, None).await.unwrap_err();
        assert_eq!(error.to_string(), "could not resolve node:1: no name server responds");
        assert_eq!(port_after(&resolver, 5, Some(1)).await.unwrap(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn last_address_applies_while_a_lookup_is_slow_or_fails() {
        let resolver = Resolver::default();
        assert_eq!(port_after(&resolver, 0, Some(1)).await.unwrap(), 1);
        assert_eq!(port_after(&resolver, 0, Some(2)).await.unwrap(), 2);
        assert_eq!(port_after(&resolver, 0, None).await.unwrap(), 2);

        assert_eq!(port_after(&resolver, 5, Some(3)).await.unwrap(), 2);
        assert_eq!(port_after(&resolver, 0, Some(4)).await.unwrap(), 2, "one lookup at a time");
        tokio::time::sleep(Duration::from_secs(6)).await;
        assert_eq!(port_after(&resolver, 5, Some(5)).await.unwrap(), 3, "the slow result counts");
    }
}
