//! The roles of users, API keys and console sessions.

use serde::{Deserialize, Serialize};

/// What a user may do in the console, and the autogroup that they are in. Ordered by rights.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    #[default]
    Member,
    Auditor,
    NetworkAdmin,
    Admin,
}

impl Role {
    /// Returns the name, which is also that of its autogroup.
    pub fn name(self) -> &'static str {
        match self {
            Self::Member => "member",
            Self::Auditor => "auditor",
            Self::NetworkAdmin => "network-admin",
            Self::Admin => "admin",
        }
    }
}

impl std::str::FromStr for Role {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut all = [Self::Member, Self::Auditor, Self::NetworkAdmin, Self::Admin].into_iter();
        all.find(|role| role.name().eq_ignore_ascii_case(text))
            .ok_or_else(|| format!("{text:?} is no role: use admin, network-admin, auditor or member"))
    }
}
