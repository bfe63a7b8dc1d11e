//! The member's side of an invitation, which admits servers that ask to join.

use super::issue::check_single_secret;
use super::message::{self, Application, JoinResponse, Welcome};
use super::rejection::Rejection;
use crate::health::clock_skew::{MAX_SKEW, PeerClocks};
use crate::keys::store::KeyStore;
use crate::raft::node::RaftNode;
use crate::read::Reader;
use crate::write::Writer;
use quorumscale_state::{Admission, Command, Invitation, InvitationStep, Origin, Refused, ReplicaId, SecretHash, Time};
use quorumscale_util::live::Live;
use quorumscale_util::sensitive::Sensitive;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// The timeout for receiving an applicant's request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for sending the response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout for the applicant to respond at its advertised address.
const PROOF_TIMEOUT: Duration = Duration::from_secs(3);

/// Serves applicants, which have an invitation but not yet the cluster secret.
#[derive(Clone)]
pub struct InvitationService {
    reception: Weak<Reception>,
}

impl InvitationService {
    pub fn new(reception: Weak<Reception>) -> Self {
        Self { reception }
    }

    /// Returns true if there are any invitations. Used ones count, so that their holders get an explanation.
    pub fn is_open(&self) -> bool {
        self.reception.upgrade().is_some_and(|reception| reception.node.feed().view().invitations().next().is_some())
    }

    /// Handles one request.
    pub async fn serve<S: AsyncRead + AsyncWrite + Unpin>(&self, mut stream: S, from: SocketAddr) -> io::Result<()> {
        let request = message::receive::<Application>(&mut stream, message::MAX_APPLICATION);
        let application = tokio::time::timeout(REQUEST_TIMEOUT, request).await??;
        let Some(reception) = self.reception.upgrade() else { return Ok(()) };
        let response = match reception.consider(&application, from).await {
            Ok(response) => response,
            Err(reason) => {
                tracing::info!(
                    "rejected a join request from {} with invitation {:?}: {reason}",
                    from.ip(),
                    application.invitation
                );
                JoinResponse::Refused(reason.to_string())
            }
        };
        let send_response = async {
            message::send(&mut stream, &response).await?;
            stream.shutdown().await
        };
        tokio::time::timeout(RESPONSE_TIMEOUT, send_response).await?
    }
}

/// Validates applications and admits applicants.
pub struct Reception {
    node: Arc<RaftNode>,
    clocks: Arc<PeerClocks>,
    keys: Arc<KeyStore>,
    writer: Arc<Writer>,
    reader: Arc<Reader>,
    shared_configuration: OnceLock<Live<Sensitive<String>>>,
}

impl Reception {
    pub fn new(
        node: &Arc<RaftNode>,
        clocks: &Arc<PeerClocks>,
        keys: &Arc<KeyStore>,
        writer: &Arc<Writer>,
        reader: &Arc<Reader>,
    ) -> Self {
        Self {
            node: node.clone(),
            clocks: clocks.clone(),
            keys: keys.clone(),
            writer: writer.clone(),
            reader: reader.clone(),
            shared_configuration: OnceLock::new(),
        }
    }

    /// Sets the configuration that invited replicas copy. Only the first call has an effect.
    pub fn share_configuration(&self, shared: Live<Sensitive<String>>) {
        let _ = self.shared_configuration.set(shared);
    }

    /// Validates an applicant, and admits it unless this is a dry run. Errors include the reason and the remedy.
    pub async fn consider(&self, application: &Application, from: SocketAddr) -> Result<JoinResponse, Rejection> {
        let view = self.reader.linearizable().await?;
        let (hash, applicant) = (SecretHash::of(&application.key), SecretHash::of(&application.applicant));
        let invitation = view.invitation(&application.invitation).filter(|invitation| invitation.hash == hash);
        let invitation = invitation.ok_or(Refused::InvitationNotFound)?;
        self.check_open(invitation, applicant, &application.address)?;
        check_single_secret(self.keys.secrets())?;
        check_release(application, view.command_format())?;
        check_clock(application.time_ms, self.clocks.now())?;
        self.check_address(&application.address, &proof(&application.applicant)).await?;
        if !application.accept {
            return Ok(JoinResponse::Good);
        }

        let membership = self.node.members();
        // The applicant just responded at this address, so the member that used it is gone.
        let before = membership.iter().find(|(_, (address, _))| *address == application.address).map(|(id, _)| *id);
        let step = InvitationStep::Accept {
            hash,
            replica: self.next_replica_id(),
            address: application.address.clone(),
            applicant,
            replaces: before,
        };
        let id = &invitation.id;
        let origin = Origin::new(format!("invitation {id}"), from.ip().to_canonical().to_string());
        let accepted = self.writer.write(origin.into(), Command::AdvanceInvitation { id: id.clone(), step }).await;
        accepted?;
        let view = self.node.feed().view();
        let admission = view.invitation(id).and_then(|invitation| invitation.admission.as_ref());
        let admission = admission.ok_or(Refused::InvitationNotFound)?;
        // The replica may have been removed while its address was being checked.
        if !self.is_joining(admission) {
            return Err(spent(admission));
        }
        tracing::info!("replica {} is joining from {} with invitation {id}", admission.replica, admission.address);
        Ok(JoinResponse::Welcome(Box::new(Welcome {
            replica: admission.replica.0,
            secret: self.keys.secrets().current().reveal(),
            members: membership.into_iter().map(|(id, (address, _))| (id.0, address)).collect(),
            from: self.node.options().advertise_addr.clone(),
            configuration: self.shared_configuration.get().map(Live::get).unwrap_or_default(),
        })))
    }

