//! Lookup of functions, operators and casts by name, OID or type.

use std::sync::LazyLock;

use rustc_hash::FxHashMap;

use super::tables::casts::{self, Cast};
use super::tables::operators::{self, Operator};
use super::{Callee, FunctionTable, Procedure, ScalarFunction};
use crate::PgType;

/// This crate's function tables. A crate that adds functions builds its [`Functions`] from these and its own tables.
pub static TABLES: LazyLock<Vec<&FunctionTable>> = LazyLock::new(|| {
    vec![
        &super::boolean::TABLE,
        &*super::compare::TABLE,
        &super::integers::TABLE,
        &super::floats::TABLE,
        &super::numerics::TABLE,
        &super::strings::TABLE,
        &super::string_casts::TABLE,
        &super::string_any::TABLE,
        &super::bytes::TABLE,
        &super::hashes::TABLE,
        &super::like::TABLE,
        &super::regexp::TABLE,
        &super::datetime::arithmetic::TABLE,
        &super::datetime::convert::TABLE,
        &super::datetime::make::TABLE,
        &super::datetime::part::TABLE,
        &super::datetime::trunc::TABLE,
        &super::datetime::zone::TABLE,
        &super::to_char::DATES,
        &super::to_char::MOMENTS,
        &super::to_char::NUMBERS,
        &super::arrays::build::TABLE,
        &super::arrays::search::TABLE,
        &super::arrays::shape::TABLE,
        &super::arrays::strings::TABLE,
        &super::json::access::TABLE,
        &super::json::build::TABLE,
        &super::json::modify::TABLE,
        &super::json::contain::TABLE,
        &super::json::expand::TABLE,
        &super::json::path::TABLE,
        &super::json::path::OPERATORS,
        &super::json::record::TABLE,
        &super::sets::elements::TABLE,
        &super::sets::series::TABLE,
        &super::aggregates::SUMS,
        &super::aggregates::MIN_MAX,
        &super::aggregates::LOGIC,
        &super::aggregates::COLLECTIONS,
        &super::aggregates::VARIANCES,
        &super::aggregates::REGRESSIONS,
        &super::aggregates::ORDERED,
        &super::network::TABLE,
        &super::lsn::TABLE,
        &super::system::TABLE,
        &super::unistr::TABLE,
        &super::windows::TABLE,
    ]
});

/// A function and its schema.
#[derive(Clone, Copy, Debug)]
pub struct Registered {
    /// The schema.
    pub schema: &'static str,
    /// The function.
    pub callee: Callee,
}

/// An operator with its function.
#[derive(Clone, Copy, Debug)]
pub struct RegisteredOperator {
    /// The operator.
    pub operator: &'static Operator,
    /// The function that implements the operator.
    pub function: &'static ScalarFunction,
}

/// A cast with its function, if it needs one.
#[derive(Clone, Copy, Debug)]
pub struct RegisteredCast {
    /// The cast.
    pub cast: &'static Cast,
    /// The function that implements the cast, unless the cast is binary-coercible or goes through text.
    pub function: Option<&'static ScalarFunction>,
}

/// An index of functions by name and by OID.
#[derive(Debug, Default)]
pub struct Functions {
    all: Vec<Registered>,
    by_name: FxHashMap<&'static str, Vec<Registered>>,
    by_oid: FxHashMap<u32, Registered>,
}

impl Functions {
    /// Indexes the functions of the given tables.
    pub fn of(tables: impl IntoIterator<Item = &'static FunctionTable>) -> Self {
        let mut functions = Self::default();
        for table in tables {
            let mut add = |callee| functions.add(table.schema, callee);
            table.scalars.iter().for_each(|it| add(Callee::Scalar(it)));
            table.aggregates.iter().for_each(|it| add(Callee::Aggregate(it)));
            table.sets.iter().for_each(|it| add(Callee::Set(it)));
            table.windows.iter().for_each(|it| add(Callee::Window(it)));
        }
        functions
    }

