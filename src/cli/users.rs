//! The `users` commands.

use super::client::{Client, segment};
use super::context::Context;
use super::error::Error;
use super::go_format;
use super::output::Format;
use super::table::{Cell, Colour, Table};
use clap::{Args, Subcommand};
use jiff::Timestamp;
use quorumscale_api::types::{ApiKey, User, UserRole, UserRoles};
use quorumscale_state::Role;
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Create a user
    #[command(visible_aliases = ["c", "new"])]
    Create(Create),
    /// List the users
    #[command(visible_aliases = ["ls", "show"])]
    List(Filter),
    /// Remove a user who has no nodes
    #[command(visible_alias = "delete")]
    Destroy(Which),
    /// Rename a user
    #[command(visible_alias = "mv")]
    Rename(Rename),
    /// Disable a user: their nodes, auth keys and console sessions lose access until they are enabled
    #[command(visible_alias = "suspend")]
    Disable(Which),
    /// Enable a user whom an admin or the identity provider disabled
    Enable(Which),
    /// List the roles of users, and their groups at the identity provider
    #[command(visible_alias = "groups")]
    Roles,
    /// Set the role of a local user: admin, network-admin, auditor or member
    SetRole {
        #[arg(value_name = "ROLE")]
        role: String,
        #[command(flatten)]
        which: Which,
    },
}

#[derive(Debug, Args)]
struct Create {
    #[arg(value_name = "NAME")]
    name: Option<String>,
    /// Name to show
    #[arg(short, long, value_name = "string", default_value = "", hide_default_value = true)]
    display_name: String,
    /// E-mail address
    #[arg(short, long, value_name = "string", default_value = "")]
    email: String,
    /// URL of a picture
    #[arg(short, long, value_name = "string", default_value = "")]
    picture_url: String,
}

/// The first of these that is set counts.
#[derive(Debug, Args)]
struct Filter {
    /// Id of a user
    #[arg(short, long, value_name = "int", default_value = "-1", value_parser = go_format::int)]
    identifier: i64,
    /// Name of a user
    #[arg(short, long, value_name = "string", default_value = "")]
    name: String,
    /// E-mail address of a user
    #[arg(short, long, value_name = "string", default_value = "")]
    email: String,
}

/// One of the two, or both of one user.
#[derive(Debug, Args)]
struct Which {
    /// Id of the user
    #[arg(short, long, value_name = "int", default_value = "-1", value_parser = go_format::int)]
    identifier: i64,
    /// Name of the user
    #[arg(short, long, value_name = "string", default_value = "")]
    name: String,
}

#[derive(Debug, Args)]
struct Rename {
    #[command(flatten)]
    which: Which,
    /// New name
    #[arg(short = 'r', long, value_name = "string", required = true)]
    new_name: String,
}

#[derive(Deserialize)]
struct One {
    user: User,
}

#[derive(Deserialize)]
struct Many {
    users: Vec<User>,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::Create(args) => create(context, args).await,
        Command::List(filter) => list(context, &filter).await,
        Command::Destroy(which) => destroy(context, &which).await,
        Command::Rename(args) => rename(context, args).await,
        Command::Disable(which) => disable(context, &which).await,
        Command::Enable(which) => enable(context, &which).await,
        Command::Roles => roles(context).await,
        Command::SetRole { role, which } => set_role(context, &which, &role).await,
    }
}

async fn create(context: &mut Context<'_>, args: Create) -> Result<(), Error> {
    let name = args.name.ok_or_else(|| Error::said("missing parameters"))?;
    let body = json!({
        "name": name, "displayName": args.display_name, "email": args.email, "pictureUrl": args.picture_url
    });
    let answer: One = context.client()?.post("creating user", "/api/v1/user", &body).await?;
    context.show("User created", &answer.user)
}

async fn list(context: &mut Context<'_>, filter: &Filter) -> Result<(), Error> {
    let query = if filter.identifier > 0 {
        format!("?id={}", filter.identifier)
    } else if !filter.name.is_empty() {
        format!("?name={}", segment(&filter.name))
    } else if !filter.email.is_empty() {
        format!("?email={}", segment(&filter.email))
    } else {
        String::new()
    };
    let users = find(&context.client()?, &query).await?;
    let mut table = Table::new(&["ID", "Name", "Username", "Email", "Created"]);
    for user in &users {
        table.row(vec![
            user.id.as_str().into(),
            user.display_name.as_str().into(),
            user.name.as_str().into(),
            user.email.as_str().into(),
            go_format::table_time(&user.created_at).into(),
        ]);
    }
    context.show(table.render(context.terminal.colour), &users)?;
    // The table has Headscale's columns, which scripts parse.
    let disabled = users.iter().filter(|user| user.disabled).count();
    if disabled > 0 && context.format == Format::Human {
        let program = context.invocation();
        context.say(&format!("Disabled users: {disabled}. \"{program} users roles\" shows each user's status."));
    }
    Ok(())
}

async fn destroy(context: &mut Context<'_>, which: &Which) -> Result<(), Error> {
    let client = context.client()?;
    let user = the_one(&client, which).await?;
    let question =
        format!("Do you want to remove the user {:?} ({}) and any associated preauthkeys?", user.name, user.id);
    if !context.confirm(&question) {
        return context.show("User not destroyed", &json!({ "Result": "User not destroyed" }));
    }
    let path = format!("/api/v1/user/{}", segment(&user.id));
    let answer: Value = client.delete("destroying user", &path).await?;
    context.show("User destroyed", &answer)
}

