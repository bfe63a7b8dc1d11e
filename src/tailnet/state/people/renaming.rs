//! Keeps the policy's references to a user working when the user's name changes.

use super::{addresses, edit_person, find, subject};
use crate::apply::{Edited, Transaction};
use crate::{Refused, State, User, UserConflict, UserId, policy, policy_names, user};

/// Returns how a policy spells a name or address.
pub(super) fn token(label: &str) -> String {
    if label.contains('@') { label.into() } else { format!("{label}@") }
}

/// Returns the positions in a policy where a name or address is a whole string, or is followed by ports.
fn occurrences(text: &str, label: &str) -> Vec<std::ops::Range<usize>> {
    let fold = |text: &str| if label.contains('@') { text.to_ascii_lowercase() } else { text.to_owned() };
    let (text, quoted) = (fold(text), fold(&format!("\"{}", token(label))));
    let ranges = text.match_indices(&quoted).map(|(start, _)| start + 1..start + quoted.len());
    ranges.filter(|range| text[range.end..].starts_with(['"', ':'])).collect()
}

/// Returns true if the policy refers to a user by this name or address. Without a binding, a local namesake takes
/// precedence.
pub(super) fn is_in_policy(state: &State, user: &User, label: &str) -> bool {
    let is_local_namesake =
        |other: &User| other.id != user.id && other.provider_id.is_empty() && other.has_label(label);
    state.policy().is_some_and(|policy| !label.is_empty() && !occurrences(&policy.text, label).is_empty())
        && match policy_names::bound_user(state, label) {
            Some(bound) => bound == user.id,
            None => !state.users().any(|other| is_local_namesake(other)),
        }
}

/// Returns true if a user would lose rules together with a name or address, because it is not bound to them.
pub(super) fn depends_on(state: &State, user: &User, label: &str) -> bool {
    policy_names::bound_user(state, label).is_none() && is_in_policy(state, user, label)
}

/// Returns true if a rename would leave the user's old name in the policy.
pub fn breaks_policy(state: &State, user: &User) -> bool {
    !user.name.eq_ignore_ascii_case(&user.email) && is_in_policy(state, user, &user.name)
}

pub(super) fn rename(txn: &mut Transaction, id: UserId, name: &str, author: &str) -> Result<Edited, Refused> {
    let user = find(txn, id)?;
    let text = txn.policy().filter(|_| breaks_policy(txn, &user)).map(|policy| policy.text.clone());
    let (done, mut detail) = (user::rename(txn, id, name)?, format!("now {name}"));
    if !user.provider_id.is_empty() {
        // The next login would undo the rename, and leave the rules to whoever takes the name.
        if name.contains('@') && !user.has_label(name) || addresses::is_numbered(name) {
            return Err(UserConflict::NameFromProvider(name.into()).into());
        }
        edit_person(txn, id, |person| person.keeps_name = true);
    }
    if let Some(text) = text {
        if name.contains([':', '*', ',']) {
            return Err(UserConflict::UnusableInPolicy(name.into()).into());
        }
        let (mut updated, mut end) = (String::new(), 0);
        for range in occurrences(&text, &user.name) {
            updated.extend([&text[end..range.start], &token(name)]);
            end = range.end;
        }
        updated += &text[end..];
        if policy_names::bound_user(&policy_names::for_text(txn, &updated), name).is_some_and(|other| other != id) {
            return Err(UserConflict::BoundInPolicy(token(name)).into());
        }
        policy::put(txn, &updated, author, None, None)?;
        detail += &format!(", also in policy version {}", txn.policy_version());
    }
    Ok(Edited::audited(done, "user.rename", subject(&user), detail))
}
