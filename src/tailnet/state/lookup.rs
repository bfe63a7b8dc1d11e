//! Finds the user or node that a person refers to. Every command, route and form that takes a name resolves it here.
//!
//! The policy has its own rules for names (see [`crate::policy_names`]), because it must not fail when a name is reused.

use crate::{Node, NodeId, State, User};
use quorumscale_util::{email, typed};
use std::sync::Arc;

/// The maximum number of candidates in an error.
const MAX_CANDIDATES: usize = 10;

/// Why a reference doesn't select a user.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum UserLookupError {
    #[error("no user has the name, email address or ID {0:?}: see \"quorumscale users list\"")]
    Unknown(String),
    #[error("multiple users match {text:?}; specify the user by email address or by ID, as in \"#{id}\": {candidates}")]
    Ambiguous { text: String, id: u64, candidates: String },
}

impl UserLookupError {
    /// Returns the error for a reference that matches several users.
    fn ambiguous(text: &str, users: &[&Arc<User>]) -> Self {
        let describe = |user: &&Arc<User>| {
            let email = if user.email.is_empty() { String::new() } else { format!(" <{}>", user.email) };
            let source = if user.provider_id.is_empty() { "local" } else { &user.provider };
            format!("ID {}: {}{email} ({source})", user.id, user.name)
        };
        let more = users.len().checked_sub(MAX_CANDIDATES).filter(|more| *more > 0).map(|n| format!("and {n} more"));
        let listed: Vec<_> = users.iter().take(MAX_CANDIDATES).map(describe).chain(more).collect();
        Self::Ambiguous { text: text.into(), id: users[0].id.0, candidates: listed.join(", ") }
    }
}

/// A user's ID, name, email address or identity at their provider.
///
/// A number can be an ID or a name. `#7` is only an ID, and `7@` is only a name, as in a policy.
pub struct UserReference {
    id: Option<u64>,
    label: Option<String>,
    /// The address in text such as `Dana <dana@example.com>`.
    address: Option<String>,
}

impl UserReference {
    pub fn parse(text: &str) -> Self {
        let text = typed::clean(text);
        match text.strip_prefix('#').and_then(number) {
            Some(id) => Self { id: Some(id), label: None, address: None },
            None => {
                let label = Some(crate::policy_names::bare(&text)).filter(|label| !label.is_empty());
                Self {
                    id: number(&text),
                    label: label.map(Into::into),
                    address: email::parse(&text).ok().filter(|address| address.as_str() != &*text),
                }
            }
        }
    }

    /// Returns true if the reference cannot be a name.
    pub fn is_id(&self) -> bool {
        self.id.is_some() && self.label.is_none()
    }

    pub fn matches(&self, user: &User) -> bool {
        let is_name = |label: &str| {
            let name = typed::visible(&user.name);
            name == label || label.contains('@') && name.eq_ignore_ascii_case(label)
        };
        self.matches_apart_from_name(user) || self.labels().any(is_name)
    }

    /// Returns true if the reference is the user's ID, email address or identity at their provider.
    pub fn matches_apart_from_name(&self, user: &User) -> bool {
        let is_theirs =
            |label: &str| typed::clean(&user.email).eq_ignore_ascii_case(label) || user.provider_id == label;
        self.id == Some(user.id.0) || self.labels().any(is_theirs)
    }

    fn labels(&self) -> impl Iterator<Item = &str> {
        [&self.label, &self.address].into_iter().flatten().map(String::as_str)
    }
}

fn number(text: &str) -> Option<u64> {
    text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()))
}

impl State {
    /// Returns the only user that a [`UserReference`] matches.
    pub fn find_user(&self, text: &str) -> Result<&Arc<User>, UserLookupError> {
        self.find_user_among(text, &|_| true)
    }

    /// Like [`State::find_user`], but neither finds nor lists the users that `is_candidate` rejects.
    pub fn find_user_among(
        &self,
        text: &str,
        is_candidate: &dyn Fn(&User) -> bool,
    ) -> Result<&Arc<User>, UserLookupError> {
        let reference = UserReference::parse(text);
        let users: Vec<_> = self.users().filter(|user| reference.matches(user) && is_candidate(user)).collect();
        match users[..] {
            [user] => Ok(user),
            [] => Err(UserLookupError::Unknown(text.into())),
            _ => Err(UserLookupError::ambiguous(text, &users)),
        }
    }

    /// Finds a node by its ID, or else as [`State::find_node_by_name`] does. A node can choose its own name, so an ID
    /// takes precedence.
    pub fn find_node(&self, text: &str) -> Option<&Arc<Node>> {
        let by_id = number(&typed::clean(text)).and_then(|id| self.node(NodeId(id)));
        by_id.or_else(|| self.find_node_by_name(text))
    }

    /// Finds a node by its name, MagicDNS name or address, all of which are unique. Case doesn't matter.
    pub fn find_node_by_name(&self, text: &str) -> Option<&Arc<Node>> {
        let name = typed::clean(text).trim_end_matches('.').to_ascii_lowercase();
        match (name.trim_matches(['[', ']']).parse(), name.split_once('.')) {
            (Ok(address), _) => self.node_by_ip(address),
            (_, Some((label, domain))) if domain.eq_ignore_ascii_case(self.base_domain()) => self.node_by_name(label),
            _ => self.node_by_name(&name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_may_have_a_display_name() {
        let address = |text: &str| UserReference::parse(text).address;
        assert_eq!(address("Lee, Dana <dana@example.com>").as_deref(), Some("dana@example.com"));
        assert_eq!([address("dana"), address("#7"), address("A <a@b>, C <c@d>")], [None, None, None]);
    }
}
