//! Network addresses: the values of `inet` and `cidr`.
//!
//! A value is bytes that sort as addresses do: the family, the network, how many bits that has, and the whole address.

use std::net::Ipv6Addr;

use crate::error::{Result, SqlError, SqlState};
use crate::text::invalid_syntax;
use crate::{Datum, PgType};

/// An address with the length of its network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Network {
    /// Whether it is of version 6.
    pub(crate) is_six: bool,
    /// Its 32 or 128 bits.
    pub(crate) address: u128,
    /// How many of them, from the first, are the network's.
    pub(crate) bits: u8,
}

/// What the binary form calls the families.
const FOUR: u8 = 2;
const SIX: u8 = 3;

impl Network {
    /// The bits of an address of its family.
    pub(crate) const fn width(self) -> u8 {
        if self.is_six { 128 } else { 32 }
    }

    /// All bits of an address of its family.
    pub(crate) const fn all(self) -> u128 {
        if self.is_six { u128::MAX } else { 0xffff_ffff }
    }

    /// The bits of the host.
    pub(crate) fn host_mask(self) -> u128 {
        self.all().checked_shr(u32::from(self.bits)).unwrap_or(0)
    }

    /// The address without its host.
    pub(crate) fn network(self) -> Self {
        Self { address: self.address & !self.host_mask(), ..self }
    }

    /// The address alone.
    pub(crate) const fn alone(self) -> Self {
        Self { bits: self.width(), ..self }
    }

    /// Whether its network has all of another one in it.
    pub(crate) fn contains(self, other: Self) -> bool {
        self.is_six == other.is_six
            && self.bits <= other.bits
            && (self.address ^ other.address) & !self.host_mask() & self.all() == 0
    }

    fn bytes(self, address: u128) -> Vec<u8> {
        address.to_be_bytes()[16 - usize::from(self.width() / 8)..].to_vec()
    }

    /// The value.
    pub(crate) fn datum(self) -> Datum {
        let mut bytes = vec![if self.is_six { SIX } else { FOUR }];
        bytes.extend(self.bytes(self.network().address));
        bytes.push(self.bits);
        bytes.extend(self.bytes(self.address));
        Datum::Bytea(bytes.into())
    }

    /// What a value is made of.
    pub(crate) fn of(value: &[u8]) -> Result<Self> {
        let strange = || SqlError::internal("a network address that is none");
        let (family, rest) = value.split_first().ok_or_else(strange)?;
        let is_six = *family == SIX;
        let length = if is_six { 16 } else { 4 };
        let bits = *rest.get(length).ok_or_else(strange)?;
        Ok(Self { is_six, address: number(&rest[length + 1..]), bits })
    }

    /// The words that an address of version 6 is written with.
    fn words(self) -> [u16; 8] {
        Ipv6Addr::from(self.address).segments()
    }
}

fn number(bytes: &[u8]) -> u128 {
    bytes.iter().fold(0, |number, byte| (number << 8) | u128::from(*byte))
}

/// Reads an `inet` or a `cidr`.
pub(crate) fn read(ty: PgType, text: &str) -> Result<Datum> {
    let is_cidr = ty == PgType::Cidr;
    let (address, bits) = match text.split_once('/') {
        Some((address, bits)) => {
            let digits = !bits.is_empty() && bits.bytes().all(|byte| byte.is_ascii_digit());
            let bits = bits.parse::<u8>().ok().filter(|_| digits);
            (address, Some(bits.ok_or_else(|| invalid_syntax(ty, text))?))
        }
        None => (text, None),
    };
    let found = if address.contains(':') {
        address.parse::<Ipv6Addr>().ok().map(|address| Network {
            is_six: true,
            address: u128::from(address),
            bits: bits.unwrap_or(128),
        })
    } else {
        read_four(address, bits, is_cidr)
    };
    let found = found.filter(|it| it.bits <= it.width()).ok_or_else(|| invalid_syntax(ty, text))?;
    if is_cidr {
        check_cidr(found, text)?;
    }
    Ok(found.datum())
}

/// Fails if an address has a host.
fn check_cidr(network: Network, text: &str) -> Result<()> {
    if network.network() == network {
        return Ok(());
    }
    let message = format!("invalid cidr value: \"{text}\"");
    Err(SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message)
        .with_detail("Value has bits set to right of mask."))
}

/// An address of version 4, of which the last numbers may be left out where the bits of its network are known.
fn read_four(text: &str, bits: Option<u8>, is_cidr: bool) -> Option<Network> {
    let mut octets = [0_u8; 4];
    let mut count = 0_u8;
    for part in text.split('.') {
        if part.is_empty() || !part.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        *octets.get_mut(usize::from(count))? = part.parse().ok()?;
        count += 1;
    }
    let given = count * 8;
    let bits = match bits {
        Some(bits) if is_cidr || bits / 8 <= count => bits,
        Some(_) => return None,
        None if is_cidr => class_bits(octets[0], given),
        None if count == 4 => 32,
        None => return None,
    };
    Some(Network { is_six: false, address: number(&octets), bits })
}

