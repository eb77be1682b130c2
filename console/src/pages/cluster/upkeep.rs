//! The problems that do not affect a cluster yet: expiring certificates and a failing archive.

use std::time::{SystemTime, UNIX_EPOCH};

use maud::{Html, html};
use rotabase_database::internal::CertificateReport;
use rotabase_database::internal::health::NodeReport;

use crate::format::counted;

const HOUR_SECONDS: u64 = 3600;
const DAY_SECONDS: u64 = 24 * HOUR_SECONDS;

/// The remaining validity below which a certificate is a problem. The alert rule has the same threshold.
const EXPIRY_WARNING_SECONDS: u64 = 14 * DAY_SECONDS;

fn seconds_left(certificate: &CertificateReport) -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    certificate.expires_at.saturating_sub(now.as_secs())
}

fn expiry(certificate: &CertificateReport) -> String {
    match seconds_left(certificate) {
        0 => "has expired".to_owned(),
        1..HOUR_SECONDS => "expires within an hour".to_owned(),
        left @ HOUR_SECONDS..DAY_SECONDS => {
            format!("expires in {}", counted(left / HOUR_SECONDS, "hour"))
        }
        left => format!("expires in {}", counted(left / DAY_SECONDS, "day")),
    }
}

/// Renders the expiry of a node's certificates.
pub(super) fn certificates(report: &NodeReport) -> Html {
    html! {
        @for certificate in &report.certificates { div { code { (certificate.setting) } " " (expiry(certificate)) } }
    }
}

/// Describes the problems in the report of node `id`.
pub(super) fn failures(id: &str, report: &NodeReport) -> Vec<String> {
    let mut failures = Vec::new();
    for certificate in
        report.certificates.iter().filter(|it| seconds_left(it) < EXPIRY_WARNING_SECONDS)
    {
        let (setting, expiry) = (&certificate.setting, expiry(certificate));
        failures.push(format!(
            "The {setting} of node {id} {expiry}. Replace the certificate and its key. The node \
             loads them by itself, or logs the reason why it cannot."
        ));
    }

    if report.archive_failures > 0 {
        failures.push(format!(
            "Node {id} cannot archive its log, so its disk fills up. Its server log has the cause."
        ));
    }
    failures
}
