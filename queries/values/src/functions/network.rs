//! Functions and operators of network addresses.

use std::cmp::Ordering;

use super::define::{cheap, comparison, f};
use super::{Arguments, FunctionTable, ScalarFunction};
use crate::Datum;
use crate::PgType::*;
use crate::error::{Result, SqlError, bail, error};
use crate::network::{Network, abbreviated, address};

pub(super) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

fn at(arguments: &[Datum], place: usize) -> Result<Network> {
    Network::of(arguments.bytea(place)?)
}

fn pair(arguments: &[Datum]) -> Result<(Network, Network)> {
    Ok((at(arguments, 0)?, at(arguments, 1)?))
}

fn order(arguments: &[Datum]) -> Result<Ordering> {
    Ok(arguments.bytea(0)?.cmp(arguments.bytea(1)?))
}

fn extreme(arguments: &[Datum], wanted: Ordering) -> Result<Datum> {
    Ok(arguments[usize::from(order(arguments)? != wanted)].clone())
}

/// Sets an address's prefix length. -1 means the full address width.
fn with_bits(network: Network, bits: i32) -> Result<Network> {
    let found = if bits == -1 { Some(network.width()) } else { u8::try_from(bits).ok() };
    let bits = found
        .filter(|bits| *bits <= network.width())
        .ok_or_else(|| error!(INVALID_PARAMETER_VALUE, "invalid mask length: {bits}"))?;
    Ok(Network { bits, ..network })
}

/// Applies a bitwise operation to two addresses of the same family.
fn combined(arguments: &[Datum], name: &str, of: fn(u128, u128) -> u128) -> Result<Datum> {
    let (left, right) = pair(arguments)?;
    if left.is_six != right.is_six {
        bail!(INVALID_PARAMETER_VALUE, "cannot {name} inet values of different sizes");
    }
    let (address, bits) = (of(left.address, right.address), left.bits.max(right.bits));
    Ok(Network { address, bits, ..left }.datum())
}

fn out_of_range() -> SqlError {
    error!(NUMERIC_VALUE_OUT_OF_RANGE, "result is out of range")
}

fn moved(network: Network, by: i128) -> Result<Datum> {
    let address = network.address.checked_add_signed(by).filter(|it| *it <= network.all());
    Ok(Network { address: address.ok_or_else(out_of_range)?, ..network }.datum())
}

fn distance(arguments: &[Datum]) -> Result<Datum> {
    let (left, right) = pair(arguments)?;
    if left.is_six != right.is_six {
        bail!(INVALID_PARAMETER_VALUE, "cannot subtract inet values of different sizes");
    }
    let between =
        i64::try_from(left.address.abs_diff(right.address)).map_err(|_| out_of_range())?;
    Ok(Datum::Int8(if left.address < right.address { -between } else { between }))
}

/// Returns the smallest network that contains both arguments.
fn merged(arguments: &[Datum]) -> Result<Datum> {
    let (left, right) = pair(arguments)?;
    if left.is_six != right.is_six {
        bail!(INVALID_PARAMETER_VALUE, "cannot merge addresses from different families");
    }
    let unused = 128 - u32::from(left.width());
    let common = (left.address ^ right.address).leading_zeros() - unused;
    let bits = left.bits.min(right.bits).min(u8::try_from(common).unwrap_or(u8::MAX));
    Ok(Network { bits, ..left }.network().datum())
}

fn with_length(network: Network) -> String {
    format!("{}/{}", address(network), network.bits)
}

