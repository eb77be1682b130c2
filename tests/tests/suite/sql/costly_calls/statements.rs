//! Reads the functions, operators and casts from the catalog, and writes statements that call them.

use rotabase_tests::client::cells;
use rotabase_tests::random::SplitMix;
use tokio_postgres::Client;

use super::arguments::{texts, values};

/// Each query returns a statement in which `@` marks the arguments, and their types with `;` between them.
const CALLS: &[&str] = &[FUNCTIONS, OPERATORS, CASTS, INPUTS, OUTPUTS];

/// `pg_terminate_backend` is left out, because a small argument ends one of the test's own sessions.
const FUNCTIONS: &str = "
    SELECT CASE
            WHEN prokind = 'p' THEN format('CALL %s(%s)', name, marks)
            WHEN aggkind <> 'n' THEN format(
                'SELECT %s(@) WITHIN GROUP (ORDER BY @) IS NULL FROM generate_series(1, 50)', name)
            WHEN prokind = 'a' THEN
                format('SELECT %s(%s) IS NULL FROM generate_series(1, 50)', name, marks)
            WHEN prokind = 'w' THEN
                format('SELECT %s(%s) OVER () IS NULL FROM generate_series(1, 50)', name, marks)
            WHEN proretset THEN format('SELECT 1 FROM %s(%s) %s LIMIT 2000', name, marks, columns)
            ELSE format('SELECT %s(%s) IS NULL', name, marks)
        END,
        (SELECT string_agg(format_type(t, NULL), ';' ORDER BY n)
            FROM unnest(proargtypes::oid[]) WITH ORDINALITY a (t, n))
    FROM (
        SELECT *, format('%s.\"%s\"', pronamespace::regnamespace, proname) AS name,
            '@' || repeat(', @', pronargs - 1) AS marks,
            CASE WHEN prorettype = 'record'::regtype AND proallargtypes IS NULL
                THEN 'AS t (a numeric[], b text)' END AS columns
        FROM pg_proc WHERE pronargs > 0 AND proname <> 'pg_terminate_backend'
    ) p LEFT JOIN pg_aggregate ON aggfnoid::oid = p.oid";

const OPERATORS: &str = "
    SELECT format('SELECT (%s %s @) IS NULL', CASE WHEN oprleft <> 0 THEN '@' END,
            replace(oprname, '@', '§')),
        concat_ws(';', format_type(nullif(oprleft, 0), NULL), format_type(oprright, NULL))
    FROM pg_operator";

const CASTS: &str = "
    SELECT format('SELECT @::%s IS NULL', format_type(casttarget, NULL)),
        format_type(castsource, NULL)
    FROM pg_cast";

/// Parsers have the most kinds of input, so each type appears several times. Arrays of tables' rows have no parser.
const INPUTS: &str = "
    SELECT format('SELECT @::%s IS NULL AS try_%s', format_type(oid, NULL), try), 'input'
    FROM pg_type, generate_series(1, 5) try
    WHERE typtype = 'b' AND typelem NOT IN (SELECT oid FROM pg_type WHERE typtype = 'c')";

const OUTPUTS: &str = "
    SELECT 'SELECT @::text IS NULL', format_type(oid, NULL) FROM pg_type
    WHERE (typtype = 'b' OR typname = 'record')
        AND typelem NOT IN (SELECT oid FROM pg_type WHERE typtype = 'c')";

/// A function, an operator or a cast.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Callable {
    template: String,
    types: String,
}

impl Callable {
    /// Returns everything in the catalog that takes arguments.
    pub(super) async fn all(client: &Client) -> Vec<Self> {
        let mut all = Vec::new();
        for sql in CALLS {
            let rows = cells(client, sql, "").await.unwrap_or_else(|it| panic!("{sql}: {it:?}"));
            assert!(rows.len() > 50, "{sql}");
            let callable =
                |row: &Vec<String>| Self { template: row[0].clone(), types: row[1].clone() };
            all.extend(rows.iter().map(callable));
        }
        all.sort();
        all
    }

    /// Returns a generator that depends only on the seed and this callable, so that a new function changes no other case.
    pub(super) fn random(&self, seed: u64) -> SplitMix {
        let bytes = self.template.bytes().chain(self.types.bytes());
        SplitMix::new(bytes.fold(seed, |sum, byte| sum.wrapping_mul(31) ^ u64::from(byte)))
    }

    /// Writes a statement with random arguments. A long text has `length` bytes.
    pub(super) fn statement(&self, random: &SplitMix, length: usize) -> String {
        let mut types = self.types.split(';').cycle();
        let mut parts = self.template.split('@');

        let mut sql = parts.next().unwrap_or_default().to_owned();
        for (part, ty) in parts.zip(&mut types) {
            let all = if ty == "input" { texts() } else { values(ty) };
            let value = random.pick(&all).replace('#', &length.to_string());
            sql.extend(["(", &value, ")", part]);
        }
        sql.replace('§', "@")
    }
}
