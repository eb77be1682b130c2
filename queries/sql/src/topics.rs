//! Hints for the words with which users of other databases look for a feature.
//!
//! The same word can occur as a statement, after `SHOW` or `CREATE`, or in the name of a function or procedure. Each of
//! these errors takes its hint from here. No statement accepts the words.

use rotabase_values::functions::Procedure;

use crate::catalog::PROCEDURES;

pub(crate) const DATABASES: &str = "This server has one database, \"rotabase\". For a what-if, \
    use CALL create_scenario('name') and SET rotabase.scenario = 'name'.";
pub(crate) const OWN_RULES: &str = "To validate the schedule, create a view named house_rule_NAME \
    with the columns leg_id and message. Its rows appear in \"rule_breaches\" and in the console, \
    but it rejects no write.";
pub(crate) const INDEXES: &str = "Indexes are built in, and \"legs\" is searched by any column \
    without one. EXPLAIN shows the plan of a query.";
/// The hint that names the statement for files of any type.
pub const LOADING_HINT: &str = "To load an SSIM file, messages, a CSV file or a workbook, use \
    COPY schedule FROM STDIN, or \\copy schedule FROM 'file' in psql.";
pub(crate) const SETTINGS: &str = "SHOW ALL lists the session's settings, and SET changes them. \
    The server's settings are in rotabase.toml, and rotabase.settings shows them.";
pub(crate) const SUBSCRIPTIONS: &str = "To follow changes, use \
    COPY (SUBSCRIBE TO leg_changes) TO STDOUT, or subscribe to \"events\" or to a view.";
pub(crate) const TIME_TRAVEL: &str = "To read the past, write FOR SYSTEM_TIME AS OF 'timestamp' \
    between a table's name and its alias, or use SET rotabase.as_of = 'timestamp'.";
pub(crate) const UPSERTS: &str = "Use INSERT .. ON CONFLICT with the primary key, UPDATE and \
    DELETE. To match legs by designator, use COPY legs FROM STDIN WITH (ON_CONFLICT update).";
pub(crate) const VIOLATIONS: &str = "Every change is validated. Query \"schedule_violations\" or \
    \"schedule_findings\", and get fixes from suggest_fixes(kind, leg_id).";

const UNDO: &str = "To undo a change, find its id in \"changes\", and use CALL undo('id').";

/// Words, separated by spaces, with their hint.
const TOPICS: &[(&str, &str)] = &[
    (
        "table view relation schema column field describe desc create pragma",
        "In psql, \\d lists the tables and views, and \\d legs describes one. Other clients can \
         query information_schema.tables and information_schema.columns.",
    ),
    ("database use connect attach scenario branch fork checkout", DATABASES),
    ("index indexes key reindex optimize", INDEXES),
    ("import load ssim", LOADING_HINT),
    (
        "export dump unload",
        "To export the schedule, use COPY ssim TO STDOUT, or COPY with a table or a query. In \
         psql, \\copy writes a file.",
    ),
    ("setting variable config configuration", SETTINGS),
    ("watch tail follow stream changefeed publication subscription", SUBSCRIPTIONS),
    ("asof flashback", TIME_TRAVEL),
    ("upsert replace", UPSERTS),
    ("violation validate validation check verify conflict finding fix fixes", VIOLATIONS),
    ("undo redo revert", UNDO),
    (
        "history event change log audit",
        "Query \"changes\" for the transactions, \"leg_history\" for the versions of legs, or \
         \"events\".",
    ),
    (
        "cluster node shard replica replication ranges leader member status health",
        "Query rotabase.nodes, rotabase.shards or rotabase.replicas.",
    ),
    (
        "session connection processlist queries kill",
        "Query pg_stat_activity for the sessions, and end one with pg_terminate_backend(pid).",
    ),
    ("user role grant privilege", "Query pg_roles. In psql, \\du lists roles and \\dp privileges."),
    ("function procedure", "In psql, \\df lists the procedures and Rotabase's functions."),
    ("backup restore snapshot", "Run `rotabase backup` or `rotabase restore` in a shell."),
    ("version", "Use SELECT version()."),
    ("cancel remove", "To cancel a flight, use DELETE FROM legs with a WHERE clause."),
    (
        "move swap reschedule retime",
        "Use INSERT INTO legs, or UPDATE legs with new times or another \"rotation_id\".",
    ),
    ("quit exit shutdown", "In psql, \\q ends the session. Ctrl-C or SIGTERM stops the server."),
];

/// Returns the hint for a word in the singular or the plural.
pub(crate) fn topic_hint(word: &str) -> Option<&'static str> {
    let singular = word.strip_suffix('s').unwrap_or(word);
    let has_word = |words: &str| words.split(' ').any(|it| it == word || it == singular);
    TOPICS.iter().find(|(words, _)| has_word(words)).map(|(_, hint)| *hint)
}

/// Returns a hint for an unknown statement or call: the procedure that resembles `name`, or else its topic.
pub(crate) fn action_hint(name: &str) -> Option<String> {
    fn verb(name: &str) -> &str {
        name.split('_').next().unwrap_or(name)
    }

    let procedures = || PROCEDURES.iter().map(|it| &it.signature);
    if let Some(near) = procedures().find(|it| strsim::levenshtein(it.name, name) <= 1) {
        return Some(usage(near));
    }

    let related = procedures().find(|it| verb(it.name) == verb(name));
    match related {
        Some(related) if !matches!(verb(name), "create" | "drop") => Some(usage(related)),
        _ => topic_hint(verb(name.trim_start_matches("create_").trim_start_matches("get_")))
            .map(str::to_owned),
    }
}

/// Lists the procedures.
pub(crate) fn procedures_hint() -> String {
    let names: Vec<&str> = PROCEDURES.iter().map(|it| it.signature.name).collect();
    format!("The procedures are {}.", names.join(", "))
}

fn usage(procedure: &Procedure) -> String {
    if procedure.name == "undo" {
        return UNDO.to_owned();
    }

    let parameters = procedure.argument_names.iter().zip(procedure.arguments);
    let parameters: Vec<String> =
        parameters.map(|(name, ty)| format!("{name} {}", ty.name())).collect();
    let (required, optional) = parameters.split_at(parameters.len() - procedure.optional);

    let call = format!("Use CALL {}({}).", procedure.name, required.join(", "));
    if optional.is_empty() {
        return call;
    }
    format!("{call} Optional arguments: {}.", optional.join(", "))
}
