//! IP networks in CIDR notation, and the connection of a client.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ipnet::IpNet;

/// An IP network: an address and a prefix length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network(IpNet);

/// The error for text that is not a valid IP network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkError(String);

impl fmt::Display for NetworkError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{}\" is not a valid network, such as 10.0.0.0/8", self.0)
    }
}

impl std::error::Error for NetworkError {}

impl Network {
    /// Returns whether the network contains `address`. An IPv4-mapped IPv6 address counts as its IPv4 address.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }
}

impl FromStr for Network {
    type Err = NetworkError;

    /// Unlike the parser of `IpNet`, accepts surrounding spaces and a single address without a prefix length.
    fn from_str(text: &str) -> Result<Self, NetworkError> {
        let (address, bits) = text.split_once('/').map_or((text, None), |(a, b)| (a, Some(b)));
        let network = address.trim().parse::<IpAddr>().ok().and_then(|address| match bits {
            Some(bits) => IpNet::new(address.to_canonical(), bits.trim().parse().ok()?).ok(),
            None => Some(IpNet::from(address.to_canonical())),
        });
        network.map(Self).ok_or_else(|| NetworkError(text.to_owned()))
    }
}

/// The connection on which a request arrived.
#[derive(Clone, Debug)]
pub struct Peer {
    /// The client's address.
    pub address: SocketAddr,
    /// Whether the connection uses TLS.
    pub is_encrypted: bool,
    /// Set after an authenticated request, to let the server keep the connection open between requests.
    pub stays: Arc<AtomicBool>,
}

impl Peer {
    /// Returns whether the client has a loopback address.
    pub(crate) fn is_local(&self) -> bool {
        self.address.ip().to_canonical().is_loopback()
    }

    pub(crate) fn stay(&self) {
        self.stays.store(true, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn network_contains_the_addresses_with_its_prefix() {
        for (network, inside, outside) in [
            ("10.0.0.0/8", "10.255.0.1", "11.0.0.1"),
            ("192.168.1.7", "192.168.1.7", "192.168.1.8"),
            ("0.0.0.0/0", "1.2.3.4", "::1"),
            ("fd00::/8", "fdff::1", "fe00::1"),
            (" 10.1.2.3 / 8", "10.255.0.1", "11.0.0.1"),
            ("::ffff:10.0.0.0/8", "10.255.0.1", "11.0.0.1"),
            ("172.16.0.0/12", "::ffff:172.31.0.1", "172.32.0.1"),
        ] {
            let network: Network = network.parse().unwrap();
            assert!(network.contains(inside.parse().unwrap()), "{inside}");
            assert!(!network.contains(outside.parse().unwrap()), "{outside}");
        }
    }

    #[test]
    fn invalid_networks_are_rejected() {
        for text in ["", "10.0.0.0/33", "10.0.0/8", "example.com", "10.0.0.0/x"] {
            assert!(text.parse::<Network>().is_err(), "{text}");
        }
    }
}
