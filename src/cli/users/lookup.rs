//! Finds the user that a command's flags select.

use crate::cli::client::Client;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::identifier::{self, Identifier};
use crate::cli::suggest;
use crate::cli::table::sanitize;
use clap::Args;
use quorumscale_api::route::{Route, V1};
use quorumscale_api::types::User;
use quorumscale_api::types::error_text::few;
use quorumscale_state::Role;
use serde::Deserialize;
use std::collections::BTreeSet;

/// Selects a user. If both flags are set, they must identify the same user.
#[derive(Debug, Args)]
pub(super) struct Selector {
    /// User ID, name or email address
    #[arg(short, long, value_name = "user", default_value = "-1", value_parser = identifier::parse_signed)]
    identifier: Identifier<i64>,
    /// User name or email address
    #[arg(short, long, value_name = "string", default_value = "")]
    name: String,
}

#[derive(Deserialize)]
struct UserList<T = User> {
    users: Vec<T>,
}

/// Returns the user that the arguments identify.
pub(super) async fn find_one(context: &Context<'_>, client: &Client, selector: &Selector) -> Result<User, Error> {
    let name = selector.name.as_str();
    let user = match (&selector.identifier, name) {
        (Identifier::Name(text), _) => only_named(context, text, false).await?,
        (Identifier::Id(id @ 1..), _) => {
            only(context, find(client, V1::listUsers.param("id", id)).await?, &id.to_string())?
        }
        // A script whose ID lookup failed may pass 0, for which the API returns all users. If there were only one user,
        // it would be selected by mistake.
        (Identifier::Id(0), "") => return Err(not_found(context, "0")),
        (_, "") => return Err(Error::message("--name or --identifier flag is required")),
        // This flag never means an ID.
        (_, name) if name.bytes().all(|byte| byte.is_ascii_digit()) => {
            return only(context, find(client, V1::listUsers.param("name", name)).await?, &format!("{name:?}"));
        }
        (_, name) => return only_named(context, name, false).await,
    };
    if !name.is_empty() && user.name != name {
        let (id, other) = (&user.id, &user.name);
        return Err(Error::message(format!(
            "user {id} is named {other:?}, not {name:?}: use either --identifier or --name"
        )));
    }
    Ok(user)
}

/// Returns a user's ID. Only a name needs a request.
pub(in crate::cli) async fn id_of(context: &Context<'_>, user: &Identifier) -> Result<String, Error> {
    match user {
        Identifier::Id(id) => Ok(id.to_string()),
        Identifier::Name(name) => Ok(only_named(context, name, false).await?.id),
    }
}

/// Returns the users that the server matches with an ID, a name or an email address.
pub(super) async fn find_named(client: &Client, text: &str, stale: bool) -> Result<Vec<User>, Error> {
    // A server that doesn't know `user` would return all users without `name`.
    find(client, V1::listUsers.param("name", text).param("user", text).stale(stale)).await
}

pub(super) async fn find(client: &Client, route: Route) -> Result<Vec<User>, Error> {
    let response: UserList = client.call("listing users", route).await?;
    Ok(response.users)
}

/// Replaces a 404 error with one that names the user, if no user has this name. For requests in which the server looks
/// up the user, a 404 can also refer to something else, such as a pending login.
pub(in crate::cli) async fn explain_unknown<T>(
    context: &Context<'_>,
    name: &str,
    stale: bool,
    result: Result<T, Error>,
) -> Result<T, Error> {
    if !name.is_empty()
        && result.as_ref().is_err_and(Error::is_not_found)
        && find_named(&context.client()?, name, stale).await.is_ok_and(|users| users.is_empty())
    {
        return Err(unknown_name(context, name, stale).await);
    }
    result
}

/// Returns the only user that an ID, a name or an email address refers to.
pub(in crate::cli) async fn only_named(context: &Context<'_>, name: &str, stale: bool) -> Result<User, Error> {
    let users = find_named(&context.client()?, name, stale).await?;
    if users.is_empty() {
        return Err(unknown_name(context, name, stale).await);
    }
    only(context, users, &format!("{name:?}"))
}

async fn unknown_name(context: &Context<'_>, name: &str, stale: bool) -> Error {
    match suggestion(context, name, stale).await {
        Some(hint) => Error::message(format!("looking up user {name:?}: user not found{hint}")),
        None => not_found(context, &format!("{name:?}")),
    }
}

async fn suggestion(context: &Context<'_>, typed: &str, stale: bool) -> Option<String> {
    #[derive(Deserialize)]
    struct Match {
        user: User,
    }
    let (client, mut names) = (context.client().ok()?, BTreeSet::new());
    for term in suggest::search_terms(typed) {
        let route = V1::searchUsers.param("q", &term).param("limit", 1000).stale(stale);
        let found: UserList<Match> = client.call("listing users", route).await.ok()?;
        names.extend(found.users.into_iter().flat_map(|Match { user }| [user.name, user.email]));
    }
    suggest::names(typed, &names)
}

/// Returns the only match. Names are not unique, because an identity provider can reuse one.
fn only(context: &Context<'_>, mut users: Vec<User>, label: &str) -> Result<User, Error> {
    if users.len() > 1 {
        let candidates = few(users.iter().map(candidate), "\n  ");
        return Err(Error::message(format!("multiple users match {label}; specify the user by ID:\n  {candidates}")));
    }
    users.pop().ok_or_else(|| not_found(context, label))
}

fn candidate(user: &User) -> String {
    let email = if user.email.is_empty() { String::new() } else { format!(" <{}>", user.email) };
    let source = if user.provider.is_empty() { "local" } else { &user.provider };
    sanitize(&format!("ID {}: {}{email} ({source})", user.id, user.name))
}

/// Returns the error for an unknown user ID or quoted name. Headscale's tests match "looking up user".
fn not_found(context: &Context<'_>, user: &str) -> Error {
    let program = context.invocation();
    Error::message(format!("looking up user {user}: user not found; run \"{program} users list\" to see all users"))
}

/// Returns the current name of a role that may be given by an alias.
pub(in crate::cli) fn role_name(text: &str) -> &str {
    text.parse().map_or(text, |role: Role| role.name())
}

#[derive(Deserialize)]
pub(super) struct UserResponse {
    pub user: User,
    #[serde(default)]
    pub warnings: Vec<String>,
}
