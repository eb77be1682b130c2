//! One role: what it is, what it may do, and what its sessions begin with.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// What a role may do with a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "the names are SQL's")]
pub enum Privilege {
    Select,
    Insert,
    Update,
    Delete,
}

/// What a role has beside LOGIN and SUPERUSER.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "the names are SQL's")]
pub enum Attribute {
    CreateRole,
    CreateDb,
    Replication,
    BypassRls,
    /// The privileges of the roles that it is a member of are not its own before SET ROLE.
    NoInherit,
}

/// How a role is a member of another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// Whether it may make others members.
    pub admin: bool,
}

/// A role.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Role {
    /// Whether it may log in.
    pub login: bool,
    /// Whether it may do everything.
    pub superuser: bool,
    /// What else it has.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub attributes: BTreeSet<Attribute>,
    /// What proves its password: a SCRAM verifier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verifier: Option<String>,
    /// When its password expires, in microseconds since 2000-01-01 UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub valid_until: Option<i64>,
    /// The sessions that it may have at once; none is any number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection_limit: Option<u32>,
    /// What it may do, by table.
    #[serde(default)]
    pub grants: BTreeMap<String, BTreeSet<Privilege>>,
    /// The roles that it is a member of.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub member_of: BTreeMap<String, Membership>,
    /// What the settings of its sessions begin with; those of `public` are everybody's.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub settings: Vec<(String, String)>,
}

impl Role {
    /// Whether it has an attribute.
    pub fn has(&self, attribute: Attribute) -> bool {
        self.attributes.contains(&attribute)
    }

    /// Gives it an attribute, or takes it away.
    pub(crate) fn set(&mut self, attribute: Attribute, has: bool) {
        if has {
            self.attributes.insert(attribute);
        } else {
            self.attributes.remove(&attribute);
        }
    }

    /// Has its sessions begin with a value of a setting, or no longer with one.
    pub(crate) fn set_default(&mut self, name: &str, value: Option<&str>) {
        let place = self.settings.iter().position(|(known, _)| known == name);
        match (place, value) {
            (Some(place), Some(value)) => value.clone_into(&mut self.settings[place].1),
            (Some(place), None) => drop(self.settings.remove(place)),
            (None, Some(value)) => self.settings.push((name.to_owned(), value.to_owned())),
            (None, None) => {}
        }
    }

    /// Whether a password that is right proves nothing any more.
    pub fn is_expired(&self, now: i64) -> bool {
        self.valid_until.is_some_and(|until| until < now)
    }
}