fn abbrev(network: Network) -> String {
    if network.bits == network.width() { address(network) } else { with_length(network) }
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(598, "abbrev", &[Inet], Text, |_, a| Ok(abbrev(at(a, 0)?).into())),
    f(599, "abbrev", &[Cidr], Text, |_, a| Ok(abbreviated(at(a, 0)?).into())),
    f(605, "set_masklen", &[Inet, Int4], Inet, |_, a| Ok(with_bits(at(a, 0)?, a.int4(1)?)?.datum())),
    f(635, "set_masklen", &[Cidr, Int4], Cidr, |_, a| Ok(with_bits(at(a, 0)?, a.int4(1)?)?.network().datum())),
    f(683, "network", &[Inet], Cidr, |_, a| Ok(at(a, 0)?.network().datum())),
    f(696, "netmask", &[Inet], Inet, |_, a| {
        let network = at(a, 0)?;
        Ok(Network { address: network.all() & !network.host_mask(), ..network.as_host() }.datum())
    }),
    f(697, "masklen", &[Inet], Int4, |_, a| Ok(Datum::Int4(i32::from(at(a, 0)?.bits)))),
    f(698, "broadcast", &[Inet], Inet, |_, a| {
        let network = at(a, 0)?;
        Ok(Network { address: network.address | network.host_mask(), ..network }.datum())
    }),
    f(699, "host", &[Inet], Text, |_, a| Ok(address(at(a, 0)?).into())),
    f(711, "family", &[Inet], Int4, |_, a| Ok(Datum::Int4(if at(a, 0)?.is_six { 6 } else { 4 }))),
    f(730, "text", &[Inet], Text, |_, a| Ok(with_length(at(a, 0)?).into())),
    f(1362, "hostmask", &[Inet], Inet, |_, a| {
        let network = at(a, 0)?;
        Ok(Network { address: network.host_mask(), ..network.as_host() }.datum())
    }),
    f(1715, "cidr", &[Inet], Cidr, |_, a| Ok(at(a, 0)?.network().datum())),
    comparison!(920, "network_eq", Inet Equal Inet),
    comparison!(921, "network_lt", Inet Less Inet),
    comparison!(922, "network_le", Inet LessOrEqual Inet),
    comparison!(923, "network_gt", Inet Greater Inet),
    comparison!(924, "network_ge", Inet GreaterOrEqual Inet),
    comparison!(925, "network_ne", Inet NotEqual Inet),
    f(926, "network_cmp", &[Inet, Inet], Int4, |_, a| Ok(Datum::Int4(match order(a)? {
        Ordering::Less => -1,
        Ordering::Equal => 0,
        Ordering::Greater => 1,
    }))),
    f(927, "network_sub", &[Inet, Inet], Bool, |_, a| pair(a).map(|(l, r)| Datum::Bool(r.contains(l) && r.bits < l.bits))),
    f(928, "network_subeq", &[Inet, Inet], Bool, |_, a| pair(a).map(|(l, r)| Datum::Bool(r.contains(l)))),
    f(929, "network_sup", &[Inet, Inet], Bool, |_, a| pair(a).map(|(l, r)| Datum::Bool(l.contains(r) && l.bits < r.bits))),
    f(930, "network_supeq", &[Inet, Inet], Bool, |_, a| pair(a).map(|(l, r)| Datum::Bool(l.contains(r)))),
    f(3551, "network_overlap", &[Inet, Inet], Bool, |_, a| pair(a).map(|(l, r)| Datum::Bool(l.contains(r) || r.contains(l)))),
    f(3562, "network_larger", &[Inet, Inet], Inet, |_, a| extreme(a, Ordering::Greater)),
    f(3563, "network_smaller", &[Inet, Inet], Inet, |_, a| extreme(a, Ordering::Less)),
    f(2627, "inetnot", &[Inet], Inet, |_, a| {
        let network = at(a, 0)?;
        Ok(Network { address: !network.address & network.all(), ..network }.datum())
    }),
    f(2628, "inetand", &[Inet, Inet], Inet, |_, a| combined(a, "AND", |l, r| l & r)),
    f(2629, "inetor", &[Inet, Inet], Inet, |_, a| combined(a, "OR", |l, r| l | r)),
    f(2630, "inetpl", &[Inet, Int8], Inet, |_, a| moved(at(a, 0)?, i128::from(a.int8(1)?))),
    f(2631, "int8pl_inet", &[Int8, Inet], Inet, |_, a| moved(at(a, 1)?, i128::from(a.int8(0)?))),
    f(2632, "inetmi_int8", &[Inet, Int8], Inet, |_, a| moved(at(a, 0)?, -i128::from(a.int8(1)?))),
    f(2633, "inetmi", &[Inet, Inet], Int8, |_, a| distance(a)),
    f(4063, "inet_merge", &[Inet, Inet], Cidr, |_, a| merged(a)),
    f(4071, "inet_same_family", &[Inet, Inet], Bool, |_, a| pair(a).map(|(l, r)| Datum::Bool(l.is_six == r.is_six))),
]);
