//! The `cluster invite` command, which prints the command to run on a new machine.

use super::super::context::Context;
use super::super::error::Error;
use super::super::go_format;
use super::super::table::Table;
use super::client_access;
use super::status::get_status;
use crate::cli::client::CHANGE_TIMEOUT;
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_api::types::{InvitationList, NewInvitation};
use serde_json::{Value, json};

#[derive(Debug, Args)]
pub(super) struct Invite {
    /// ID of the failed replica to replace (default: an unreachable voter, if there is one)
    #[arg(long, value_name = "uint", value_parser = go_format::uint)]
    replace: Option<u64>,
    /// Add a replica without replacing a failed one
    #[arg(long)]
    one_more: bool,
}

/// Creates an invitation. Only the command for the new machine is written to standard output, so
/// that scripts can use it.
pub(super) async fn invite(context: &mut Context<'_>, args: &Invite) -> Result<(), Error> {
    let client = context.client()?.with_min_timeout(CHANGE_TIMEOUT);
    client.must_be_private()?;
    let body = json!({ "replaces": args.replace, "oneMore": args.one_more });
    let invitation: NewInvitation = client.send("inviting a replica", V1::createInvitation, &body).await?;
    if let Some(dead) = invitation.replaces {
        context.eprintln(&format!(
            "Replica {dead} is unreachable, so the new replica will replace it unless it recovers first. Use \
             --one-more to keep it."
        ));
        // The invitation already exists, so a failure here must not hide its token.
        let status = get_status(&client).await.ok();
        if let Some(warning) = status.and_then(|status| client_access::removal_warning(&status, dead)) {
            context.eprintln(&warning);
        }
    }
    context.eprintln(&format!(
        "Run this command as root on the new machine before {} UTC. It works once. Keep it secret: anyone who has \
         it can join the cluster.",
        go_format::table_time(&invitation.expiration)
    ));
    context.show(format!("quorumscale join {}", invitation.token), &invitation)
}

pub(super) async fn list(context: &mut Context<'_>) -> Result<(), Error> {
    let InvitationList { invitations } = context.client()?.call("listing invitations", V1::listInvitations).await?;
    let mut table = Table::new(&["ID", "Expiration", "Replaces", "Accepted by", "Address"]);
    let number = |number: Option<u64>| number.map_or("-".into(), |number| number.to_string());
    for invitation in &invitations {
        table.row(vec![
            invitation.id.as_str().into(),
            go_format::table_time(&invitation.expiration).into(),
            number(invitation.replaces).into(),
            number(invitation.replica).into(),
            invitation.address.as_deref().unwrap_or("-").into(),
        ]);
    }
    context.show(table.render(context.terminal.style()).trim_end_matches('\n'), &invitations)
}

pub(super) async fn revoke(context: &mut Context<'_>, id: u64) -> Result<(), Error> {
    let route = V1::revokeInvitation.at([&id]);
    let response: Value = context.client()?.call("revoking invitation", route).await?;
    context.show(format!("Invitation {id} revoked"), &response)
}
