//! Applies changes to invitations for new replicas.

use super::super::table::Invitations;
use super::super::*;
use super::transaction::Transaction;
use std::time::Duration;

/// How long an invitation is kept after it expires, so that a late attempt to use it gets a specific error.
pub const INVITATION_KEPT: Duration = Duration::from_secs(24 * 60 * 60);

/// The maximum number of stored invitations, which exceeds any realistic cluster size.
pub const MAX_INVITATIONS: usize = 50;

pub(super) fn advance(txn: &mut Transaction, id: &str, step: &InvitationStep) -> Outcome {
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
