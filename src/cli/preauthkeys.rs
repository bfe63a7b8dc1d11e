//! The `preauthkeys` commands.

mod list;

use super::context::Context;
use super::error::Error;
use super::go_format;
use super::identifier::{self, Identifier};
use super::key_expiry::from_now;
use super::{nodes, tags, users};
use clap::{Args, Subcommand};
use quorumscale_api::preauthkeys::KEY_START;
use quorumscale_api::route::V1;
use quorumscale_api::types::PreAuthKey;
use serde::Deserialize;
use serde_json::{Value, json};

pub(super) const EXAMPLES: &[&str] = &[
    "preauthkeys list --status active",
    "preauthkeys create --user alice --description laptop",
    "preauthkeys create --tags tag:server --reusable --expiration 24h",
    "preauthkeys expire --id 1",
    "preauthkeys delete --id 1",
];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List auth keys
    #[command(visible_aliases = ["ls", "show"])]
    List(list::List),
    /// Create an auth key
    #[command(visible_aliases = ["c", "new"])]
    Create(Create),
    /// Expire an auth key immediately
    #[command(visible_aliases = ["revoke", "exp", "e"])]
    Expire(Selector),
    /// Delete an auth key
    #[command(visible_aliases = ["del", "rm", "d"])]
    Delete(Selector),
}

#[derive(Debug, Args)]
struct Create {
    /// Purpose of the key, up to 50 characters
    #[arg(short, long, value_name = "string", default_value = "")]
    description: String,
    /// Allow the key to register more than one node
    #[arg(long)]
    reusable: bool,
    /// Automatically delete nodes registered with this key after they go offline
    #[arg(long)]
    ephemeral: bool,
    /// Skip device approval for nodes registered with this key (see devices.approval)
    #[arg(long)]
    preapproved: bool,
    /// Node whose owner, name, addresses and routes the machine takes over, such as after a rebuild
    #[arg(long, value_name = "node", value_parser = identifier::parse)]
    replaces: Option<Identifier>,
    /// How long the key is valid, such as 30m, 24h or 90d
    #[arg(short, long, value_name = "string", default_value = "1h")]
    expiration: String,
    /// Tags to assign to nodes registered with this key
    #[arg(long, value_name = "strings", value_parser = go_format::strings)]
    tags: Vec<Vec<String>>,
    /// ID, name or email address of the user who owns nodes registered with this key
    #[arg(short, long, value_name = "user", default_value = "")]
    user: String,
    /// File with a key from "generate auth-key", to use instead of a new one
    #[arg(long, value_name = "file")]
    secret_file: Option<std::path::PathBuf>,
}

#[derive(Debug, Args)]
struct Selector {
    /// Auth key ID
    #[arg(short, long, value_name = "uint", default_value = "0", value_parser = go_format::uint)]
    id: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct KeyResponse {
    pre_auth_key: PreAuthKey,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::List(args) => list::run(context, &args).await,
        Command::Create(args) => create(context, &args).await,
        Command::Expire(selector) => {
            let body = json!({ "id": selector.checked()?.to_string() });
            let response: Value = context.client()?.send("expiring auth key", V1::expirePreAuthKey, &body).await?;
            context.show("Key expired", &response)
        }
        Command::Delete(selector) => {
            let route = V1::deletePreAuthKey.param("id", selector.checked()?);
            let response: Value = context.client()?.call("deleting auth key", route).await?;
            context.show("Key deleted", &response)
        }
    }
}

impl Selector {
    fn checked(&self) -> Result<u64, Error> {
        if self.id == 0 { Err(Error::message("missing --id parameter")) } else { Ok(self.id) }
    }
}

async fn create(context: &mut Context<'_>, args: &Create) -> Result<(), Error> {
    let mut body = json!({
        "reusable": args.reusable,
        "ephemeral": args.ephemeral,
        "expiration": from_now(&args.expiration)?,
        "aclTags": args.tags.concat(),
    });
    let client = context.client()?;
    match (args.user.as_str(), go_format::uint(&args.user)) {
        ("", _) | (_, Ok(0)) => {}
        (_, Ok(id)) => body["user"] = id.to_string().into(),
        (name, Err(_)) => body["user"] = users::id_of(context, &Identifier::Name(name.into())).await?.into(),
    }
    // Without these flags, the request is the same as Headscale's.
    if args.preapproved {
        body["preapproved"] = true.into();
    }
    if let Some(node) = &args.replaces {
        body["replaces"] = nodes::id_of(context, node).await?.to_string().into();
    }
    if !args.description.is_empty() {
        body["description"] = args.description.as_str().into();
    }
    if let Some(path) = &args.secret_file {
        body["secret"] = super::secret::supplied_key(KEY_START, path)?.into();
    }
    let response: KeyResponse = client.send("creating auth key", V1::createPreAuthKey, &body).await?;
    let key = &response.pre_auth_key;
    if let Some(user) = key.user.as_ref().filter(|user| user.disabled && key.acl_tags.is_empty()) {
        let (name, id, program) = (&user.name, &user.id, context.invocation());
        context.eprintln(&format!(
            "User {name} is disabled, so this key works only after \"{program} users enable --identifier {id}\"."
        ));
    }
    tags::warn_if_undefined(context, &args.tags.concat()).await;
    let hint = if context.is_on_screen() { super::lock::auth_key_hint(&client, &key.key).await } else { None };
    context.show(hint.map_or_else(|| key.key.clone(), |hint| format!("{}\n\n{hint}", key.key)), key)
}
