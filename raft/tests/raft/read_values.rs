//! Version checks that carry the values which their write has read.

use rotabase_engine::domain::OWN_PART;
use rotabase_engine::entry::Metadata;
use rotabase_engine::position::Version;
use rotabase_raft::{Node, ReadValues, Request, WriteError};

use crate::accounts::Accounts;
use crate::pacing::TestCluster;
use crate::round_trips::local_and_remote;
use crate::world::{DEADLINE, deposit, execute};

/// Deposits into `written`, provided that `read` has version 0 or the values of `parts`. Returns whether it has.
async fn is_accepted(
    node: &Node<Accounts>,
    [read, written]: [u32; 2],
    parts: &[(u128, i64)],
    nowait: bool,
) -> bool {
    let mut values = ReadValues::default();
    for (part, value) in parts {
        values.add(read, *part, value.to_be_bytes().to_vec());
    }

    let requests = vec![Request::check(read, Version(0)), deposit(written, 1, 0)];
    let (metadata, limits) = (Metadata::default(), DEADLINE.into());
    match node.execute_with_read_values(requests, values, metadata, limits, nowait).await {
        Ok(_) => true,
        Err(WriteError::VersionMismatch { .. }) => false,
        Err(error) => panic!("{error:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn outdated_check_passes_only_with_all_its_values() {
    let all = TestCluster::start(false).await;
    let node = &all.nodes[0];
    let (local, remote) = local_and_remote(node);

    // Local and remote leaders decide a whole statement, or a part of one.
    for (accounts, nowait) in [
        ([local[0], local[0]], false),
        ([remote[0], remote[0]], false),
        ([remote[1], remote[1]], true),
        ([local[1], remote[0]], false),
        ([remote[2], local[0]], false),
    ] {
        execute(node, vec![deposit(accounts[0], 5, 0)]).await.unwrap();

        for parts in [&[][..], &[(OWN_PART, 4)], &[(OWN_PART, 5), (OWN_PART + 1, 5)]] {
            assert!(!is_accepted(node, accounts, parts, nowait).await, "{accounts:?} {parts:?}");
        }
        assert!(is_accepted(node, accounts, &[(OWN_PART, 5)], nowait).await, "{accounts:?}");
    }
}
