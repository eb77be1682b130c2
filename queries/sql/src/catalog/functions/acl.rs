//! Access control lists: `acldefault`, `makeaclitem`, `aclcontains`.

use rotabase_values::Datum;
use rotabase_values::PgType::*;
use rotabase_values::context::EvalContext;
use rotabase_values::error::{Result, bail, error};
use rotabase_values::functions::define::f;
use rotabase_values::functions::{Arguments, FunctionTable, ScalarFunction};

use super::context::system;
use crate::catalog::acl_items::{PRIVILEGES, parts, quoted};
use crate::catalog::cell::array;

pub(crate) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &[
    f(3943, "acldefault", &[Char, Oid], AclItemArray, |c, a| default(c, a.char(0)?, a.oid(1)?)).stable(),
    f(1365, "makeaclitem", &[Oid, Oid, Text, Bool], AclItem, item).stable(),
    f(1037, "aclcontains", &[AclItemArray, AclItem], Bool, |_, a| contains(a)),
];

/// Returns a grantor's name, or its OID if the role no longer exists.
fn grantor(context: &EvalContext, oid: u32) -> String {
    system(context).role_name(oid).map_or_else(|| oid.to_string(), |name| quoted(&name))
}

/// Returns a grantee's name. PUBLIC (OID 0) is the empty string.
fn grantee(context: &EvalContext, oid: u32) -> String {
    if oid == 0 { String::new() } else { grantor(context, oid) }
}

/// Implements `acldefault`: the default privileges of PUBLIC and of the owner on an object of this kind.
fn default(context: &EvalContext, kind: u8, owner: u32) -> Result<Datum> {
    let (everyone, own) = match kind {
        b'c' => ("", ""),
        b'r' => ("", "arwdDxt"),
        b's' => ("", "rwU"),
        b'd' => ("Tc", "CTc"),
        b'f' => ("X", "X"),
        b'l' | b'T' => ("U", "U"),
        b'L' => ("", "rw"),
        b'n' => ("", "UC"),
        b'p' => ("", "sA"),
        b't' => ("", "C"),
        b'F' | b'S' => ("", "U"),
        other => bail!(INTERNAL_ERROR, "unrecognized objtype abbreviation: {}", char::from(other)),
    };
    let (role, by) = (grantee(context, owner), grantor(context, owner));
    let item = |role: &str, letters: &str| {
        (!letters.is_empty()).then(|| Datum::text(format!("{role}={letters}/{by}")))
    };
    let items = [item("", everyone), item(&role, own)];
    Ok(array(AclItem, items.into_iter().flatten().collect()))
}

/// `makeaclitem(grantee, grantor, privileges, is grantable)`.
fn item(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let mut wanted = Vec::new();
    for word in a.text(2)?.split(',') {
        let upper = word.trim().to_uppercase();
        let found = PRIVILEGES.iter().find(|(_, name)| *name == upper);
        let (letter, _) = found.ok_or_else(|| {
            error!(INVALID_PARAMETER_VALUE, "unrecognized privilege type: \"{}\"", word.trim())
        })?;
        wanted.push(*letter);
    }
    let mut letters = String::new();
    for (letter, _) in PRIVILEGES {
        if wanted.contains(letter) && !letters.contains(char::from(*letter)) {
            letters.push(char::from(*letter));
            if a.bool(3)? {
                letters.push('*');
            }
        }
    }
    let (to, by) = (grantee(context, a.oid(0)?), grantor(context, a.oid(1)?));
    Ok(Datum::text(format!("{to}={letters}/{by}")))
}

/// Whether an ACL has an item with the same grantee and grantor as the given item, and at least its privileges.
fn contains(a: &[Datum]) -> Result<Datum> {
    let Some((grantee, letters, grantor)) = parts(a.text(1)?) else {
        return Ok(Datum::Bool(false));
    };
    let has = |item: &Datum| {
        let Datum::Text(item) = item else { return false };
        parts(item).is_some_and(|(to, has, by)| {
            to == grantee && by == grantor && letters.chars().all(|letter| has.contains(letter))
        })
    };
    Ok(Datum::Bool(a.array(0)?.elements.iter().any(has)))
}
