//! Reads users.

use super::database::{Database, DatabaseError};
use super::row::{Row, ValueError};
use super::{ImportReport, counted};
use quorumscale_state::{User, UserId, user_name_fault};
use std::collections::BTreeSet;

/// The maximum length in bytes of a replacement name.
const MAX_NAME_BYTES: usize = 200;

/// Returns all users except deleted ones.
pub fn read(database: &Database, report: &mut ImportReport) -> Result<Vec<User>, DatabaseError> {
    let rows = database.rows("users", |row| Ok((user(row)?, row.time("deleted_at")?.is_some())))?;
    let (deleted, users): (Vec<_>, Vec<_>) = rows.into_iter().partition(|(_, deleted)| *deleted);
    if !deleted.is_empty() {
        report.note(format!("skipping {}", counted(deleted.len(), "deleted user")));
    }
    let mut taken = BTreeSet::new();
    let mut named = Vec::new();
    for (user, _) in users {
        let name = free_name(&user, &taken, report);
        taken.insert(name.clone());
        named.push(User { name, ..user });
    }
    let of_provider = named.iter().filter(|user| !user.provider_id.is_empty()).count();
    if of_provider > 0 {
        report.note(format!(
            "importing {}: to preserve access to their accounts and nodes, configure the same identity provider in \
             the oidc section",
            counted(of_provider, "OpenID Connect user")
        ));
    }
    let unverified = named.iter().filter(|user| user.has_unverified_address_as_name()).count();
    if unverified > 0 {
        report.note(format!(
            "found {} whose username looks like an email address but is not their verified address. The policy \
             will still match these names. Set oidc.trust_usernames to true if the identity provider assigns \
             usernames, or to false if users choose their own",
            counted(unverified, "OpenID Connect user")
        ));
    }
    Ok(named)
}

fn user(row: &Row) -> Result<User, ValueError> {
    Ok(User {
        id: UserId(row.number()?),
        name: row.text("name")?,
        display_name: row.text("display_name")?,
        email: row.text("email")?,
        profile_pic_url: row.text("profile_pic_url")?,
        provider: row.text("provider")?,
        provider_id: row.text("provider_identifier")?,
        created: row.time("created_at")?.unwrap_or_default(),
        access: Default::default(),
        suspended: false,
    })
}

/// Returns the user's name, or a similar name if the original is invalid or already taken.
fn free_name(user: &User, taken: &BTreeSet<String>, report: &mut ImportReport) -> String {
    let is_available = |name: &str| user_name_fault(name).is_none() && !taken.contains(name);
    if is_available(&user.name) {
        return user.name.clone();
    }
    let candidates = [sanitize(&user.name), sanitize(&user.email), format!("{}-{}", sanitize(&user.name), user.id)];
    let numbered = format!("user-{}", user.id);
    let name = candidates.into_iter().find(|name| is_available(name)).unwrap_or(numbered);
    let reason = match user_name_fault(&user.name) {
        Some(fault) => fault,
        None => format!("another user is already named {:?}", user.name),
    };
    report.note(format!("renaming user {} to {name:?}: {reason}", user.id));
    name
}

fn sanitize(name: &str) -> String {
    let is_forbidden = |c: char| c.is_whitespace() || c.is_control() || ['"', '\\', '/'].contains(&c);
    let name: String = name.trim().chars().map(|c| if is_forbidden(c) { '-' } else { c }).collect();
    let end = (0..=MAX_NAME_BYTES.min(name.len())).rev().find(|at| name.is_char_boundary(*at)).unwrap_or(0);
    name[..end].trim_end_matches('@').to_owned()
}
