//! The `apikeys` commands.

use super::client::Client;
use super::context::Context;
use super::error::Error;
use super::go_format;
use super::key_expiry::{expiration, from_now};
use super::table::{Cell, Table};
use super::users::lookup::role_name;
use clap::{Args, Subcommand};
use quorumscale_api::apikeys::{KEY_START, ListedApiKey};
use quorumscale_api::people::lifecycle::Offboarded;
use quorumscale_api::route::V1;
use quorumscale_api::types::ApiKey;
use serde::Deserialize;
use serde_json::{Value, json};

pub(super) const EXAMPLES: &[&str] =
    &["apikeys create --role auditor --owner monitoring", "apikeys expire --id 1", "apikeys delete --id 1"];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List API keys
    #[command(visible_aliases = ["ls", "show"])]
    List,
    /// Create an API key
    #[command(visible_aliases = ["c", "new"])]
    Create(Create),
    /// Expire an API key immediately, and revoke the credentials that it created, unless the key expires itself
    #[command(visible_aliases = ["revoke", "exp", "e"])]
    Expire {
        #[command(flatten)]
        selector: Selector,
        /// List the revoked credentials, and revoke them even if the key is your own or was already deleted
        #[arg(long)]
        cascade: bool,
    },
    /// Delete an API key, and revoke the credentials that it created, unless the key deletes itself
    #[command(visible_aliases = ["remove", "del"])]
    Delete(Selector),
}

#[derive(Debug, Args)]
struct Create {
    /// How long the key is valid, such as 30m, 24h or 90d
    #[arg(short, long, value_name = "string", default_value = "90d")]
    expiration: String,
    /// Role of the key: admin, network-admin or auditor
    #[arg(long, value_name = "string", default_value = "admin")]
    role: String,
    /// Person or service that uses the key; if it names a user, the key ends with their access
    #[arg(long, value_name = "string", default_value = "")]
    owner: String,
    /// File with a key from "generate api-key", to use instead of a new one
    #[arg(long, value_name = "file")]
    secret_file: Option<std::path::PathBuf>,
}

#[derive(Debug, Args)]
struct Selector {
    /// API key prefix
    #[arg(short, long, value_name = "string", default_value = "")]
    prefix: String,
    /// API key ID
    #[arg(short, long, value_name = "uint", default_value = "0", value_parser = go_format::uint)]
    id: u64,
}

/// The two ways to identify a key.
enum KeyRef<'a> {
    Prefix(&'a str),
    Id(u64),
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct CreatedKey {
    api_key: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct KeyList<Key = ApiKey> {
    api_keys: Vec<Key>,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::List => list(context).await,
        Command::Create(args) => {
            let mut body = json!({ "expiration": from_now(&args.expiration)? });
            // Without these flags, the request is the same as Headscale's.
            if args.role != "admin" {
                body["role"] = args.role.as_str().into();
            }
            if !args.owner.is_empty() {
                body["owner"] = args.owner.as_str().into();
            }
            if let Some(path) = &args.secret_file {
                body["secret"] = super::secret::supplied_key(KEY_START, path)?.into();
            }
            let response: CreatedKey = context.client()?.send("creating API key", V1::createApiKey, &body).await?;
            context.show(response.api_key.clone(), &response.api_key)
        }
        Command::Expire { selector, cascade } => {
            let body = match selector.key_ref()? {
                KeyRef::Prefix(prefix) => json!({ "prefix": prefix }),
                KeyRef::Id(id) => json!({ "id": id.to_string() }),
            };
            if cascade {
                let done: Offboarded = context.client()?.send("expiring API key", V1::revokeApiKeyChain, &body).await?;
                let lines: String = done.results.iter().map(|line| super::table::sanitize(line) + "\n").collect();
                return context.show(format!("{lines}Key expired"), &done);
            }
            confirm(context, &selector).await?;
            let response: Value = context.client()?.send("expiring API key", V1::expireApiKey, &body).await?;
            context.show("Key expired", &response)
        }
        Command::Delete(selector) => {
            confirm(context, &selector).await?;
            delete(context, &selector).await
        }
    }
}

async fn confirm(context: &mut Context<'_>, selector: &Selector) -> Result<(), Error> {
    let id = match selector.key_ref()? {
        KeyRef::Id(id) => Some(id.to_string()),
        KeyRef::Prefix(prefix) if context.can_ask() => {
            let is_named =
                |key: &ApiKey| key.prefix.contains(prefix) || prefix.starts_with(key.prefix.trim_end_matches('*'));
            keys(&context.client()?).await?.into_iter().find(is_named).map(|key| key.id)
        }
        KeyRef::Prefix(_) => None,
    };
    let Some(id) = id else { return Ok(()) };
    super::impact::confirm_revocation(context, format!("api-key:{id}")).await
}

impl Selector {
    fn key_ref(&self) -> Result<KeyRef<'_>, Error> {
        match (self.prefix.as_str(), self.id) {
            ("", 0) => Err(Error::message("either --id or --prefix must be provided")),
            ("", id) => Ok(KeyRef::Id(id)),
            (prefix, 0) => Ok(KeyRef::Prefix(prefix)),
            _ => Err(Error::message("only one of --id or --prefix can be provided")),
        }
    }
}

pub(super) async fn keys(client: &Client) -> Result<Vec<ApiKey>, Error> {
    let response: KeyList = client.call("listing API keys", V1::listApiKeys).await?;
    Ok(response.api_keys)
}

async fn list(context: &mut Context<'_>) -> Result<(), Error> {
    let KeyList::<ListedApiKey> { api_keys: keys } =
        context.client()?.call("listing API keys", V1::listApiKeys).await?;
    let mut table = Table::new(&["ID", "Prefix", "Expiration", "Created", "Role", "Owner", "Last used"]);
    for ListedApiKey { key, suspended } in &keys {
        table.row(vec![
            key.id.as_str().into(),
            key.prefix.as_str().into(),
            expiration(key.expiration.as_deref()),
            go_format::table_time(&key.created_at).into(),
            if key.role.is_empty() { "-" } else { role_name(&key.role) }.into(),
            if *suspended { Cell::good(format!("{} (suspended)", owner(key)), false) } else { owner(key).into() },
            key.last_seen.as_deref().map_or_else(|| "-".into(), go_format::table_time).into(),
        ]);
    }
    context.show(table.render(context.terminal.style()), &keys)
}

/// Returns the key's label, and the user whose access the key depends on.
fn owner(key: &ApiKey) -> String {
    match (key.owner.as_str(), &key.user) {
        ("", None) => "-".into(),
        ("", Some(user)) => format!("user {user}"),
        (owner, None) => owner.into(),
        (owner, Some(user)) => format!("{owner} (user {user})"),
    }
}

/// Deletes a key. The API needs its prefix, so an ID is looked up first.
async fn delete(context: &mut Context<'_>, selector: &Selector) -> Result<(), Error> {
    let key_ref = selector.key_ref()?;
    let client = context.client()?;
    let prefix = match key_ref {
        KeyRef::Prefix(prefix) => prefix.to_owned(),
        KeyRef::Id(id) => {
            let id = id.to_string();
            let key = keys(&client).await?.into_iter().find(|key| key.id == id);
            let program = context.invocation();
            let missing =
                || Error::message(format!("API key {id} not found; run \"{program} apikeys list\" to see all keys"));
            key.ok_or_else(missing)?.prefix
        }
    };
    let response: Value = client.call("deleting API key", V1::deleteApiKey.at([&prefix])).await?;
    context.show("Key deleted", &response)
}