/// The bits of the network that an address is in by its class, and no fewer than were given.
fn class_bits(first: u8, given: u8) -> u8 {
    let of_class = match first {
        240.. => 32,
        192..224 => 24,
        128..192 => 16,
        _ => 8,
    };
    match of_class.max(given) {
        8 if first == 224 => 4,
        bits => bits,
    }
}

/// Writes an `inet` or a `cidr`.
pub(crate) fn write(value: &[u8], ty: PgType, out: &mut Vec<u8>) {
    let Ok(network) = Network::of(value) else { return };
    out.extend_from_slice(address(network).as_bytes());
    if ty == PgType::Cidr || network.bits != network.width() {
        out.extend_from_slice(format!("/{}", network.bits).as_bytes());
    }
}

/// The text of an address without its network.
pub(crate) fn address(network: Network) -> String {
    if !network.is_six {
        return dotted(network.address, 4);
    }
    let words = network.words();
    // Addresses of version 4 within those of version 6.
    let is_mapped = words[..5] == [0; 5] && (words[5] == 0xffff || words[5] == 0 && words[6] != 0);
    if is_mapped {
        let prefix = if words[5] == 0 { "::" } else { "::ffff:" };
        return format!("{prefix}{}", dotted(network.address & 0xffff_ffff, 4));
    }
    joined(&words, 2)
}

/// The last 32 bits of a number as numbers between points, the first few of them.
fn dotted(address: u128, count: usize) -> String {
    let bytes = &address.to_be_bytes()[12..];
    bytes[..count].iter().map(u8::to_string).collect::<Vec<_>>().join(".")
}

/// Words between colons, of which the longest run of zeros, if it is long enough, is left out.
fn joined(words: &[u16], least: usize) -> String {
    let (mut start, mut length) = (0, 0);
    for from in 0..words.len() {
        let zeros = words[from..].iter().take_while(|word| **word == 0).count();
        if zeros > length {
            (start, length) = (from, zeros);
        }
    }
    let text =
        |words: &[u16]| words.iter().map(|word| format!("{word:x}")).collect::<Vec<_>>().join(":");
    if length < least {
        return text(words);
    }
    format!("{}::{}", text(&words[..start]), text(&words[start + length..]))
}

/// A `cidr` without what its length makes superfluous.
pub(crate) fn abbreviated(network: Network) -> String {
    let bits = usize::from(network.bits);
    let shown = match (network.is_six, bits) {
        (false, 0) => "0".to_owned(),
        (true, 0) => "::".to_owned(),
        (false, _) => dotted(network.address, bits.div_ceil(8)),
        (true, 113..) if network.words()[..6] == [0, 0, 0, 0, 0, 0xffff] => {
            format!("::ffff:{}", dotted(network.address & 0xffff_ffff, bits.div_ceil(8) - 12))
        }
        (true, _) => joined(&network.words()[..bits.div_ceil(16).max(2)], 1),
    };
    format!("{shown}/{bits}")
}

/// Reads the binary form: family, bits, whether it is a `cidr`, the length of the address, the address.
pub(crate) fn read_binary(ty: PgType, bytes: &[u8]) -> Result<Datum> {
    let invalid = |what: &str| {
        let message = format!("invalid {what} in external \"{ty}\" value");
        SqlError::new(SqlState::INVALID_BINARY_REPRESENTATION, message)
    };
    let [family, bits, _, length, address @ ..] = bytes else { return Err(invalid("length")) };
    let is_six = match *family {
        FOUR => false,
        SIX => true,
        _ => return Err(invalid("address family")),
    };
    let network = Network { is_six, address: number(address), bits: *bits };
    if *bits > network.width() {
        return Err(invalid("bits"));
    }
    if address.len() != usize::from(*length) || *length != network.width() / 8 {
        return Err(invalid("length"));
    }
    if ty == PgType::Cidr && network.network() != network {
        return Err(SqlError::new(
            SqlState::INVALID_BINARY_REPRESENTATION,
            "invalid external \"cidr\" value",
        )
        .with_detail("Value has bits set to right of mask."));
    }
    Ok(network.datum())
}

/// Writes the binary form.
pub(crate) fn write_binary(value: &[u8], ty: PgType, out: &mut Vec<u8>) {
    let Ok(network) = Network::of(value) else { return };
    let family = if network.is_six { SIX } else { FOUR };
    out.extend_from_slice(&[
        family,
        network.bits,
        u8::from(ty == PgType::Cidr),
        network.width() / 8,
    ]);
    out.extend(network.bytes(network.address));
}
