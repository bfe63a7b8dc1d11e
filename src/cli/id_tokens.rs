//! The `id-tokens` commands.

use super::context::Context;
use super::error::Error;
use super::go_format;
use clap::{Args, Subcommand};
use quorumscale_api::route::V1;
use serde_json::{Value, json};

pub(super) const EXAMPLES: &[&str] = &["id-tokens show", "id-tokens rotate-key"];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show the issuer URL and the signing key
    Show,
    /// Replace the signing key
    ///
    /// Tokens that were signed with the previous key become invalid as soon as a service reloads the key set.
    RotateKey,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    let client = context.client()?;
    let issuer: Value = match group.command {
        Command::Show => client.call("reading the ID token issuer", V1::getIdTokenIssuer).await?,
        Command::RotateKey => {
            context.require_confirmation("Replace the signing key? Existing ID tokens will become invalid.")?;
            client.send("rotating the signing key", V1::rotateIdTokenKey, &json!({})).await?
        }
    };
    let text = |pointer: &str| issuer.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let key = match text("/key/id") {
        "" => "none yet; it is created on first use".to_owned(),
        id => format!("{id} ({}, created {})", text("/key/algorithm"), go_format::table_time(text("/key/createdAt"))),
    };
    context.show(format!("Issuer: {}\nSigning key: {key}", text("/issuer")), &issuer)
}
