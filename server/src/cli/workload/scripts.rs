//! Writes the pgbench scripts for a season, and formats the commands that run them.

use std::fmt::Write as _;
use std::path::Path;

use rotabase_queries::types::datetime::calendar;

use crate::cli::error::CliError;
use crate::cli::generator::airports::AIRPORTS;
use crate::cli::generator::schedule::date;
use crate::cli::generator::season::{REGISTRATION_PREFIX, Season};

/// A script that runs one validation query. It needs no variables.
pub(crate) const VALIDATION_SCRIPT: &str = include_str!("validate.sql");

/// The id of every rotation and open leg that the scripts create, without its last twelve digits.
pub(super) const PLAN_PREFIX: &str = "706c616e-0000-4000-a000-";

/// The file name, the template and the weight in the suggested mix of each script. The mix omits the
/// transactions, which would sometimes conflict with `retime.sql`.
const SCRIPTS: [(&str, &str, u32); 5] = [
    ("plan.sql", include_str!("plan.sql"), 3),
    ("validate.sql", VALIDATION_SCRIPT, 1),
    ("lookup.sql", include_str!("lookup.sql"), 5),
    ("retime.sql", include_str!("retime.sql"), 1),
    ("transactions.sql", include_str!("transactions.sql"), 0),
];

/// The size of a loaded season, which bounds the scripts' random choices.
#[derive(Clone, Copy, Debug)]
pub(super) struct Extent {
    pub(super) airplanes: usize,
    pub(super) rotations: usize,
    /// The number of days on which every hub has legs.
    pub(super) days: i64,
}

/// Writes the scripts into an existing directory.
pub(super) fn write(directory: &Path, season: &Season, extent: Extent) -> Result<(), CliError> {
    let first_second = (Season::first_day() + calendar::UNIX_DAYS) * 86_400;
    let values = [
        ("{plan_prefix}", PLAN_PREFIX.to_owned()),
        ("{leg_prefix}", season.ids().leg_prefix()),
        ("{registration_prefix}", REGISTRATION_PREFIX.to_owned()),
        ("{first_day}", date(Season::first_day())),
        ("{first_second}", first_second.to_string()),
        ("{days}", extent.days.to_string()),
        ("{legs}", season.legs.to_string()),
        ("{airplanes}", extent.airplanes.to_string()),
        ("{airports}", AIRPORTS.len().to_string()),
        ("{airport_codes}", AIRPORTS.iter().map(|airport| airport.code).collect()),
    ];
    for (name, template, _) in SCRIPTS {
        let text = values.iter().fold(template.to_owned(), |text, (key, it)| text.replace(key, it));
        let path = directory.join(name);
        std::fs::write(&path, text).map_err(CliError::of_path("write", &path))?;
    }
    Ok(())
}

/// Returns one pgbench command per script, and one that mixes them.
pub(super) fn commands(directory: &Path, conninfo: &str) -> String {
    const PGBENCH: &str = "  pgbench -n -M prepared -c 16 -T 30";
    let conninfo = shell_word(conninfo);
    let (mut text, mut mix) = ("Run one script:\n".to_owned(), String::new());
    for (name, _, weight) in SCRIPTS {
        let path = directory.join(name);
        let _ = writeln!(text, "{PGBENCH} -f {} {conninfo}", script_argument(&path));
        if weight > 0 {
            let _ = write!(mix, " -f {}", shell_word(&format!("{}@{weight}", path.display())));
        }
    }
    format!("{text}Or mix them by weight:\n{PGBENCH}{mix} {conninfo}")
}

/// Formats the path of a script for pgbench's option `-f` in a shell.
pub(in crate::cli) fn script_argument(path: &Path) -> String {
    let path = path.display().to_string();
    // pgbench takes the text after the last `@` as the weight.
    shell_word(&if path.contains('@') { format!("{path}@1") } else { path })
}

/// Quotes `text` for a POSIX shell if necessary.
pub(in crate::cli) fn shell_word(text: &str) -> String {
    if text.chars().all(|it| it.is_ascii_alphanumeric() || "/._-@".contains(it)) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}
