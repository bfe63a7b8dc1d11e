//! Invites users to create a built-in account.

use crate::auth::{Principal, now};
use crate::error::OperationError;
use crate::mail::{self, console_url};
use crate::secret::{SecretWrite, random_hex, seal};
use crate::{Options, edit_people, users};
use quorumscale_cluster::WriteContext;
use quorumscale_state::outbox::{self, Delivery, Message, Topic};
use quorumscale_state::people::PeopleEdit;
use quorumscale_state::people::invites::{self, Invite, InviteEdit, NewInvite};
use quorumscale_state::{RoleError, SecretHash, State as View, Time, User, key_parts};
use quorumscale_util::{email, typed};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const PREFIX: &str = "hskey-invite-";

const PURPOSE: &str = "user invitation";

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct InviteRequest {
    /// The user's name or email address, or their ID as in `#7`. The user is created if necessary.
    #[schemars(with = "crate::formats::UserName", length(min = 1))]
    pub name: String,
    /// Sets the user's email address.
    pub email: String,
    /// Sets the user's role: admin, network-admin, auditor or member.
    pub role: String,
    /// Deletes the user's current sign-in methods and sessions, and revokes their keys.
    pub reset: bool,
    /// Limits the user to applications. A guest cannot add nodes.
    pub guest: bool,
}

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct UserInvite {
    pub id: String,
    pub user: String,
    pub email: String,
    pub role: String,
    /// Whether the user is limited to applications. Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub guest: bool,
    /// Whether the user existed before this invitation, so that the link gives access to their nodes.
    pub is_existing_user: bool,
    /// The link, which only the response to its creation contains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The SHA-256 fingerprint of the cluster's own certificate, if the link uses it. Browsers warn about that certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_fingerprint: Option<String>,
    pub inviter_id: Option<String>,
    pub expires_at: String,
    /// When the mail server accepted the link.
    pub emailed_at: Option<String>,
    /// `queued`, `retrying`, `sent`, `failed` or `canceled`, if the link was to be emailed.
    #[serde(default)]
    pub email_state: Option<String>,
    /// Why the last attempt to email the link failed. The link works regardless.
    pub email_error: Option<String>,
    /// Not empty if the policy's rules for the user's name belong to another user.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

fn key(options: &Options, invite: &Invite) -> Option<String> {
    Some(format!(
        "{PREFIX}{}-{}",
        invite.id,
        String::from_utf8_lossy(&options.cluster.unseal(PURPOSE, &invite.secret)?)
    ))
}

fn gone() -> OperationError {
    OperationError::not_found(quorumscale_state::Missing::Invitation.to_string())
}

pub fn get(options: &Options, view: &View, id: &str) -> Result<UserInvite, OperationError> {
    let invite = invites::get(view, id, now(&options.cluster, view)).map_err(|_| gone())?;
    let user = users::user(view, invite.user)?;
    let mut shown = UserInvite {
        id: id.into(),
        user: user.name.clone(),
        email: user.email.clone(),
        role: user.access.role.name().into(),
        guest: quorumscale_state::people::is_guest(view, user.id),
        is_existing_user: user.created < invite.created,
        url: None,
        certificate_fingerprint: None,
        inviter_id: invite.inviter.map(|user| user.to_string()),
        expires_at: invite.expires.to_string(),
        emailed_at: None,
        email_state: None,
        email_error: None,
        warnings: crate::policy::namesakes::of_user(view, user.id),
    };
    match (outbox::get(view, id), invite.emailed) {
        (Some(email), _) => shown.set_delivery(&email.delivery, email.time),
        (None, Some(time)) => shown.set_delivery(&Delivery::Sent, time),
        (None, None) => {}
    }
    Ok(shown)
}

fn with_link(options: &Options, view: &View, id: &str) -> Result<UserInvite, OperationError> {
    let key = invites::get(view, id, view.clock()).ok().and_then(|invite| key(options, invite)).ok_or_else(gone)?;
    Ok(UserInvite { url: Some(console_url(options, &format!("invite={key}"))), ..get(options, view, id)? })
}

impl UserInvite {
    fn set_delivery(&mut self, delivery: &Delivery, time: Time) {
        self.emailed_at = (*delivery == Delivery::Sent).then(|| time.to_string());
        (self.email_state, self.email_error) = (Some(<&str>::from(delivery).into()), delivery.error().cloned());
    }
}

pub fn all(options: &Options, view: &View) -> Vec<UserInvite> {
    invites::valid(view, view.clock()).filter_map(|invite| get(options, view, &invite.id).ok()).collect()
}

/// Verifies the key in a link, and returns the invitation's ID and user.
pub async fn open(options: &Options, text: &str) -> Result<(String, Arc<User>), OperationError> {
    let text = &*typed::code(text, PREFIX).ok_or_else(gone)?;
    let (id, _) = text.strip_prefix(PREFIX).and_then(key_parts).ok_or_else(gone)?;
    let view = options.cluster.linearizable().await?;
    let invite = invites::get(&view, id, now(&options.cluster, &view)).map_err(|_| gone())?;
    key(options, invite).filter(|key| SecretHash::of(key) == SecretHash::of(text)).ok_or_else(gone)?;
    Ok((id.into(), users::user(&view, invite.user)?))
}

impl InviteRequest {
    fn check(&self, options: &Options, id: String) -> Result<NewInvite, OperationError> {
        let Self { name, email, role, reset, guest } = self;
        let email = (!email.is_empty()).then(|| email::parse(email)).transpose();
        let email = email.map_err(|error| OperationError::conflict(error.to_string()))?.unwrap_or_default();
        let role = (!role.is_empty()).then(|| role.parse()).transpose();
        Ok(NewInvite {
            name: if name.is_empty() {
                format!("invited-{id}")
            } else {
                users::label(&options.cluster.view(), &email::parse(name).unwrap_or_else(|_| name.clone()), *reset)?
            },
            role: role.map_err(|error: RoleError| OperationError::conflict(error.to_string()))?,
            secret: seal(options, PURPOSE, random_hex::<32>().as_bytes())?,
            email,
            resets: *reset,
            is_guest: *guest,
            id,
        })
    }
}

/// Creates all invitations or none, and emails them if possible.
pub async fn create(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    requests: &[InviteRequest],
) -> Result<Vec<UserInvite>, OperationError> {
    let mut write = SecretWrite::new(options, ctx.clone());
    let ids = |write: &SecretWrite| -> Vec<String> {
        (0..requests.len()).map(|n| write.secret(&n.to_string())[..12].into()).collect()
    };
    let invites = requests.iter().zip(ids(&write)).map(|(request, id)| request.check(options, id));
    // An API key or sign-in link that names its owner counts as that person, so that offboarding them revokes the link.
    let view = options.cluster.view();
    let inviter = principal.user(&view).filter(|id| view.user(*id).is_some_and(|user| !user.is_disabled()));
    let edit = InviteEdit::Create { inviter, invites: invites.collect::<Result<_, _>>()? };
    write.commit("inviting user", &format!("{requests:?}"), PeopleEdit::Invite(edit)).await?;
    let view = options.cluster.view();
    let mut created = ids(&write).iter().map(|id| with_link(options, &view, id)).collect::<Result<Vec<_>, _>>()?;
    let unsent = created.iter_mut().filter(|invite| invite.email_state.is_none());
    let (messages, unsent): (Vec<_>, Vec<_>) = unsent.filter_map(|it| Some((message(options, it).ok()?, it))).unzip();
    let deliveries = mail::send(options, &ctx, messages)
        .await
        .unwrap_or_else(|error| vec![Delivery::Failed(error.to_string()); unsent.len()]);
    for (invite, delivery) in unsent.into_iter().zip(deliveries) {
        invite.set_delivery(&delivery, options.cluster.now());
    }
    Ok(created)
}

pub async fn email(options: &Options, ctx: &WriteContext, id: &str) -> Result<(), OperationError> {
    let invite = with_link(options, &*options.cluster.linearizable().await?, id)?;
    mail::send_or_fail(options, ctx, vec![message(options, &invite)?]).await
}

fn message(options: &Options, invite: &UserInvite) -> Result<Message, OperationError> {
    let UserInvite { id, user, email, url: Some(url), expires_at, .. } = invite else { return Err(gone()) };
    if email.is_empty() || mail::mailer(options).is_none() {
        return Err(OperationError::conflict("this needs smtp.host and the user's address: send the link yourself"));
    }
    let text = format!(
        "You have been invited to a tailnet as {user}. Open this link to set up your account:\n\n{url}\n\nIt works once, until {expires_at:.10}.\n"
    );
    mail::message(options, Topic::Invitation(id.clone()), email, "Set up your tailnet account", &text)
}

pub async fn revoke(options: &Options, ctx: WriteContext, id: String) -> Result<(), OperationError> {
    edit_people(options, ctx, "revoking the invitation", PeopleEdit::Invite(InviteEdit::Revoke(id))).await?;
    Ok(())
}
