//! Resolves the user names in a policy.

use super::tailnet::PolicyUser;
use quorumscale_state::policy_names::{self, Match, bare};
use quorumscale_state::{State, User};

/// `alice@` or `alice@example.com`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct UserToken(pub(super) String);

/// An error from parsing a [`UserToken`].
#[derive(Debug, thiserror::Error)]
#[error("username must contain @, got: {0:?}; use \"{0}@\" for the user {0:?}")]
pub(super) struct InvalidUser(String);

impl UserToken {
    pub fn parse(text: &str) -> Result<Self, InvalidUser> {
        if !text.contains('@') || text == "@" {
            return Err(InvalidUser(text.into()));
        }
        Ok(Self(text.into()))
    }

    /// Returns the users that the token [matches](Match) best, regardless of bindings. A trailing `@` is ignored.
    pub fn candidates<'s>(&'s self, state: &'s State) -> impl Iterator<Item = &'s User> + 's {
        let users = state.users().map(AsRef::as_ref);
        best_matches(users, |user: &User| Match::of_user(bare(&self.0), user)).into_iter()
    }

    /// Returns the user that the name is bound to, or else the one that has the name.
    pub fn resolve<'s>(&'s self, state: &'s State) -> Option<&'s User> {
        match policy_names::bound_user(state, bare(&self.0)) {
            Some(id) => state.user(id).map(AsRef::as_ref),
            None => self.holder(state),
        }
    }

    /// Returns the matching user, or `None` if there is no unique match. Guessing could give one user's access to
    /// another.
    fn holder<'s>(&'s self, state: &'s State) -> Option<&'s User> {
        let mut candidates = self.candidates(state);
        let first = candidates.next();
        first.filter(|_| candidates.next().is_none())
    }

    /// Like [`UserToken::resolve`], but searches `users`.
    pub fn find<'p>(&self, users: &'p [PolicyUser]) -> Option<&'p PolicyUser> {
        find(bare(&self.0), users)
    }

    /// Returns the token as written in the policy.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Returns the user that the active policy means by a name, who may have another name by now.
pub fn user_meant_by<'s>(state: &'s State, name: &str) -> Option<&'s User> {
    state.user(UserToken(name.into()).resolve(state)?.id).map(AsRef::as_ref)
}

/// Returns the user that `text` (without a trailing `@`) matches best, or `None` if there is a tie.
pub(super) fn find<'p, P: std::borrow::Borrow<PolicyUser>>(text: &str, users: &'p [P]) -> Option<&'p PolicyUser> {
    let users = users.iter().map(std::borrow::Borrow::borrow);
    match best_matches(users, |user: &PolicyUser| user.rate(text))[..] {
        [only] => Some(only),
        _ => None,
    }
}

/// The names for which bindings overrule a user's own. Most users have none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Bindings {
    /// The names that the user no longer has.
    pub former: Vec<String>,
    /// The user's names that are bound to someone else.
    foreign: Vec<String>,
}

impl Bindings {
    pub fn of(state: &State, user: &User) -> Self {
        Self {
            former: policy_names::former_names(state, user).map(Into::into).collect(),
            foreign: policy_names::foreign_names(state, user).map(Into::into).collect(),
        }
    }
}

impl PolicyUser {
    fn rate(&self, text: &str) -> Option<Match> {
        let is_same = |name: &String| name == text || text.contains('@') && name.eq_ignore_ascii_case(text);
        if self.bindings.former.iter().any(is_same) {
            Some(Match::Bound)
        } else if self.bindings.foreign.iter().any(is_same) {
            None
        } else {
            Match::of(text, &self.name, &self.email, &self.provider_id)
        }
    }
}

fn best_matches<'u, U>(users: impl Iterator<Item = &'u U>, rate: impl Fn(&U) -> Option<Match>) -> Vec<&'u U> {
    let matches: Vec<_> = users.filter_map(|user| Some((rate(user)?, user))).collect();
    let best = matches.iter().map(|(strength, _)| *strength).max();
    matches.into_iter().filter(|(strength, _)| Some(*strength) == best).map(|(_, user)| user).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::UserId;

    const BOSS: &str = "boss@example.com";

    /// Returns the position of the user that `text` matches. Each user is a name, an address and an identity.
    fn matched(text: &str, users: &[[&str; 3]]) -> Option<u64> {
        let policy_user = |(id, user): (u64, &[&str; 3])| {
            let [name, email, provider_id] = user.map(String::from);
            PolicyUser {
                id: UserId(id),
                name,
                email,
                provider_id,
                roles: Vec::new(),
                groups: Default::default(),
                bindings: Bindings::default(),
            }
        };
        let policy_users: Vec<PolicyUser> = (0..).zip(users).map(policy_user).collect();
        find(text, &policy_users).map(|policy_user| policy_user.id.0)
    }

    #[test]
    fn verified_address_beats_user_name() {
        assert_eq!(matched(BOSS, &[[BOSS, "", "id/1"]]), Some(0));
        assert_eq!(matched(BOSS, &[[BOSS, "", "id/1"], ["boss", "Boss@example.com", "id/2"]]), Some(1));
    }

    #[test]
    fn login_cannot_displace_local_user() {
        assert_eq!(matched(BOSS, &[["eve", BOSS, "id/1"], ["boss", BOSS, ""]]), Some(1));
        assert_eq!(matched(BOSS, &[["eve", BOSS, "id/1"], [BOSS, "", ""]]), Some(1));
    }

    #[test]
    fn identity_beats_address() {
        assert_eq!(matched("id/a@b", &[["eve", "id/a@b", "id/1"], ["ann", "", "id/a@b"]]), Some(1));
    }

    #[test]
    fn tie_matches_no_one() {
        assert_eq!(matched(BOSS, &[["eve", BOSS, "id/1"], ["boss", BOSS, "id/2"]]), None);
    }
}
