//! Finds the operating system user on the other side of a loopback connection.

use std::io::{self, Read as _};
use std::net::{IpAddr, SocketAddr};

use socket2::Socket;

/// Returns the user ID of the open TCP socket with these addresses, if this host has one. See `sock_diag(7)`.
pub fn socket_owner(local: SocketAddr, remote: SocketAddr) -> io::Result<Option<u32>> {
    const AF_NETLINK: i32 = 16;
    const NETLINK_SOCK_DIAG: i32 = 4;
    const SOCK_DIAG_BY_FAMILY: u16 = 20;
    const NLM_F_REQUEST: u16 = 1;
    const AF_INET: u8 = 2;
    const AF_INET6: u8 = 10;
    const IPPROTO_TCP: u8 = 6;
    const REQUEST_BYTES: u32 = 72;

    let padded = |address: SocketAddr| match address.ip() {
        IpAddr::V4(ip) => (u128::from(ip.to_bits()) << 96).to_be_bytes(),
        IpAddr::V6(ip) => ip.octets(),
    };
    let request: &[&[u8]] = &[
        // struct nlmsghdr
        &REQUEST_BYTES.to_ne_bytes(),
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &NLM_F_REQUEST.to_ne_bytes(),
        &[0; 8],
        // struct inet_diag_req_v2, for any state, interface and cookie
        &[if local.is_ipv4() { AF_INET } else { AF_INET6 }, IPPROTO_TCP, 0, 0],
        &[0xff; 4],
        &local.port().to_be_bytes(),
        &remote.port().to_be_bytes(),
        &padded(local),
        &padded(remote),
        &[0; 4],
        &[0xff; 8],
    ];

    // The kernel responds during the call of `send`, so the read does not block.
    let mut kernel =
        Socket::new(AF_NETLINK.into(), socket2::Type::DGRAM, Some(NETLINK_SOCK_DIAG.into()))?;
    kernel.send(&request.concat())?;
    let mut response = [0; 88];
    let length = kernel.read(&mut response)?;
    if length < response.len() || response[4..6] != SOCK_DIAG_BY_FAMILY.to_ne_bytes() {
        return Ok(None);
    }

    // struct inet_diag_msg ends with the user and the inode. A closed socket has no inode, and can appear as root's.
    let (words, _) = response.as_chunks();
    let [user, inode] = [words[20], words[21]].map(u32::from_ne_bytes);
    Ok((inode != 0).then_some(user))
}
