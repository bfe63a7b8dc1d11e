//! Invitations, which let a new server join the cluster as a replica.

use crate::apply::Transaction;
use crate::audit::event::AuditEvent;
use crate::table::Invitations;
use crate::{Done, Outcome, Refused, ReplicaId, SecretHash, State, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// A single-use invitation to join the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    /// A unique, public 32-bit identifier.
    pub id: String,
    /// The hash of the invitation's one-time key.
    pub hash: SecretHash,
    pub created: Time,
    /// The deadline for accepting the invitation.
    pub expires: Time,
    /// The replica to replace, which was unreachable when the invitation was created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<ReplicaId>,
    /// Set once a server has accepted the invitation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admission: Option<Admission>,
}

/// A server that has accepted an invitation and received the cluster secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// The replica ID assigned to the server.
    pub replica: ReplicaId,
    /// The server's peer address, as `host:port`.
    pub address: String,
    /// The hash of a random value chosen by the server, which lets it retry if the response is lost.
    pub applicant: SecretHash,
    pub at: Time,
    /// Whether the leader has finished with this join, by promoting the server to voter or giving up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub settled: bool,
}

impl Admission {
    /// How long a server can retry its request. After a lost response, it tries each member once, which takes up to 29
    /// s.
    const RETRY_WINDOW: Duration = Duration::from_secs(5 * 60);

    /// Returns true if the server may still be waiting for the cluster secret. Once the replica has started, it must
    /// have received the secret.
    pub fn is_in_progress(&self, state: &State, now: Time) -> bool {
        !self.settled && now < self.at + Self::RETRY_WINDOW && state.replica(self.replica).is_none()
    }
}

/// A state transition of an invitation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum InvitationStep {
    /// Creates the invitation.
    Issue { hash: SecretHash, expires: Time, replaces: Option<ReplicaId> },
    /// Accepts the invitation. Only the same server can retry, and only while its join is in progress.
    Accept {
        hash: SecretHash,
        /// An ID higher than that of any current or former replica known to the proposer.
        replica: ReplicaId,
        address: String,
        applicant: SecretHash,
        /// Overrides [`Invitation::replaces`] if set.
        replaces: Option<ReplicaId>,
    },
    /// Records that the server became a voter, or that the leader gave up on it.
    Settle,
    /// Deletes the invitation. A server that has already joined stays in the cluster.
    Revoke,
}

impl State {
    /// Returns all invitations, sorted by ID. May include expired ones.
    pub fn invitations(&self) -> impl Iterator<Item = &Arc<Invitation>> + '_ {
        self.tables.invitations.values()
    }

    pub fn invitation(&self, id: &str) -> Option<&Arc<Invitation>> {
        self.tables.invitations.get(id)
    }
}

/// How long an invitation is kept after it expires, so that a late attempt to use it gets a specific error.
pub const INVITATION_KEPT: Duration = Duration::from_secs(24 * 60 * 60);

/// The maximum number of stored invitations, which exceeds any realistic cluster size.
pub const MAX_INVITATIONS: usize = 50;

pub(crate) fn advance(txn: &mut Transaction, id: &str, step: &InvitationStep) -> Outcome {
    match step {
        InvitationStep::Issue { hash, expires, replaces } => issue(txn, id, *hash, *expires, *replaces),
        InvitationStep::Accept { hash, replica, address, applicant, replaces } => {
            let admission = Admission {
                replica: *replica,
                address: address.clone(),
                applicant: *applicant,
                at: txn.now(),
                settled: false,
            };
            accept(txn, id, *hash, admission, *replaces)
        }
        InvitationStep::Settle => {
            let mut invitation = get_invitation(txn, id)?;
            invitation.admission.iter_mut().for_each(|admission| admission.settled = true);
            txn.put::<Invitations>(id.to_owned(), invitation);
            Ok(Done::Nothing)
        }
        InvitationStep::Revoke => {
            get_invitation(txn, id)?;
            txn.delete::<Invitations>(&id.to_owned());
            Ok(Done::Nothing)
        }
    }
}

