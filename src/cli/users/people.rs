//! The commands that invite, merge and offboard users.

mod move_provider;
mod offboard;
pub(super) mod orphans;

use super::lookup::{id_of, only_named};
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::identifier::{self, Identifier};
use crate::cli::impact;
use crate::cli::output::Format;
use crate::cli::relative_time;
use crate::cli::table::{Table, sanitize};
use clap::Subcommand;
use jiff::Timestamp;
use quorumscale_api::people::access::AccessRequests;
use quorumscale_api::people::emails::{Email, Emails};
use quorumscale_api::people::invites::{UserInvite, UserInvites};
use quorumscale_api::route::{V1, V2};
use serde_json::{Value, json};
use std::time::Duration;

/// The server waits for the mail server.
const EMAIL_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Print a single-use link with which a new or existing user sets a passkey or password
    Invite {
        #[arg(value_name = "NAME")]
        name: String,
        /// Set the user's role: admin, network-admin, auditor or member
        #[arg(long, value_name = "string")]
        role: Option<String>,
        /// Set the user's email address, which receives the link if SMTP is configured
        #[arg(short, long, value_name = "string")]
        email: Option<String>,
        /// Limit the user to applications; a guest cannot add nodes
        #[arg(long, conflicts_with = "role")]
        guest: bool,
    },
    /// Limit a user to applications, or make a guest a member
    SetGuest {
        #[arg(value_name = "USER", value_parser = identifier::parse)]
        user: Identifier,
        /// Make the user a member, who can add nodes
        #[arg(long)]
        member: bool,
    },
    /// List open invitations
    Invites,
    /// List waiting and recent emails, with the result of each
    Emails,
    /// Send a test email, and show the mail server's error if it fails
    TestEmail {
        #[arg(value_name = "ADDRESS")]
        address: String,
    },
    /// Revoke a user's invitation
    Uninvite {
        #[arg(value_name = "NAME")]
        name: String,
    },
    /// Delete a user's sign-in methods and sessions, revoke their keys, expire their nodes, and print a new invitation
    Reset {
        #[arg(value_name = "NAME")]
        name: String,
    },
    /// Approve a new user from an identity provider
    Approve {
        #[arg(value_name = "USER", value_parser = identifier::parse)]
        user: Identifier,
    },
    /// Move a user's logins, nodes and keys to another user, and delete the first
    Merge {
        #[arg(value_name = "USER", value_parser = identifier::parse)]
        user: Identifier,
        /// Name or ID of the user who remains
        #[arg(long, value_name = "string", required = true, value_parser = identifier::parse)]
        into: Identifier,
    },
    /// Set when a user will be disabled
    ///
    /// TIME is a duration such as 90d, a date (at 00:00 UTC), an RFC 3339 time, or "never".
    SetEndDate {
        #[arg(value_name = "USER", value_parser = identifier::parse)]
        user: Identifier,
        #[arg(value_name = "TIME")]
        time: String,
    },
    /// Disable a user, and revoke or transfer everything that they own or created
    Offboard(offboard::Offboard),
    /// List the credentials and nodes that stop working unless they are adopted, with the reason for each
    Orphans,
    /// Take over a credential and replace its secret, or restore a node's normal key expiry
    Adopt {
        /// An ID from "users orphans" or "users offboard --dry-run", such as auth-key:7 or node:4
        #[arg(value_name = "ID")]
        id: String,
    },
    /// Move everyone from one identity provider to another, with their nodes and keys
    ///
    /// Change oidc.issuer first. People are recognized by their verified addresses, unless you pass --same-subjects.
    MoveProvider(move_provider::Move),
}

pub(super) async fn run(context: &mut Context<'_>, command: Command) -> Result<(), Error> {
    match command {
        Command::Invite { name, role, email, guest } => {
            let mut body = json!({"name": name, "role": role, "email": email});
            // Earlier releases reject the field.
            if guest {
                body["guest"] = true.into();
            }
            invite(context, body).await
        }
        Command::SetGuest { user, member } => {
            let route = V1::setUserGuest.at([&id_of(context, &user).await?]);
            let response: Value =
                context.client()?.send("changing the user", route, &json!({"guest": !member})).await?;
            context.show(format!("User {user} is now a {}", if member { "member" } else { "guest" }), &response)
        }
        Command::Invites => list(context).await,
        Command::Emails => emails(context).await,
        Command::TestEmail { address } => {
            let client = context.client()?.with_min_timeout(EMAIL_TIMEOUT);
            let sent: Value = client.send("sending the test email", V1::sendTestEmail, &json!({"to": address})).await?;
            context.show(format!("The mail server accepted the test email to {address}"), &sent)
        }
        Command::Uninvite { name } => uninvite(context, &name).await,
        Command::Reset { name } => {
            let user = only_named(context, &name, false).await?;
            if context.can_ask() {
                let preview = impact::fetch(context, &[&format!("reset:{}", user.id)]).await.unwrap_or_default();
                impact::list(&preview).iter().for_each(|line| context.eprintln(line));
            }
            context.require_confirmation(&format!(
                "Delete the passkeys, password and sessions of {name:?}, revoke their keys, and expire their nodes?"
            ))?;
            invite(context, json!({"name": format!("#{}", user.id), "reset": true})).await?;
            orphans::warn_of_suspended(context).await;
            Ok(())
        }
        Command::Approve { user } => approve(context, &user).await,
        Command::Merge { user, into } => merge(context, &user, &into).await,
        Command::SetEndDate { user, time } => set_end_date(context, &user, time).await,
        Command::MoveProvider(args) => move_provider::run(context, args).await,
        Command::Orphans => orphans::list(context).await,
        Command::Adopt { id } => orphans::adopt(context, &id).await,
        Command::Offboard(args) => offboard::run(context, args).await,
    }
}

