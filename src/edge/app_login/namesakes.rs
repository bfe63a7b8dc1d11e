//! Finds the users whom an application would mistake for someone else.
//!
//! Applications identify users by name and ignore its case. Our names differ by case, a provider's user can share a
//! local user's name, and some providers let people choose their own. As in the policy, a name belongs to the user that
//! an admin created, and to nobody if there is a tie.

use quorumscale_state::{State, User, UserId};
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, PoisonError};

/// The namesakes in the state that was last used.
#[derive(Default)]
pub struct Namesakes(Mutex<Option<(Arc<State>, HashSet<UserId>)>>);

impl Namesakes {
    /// Returns true if the user may not use their plain name. It only reads all users after a name has changed.
    pub fn contains(&self, state: &Arc<State>, user: UserId) -> bool {
        let mut cached = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let namesakes = match cached.take() {
            Some((old, namesakes)) if old.differing_users(state).all(|(a, b)| a.map(claim) == b.map(claim)) => {
                namesakes
            }
            _ => find(state),
        };
        cached.insert((state.clone(), namesakes)).1.contains(&user)
    }
}

/// Returns a user's name, and whether an admin chose it.
fn claim(user: &User) -> (&str, bool) {
    (&user.name, user.provider_id.is_empty())
}

fn find(state: &State) -> HashSet<UserId> {
    let mut by_name: HashMap<String, Vec<(UserId, bool)>> = HashMap::new();
    for user in state.users() {
        let (name, is_local) = claim(user);
        by_name.entry(name.to_lowercase()).or_default().push((user.id, is_local));
    }
    let mut namesakes = HashSet::new();
    for users in by_name.values().filter(|users| users.len() > 1) {
        let has_owner = users.iter().filter(|(_, is_local)| *is_local).count() == 1;
        namesakes.extend(users.iter().filter(|(_, is_local)| !(has_owner && *is_local)).map(|(id, _)| *id));
    }
    namesakes
}
