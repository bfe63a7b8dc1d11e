//! Chooses the name under which a user arrives at an application.
//!
//! Applications identify users by name, ignore its case, and have accounts of their own, such as `root`. A user
//! therefore keeps their plain name only if they didn't choose it, and nobody has an equal claim to it. All others get
//! their ID appended, with characters that applications accept in a name.

use quorumscale_state::people::addresses::{NameSource, Provider, name_source};
use quorumscale_state::{State, User, UserId, policy_names};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

const ID_MARKER: &str = "-id";

/// The users of each lowercase name that several have.
type Shared = HashMap<String, Vec<UserId>>;

/// Remembers the shared names in the state that was last used.
#[derive(Default)]
pub struct UserNames(Mutex<Option<(Arc<State>, Shared)>>);

impl UserNames {
    /// Returns a name that no other user arrives under.
    pub fn of(&self, state: &Arc<State>, providers: &[Provider], user: &User) -> String {
        let (lowercase, source) = (user.name.to_lowercase(), name_source(state, providers, user));
        let is_rival = |id: &UserId| {
            *id != user.id && state.user(*id).is_some_and(|other| name_source(state, providers, other) >= source)
        };
        let is_plain = source > NameSource::User
            && !user.name.is_empty()
            && !ends_with_id(&lowercase)
            && policy_names::foreign_names(state, user).all(|name| name != user.name)
            && !self.holders(state, &lowercase).iter().any(is_rival);
        match user.name.as_str() {
            name if is_plain => name.into(),
            "" => format!("user{ID_MARKER}{}", user.id),
            name => format!("{name}{ID_MARKER}{}", user.id),
        }
    }

    /// Returns the users who share a lowercase name. It only reads all users after a name has changed.
    fn holders(&self, state: &Arc<State>, name: &str) -> Vec<UserId> {
        let mut cached = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let shared = match cached.take() {
            Some((old, shared)) if old.differing_users(state).all(|(a, b)| a.map(name_of) == b.map(name_of)) => shared,
            _ => find_shared(state),
        };
        cached.insert((state.clone(), shared)).1.get(name).cloned().unwrap_or_default()
    }
}

fn name_of(user: &User) -> &str {
    &user.name
}

fn ends_with_id(name: &str) -> bool {
    name.rsplit_once(ID_MARKER).is_some_and(|(_, id)| id.parse::<u64>().is_ok())
}

fn find_shared(state: &State) -> Shared {
    let mut by_name = Shared::new();
    for user in state.users() {
        by_name.entry(user.name.to_lowercase()).or_default().push(user.id);
    }
    by_name.into_iter().filter(|(_, users)| users.len() > 1).collect()
}
