//! Counts the legs that an import leaves without a rotation.

use std::collections::BTreeSet;

use rotabase_database::internal::session::Session;
use rotabase_database::internal::session::inspection::Side;

use crate::changes::by_keys;
use crate::error::SqlResult;
use crate::sessions::finds;

/// Counts the legs that lose their rotation in the session's open transaction, or that are new and have none. A schedule
/// without rotations has none to report.
pub(super) async fn count(session: &mut Session) -> SqlResult<u64> {
    const ANY_ASSIGNED: &str = "SELECT 1 FROM legs WHERE rotation_id IS NOT NULL LIMIT 1";
    // `unassigned_legs` has no index, and would be scanned for each batch of ids.
    const OPEN: &str = "SELECT id FROM legs WHERE id = ANY ($1::uuid[])
        AND rotation_id IS NULL AND operating_carrier IS NULL AND service_type NOT IN ('U', 'V')
        AND coalesce(aircraft_type, '') NOT IN ('BUS', 'TRN', 'RFS')";
    if !finds(session, Side::Before, ANY_ASSIGNED, &[]).await? {
        return Ok(0);
    }

    let written: Vec<_> = session.written_rows().legs.iter().map(ToString::to_string).collect();
    let before =
        BTreeSet::from_iter(by_keys::<String>(session, Side::Before, OPEN, &written).await?);
    let after = by_keys::<String>(session, Side::After, OPEN, &written).await?;
    Ok(after.iter().map(|leg| u64::from(!before.contains(leg))).sum())
}
