//! The parts of a statement that are accepted but may have no effect. The binder records them, and the session warns at
//! each execution.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use rotabase_executor::plan::Expr;
use rotabase_values::Datum;
use rotabase_values::error::{SqlError, error};

use super::privileges::RequiredPrivileges;
use crate::bound::Bound;

/// The maximum number of warnings about one statement.
const WARNINGS_MAX: usize = 20;

/// The settings that change the value of an expression, also in a query without tables.
const FORMAT_SETTINGS: [&str; 5] =
    ["timezone", "datestyle", "intervalstyle", "lc_numeric", "extra_float_digits"];

/// The binder's findings about one statement.
#[derive(Debug, Default)]
pub struct Remarks {
    /// The warnings, such as one for each clause that has no effect.
    pub warnings: Vec<SqlError>,
    /// The calls of `set_config`, if the statement may depend on them. They include calls that never run.
    pub setting_calls: Vec<SettingCall>,
    /// Whether the result has more columns than the statement has calls of `set_config` and `current_setting`.
    pub has_other_output: bool,
    /// The number of calls of `current_setting`.
    setting_reads: usize,
}

/// A call of `set_config`. It keeps the arguments that are literals or parameters.
#[derive(Debug)]
pub struct SettingCall {
    name: Option<Expr>,
    value: Option<Expr>,
}

impl SettingCall {
    /// Returns the setting's name and its new value, as far as they are known before execution.
    pub fn arguments<'a>(&'a self, parameters: &'a [Datum]) -> [Option<&'a str>; 2] {
        [&self.name, &self.value].map(|argument| {
            let value = match argument.as_ref()? {
                Expr::Literal(value, _) => value,
                Expr::Parameter(number, _) => parameters.get(*number)?,
                _ => return None,
            };
            if let Datum::Text(text) = value { Some(&**text) } else { None }
        })
    }
}

/// Returns the warning that `subject` has no effect. `reason` is a sentence for its DETAIL.
pub fn no_effect(subject: &str, reason: &str) -> SqlError {
    error!(WARNING, "{subject} has no effect").with_detail(reason)
}

/// Collects [`Remarks`] during binding. Clones share one record.
#[derive(Clone, Debug, Default)]
pub(crate) struct RemarkRecorder(Rc<RefCell<Remarks>>);

impl RemarkRecorder {
    /// Records that `clause` has no effect.
    pub(crate) fn ignore(&self, clause: &str, reason: &str) {
        self.warn(no_effect(clause, reason));
    }

    /// Records a warning about the statement.
    pub(crate) fn warn(&self, warning: SqlError) {
        let warnings = &mut self.0.borrow_mut().warnings;
        if warnings.len() < WARNINGS_MAX {
            warnings.push(warning);
        }
    }

    /// Records a call of `set_config`.
    pub(crate) fn set_config(&self, arguments: &[Expr]) {
        let is_known = |it: &&Expr| matches!(it, Expr::Literal(..) | Expr::Parameter(..));
        let [name, value] = [0_usize, 1].map(|at| arguments.get(at).filter(is_known).cloned());
        self.0.borrow_mut().setting_calls.push(SettingCall { name, value });
    }

    /// Records a call of `current_setting`.
    pub(crate) fn current_setting(&self) {
        self.0.borrow_mut().setting_reads += 1;
    }

    /// Returns the remarks about the bound statement, if there are any.
    pub(crate) fn finish(
        self,
        bound: &Bound,
        required: &RequiredPrivileges,
    ) -> Option<Arc<Remarks>> {
        let mut remarks = self.0.take();
        let calls = remarks.setting_calls.len();
        let has_other_output =
            calls > 0 && bound.columns().is_some_and(|it| it.len() > calls + remarks.setting_reads);
        remarks.has_other_output = has_other_output;
        if required.of_caller().is_empty() && !matches!(bound, Bound::Call(_) | Bound::CopyFrom(_))
        {
            let is_format =
                |name: &str| FORMAT_SETTINGS.iter().any(|it| it.eq_ignore_ascii_case(name));
            remarks
                .setting_calls
                .retain(|it| has_other_output && it.arguments(&[])[0].is_some_and(is_format));
        }
        let is_empty = remarks.warnings.is_empty() && remarks.setting_calls.is_empty();
        (!is_empty).then(|| Arc::new(remarks))
    }
}
