//! Creates and revokes auth keys.

use crate::auth::{self, Permission, Principal, members};
use crate::error::{OperationError, unexpected};
use crate::{Options, write};
use quorumscale_cluster::WriteContext;
use quorumscale_operations::secret::{Lifetime, NewKey};
use quorumscale_state::{
    AuthKeyId, Command, Done, KeyNote, NodeId, Owner, PreAuthKey, Refused, State as View, Tag, Time, UserId,
};
use std::collections::BTreeSet;
use std::time::Duration;

/// The prefix of an auth key.
pub const KEY_START: &str = "hskey-auth-";

/// The lifetime of a key that is created without an `expiration`, matching the CLI's default. Headscale's API creates
/// such keys already expired.
pub const DEFAULT_LIFETIME: Duration = Duration::from_secs(60 * 60);

/// How much a key's lifetime may differ from the requested one. The expiry comes from the clock of the replica that
/// handled the request, but the creation time comes from the leader's.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(15);

/// The maximum lifetime of a member's auth key, which matches Tailscale's limit.
const MAX_KEY_DAYS: u64 = 90;

/// The tolerance for a browser whose clock is ahead of the server's.
const CLOCK_MARGIN: Duration = Duration::from_secs(15 * 60);

/// An auth key to create.
pub struct NewAuthKey {
    pub user: KeyUser,
    pub tags: BTreeSet<Tag>,
    pub reusable: bool,
    pub ephemeral: bool,
    pub preapproved: bool,
    pub description: String,
    pub expiry: KeyExpiry,
}

/// The user who owns the nodes of a key without tags.
#[derive(Clone, Copy)]
pub enum KeyUser {
    /// The user in the request, if any. For a tagged key, this is its creator.
    Named(Option<UserId>),
    /// The user of the caller's credential.
    Caller,
    /// The user or the tags of a node, which the key's machine replaces.
    OfReplaced(NodeId),
}

#[derive(Clone, Copy)]
pub enum KeyExpiry {
    /// At this time, or else after [`DEFAULT_LIFETIME`].
    At(Option<jiff::Timestamp>),
    After {
        requested: Option<Duration>,
        default: Duration,
    },
}

pub async fn create(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    action: &str,
    new: NewAuthKey,
    supplied: Option<NewKey>,
) -> Result<(NewKey, PreAuthKey), OperationError> {
    // A supplied key leaves a permanent record, and the tailnet has only so many.
    if supplied.is_some() && principal.member().is_some() {
        return Err(OperationError::forbidden("members cannot supply a key's secret: omit it, or ask an admin"));
    }
    check_description(&new.description)?;
    // The rules for members and tokens need the latest state, as does the lookup of the caller's user.
    let is_plain = principal.member().is_none() && principal.grant().is_none() && matches!(new.user, KeyUser::Named(_));
    let view =
        options.cluster.view_for_write(|view| is_plain && new.ownership(view, principal, action).is_ok()).await?;
    let (owner, creator) = new.ownership(&view, principal, action)?;
    if principal.member().is_some() {
        new.check_for_member(auth::now(&options.cluster, &view))?;
    } else if let Owner::Tags(tags) = &owner {
        principal.check_tag_assignment(&options.policies.in_force(&view), tags)?;
    }
    let replaces = if let KeyUser::OfReplaced(node) = new.user { Some(node) } else { None };
    let disposable = !new.reusable && principal.grant().is_some();
    let command = |key: &NewKey| Command::CreatePreAuthKey {
        prefix: key.prefix.clone(),
        hash: key.hash(),
        owner: owner.clone(),
        reusable: new.reusable,
        ephemeral: new.ephemeral,
        expiration: Some(new.expiry.time(key)),
        note: KeyNote { creator, description: new.description.clone(), disposable, replaces },
        preapproved: new.preapproved,
    };
    match NewKey::create_or_add(&options.cluster, KEY_START, supplied, ctx, command).await {
        Ok((key, Done::PreAuthKey(created))) => Ok((key, created)),
        Ok((_, other)) => Err(unexpected(action, &other)),
        Err(error) => Err(OperationError::write(action, error)),
    }
}

pub async fn expire(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    id: AuthKeyId,
) -> Result<(), OperationError> {
    const ACTION: &str = "expiring pre-auth key";
    if let Some(member) = principal.member()
        && options.cluster.linearizable().await?.pre_auth_key(id).is_none_or(|key| key.owner != Owner::User(member))
    {
        return Err(OperationError::refused(ACTION, &Refused::AuthKeyNotFound));
    }
    write(options, ctx, ACTION, Command::ExpirePreAuthKey { id }).await.map(drop)
}

/// Revokes a key, which can still be read for some time.
pub async fn revoke(options: &Options, ctx: WriteContext, id: AuthKeyId) -> Result<(), OperationError> {
    write(options, ctx, "revoking auth key", Command::RevokePreAuthKey { id }).await.map(drop)
}

