//! Creates invitations.

use super::Token;
use crate::keys::secret::Secrets;
use crate::keys::store::KeyStore;
use crate::peer_monitor::Prober;
use crate::raft::node::RaftNode;
use crate::read::Reader;
use crate::write::Writer;
use crate::{MembershipError, Unavailable, WriteContext, WriteError};
use quorumscale_state::{Command, InvitationStep, ReplicaId, SecretHash, Time};
use quorumscale_util::boxed::SpawnBoxed;
use quorumscale_util::sensitive::Sensitive;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How long an invitation can be accepted.
const LIFETIME: Duration = Duration::from_secs(60 * 60);

/// The maximum number of addresses in a token, which must be short enough to copy.
const MAX_ADDRESSES: usize = 5;

/// Which replica the new one replaces.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum InvitationRequest {
    /// An unresponsive voter, if there is one.
    #[default]
    InsteadOfTheDead,
    /// The given replica, which must be unresponsive.
    InsteadOf(ReplicaId),
    /// None: the cluster grows.
    OneMore,
}

/// An invitation with its token, which is shown only once.
#[derive(Clone, Debug)]
pub struct IssuedInvitation {
    pub token: Token,
    pub expires: Time,
    /// The dead replica that the new one replaces.
    pub replaces: Option<ReplicaId>,
}

/// Runs `cluster invite`.
pub struct Issuer {
    node: Arc<RaftNode>,
    keys: Arc<KeyStore>,
    writer: Arc<Writer>,
    reader: Arc<Reader>,
    prober: Arc<Prober>,
}

impl Issuer {
    pub fn new(
        node: &Arc<RaftNode>,
        keys: &Arc<KeyStore>,
        writer: &Arc<Writer>,
        reader: &Arc<Reader>,
        prober: &Arc<Prober>,
    ) -> Self {
        Self {
            node: node.clone(),
            keys: keys.clone(),
            writer: writer.clone(),
            reader: reader.clone(),
            prober: prober.clone(),
        }
    }

    /// Creates an invitation.
    pub async fn invite(
        self: &Arc<Self>,
        handle: crate::Cluster,
        ctx: WriteContext,
        request: InvitationRequest,
    ) -> Result<IssuedInvitation, MembershipError> {
        if self.node.options().stateful_set.is_some() {
            return Err(MembershipError::refused(crate::membership::refusal::Refusal::Automatic));
        }
        let this = self.clone();
        let issued =
            self.node.runtime().spawn_boxed(async move { this.issue_invitation(handle, ctx, request).await }).await;
        issued.unwrap_or_else(|_| Err(Unavailable::Stopping.into()))
    }

    async fn issue_invitation(
        &self,
        handle: crate::Cluster,
        ctx: WriteContext,
        request: InvitationRequest,
    ) -> Result<IssuedInvitation, MembershipError> {
        if self.node.options().listen_addr.is_none() {
            return Err(MembershipError::Refused(format!(
                "replica {} does not accept peer connections yet. Add this to its configuration file\n\n  \
                 cluster:\n    listen_addr: 0.0.0.0:{port}\n    advertise_addr: ADDRESS:{port}\n\nReplace ADDRESS \
                 with that server's address, restart the replica, and run this command again",
                self.node.id(),
                port = super::PEER_PORT
            )));
        }
        check_single_secret(self.keys.secrets()).map_err(MembershipError::refused)?;
        let view = self.reader.linearizable().await?;
        let responses = self.prober.probe_all().await;
        let members = self.node.members();
        let silent: BTreeSet<ReplicaId> =
            members.keys().filter(|id| responses.get(id).is_none_or(Result::is_err)).copied().collect();
        let replaces = match request {
            InvitationRequest::OneMore => None,
            InvitationRequest::InsteadOf(id) if !members.contains_key(&id) => {
                return Err(MembershipError::Refused(format!("replica {id} is not a member: see \"cluster status\"")));
            }
            InvitationRequest::InsteadOf(id) if !silent.contains(&id) => {
                return Err(MembershipError::Refused(format!(
                    "replica {id} is still responding, and only a dead replica can be replaced: add a new replica \
                     first, then run \"cluster remove {id}\""
                )));
            }
            InvitationRequest::InsteadOf(id) => Some(id),
            InvitationRequest::InsteadOfTheDead => {
                // Each invitation replaces a different replica.
                let taken: Vec<ReplicaId> = view.invitations().filter_map(|invitation| invitation.replaces).collect();
                silent.iter().copied().find(|id| members[id].1 && !taken.contains(id))
            }
        };
        // List responsive members first, because the applicant tries them in order.
        let mut addresses: Vec<(bool, String)> =
            members.iter().map(|(id, (address, _))| (silent.contains(id), address.clone())).collect();
        addresses.sort_by_key(|(is_silent, _)| *is_silent);
        let token = Token {
            members: addresses.into_iter().map(|(_, address)| address).take(MAX_ADDRESSES).collect(),
            pin: self.keys.tls().pin(),
            id: rand::random(),
            key: Sensitive::new(rand::random()),
        };
        let expires = self.writer.now() + LIFETIME;
        let step = InvitationStep::Issue { hash: SecretHash::of(&token.secret()), expires, replaces };
        let written = handle.submit(ctx, Command::AdvanceInvitation { id: token.invitation(), step }).await;
        written.map_err(|error| match error {
            WriteError::Unavailable(unavailable) => unavailable.into(),
            WriteError::Refused(refused) => MembershipError::Refused(refused.to_string()),
        })?;
        // A retry gets the first attempt's outcome, but not its token.
        if handle.view().invitation(&token.invitation()).is_none() {
            return Err(MembershipError::Refused(
                "an earlier attempt created an invitation, but its token was lost: create another one".into(),
            ));
        }
        Ok(IssuedInvitation { token, expires, replaces })
    }
}

/// No replica can join while the cluster has two secrets.
#[derive(Debug, thiserror::Error)]
#[error(
    "the cluster secret is being rotated: finish the rotation first (\"cluster rotate-secret\", then remove \
     cluster.previous_secret_path on each replica and restart it)"
)]
pub struct SecretChanging;

/// Returns an error during a secret rotation. A new replica receives only one secret, and would be locked out once the
/// old one is removed.
pub(super) fn check_single_secret(secrets: &Secrets) -> Result<(), SecretChanging> {
    if secrets.previous().is_some() { Err(SecretChanging) } else { Ok(()) }
}
