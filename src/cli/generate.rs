//! The `generate` commands, which create keys, secrets, man pages and the reference docs without a server.

use super::context::Context;
use super::error::Error;
use super::{man, reference};
use clap::{Args, Subcommand};
use quorumscale_api::{apikeys, preauthkeys};
use quorumscale_tailcfg::PrivateKey;
use serde_json::json;

pub(super) const EXAMPLES: &[&str] = &["generate secret > secret"];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Print an example configuration that documents every key and its default
    Config,
    /// Generate a private key for the server
    PrivateKey,
    /// Generate a secret for the replicas of a cluster to share (cluster.secret_path)
    Secret,
    /// Generate an API key for initial_api_key, "apikeys create --secret-file" or "apply"
    ApiKey,
    /// Generate an auth key for "preauthkeys create --secret-file" or "apply"
    AuthKey,
    /// Write the man pages to a directory
    Man(man::Man),
    /// Write the command and configuration references to a directory as Markdown
    Reference(reference::Reference),
}

pub(super) fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::PrivateKey => {
            let key = PrivateKey::generate().reveal();
            context.show(key.clone(), &json!({ "private_key": key }))
        }
        Command::ApiKey => show_key(context, apikeys::KEY_START),
        Command::AuthKey => show_key(context, preauthkeys::KEY_START),
        Command::Config => context.terminal.print(&quorumscale_config::example()),
        Command::Man(man) => man::run(context, &man),
        Command::Reference(reference) => reference::run(context, &reference),
        Command::Secret => {
            let secret = hex::encode(rand::random::<[u8; 32]>());
            context.show(secret.clone(), &json!({ "secret": secret }))
        }
    }
}

fn show_key(context: &mut Context<'_>, start: &'static str) -> Result<(), Error> {
    let key = apikeys::NewKey::generate(start);
    context.show(key.clone(), &json!({ "key": key }))
}
