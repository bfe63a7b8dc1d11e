//! Applies changes to invitations for new replicas.

use super::super::table::Invitations;
use super::super::*;
use super::transaction::Transaction;
use std::time::Duration;

/// How long an invitation is kept after it expires, so that a late attempt to use it gets a specific error.
pub const INVITATION_KEPT: Duration = Duration::from_secs(24 * 60 * 60);

/// The maximum number of stored invitations, which is more than any cluster has replicas.
pub const MAX_INVITATIONS: usize = 50;

pub(super) fn advance(step: &mut Transaction, id: &str, what: &InvitationStep) -> Outcome {
    match what {
        InvitationStep::Issue { hash, expires, replaces } => issue(step, id, *hash, *expires, *replaces),
        InvitationStep::Accept { hash, replica, address, applicant, replaces } => {
            let admission = Admission {
                replica: *replica,
                address: address.clone(),
                applicant: *applicant,
                at: step.now(),
                settled: false,
            };
            accept(step, id, *hash, admission, *replaces)
        }
        InvitationStep::Settle => {
            let mut invitation = found(step, id)?;
            invitation.admission.iter_mut().for_each(|admission| admission.settled = true);
            step.put::<Invitations>(id.to_owned(), invitation);
            Ok(Done::Nothing)
        }
        InvitationStep::Revoke => {
            found(step, id)?;
            step.delete::<Invitations>(&id.to_owned());
            Ok(Done::Nothing)
        }
    }
}

fn issue(step: &mut Transaction, id: &str, hash: SecretHash, expires: Time, replaces: Option<ReplicaId>) -> Outcome {
    if step.invitation(id).is_some() {
        return Err(Refused::KeyPrefixTaken);
    }
    if step.invitations().count() >= MAX_INVITATIONS {
        return Err(Refused::TooManyInvitations(MAX_INVITATIONS));
    }
    let invitation = Invitation { id: id.into(), hash, created: step.now(), expires, replaces, admission: None };
    step.put::<Invitations>(id.to_owned(), invitation);
    Ok(Done::Nothing)
}

fn accept(
    step: &mut Transaction,
    id: &str,
    hash: SecretHash,
    admission: Admission,
    replaces: Option<ReplicaId>,
) -> Outcome {
    let invitation = found(step, id).ok().filter(|invitation| invitation.hash == hash);
    let invitation = invitation.ok_or(Refused::InvitationNotFound)?;
    if let Some(earlier) = &invitation.admission {
        let is_same_machine = earlier.applicant == admission.applicant && earlier.address == admission.address;
        let may_retry = !step.has_strict_access() || earlier.is_in_progress(step, step.now());
        return match is_same_machine && may_retry {
            true => Ok(Done::Nothing),
            false => Err(Refused::InvitationSpent { replica: earlier.replica, address: earlier.address.clone() }),
        };
    }
    if invitation.expires <= step.now() {
        return Err(Refused::InvitationExpired(invitation.expires));
    }
    // Servers that join concurrently propose the same ID.
    let given = step.invitations().filter_map(|invitation| Some(invitation.admission.as_ref()?.replica.0)).max();
    let replica = ReplicaId(admission.replica.0.max(given.unwrap_or(0) + 1));
    let replaces = replaces.or(invitation.replaces);
    let invitation = Invitation { replaces, admission: Some(Admission { replica, ..admission }), ..invitation };
    step.put::<Invitations>(id.to_owned(), invitation);
    Ok(Done::Nothing)
}

fn found(step: &Transaction, id: &str) -> Result<Invitation, Refused> {
    step.invitation(id).map(|invitation| Invitation::clone(invitation)).ok_or(Refused::InvitationNotFound)
}
