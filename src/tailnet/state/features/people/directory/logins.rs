//! Matches provisioned users with logins as format 11 did. Later formats use `people::identity`.

use super::*;

impl Directory {
    /// Returns true if a login's provider ID and email address belong to this user.
    fn links(&self, user: &DirectoryUser, provider_id: &str, email: &str) -> bool {
        let rest = provider_id.strip_prefix(self.issuer.trim_end_matches('/')).filter(|_| !self.issuer.is_empty());
        // Another slash could be part of a longer issuer.
        let subject = rest.and_then(|rest| rest.strip_prefix('/')).filter(|subject| !subject.contains('/'));
        subject.is_some_and(|subject| match self.link_by {
            LinkBy::Email => !email.is_empty() && email.eq_ignore_ascii_case(&user.content.profile.email),
            LinkBy::ExternalId => subject == user.external_id,
        })
    }
}

/// Finds the provisioned user for a first login.
pub(crate) fn link(txn: &mut Transaction, login: &ProviderUser) -> Option<UserId> {
    let email = login.email.as_deref().unwrap_or_default();
    let is_unlinked = |id: UserId| txn.user(id).is_some_and(|user| user.provider_id.is_empty());
    let (id, _) = all(txn).find_map(|(domain, directory)| {
        users(txn, domain).find(|(id, user)| directory.links(user, &login.provider_id, email) && is_unlinked(*id))
    })?;
    edit_person(txn, id, |person| person.keeps_name = true);
    Some(id)
}

/// Finds the user who logged in before they were provisioned.
pub(super) fn earlier_login(state: &State, record: &DirectoryUser) -> Option<UserId> {
    let directory = state.tables.directories.get(&record.domain)?;
    let is_same =
        |other: &User| directory.links(record, &other.provider_id, &other.email) && user(state, other.id).is_none();
    state.users().find(|other| is_same(other)).map(|other| other.id)
}