async fn rename(context: &mut Context<'_>, args: Rename) -> Result<(), Error> {
    let client = context.client()?;
    let user = the_one(&client, &args.which).await?;
    let path = format!("/api/v1/user/{}/rename/{}", segment(&user.id), segment(&args.new_name));
    let answer: One = client.post("renaming user", &path, &json!({})).await?;
    context.show("User renamed", &answer.user)
}

async fn disable(context: &mut Context<'_>, which: &Which) -> Result<(), Error> {
    let client = context.client()?;
    let User { id, name, email, .. } = the_one(&client, which).await?;
    let answer: One = client.post("disabling user", &format!("/api/v1/user/{id}/disable"), &json!({})).await?;
    let program = context.invocation();
    let mut text = format!("User {name} is disabled. To undo this, run \"{program} users enable --identifier {id}\".");
    // These keys are linked to the user only by their label, and scripts may depend on them.
    let is_labeled =
        |key: &ApiKey| key.user.is_none() && !key.owner.is_empty() && [&name, &email].contains(&&key.owner);
    let is_valid = |key: &ApiKey| {
        let expiration = key.expiration.as_deref().and_then(|time| time.parse::<Timestamp>().ok());
        expiration.is_none_or(|end| end > Timestamp::now())
    };
    for key in super::apikeys::keys(&client).await?.iter().filter(|key| is_labeled(key) && is_valid(key)) {
        let (prefix, id) = (&key.prefix, &key.id);
        text += &format!(
            "\nTheir API key {prefix} is still valid. To revoke it, run \"{program} apikeys expire --id {id}\"."
        );
    }
    context.show(text, &answer.user)
}

async fn enable(context: &mut Context<'_>, which: &Which) -> Result<(), Error> {
    let client = context.client()?;
    let User { id, name, .. } = the_one(&client, which).await?;
    let answer: One = client.post("enabling user", &format!("/api/v1/user/{id}/enable"), &json!({})).await?;
    context.show(format!("User {name} is enabled"), &answer.user)
}

async fn roles(context: &mut Context<'_>) -> Result<(), Error> {
    let UserRoles { users } = context.client()?.get("listing roles", "/api/v1/roles").await?;
    let mut table = Table::new(&["ID", "Username", "Role", "Groups", "Status", "Refreshed"]);
    for user in &users {
        table.row(vec![
            user.id.as_str().into(),
            user.name.as_str().into(),
            user.role.as_str().into(),
            Cell::list(&user.groups),
            status(user),
            user.refreshed_at.as_deref().map(go_format::table_time).unwrap_or_default().into(),
        ]);
    }
    context.show(table.render(context.terminal.colour), &users)
}

fn status(user: &UserRole) -> Cell {
    match user {
        UserRole { disabled_by_admin: true, .. } => Cell::good("disabled by an admin", false),
        UserRole { disabled: true, .. } => Cell::good("disabled by the identity provider", false),
        UserRole { login_deadline: Some(deadline), .. } => {
            Cell::coloured(format!("must log in by {}", go_format::table_time(deadline)), Colour::Yellow)
        }
        _ => Cell::good("active", true),
    }
}

/// Returns the current name of a role that may be given by an alias.
pub(super) fn role_name(text: &str) -> &str {
    text.parse().map_or(text, |role: Role| role.name())
}

async fn set_role(context: &mut Context<'_>, which: &Which, role: &str) -> Result<(), Error> {
    let client = context.client()?;
    let user = the_one(&client, which).await?;
    let answer: Value =
        client.put("setting the role", &format!("/api/v1/roles/{}", user.id), &json!({ "role": role })).await?;
    context.show(format!("User {} has the role {}", user.name, role_name(role)), &answer)
}

async fn find(client: &Client, query: &str) -> Result<Vec<User>, Error> {
    let answer: Many = client.get("listing users", &format!("/api/v1/user{query}")).await?;
    Ok(answer.users)
}

/// Returns the user with this name.
pub(super) async fn named(client: &Client, name: &str) -> Result<User, Error> {
    the_one(client, &Which { identifier: -1, name: name.into() }).await
}

/// Returns the user that the arguments identify. Headscale uses one error message for both no match and several
/// matches, so a note is appended when there is no match.
async fn the_one(client: &Client, which: &Which) -> Result<User, Error> {
    const AMBIGUOUS: &str = "multiple users match query, specify an ID";
    let name = which.name.as_str();
    let query = match (which.identifier, name) {
        (id @ 1.., _) => format!("?id={id}"),
        // A script whose ID lookup failed may pass 0, for which the API returns all users. If there were only one user,
        // it would be selected by mistake.
        (0, "") => return Err(Error::said("there is no user with the id 0")),
        (_, "") => return Err(Error::said("--name or --identifier flag is required")),
        (_, name) => format!("?name={}", segment(name)),
    };
    let mut users = find(client, &query).await?;
    let user = match (users.pop(), users.len()) {
        (Some(user), 0) => user,
        (Some(_), _) => return Err(Error::said(AMBIGUOUS)),
        (None, _) => return Err(Error::said(format!("{AMBIGUOUS} (there is no such user)"))),
    };
    if !name.is_empty() && user.name != name {
        let (id, other) = (&user.id, &user.name);
        return Err(Error::said(format!(
            "the user with the id {id} is {other:?}, not {name:?}: say --identifier or --name, not both"
        )));
    }
    Ok(user)
}
