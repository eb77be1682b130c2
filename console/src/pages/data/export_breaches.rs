//! Counts the breaches of house rules for the review of an export.

use maud::{Html, html};
use rotabase_queries::types::wording::counted;

use crate::changes::house_rules::{LONG_BUDGET, RuleCheck, check_all};
use crate::error::Result;
use crate::exchange::export::ExportOptions;
use crate::pages::common::breaches;
use crate::sessions::{AuthenticatedRequest, settings};

/// Returns a warning for each rule that the selected legs breach, or that could not be checked.
pub(super) async fn warnings(
    request: &AuthenticatedRequest,
    options: &ExportOptions,
) -> Result<Vec<Html>> {
    let mut warnings = Vec::new();
    for check in check_all(request, settings(), LONG_BUDGET).await?.value {
        warnings.extend(check.unchecked.as_ref().map(breaches::unchecked));

        let count = count_selected(request, options, &check).await?;
        if count > 0 {
            let link = request.link("/violations/rules").with("rule", &check.rule.name);
            let count = counted(count, "breach", "breaches");
            warnings.push(html! {
                p.notice {
                    b { (count) " of house rule " (check.rule.name) "." }
                    " " a href=(link) { "Show the breaches" }
                }
            });
        }
    }
    Ok(warnings)
}

/// Counts the breaches of the selected legs. A breach without a leg concerns every selection.
async fn count_selected(
    request: &AuthenticatedRequest,
    options: &ExportOptions,
    check: &RuleCheck,
) -> Result<usize> {
    let with_leg = check.breaches.iter().filter(|it| it.flight.is_some());
    let legs: Vec<&str> = with_leg.filter_map(|it| it.leg.as_deref()).collect();
    let selection = options.where_clause("legs")?;
    if legs.is_empty() || selection.is_empty() {
        return Ok(check.breaches.len());
    }

    let sql = format!(
        "SELECT leg FROM unnest($1::uuid[]) leg WHERE leg IN (SELECT id FROM legs{selection})"
    );
    let selected = request.rows::<()>(&sql, &[&format!("{{{}}}", legs.join(","))]).await?;
    Ok(check.breaches.len() - legs.len() + selected.len())
}
