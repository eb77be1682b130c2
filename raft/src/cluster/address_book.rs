//! The members that a node connects to, and their addresses.
//!
//! The system shard records both. But a node receives that shard only from a leader that it accepts as a member, and
//! that has its address. The book therefore also takes both from peers ([`super::discovery`]).

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::control::ClusterState;
use crate::net::Members;
use crate::replica::type_config::{NodeAddress, NodeId};

/// The members in one committed state of the system shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct MemberList {
    /// The highest id assigned so far, or 0 for the list that a node receives when it joins.
    pub(super) last: NodeId,
    pub(super) members: Members,
}

impl MemberList {
    pub(super) fn of(state: &ClusterState) -> Self {
        let members = state.members.iter().map(|(id, member)| (*id, member.address.clone()));
        Self { last: state.last, members: members.collect() }
    }

    /// Orders the lists of a cluster by age. Each admission raises `last`, and each removal shortens the list.
    fn version(&self) -> (NodeId, Reverse<usize>) {
        (self.last, Reverse(self.members.len()))
    }
}

/// A node's newest knowledge of the members.
#[derive(Debug)]
pub(super) struct AddressBook {
    own: NodeAddress,
    list: MemberList,
    /// The addresses that peers have reported for members of `list`. Each applies until the list's address changes.
    reported: Members,
}

impl AddressBook {
    /// Creates the book of a node that received `members` when it joined.
    pub(super) fn new(own: NodeAddress, members: Members) -> Self {
        Self { own, list: MemberList { last: NodeId(0), members }, reported: Members::new() }
    }

    pub(super) fn list(&self) -> &MemberList {
        &self.list
    }

    /// Takes the list of the local system shard, unless a peer has sent a newer one.
    pub(super) fn take_local(&mut self, list: MemberList) {
        if list.version() >= self.list.version() {
            self.replace_list(list);
        }
    }

    /// Takes a peer's list if it is newer, and the addresses at which that peer reaches members.
    pub(super) fn take_from_peer(&mut self, list: MemberList, addresses: Members) {
        if list.version() > self.list.version() {
            self.replace_list(list);
        }
        let of_members = addresses.into_iter().filter(|(id, _)| self.list.members.contains_key(id));
        self.reported.extend(of_members);
    }

    fn replace_list(&mut self, list: MemberList) {
        // A list from before this node's admission is older than the one that it received then.
        if list.last >= self.own.id {
            self.reported.retain(|id, _| list.members.get(id) == self.list.members.get(id));
            self.list = list;
        }
    }

    /// Returns the address at which to connect to each member.
    pub(super) fn members(&self) -> Members {
        let mut members = self.list.members.clone();
        members.extend(self.reported.clone());
        members.insert(self.own.id, self.own.address.clone());
        members
    }

    /// Returns every address at which another member may listen.
    pub(super) fn peer_addresses(&self) -> BTreeSet<String> {
        let addresses = self.list.members.values().chain(self.reported.values());
        addresses.filter(|address| **address != self.own.address).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(last: u32, ids: &[u32]) -> MemberList {
        let members = ids.iter().map(|id| (NodeId(*id), format!("host{id}")));
        MemberList { last: NodeId(last), members: members.collect() }
    }

    fn book() -> AddressBook {
        let own = NodeAddress { id: NodeId(3), address: "host3".to_owned() };
        AddressBook::new(own, list(3, &[1, 2, 3]).members)
    }

    #[test]
    fn member_list_never_goes_back() {
        let mut book = book();
        book.take_local(list(2, &[1, 2]));
        assert_eq!(book.list().members.len(), 3);

        let newest = list(4, &[2, 3, 4]);
        book.take_from_peer(newest.clone(), Members::new());
        for older in [list(3, &[1, 2, 3]), list(4, &[1, 2, 3, 4])] {
            book.take_local(older.clone());
            book.take_from_peer(older.clone(), older.members);
            assert_eq!(book.members(), newest.members);
        }
    }

    #[test]
    fn reported_address_applies_until_the_system_shard_records_a_move() {
        let mut book = book();
        let mut recorded = list(3, &[1, 2, 3]);
        book.take_from_peer(recorded.clone(), [(NodeId(2), "reported".to_owned())].into());
        book.take_local(recorded.clone());
        assert_eq!(book.members()[&NodeId(2)], "reported");
        assert!(book.peer_addresses().contains("host2"));

        recorded.members.insert(NodeId(2), "moved".to_owned());
        book.take_local(recorded);
        assert_eq!(book.members()[&NodeId(2)], "moved");
    }
}
