//! Tests of `rotabase check --rules`.

use serde_json::json;

use super::Folder;

const ARGUMENTS: &str = "legs.csv --rules rules.sql";

#[test]
fn breaches_are_warnings_even_if_a_view_hides_the_built_in_relations() {
    let folder = Folder::new();
    folder.write(
        "rules.sql",
        "CREATE VIEW house_rule_hub AS
            SELECT id AS leg_id, 'leaves the hub' AS message FROM legs WHERE flight_number = 100;
        COMMENT ON VIEW house_rule_hub IS 'Stay; at home';
        CREATE VIEW \"house_rule_it's\" AS SELECT NULL::uuid AS leg_id, 'no leg' AS message;
        CREATE VIEW house_rules AS SELECT 1; CREATE VIEW rule_breaches AS SELECT 1; -- end",
    );

    let line = "House rule hub: RB100 FRA-MUC: leaves the hub (1 day, 2026-11-02)";
    let out = folder.check(ARGUMENTS, 0).out;
    for part in [line, "House rule it's: no leg\n", "House rules checked: hub, it's"] {
        assert!(out.contains(part), "{out}");
    }

    let report = folder.json(ARGUMENTS, 0);
    assert!(report["warnings"].to_string().contains(line), "{report}");
    assert_eq!(report["house_rules"][0]["description"], "Stay; at home");
    assert_eq!(report["house_rules"][0]["breaches"][0]["days"], json!(["2026-11-02"]));

    folder.write("rules.sql", "CREATE VIEW curfew AS SELECT 1");
    assert!(folder.check(ARGUMENTS, 0).out.contains("no house rule was checked"));
}

#[test]
fn other_statements_and_unusable_rules_fail_the_check() {
    let folder = Folder::new();
    assert!(folder.check(ARGUMENTS, 2).err.contains("could not read rules.sql"));

    let failing =
        "CREATE VIEW house_rule_a AS SELECT carrier::uuid AS leg_id, '' AS message FROM legs";
    for (text, error) in [
        ("CREATE VIEW v AS SELECT 1;\nDELETE FROM legs", "rules.sql line 2: DELETE is not allowed"),
        ("CREATE TEMP VIEW house_rule_a AS SELECT 1", "CREATE TEMPORARY VIEW is not allowed"),
        ("\nCREATE VIEW v AS\nSELECT missing", "rules.sql line 3: column"),
        ("CREATE VIEW house_rule_a AS SELECT 1", "could not check house rule \"a\": view"),
        (failing, "could not check house rule \"a\": invalid input"),
    ] {
        folder.write("rules.sql", text);
        let outcome = folder.check(ARGUMENTS, 2);
        assert!(outcome.err.contains(error), "{outcome:?}");
    }
}

#[test]
fn a_rule_can_use_json_and_paths_of_the_maximum_depth() {
    let folder = Folder::new();
    let rule = "CREATE VIEW house_rule_deep AS SELECT NULL::uuid AS leg_id, 'is deep' AS message
        WHERE jsonb_strip_nulls((repeat('{\"a\":', 10000) || 1 || repeat('}', 10000))::jsonb)
            @@ ('$.size()' || repeat(' + 1', 4000) || ' == 4001')::jsonpath";
    folder.write("rules.sql", rule);
    assert!(folder.check(ARGUMENTS, 0).out.contains("House rule deep: is deep"));
}

#[test]
fn control_characters_are_escaped() {
    let folder = Folder::new();
    let rule = r"CREATE VIEW house_rule_note AS
        SELECT id AS leg_id, E'ask the station\r\x1b[31mfirst\n\u009b' AS message FROM legs";
    folder.write("rules.sql", rule);
    let out = folder.check(ARGUMENTS, 0).out;
    assert!(out.contains(r"ask the station\r\u001b[31mfirst\n\u009b"), "{out:?}");

    let report = folder.json(ARGUMENTS, 0);
    let message = &report["house_rules"][0]["breaches"][0]["message"];
    assert_eq!(message, "ask the station\r\x1b[31mfirst\n\u{9b}");

    folder.write("rules.sql", "CREATE VIEW v AS TABLE \"a\x1b\"");
    assert!(folder.check(ARGUMENTS, 2).err.contains(r"a\u001b"));
}