async fn invite(context: &mut Context<'_>, body: Value) -> Result<(), Error> {
    let invite: UserInvite =
        context.client()?.with_min_timeout(EMAIL_TIMEOUT).send("inviting user", V1::inviteUser, &body).await?;
    context.show(invite.url.clone().unwrap_or_default(), &invite)?;
    invite.warnings.iter().for_each(|warning| context.warn(warning));
    invite.email_error.iter().for_each(|error| context.warn(&sanitize(error)));
    if context.format == Format::Human {
        let step = match invite.email_state.as_deref() {
            Some("queued" | "retrying") => format!("The email to {} is queued (see \"users emails\")", invite.email),
            _ if invite.emailed_at.is_some() && invite.email_error.is_none() => format!("Emailed to {}", invite.email),
            _ => format!("Send this link to {}", invite.user),
        };
        let user = if invite.is_existing_user { "an existing user" } else { "a new user" };
        let role = if invite.guest {
            "who can only open applications".into()
        } else {
            format!("with the role {}", invite.role)
        };
        context.eprintln(&sanitize(&format!(
            "{step}. They are {user} {role}. The link works once, until {:.10}.",
            invite.expires_at
        )));
        if let Some(fingerprint) = &invite.certificate_fingerprint {
            context.eprintln(
                "Their browser will warn about the cluster's own certificate. Send them its SHA-256 fingerprint:",
            );
            context.eprintln(&format!("  {}", sanitize(fingerprint)));
        }
    }
    Ok(())
}

async fn list(context: &mut Context<'_>) -> Result<(), Error> {
    let UserInvites { invites } = context.client()?.call("listing invitations", V1::listUserInvites).await?;
    let mut table = Table::new(&["User", "Email", "Role", "Expires", "Delivery"]);
    for UserInvite { user, email, role, expires_at, email_state, .. } in &invites {
        let expires = relative_time::short(Some(expires_at), Timestamp::now());
        table.row(
            [user, email, role, &expires, &email_state.clone().unwrap_or_default()]
                .map(|text| text.as_str().into())
                .into(),
        );
    }
    let text = if invites.is_empty() { "No open invitations.".into() } else { table.render(context.terminal.style()) };
    context.show(text, &invites)
}

async fn emails(context: &mut Context<'_>) -> Result<(), Error> {
    let Emails { emails } = context.client()?.call("listing emails", V1::listEmails).await?;
    let mut table = Table::new(&["To", "Subject", "State", "Time", "Error"]);
    for Email { to, subject, state, time, error, .. } in &emails {
        let time = relative_time::short(Some(time), Timestamp::now());
        table.row(
            [to, subject, state, &time, &error.clone().unwrap_or_default()].map(|text| text.as_str().into()).into(),
        );
    }
    let text =
        if emails.is_empty() { "No emails in the last week.".into() } else { table.render(context.terminal.style()) };
    context.show(text, &emails)
}

async fn uninvite(context: &mut Context<'_>, name: &str) -> Result<(), Error> {
    let UserInvites { invites } = context.client()?.call("listing invitations", V1::listUserInvites).await?;
    let missing =
        || Error::message(format!("{name:?} has no open invitation: see \"{} users invites\"", context.invocation()));
    let user = only_named(context, name, false).await?;
    let invite =
        invites.iter().find(|invite| invite.user == user.name && invite.email == user.email).ok_or_else(missing)?;
    let response: Value =
        context.client()?.call("revoking the invitation", V1::revokeUserInvite.at([&invite.id])).await?;
    if invite.role != "member" {
        context.warn(&format!(
            "{} keeps the role {}: to change it, run \"{} users set-role\"",
            invite.user,
            invite.role,
            context.invocation()
        ));
    }
    context.show("Invitation revoked", &response)
}

async fn approve(context: &mut Context<'_>, user: &Identifier) -> Result<(), Error> {
    let (id, client) = (id_of(context, user).await?, context.client()?);
    let waiting: AccessRequests = client.call("listing unapproved users", V1::listAccessRequests).await?;
    if waiting.unapproved_users.iter().all(|other| other.id != id) {
        return Err(Error::message(format!(
            "user {user} is not waiting for approval: see \"{} access list\"",
            context.invocation()
        )));
    }
    let response: Value = client.send("approving user", V2::approveUser.at([&id]), &json!({})).await?;
    context.show(format!("User {user} is approved, and can log in now"), &response)
}

async fn merge(context: &mut Context<'_>, user: &Identifier, into: &Identifier) -> Result<(), Error> {
    let (from, target) = (id_of(context, user).await?, id_of(context, into).await?);
    context.require_confirmation(&format!("Merge user {user} into user {into}? This cannot be undone."))?;
    let response: Value =
        context.client()?.send("merging users", V1::mergeUser.at([&from]), &json!({"into": target})).await?;
    context.show(format!("Merged user {user} into user {into}"), &response)
}

async fn set_end_date(context: &mut Context<'_>, user: &Identifier, time: String) -> Result<(), Error> {
    let relative = quorumscale_config::duration::any(&time).ok().and_then(|it| Timestamp::now().checked_add(it).ok());
    let end = match relative.or(time.parse().ok()).or(format!("{time}T00:00:00Z").parse().ok()) {
        Some(end) => format!("{end:.0}"),
        None if time == "never" => time,
        None => return Err(Error::message(format!("{time:?} is not an end date: use 90d, 2030-01-31 or never"))),
    };
    let route = V1::setUserEndDate.at([&id_of(context, user).await?]);
    let response: Value = context.client()?.send("setting the end date", route, &json!({"end": end})).await?;
    context.show(format!("End date of user {user}: {end}"), &response)
}