    /// Checks the invitation before it is used. The same checks are repeated when the acceptance is
    /// applied to the state.
    fn check_open(&self, invitation: &Invitation, applicant: SecretHash, address: &str) -> Result<(), Rejection> {
        match &invitation.admission {
            Some(earlier)
                if earlier.applicant == applicant && earlier.address == address && self.is_joining(earlier) =>
            {
                Ok(())
            }
            Some(earlier) => Err(spent(earlier)),
            None if invitation.expires <= self.clocks.now() => {
                Err(Refused::InvitationExpired(invitation.expires).into())
            }
            None => Ok(()),
        }
    }

    /// Returns true while the admitted applicant may receive the cluster secret. The leader settles an invitation some
    /// time after a removal, so removals are checked here as well.
    fn is_joining(&self, admission: &Admission) -> bool {
        admission.is_in_progress(&self.node.feed().view(), self.clocks.now())
            && !self.node.feed().removed().contains(&admission.replica)
    }

    /// Checks that the applicant is reachable at its address, without which it couldn't work as a replica.
    async fn check_address(&self, address: &str, proof: &str) -> Result<(), Rejection> {
        let deadline = tokio::time::Instant::now() + PROOF_TIMEOUT;
        let problem = match tokio::time::timeout_at(deadline, quorumscale_util::connect::to(address)).await {
            Ok(Ok(stream)) => {
                let mut received = Vec::new();
                let mut stream = stream.take(proof.len() as u64);
                // After an error or a timeout, the comparison below fails.
                let _ = tokio::time::timeout_at(deadline, stream.read_to_end(&mut received)).await;
                if received == proof.as_bytes() {
                    return Ok(());
                }
                return Err(Rejection::OtherMachine { member: self.node.id(), address: address.to_owned() });
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no response within {} s", PROOF_TIMEOUT.as_secs()),
        };
        let (member, from) = (self.node.id(), self.node.options().advertise_addr.clone());
        Err(Rejection::Unreachable { member, from, address: address.to_owned(), problem })
    }

    /// Returns an ID greater than that of every current or removed replica.
    fn next_replica_id(&self) -> ReplicaId {
        let (view, removed) = (self.node.feed().view(), self.node.feed().removed());
        let members = self.node.members();
        let known = members.keys().copied().chain(removed.iter().copied()).chain(view.replicas().map(|r| r.id));
        ReplicaId(known.map(|id| id.0).max().unwrap_or(0) + 1)
    }
}

/// Returns the proof that an applicant serves at its address until it becomes a replica. The proof doesn't reveal the
/// random number it is derived from.
pub fn proof(applicant: &Sensitive<String>) -> String {
    hex::encode(SecretHash::of(applicant).0)
}

fn spent(admission: &Admission) -> Rejection {
    Refused::InvitationSpent { replica: admission.replica, address: admission.address.clone() }.into()
}

fn check_release(application: &Application, needed: u32) -> Result<(), Rejection> {
    if application.command_format >= needed {
        return Ok(());
    }
    Err(Rejection::OldRelease(application.release.clone()))
}

fn check_clock(theirs_ms: i64, ours: Time) -> Result<(), Rejection> {
    let offset = theirs_ms.saturating_sub(ours.0);
    let seconds = Duration::from_millis(offset.unsigned_abs()).as_secs();
    if offset.unsigned_abs() <= MAX_SKEW.as_millis() as u64 {
        return Ok(());
    }
    let direction = if offset > 0 { "ahead of" } else { "behind" };
    Err(Rejection::ClockOff { seconds, direction })
}