    /// Adds the procedures of a schema.
    #[must_use]
    pub fn with_procedures(
        mut self,
        schema: &'static str,
        all: impl IntoIterator<Item = &'static Procedure>,
    ) -> Self {
        for it in all {
            self.add(schema, Callee::Procedure(it));
        }
        self
    }

    fn add(&mut self, schema: &'static str, callee: Callee) {
        let function = Registered { schema, callee };
        self.all.push(function);
        self.by_name.entry(callee.name()).or_default().push(function);
        if callee.oid() != 0 {
            self.by_oid.insert(callee.oid(), function);
        }
    }

    /// Returns all functions, for `pg_proc`.
    pub fn all(&self) -> &[Registered] {
        &self.all
    }

    /// Returns all overloads of a name, in every schema.
    pub fn named(&self, name: &str) -> &[Registered] {
        self.by_name.get(name).map_or(&[], Vec::as_slice)
    }

    /// Looks up a function by OID.
    pub fn by_oid(&self, oid: u32) -> Option<&Registered> {
        self.by_oid.get(&oid)
    }

    /// Finds the scalar function with this name and exactly these argument types.
    fn scalar(&self, name: &str, arguments: &[PgType]) -> Option<&'static ScalarFunction> {
        self.named(name).iter().find_map(|it| match it.callee {
            Callee::Scalar(function) if function.arguments == arguments => Some(function),
            _ => None,
        })
    }
}

/// An index of operators by name and of casts by source and target type. This crate defines all their functions.
struct OperatorsAndCasts {
    operators: FxHashMap<&'static str, Vec<RegisteredOperator>>,
    casts: FxHashMap<(PgType, PgType), RegisteredCast>,
}

static CONVENTIONS: LazyLock<OperatorsAndCasts> = LazyLock::new(|| {
    let functions = Functions::of(TABLES.iter().copied());
    OperatorsAndCasts { operators: operators_with(&functions), casts: casts_with(&functions) }
});

fn operators_with(functions: &Functions) -> FxHashMap<&'static str, Vec<RegisteredOperator>> {
    let mut found: FxHashMap<&'static str, Vec<RegisteredOperator>> = FxHashMap::default();
    for &operator in &*operators::ROWS {
        if let Some(function) = functions.scalar(operator.function, &operator.arguments()) {
            found.entry(operator.name).or_default().push(RegisteredOperator { operator, function });
        }
    }
    found
}

fn casts_with(functions: &Functions) -> FxHashMap<(PgType, PgType), RegisteredCast> {
    let mut found = FxHashMap::default();
    for cast in &*casts::ROWS {
        let function = match cast.method {
            casts::Method::Function(name) => match casts::function_arguments(cast)
                .iter()
                .find_map(|arguments| functions.scalar(name, arguments))
            {
                Some(function) => Some(function),
                // The cast function is not implemented, so resolution falls back to conversion through text.
                None => continue,
            },
            casts::Method::Binary | casts::Method::InOut => None,
        };
        found.insert((cast.source, cast.target), RegisteredCast { cast, function });
    }
    found
}

/// Returns all overloads of an operator name.
pub fn operators_named(name: &str) -> &'static [RegisteredOperator] {
    CONVENTIONS.operators.get(name).map_or(&[], Vec::as_slice)
}

/// Returns all implemented operators, for `pg_operator`.
pub fn operators() -> impl Iterator<Item = RegisteredOperator> {
    operators::ROWS.iter().filter_map(|&row| {
        operators_named(row.name).iter().find(|it| std::ptr::eq(it.operator, row)).copied()
    })
}

/// Looks up the `pg_cast` entry from `source` to `target`.
pub fn cast(source: PgType, target: PgType) -> Option<&'static RegisteredCast> {
    CONVENTIONS.casts.get(&(source, target))
}

/// Returns all implemented casts, for `pg_cast`.
pub fn casts() -> impl Iterator<Item = RegisteredCast> {
    casts::ROWS.iter().filter_map(|row| cast(row.source, row.target).copied())
}
