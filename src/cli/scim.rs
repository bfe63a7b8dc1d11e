//! The `scim` commands.

use super::context::Context;
use super::error::Error;
use super::output::Format;
use super::table::{Table, sanitize};
use clap::{Args, Subcommand};
use quorumscale_api::route::V1;
use quorumscale_api::scim::{ScimConnection, ScimConnections, ScimToken};
use serde_json::{Value, json};

pub(super) const EXAMPLES: &[&str] = &["scim connect example.com", "scim list", "scim disconnect example.com"];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Print a new SCIM token for a domain, and revoke its previous one
    ///
    /// Policies refer to the provisioned groups as group:NAME@DOMAIN.
    Connect {
        #[arg(value_name = "DOMAIN")]
        domain: String,
        /// OpenID issuer that these users log in with (default: oidc.issuer)
        #[arg(long, value_name = "string")]
        issuer: Option<String>,
        /// How logins are matched with provisioned users: email (default: externalId or address) or external-id
        #[arg(long, value_name = "string")]
        link_by: Option<String>,
    },
    /// List connected domains
    #[command(visible_alias = "ls")]
    List,
    /// Revoke a domain's token and remove its groups, but keep its users
    Disconnect {
        #[arg(value_name = "DOMAIN")]
        domain: String,
    },
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::Connect { domain, issuer, link_by } => {
            connect(context, json!({"domain": domain, "issuer": issuer, "linkBy": link_by})).await
        }
        Command::List => list(context).await,
        Command::Disconnect { domain } => {
            context.require_confirmation(&format!("Stop provisioning {domain:?}, and remove its groups?"))?;
            let response: Value =
                context.client()?.call("disconnecting SCIM", V1::disconnectScim.at([&domain])).await?;
            context.show(format!("Disconnected {domain}"), &response)
        }
    }
}

async fn connect(context: &mut Context<'_>, body: Value) -> Result<(), Error> {
    let new: ScimToken = context.client()?.send("connecting SCIM", V1::connectScim, &body).await?;
    context.show(&new.token, &new)?;
    if context.format == Format::Human {
        context.eprintln(&format!("Enter this token and the URL {} in your identity provider.", new.url));
    }
    new.warning.iter().for_each(|warning| context.warn(&sanitize(warning)));
    Ok(())
}

async fn list(context: &mut Context<'_>) -> Result<(), Error> {
    let ScimConnections { connections } =
        context.client()?.call("listing SCIM connections", V1::listScimConnections).await?;
    let mut table = Table::new(&["Domain", "Token", "Users", "Groups", "Issuer", "Linked by"]);
    for ScimConnection { domain, issuer, link_by, has_token, users, groups, .. } in &connections {
        let token = if *has_token { "valid" } else { "revoked" };
        table.row([domain, token, &users.to_string(), &groups.to_string(), issuer, link_by].map(Into::into).into());
    }
    let text = if connections.is_empty() {
        format!("No domain is connected. Run \"{} scim connect DOMAIN\" to create a token.", context.invocation())
    } else {
        table.render(context.terminal.style())
    };
    context.show(text, &connections)?;
    for ScimConnection { domain, warning, .. } in &connections {
        warning.iter().for_each(|warning| context.warn(&sanitize(&format!("{domain}: {warning}"))));
    }
    for connection in
        connections.iter().filter(|it| !it.issuer.is_empty() && context.format == Format::Human).collect::<Vec<_>>()
    {
        let ScimConnection { domain, unlinked_users, unprovisioned_users, .. } = connection;
        if !unlinked_users.is_empty() {
            context.eprintln(&format!("Not linked to a login yet in {domain}: {}", names(unlinked_users)));
        }
        if !unprovisioned_users.is_empty() {
            context.warn(&format!(
                "{domain} cannot deactivate these users, who have logged in but match no record: {}. Provision them, or \
                 run \"{} users merge\" if they have a second user", names(unprovisioned_users), context.invocation()));
        }
    }
    Ok(())
}

fn names(all: &[String]) -> String {
    const SHOWN: usize = 10;
    let rest = if all.len() > SHOWN { format!(" and {} more (see -o json)", all.len() - SHOWN) } else { String::new() };
    sanitize(&all[..all.len().min(SHOWN)].join(", ")) + &rest
}
