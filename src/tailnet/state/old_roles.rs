//! Role types from 0.2.0, kept for backward compatibility. New code should use [`Role`].

use super::{ConsoleSession, ConsoleSessionKind, Role, State, UserId};
use std::fmt;

/// The former name of [`Role`] for API keys.
pub type ApiKeyRole = Role;

impl Role {
    /// The former name of [`Role::Auditor`].
    #[allow(non_upper_case_globals)]
    pub const ReadOnly: Self = Self::Auditor;
}

/// The role of a console session, as defined in 0.2.0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsoleRole {
    Key(Role),
    NetworkAdmin,
    Member(UserId),
}

impl ConsoleSession {
    /// Returns the session's role without checking that the session is still valid. Use [`State::session_authority`]
    /// for access checks.
    pub fn rights(&self, state: &State) -> ConsoleRole {
        match (self.kind, self.nominal_role(state)) {
            (_, Role::NetworkAdmin) => ConsoleRole::NetworkAdmin,
            (ConsoleSessionKind::Member(user), Role::Member) => ConsoleRole::Member(user),
            (_, role) => ConsoleRole::Key(role),
        }
    }
}

impl fmt::Display for ConsoleRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Key(role) => role.wire_name(),
            Self::NetworkAdmin => Role::NetworkAdmin.name(),
            Self::Member(_) => Role::Member.name(),
        })
    }
}