pub async fn delete(options: &Options, ctx: WriteContext, id: AuthKeyId) -> Result<(), OperationError> {
    write(options, ctx, "deleting pre-auth key", Command::DeletePreAuthKey { id }).await.map(drop)
}

impl NewAuthKey {
    /// Returns the owner of the key's nodes, and the key's creator.
    fn ownership(
        &self,
        view: &View,
        principal: &Principal,
        action: &str,
    ) -> Result<(Owner, Option<UserId>), OperationError> {
        let tags = (!self.tags.is_empty()).then(|| Owner::Tags(self.tags.clone()));
        match (principal.member(), tags, self.user) {
            (_, _, KeyUser::OfReplaced(node)) => Ok((self.replaced_owner(view, principal, action, node)?, None)),
            (Some(_), Some(_), _) => Err(members::tags_refused()),
            (Some(member), None, _) => Ok((Owner::User(member), Some(member))),
            (None, Some(_), KeyUser::Named(Some(user))) if view.user(user).is_none() => {
                Err(OperationError::refused(action, &Refused::UserNotFound))
            }
            (None, Some(tags), KeyUser::Named(creator)) => Ok((tags, creator)),
            (None, Some(tags), KeyUser::Caller) => Ok((tags, None)),
            (None, None, KeyUser::Named(Some(user))) => Ok((Owner::User(user), None)),
            (None, None, KeyUser::Named(None)) => {
                Err(OperationError::bad_request(action).because("auth-key must be either tagged or owned by user"))
            }
            (None, None, KeyUser::Caller) => match (principal.user(view), principal.grant()) {
                (Some(user), _) => Ok((Owner::User(user), None)),
                (None, Some(_)) => Err(OperationError::forbidden("an OAuth client must create tagged auth keys")),
                (None, None) => Err(missing_owner()),
            },
        }
    }

    /// Returns the owner of a node that the caller may replace. That takes the rights to delete the node and to give
    /// another one its owner.
    fn replaced_owner(
        &self,
        view: &View,
        principal: &Principal,
        action: &str,
        id: NodeId,
    ) -> Result<Owner, OperationError> {
        principal.require(&[Permission::ManageNodes])?;
        principal.require(&[Permission::EditNodes])?;
        if self.reusable || self.ephemeral || !self.tags.is_empty() {
            return Err(OperationError::conflict(
                "a key that replaces a node is used once, and keeps the node as it is: omit reusable, ephemeral and the tags",
            ));
        }
        let node = view.node(id).ok_or_else(|| OperationError::refused(action, &Refused::NodeNotFound))?;
        if matches!(node.owner, Owner::User(_)) {
            principal.require(&[Permission::ChangeOwners])?;
        }
        Ok(node.owner.clone())
    }

    fn check_for_member(&self, now: Time) -> Result<(), OperationError> {
        if self.preapproved {
            return Err(OperationError::forbidden("members cannot create pre-approved keys: ask an admin"));
        }
        let end = match self.expiry {
            KeyExpiry::At(time) => time.map(Time::from_jiff),
            KeyExpiry::After { requested, default } => Some(now + requested.unwrap_or(default)),
        };
        check_key_lifetime(end, now)
    }
}

impl KeyExpiry {
    fn time(self, key: &NewKey) -> Time {
        match self {
            Self::At(time) => key.expiration(time, DEFAULT_LIFETIME),
            Self::After { requested, default } => {
                // A retry gets the original key, unless it requests a different lifetime.
                let is_same = |first: &Lifetime| {
                    requested.is_none_or(|it| first.expires.since(first.created).abs_diff(it) < MAX_CLOCK_SKEW)
                };
                key.original
                    .filter(is_same)
                    .map_or_else(|| Time::cluster_now() + requested.unwrap_or(default), |first| first.expires)
            }
        }
    }
}

/// Validates the description of an auth key, an OAuth client or a federated identity.
pub fn check_description(text: &str) -> Result<(), OperationError> {
    const MAX: usize = KeyNote::MAX_DESCRIPTION;
    if text.chars().count() <= MAX && !text.contains(char::is_control) {
        return Ok(());
    }
    Err(OperationError::bad_request(format!("the description must be a single line of at most {MAX} characters")))
}

/// Rejects a member's auth key if its lifetime exceeds the limit.
fn check_key_lifetime(expiration: Option<Time>, now: Time) -> Result<(), OperationError> {
    match expiration {
        Some(end) if end > now + Duration::from_secs(MAX_KEY_DAYS * 24 * 60 * 60) + CLOCK_MARGIN => {
            Err(OperationError::forbidden(format!(
                "a member's auth key can be valid for at most {MAX_KEY_DAYS} days, not until {end}: choose an \
                 earlier expiration, or ask an admin"
            )))
        }
        _ => Ok(()),
    }
}

fn missing_owner() -> OperationError {
    OperationError::bad_request("an auth key without tags must be created with a user-owned API key")
        .because("add tags, or use an API key whose owner is a user name (\"apikeys create --owner NAME\")")
}