fn issue(txn: &mut Transaction, id: &str, hash: SecretHash, expires: Time, replaces: Option<ReplicaId>) -> Outcome {
    if txn.invitation(id).is_some() {
        return Err(Refused::KeyPrefixTaken);
    }
    if txn.has_current_rules() && txn.invitations().count() >= MAX_INVITATIONS {
        // An accepted invitation stays, because it keeps its replica ID from being assigned again.
        let unused = txn.invitations().filter(|it| it.admission.is_none() && it.expires <= txn.now());
        if let Some(oldest) = unused.min_by_key(|it| it.expires).map(|it| it.id.clone()) {
            txn.delete::<Invitations>(&oldest);
        }
    }
    if txn.invitations().count() >= MAX_INVITATIONS {
        return Err(Refused::TooManyInvitations(MAX_INVITATIONS));
    }
    let invitation = Invitation { id: id.into(), hash, created: txn.now(), expires, replaces, admission: None };
    txn.put::<Invitations>(id.to_owned(), invitation);
    Ok(Done::Nothing)
}

fn accept(
    txn: &mut Transaction,
    id: &str,
    hash: SecretHash,
    admission: Admission,
    replaces: Option<ReplicaId>,
) -> Outcome {
    let invitation = get_invitation(txn, id).ok().filter(|invitation| invitation.hash == hash);
    let invitation = invitation.ok_or(Refused::InvitationNotFound)?;
    if let Some(earlier) = &invitation.admission {
        let is_same_machine = earlier.applicant == admission.applicant && earlier.address == admission.address;
        let may_retry = earlier.is_in_progress(txn, txn.now());
        return match is_same_machine && may_retry {
            true => Ok(Done::Nothing),
            false => Err(Refused::InvitationSpent { replica: earlier.replica, address: earlier.address.clone() }),
        };
    }
    if invitation.expires <= txn.now() {
        return Err(Refused::InvitationExpired(invitation.expires));
    }
    // Servers that join concurrently propose the same ID.
    let highest = txn.invitations().filter_map(|invitation| Some(invitation.admission.as_ref()?.replica.0)).max();
    let replica = ReplicaId(admission.replica.0.max(highest.unwrap_or(0) + 1));
    let replaces = replaces.or(invitation.replaces);
    let invitation = Invitation { replaces, admission: Some(Admission { replica, ..admission }), ..invitation };
    txn.put::<Invitations>(id.to_owned(), invitation);
    Ok(Done::Nothing)
}

fn get_invitation(txn: &Transaction, id: &str) -> Result<Invitation, Refused> {
    txn.invitation(id).map(|invitation| Invitation::clone(invitation)).ok_or(Refused::InvitationNotFound)
}

/// Describes a step for the audit log. `Settle` is internal and is not audited.
pub(crate) fn describe(txn: &Transaction, id: &str, step: &InvitationStep) -> Option<AuditEvent> {
    let subject = format!("invitation {id}");
    Some(match step {
        InvitationStep::Issue { expires, replaces, .. } => {
            let replacement = replaces.map(|id| format!(", instead of replica {id}")).unwrap_or_default();
            AuditEvent::new("invitation.create", subject, format!("until {expires}{replacement}"))
        }
        InvitationStep::Accept { .. } => {
            // Don't record a retry.
            txn.before().invitation(id).filter(|before| before.admission.is_none())?;
            let admission = txn.invitation(id)?.admission.as_ref()?;
            let (replica, address) = (admission.replica, &admission.address);
            AuditEvent::new("invitation.accept", subject, format!("replica {replica} at {address}"))
                .with("replica", replica.to_string())
                .with("address", address.to_string())
        }
        InvitationStep::Revoke => AuditEvent::new("invitation.revoke", subject, ""),
        InvitationStep::Settle => return None,
    })
}
