//! A template must yield the plan that binding each text would yield, or refuse the text.

use rotabase_queries::budget::PlanningBudget;
use rotabase_queries::catalog::Catalog;
use rotabase_queries::exec::Settings;
use rotabase_queries::sql::{Bound, Shape, Template, bind, fill_slots, parse};

use super::{catalog, settings};

/// Describes the plan that produces the rows of a query or a write.
fn plan(bound: &Bound) -> String {
    match bound {
        Bound::Query(query) => format!("{:?}", query.plan),
        Bound::Insert(insert) => format!("{:?}", insert.source),
        Bound::Update(update) => format!("{:?}", update.source),
        Bound::Delete(delete) => format!("{:?}", delete.source),
        other => panic!("{} has no template", other.tag()),
    }
}

/// Returns the number of slots if the template of `sample` accepts `text`, and asserts that its plan is the right one.
fn slots(catalog: &Catalog, settings: &Settings, sample: &str, text: &str) -> Option<usize> {
    let [statement] = <[_; 1]>::try_from(parse(sample).ok()?).ok()?;
    let (sample_shape, shape) = (Shape::of(sample)?, Shape::of(text)?);
    let budget = PlanningBudget::default();
    let (template, (mut bound, _)) =
        Template::bind(catalog, settings, (&statement, &sample_shape), &budget)?;
    if shape.key() != sample_shape.key() || !template.fits(text, &shape) {
        return None;
    }
    let unparsed = template.statement(text);
    let values = template.values((&unparsed, &shape), settings)?;
    fill_slots(&mut bound, &values);
    let parsed = parse(text).unwrap().remove(0);
    assert_eq!(
        (unparsed.text(), unparsed.tag(), unparsed.effect()),
        (parsed.text(), parsed.tag(), parsed.effect())
    );
    for statement in [parsed, unparsed] {
        let expected = bind(catalog, settings, &statement, &[]).unwrap();
        assert!(plan(&bound) == plan(&expected), "{text}");
    }
    Some(values.len())
}

/// Returns whether the template of `pattern` with `first` in place of `?` accepts it with `second`.
fn varies(pattern: &str, first: &str, second: &str) -> bool {
    let catalog = catalog();
    let (sample, text) = (pattern.replace('?', first), pattern.replace('?', second));
    slots(&catalog, &settings(&catalog), &sample, &text).is_some()
}

#[test]
fn conditions_new_values_and_row_limits_may_vary() {
    for (pattern, first, second) in [
        (" SELECT a FROM t WHERE b = ? ORDER BY 1; ", "'x'", "'it''s \u{e9}'"),
        ("SELECT '\u{e9}' FROM t\nWHERE a IN (?, 7) LIMIT ? OFFSET ?", "1", "2147483647"),
        ("SELECT a FROM t WHERE c = ?", "3000000000", "4000000000"),
        ("SELECT a FROM t WHERE tz >= ?::date AND f < date ? + 1", "'2026-01-01'", "'infinity'"),
        ("SELECT a FROM t WHERE ? BETWEEN a AND d", "'1'", "'2'"),
        ("SELECT a FROM t WHERE (tz, u) > (?, NULL)", "'2026-01-01'", "'2026-03-29 02:30+01'"),
        ("SELECT a FROM t WHERE i > ?::interval + interval '1' day", "'1 day'", "'5 s'"),
        ("SELECT EXISTS (SELECT FROM t JOIN k ON id = a + ? WHERE v = 'x')", "1", "2"),
        ("INSERT INTO k VALUES (?, 'a', ?), (3, NULL, 1) RETURNING id + 1", "1", "20"),
        ("UPDATE k SET v = ? || v WHERE id = 1", "'a'", "''"),
        ("DELETE FROM k WHERE id = ANY (?)", "'{1}'", "'{2,3}'"),
    ] {
        assert!(varies(pattern, first, second), "{pattern}");
    }
}

#[test]
fn literals_that_affect_binding_are_fixed() {
    for (pattern, first, second) in [
        ("SELECT a, b FROM t ORDER BY ?", "1", "2"),
        ("SELECT a + ? FROM t GROUP BY a + 1", "1", "2"),
        ("SELECT random() * ? FROM t ORDER BY random() * 1", "1", "2"),
        (
            "SELECT (SELECT random() WHERE a = ?) FROM t ORDER BY (SELECT random() WHERE a = 1)",
            "1",
            "2",
        ),
        ("SELECT a FROM t WHERE b::varchar(?) = 'x'", "1", "2"),
        ("SELECT a FROM t WHERE i = ?::interval day", "'1 day'", "'1'"),
        ("SELECT a FROM t WHERE i = interval ? hour", "'1'", "'2'"),
        ("SELECT a FROM t WHERE a = -?", "1", "2147483648"),
        ("SELECT a FROM t WHERE a = ?", "1", "2147483648"),
        ("SELECT a FROM t WHERE c = ?", "3000000000", "1"),
        ("SELECT a FROM t WHERE d = 1e-?", "1", "2"),
        ("SELECT a FROM t WHERE f = ?", "'2026-01-01'", "'Today'"),
        ("SELECT a FROM t WHERE f = ?", "'2026-01-01'", "'2026-02-30'"),
        ("SELECT a FROM t WHERE b = E?", "'a'", "'\\n'"),
        ("SELECT a FROM t WHERE b = ?\n'b'", "'a'", "'c'"),
        ("SELECT a FROM t WHERE b = $$ ? $$", "'a'", "'b'"),
        ("SELECT a AS \"x ?\" FROM t", "1", "2"),
        ("SELECT a FROM t -- ?", "''", "'\nWHERE false -- '"),
        ("SELECT a FROM t WHERE a = $1 AND c = ?", "1", "2"),
        ("SELECT v FROM k WHERE id = ? FOR UPDATE", "1", "2"),
    ] {
        assert!(!varies(pattern, first, second), "{pattern}");
    }
}

#[test]
fn only_whole_block_comments_around_a_statement_may_vary() {
    for pattern in [
        "SELECT a FROM t WHERE b = 'x' /* ? */",
        "SELECT a FROM t WHERE a = 1 /*?*/;",
        " /* ? */ /**/SELECT a FROM t WHERE a = 1; /* ? */ /* ? */\n",
    ] {
        assert!(varies(pattern, "1", "route='/legs', it's \u{e9}"), "{pattern}");
    }
    for (pattern, second) in [
        ("SELECT a FROM t -- /* ? */", "\nWHERE false --"),
        ("SELECT a FROM t /* ? */", "*/ WHERE false /*"),
        ("SELECT a FROM t /* ? */", "*/"),
        ("SELECT a FROM t /* ? */", "/*"),
        ("SELECT a FROM t /* ?*/", "/"),
        ("/* ? */ SELECT a FROM t", "/*"),
        ("/* ? */ SELECT a FROM t", "*/ EXPLAIN /*"),
    ] {
        assert!(!varies(pattern, "x", second), "{pattern} with {second}");
    }
}

#[test]
fn recorded_queries_get_the_same_plans_from_templates() {
    let (catalog, mut with_slots) = (catalog(), 0);
    let settings = settings(&catalog);
    for line in include_str!("queries.txt").lines().chain(include_str!("errors.txt").lines()) {
        let Some(text) = line.strip_prefix("> ") else { continue };
        with_slots += usize::from(slots(&catalog, &settings, text, text).is_some_and(|it| it > 0));
    }
    assert!(with_slots >= 20, "only {with_slots} statements have slots");
}
