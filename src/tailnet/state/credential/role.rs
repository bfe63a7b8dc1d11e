//! The roles of users, API keys and console sessions. `api/auth/permission.rs` lists what each role may do.

use serde::{Deserialize, Serialize, Serializer};
use std::fmt;

/// A role, ordered by privilege. A user's role is also the name of their autogroup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    #[default]
    Member,
    #[serde(alias = "read-only")]
    Auditor,
    NetworkAdmin,
    Admin,
}

/// An error from parsing a [`Role`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a role: use admin, network-admin, auditor or member")]
pub struct RoleError(pub String);

impl Role {
    /// All roles, from most to least privileged.
    pub const ALL: [Self; 4] = [Self::Admin, Self::NetworkAdmin, Self::Auditor, Self::Member];

    /// Returns the role's name, which is also the name of its autogroup.
    pub fn name(self) -> &'static str {
        match self {
            Self::Member => "member",
            Self::Auditor => "auditor",
            Self::NetworkAdmin => "network-admin",
            Self::Admin => "admin",
        }
    }

    /// Returns the name used in the JSON for API keys and console sessions, where scripts and older replicas expect an
    /// auditor to be called `read-only`.
    pub fn wire_name(self) -> &'static str {
        if self == Self::Auditor { "read-only" } else { self.name() }
    }

    /// Returns true for the admin role.
    pub fn is_admin(&self) -> bool {
        *self == Self::Admin
    }

    /// Returns the role of an API key that was stored without one.
    pub(crate) fn admin() -> Self {
        Self::Admin
    }

    pub(crate) fn serialize_wire_name<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.wire_name())
    }
}

impl std::str::FromStr for Role {
    type Err = RoleError;

    fn from_str(text: &str) -> Result<Self, RoleError> {
        match text.to_ascii_lowercase().replace('_', "-").as_str() {
            "read-only" | "viewer" => Ok(Self::Auditor),
            name => Self::ALL.into_iter().find(|role| role.name() == name).ok_or_else(|| RoleError(text.into())),
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_names_are_aliases() {
        for name in ["auditor", "read-only", "Viewer"] {
            assert_eq!(name.parse(), Ok(Role::Auditor));
        }
        assert_eq!("network_admin".parse(), Ok(Role::NetworkAdmin));
        assert_eq!("root".parse::<Role>(), Err(RoleError("root".into())));
    }
}
