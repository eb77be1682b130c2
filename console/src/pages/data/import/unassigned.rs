//! Counts the legs that an import leaves without a rotation.

use std::collections::BTreeSet;

use rotabase_database::internal::session::Session;
use rotabase_database::internal::session::inspection::Side;

use crate::error::SqlResult;
use crate::sessions::{array, finds, inspected};

/// The maximum number of ids in one statement.
const IDS_MAX: usize = 10_000;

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

    let mut legs = 0;
    let written: Vec<_> = session.written_rows().legs.iter().map(ToString::to_string).collect();
    for ids in written.chunks(IDS_MAX) {
        let ids = [array(ids.iter().map(String::as_str))];
        let before = inspected::<String>(session, Side::Before, OPEN, &ids).await?;
        let before: BTreeSet<_> = before.into_iter().collect();
        for leg in inspected::<String>(session, Side::After, OPEN, &ids).await? {
            legs += u64::from(!before.contains(&leg));
        }
    }
    Ok(legs)
}
