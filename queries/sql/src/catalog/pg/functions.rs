//! Functions, aggregates and operators.

use std::collections::BTreeSet;

use rotabase_values::functions::{Callee, SetFunction, Volatility, registry};
use rotabase_values::{Datum, PgType};

use super::PG_CATALOG_OID;
use super::types::conversions;
use crate::catalog::all_functions;
use crate::catalog::cell::{array, bool, int2, letter, oid, oids, text};
use crate::catalog::generator::RowGenerator;
use crate::catalog::objects::Objects;
use crate::catalog::procedures::input_name;
use crate::catalog::state::BOOTSTRAP_ROLE;
use crate::catalog::table::{Cell, TableBuilder};

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::of_names("pg_proc", functions),
    RowGenerator::of_names("pg_aggregate", aggregates),
    RowGenerator::of_names("pg_operator", operators),
];

/// The OID of the language `internal`.
const INTERNAL: u32 = 12;

fn functions(objects: &Objects, rows: &mut TableBuilder<'_>) {
    let mut known = BTreeSet::new();
    for registered in all_functions().all() {
        let callee = registered.callee;
        if callee.oid() != 0 && known.insert(callee.oid()) {
            function(objects.namespace_oid(registered.schema), callee, rows);
        }
    }
    for (function, (name, arguments, result)) in conversions() {
        if known.insert(*function) {
            let is_strict = !matches!(*name, "internal_in" | "trigger_in");
            rows.push(signature(*function, name, arguments, *result).into_iter().chain([
                ("pronamespace", oid(PG_CATALOG_OID)),
                ("prokind", letter(b'f')),
                ("proisstrict", bool(is_strict)),
                ("provolatile", letter(b'i')),
            ]));
        }
    }
}

/// Returns the values of `pg_proc` that follow from a function's OID, name and types.
fn signature(function: u32, name: &str, arguments: &[PgType], result: PgType) -> [Cell; 10] {
    [
        ("oid", oid(function)),
        ("proname", text(name)),
        ("proowner", oid(BOOTSTRAP_ROLE.1)),
        ("prolang", oid(INTERNAL)),
        ("procost", Datum::Float4(1.0)),
        ("proparallel", letter(b's')),
        ("pronargs", int2(arguments.len())),
        ("prorettype", oid(result.oid())),
        ("proargtypes", oids(arguments.iter().map(|ty| ty.oid()))),
        ("prosrc", text(name)),
    ]
}

fn function(namespace: u32, callee: Callee, rows: &mut TableBuilder<'_>) {
    let (kind, strict, volatility) = match callee {
        Callee::Scalar(it) => {
            let volatility = match it.volatility {
                Volatility::Immutable => b'i',
                Volatility::Stable => b's',
                Volatility::Volatile => b'v',
            };
            (b'f', it.strict, volatility)
        }
        Callee::Aggregate(_) => (b'a', false, b'i'),
        Callee::Set(it) => (b'f', it.strict, b's'),
        Callee::Window(_) => (b'w', false, b'i'),
        Callee::Cast(_) => return,
        Callee::Procedure(_) => (b'p', false, b'v'),
    };
    let variadic = match callee.arguments().last() {
        Some(PgType::Any) if callee.is_variadic() => PgType::Any.oid(),
        Some(PgType::AnyArray) if callee.is_variadic() => PgType::AnyElement.oid(),
        Some(last) if callee.is_variadic() => last.element().map_or(0, PgType::oid),
        _ => 0,
    };
    let returns_set = matches!(callee, Callee::Set(_));
    let mut row =
        Vec::from(signature(callee.oid(), callee.name(), callee.arguments(), callee.result()));
    row.extend([
        ("pronamespace", oid(namespace)),
        ("prokind", letter(kind)),
        ("proisstrict", bool(strict)),
        ("provolatile", letter(volatility)),
        ("provariadic", oid(variadic)),
        ("proretset", bool(returns_set)),
        ("prorows", Datum::Float4(if returns_set { 1000.0 } else { 0.0 })),
    ]);
    match callee {
        Callee::Set(set) if !matches!(set.columns, [("", _)] | []) => {
            row.extend(outputs(callee, set));
        }
        Callee::Procedure(it) if !it.argument_names.is_empty() => {
            let names = it.argument_names.iter().map(text);
            row.push(("proargnames", array(PgType::Text, names.collect())));
        }
        _ => {}
    }
    rows.push(row);
}

/// Returns the values that list the arguments of a function whose result columns have names.
fn outputs(callee: Callee, set: &SetFunction) -> [Cell; 3] {
    let types = set.arguments.iter().chain(set.columns.iter().map(|(_, ty)| ty));
    let modes = set.arguments.iter().map(|_| b'i').chain(set.columns.iter().map(|_| b'o'));
    let inputs =
        (0..set.arguments.len()).map(|place| input_name(callee, place).unwrap_or_default());
    let names = inputs.chain(set.columns.iter().map(|(name, _)| *name));
    [
        ("proallargtypes", array(PgType::Oid, types.map(|ty| oid(ty.oid())).collect())),
        ("proargmodes", array(PgType::Char, modes.map(letter).collect())),
        ("proargnames", array(PgType::Text, names.map(text).collect())),
    ]
}

fn aggregates(_: &Objects, rows: &mut TableBuilder<'_>) {
    for registered in all_functions().all() {
        let Callee::Aggregate(aggregate) = registered.callee else { continue };
        let (kind, direct_arguments) = match (aggregate.hypothetical, aggregate.ordered_set) {
            (Some(_), _) => (b'h', 1),
            (None, true) => (b'o', aggregate.arguments.len().saturating_sub(1)),
            (None, false) => (b'n', 0),
        };
        rows.push([
            ("aggfnoid", oid(aggregate.oid)),
            ("aggkind", letter(kind)),
            ("aggnumdirectargs", int2(direct_arguments)),
            ("aggfinalmodify", letter(b'r')),
            ("aggmfinalmodify", letter(b'r')),
            ("aggtranstype", oid(PgType::Internal.oid())),
        ]);
    }
}

fn operators(_: &Objects, rows: &mut TableBuilder<'_>) {
    for registered in registry::operators() {
        let operator = registered.operator;
        let equality = operator.name == "=";
        rows.push([
            ("oid", oid(operator.oid)),
            ("oprname", text(operator.name)),
            ("oprnamespace", oid(PG_CATALOG_OID)),
            ("oprowner", oid(BOOTSTRAP_ROLE.1)),
            ("oprkind", letter(if operator.left.is_some() { b'b' } else { b'l' })),
            ("oprcanmerge", bool(equality)),
            ("oprcanhash", bool(equality)),
            ("oprleft", oid(operator.left.map_or(0, PgType::oid))),
            ("oprright", oid(operator.right.oid())),
            ("oprresult", oid(operator.result.oid())),
            ("oprcom", oid(operator.commutator)),
            ("oprnegate", oid(operator.negator)),
            ("oprcode", oid(registered.function.oid)),
        ]);
    }
}
