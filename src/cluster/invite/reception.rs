//! Accepts machines that want to join, on a member.

use super::message::{self, Answer, Application, Welcome};
use crate::WriteError;
use crate::health::clock_skew::TOLERATED;
use crate::membership::members;
use crate::replica::Replica;
use quorumscale_state::{Admission, Command, Invitation, InvitationStep, Origin, Refused, ReplicaId, SecretHash, Time};
use quorumscale_util::sensitive::Sensitive;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

/// The timeout for receiving a machine's question.
const QUESTION_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for sending the answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout for the machine to answer at the address that it sent.
const PROOF_TIMEOUT: Duration = Duration::from_secs(3);

/// Serves machines that have an invitation but not the cluster's secret yet.
#[derive(Clone)]
pub struct InvitationService {
    replica: Weak<Replica>,
}

impl InvitationService {
    pub fn new(replica: Weak<Replica>) -> Self {
        Self { replica }
    }

    /// Returns whether there are invitations, including used ones: their machines have to receive
    /// an explanation.
    pub fn is_open(&self) -> bool {
        self.replica.upgrade().is_some_and(|replica| replica.feed.view().invitations().next().is_some())
    }

    /// Answers one question.
    pub async fn serve<S: AsyncRead + AsyncWrite + Unpin>(&self, mut stream: S, from: SocketAddr) -> io::Result<()> {
        let asked = message::receive::<Application>(&mut stream, message::MAX_APPLICATION);
        let application = tokio::time::timeout(QUESTION_TIMEOUT, asked).await??;
        let Some(replica) = self.replica.upgrade() else { return Ok(()) };
        let answer = match replica.consider(&application, from).await {
            Ok(answer) => answer,
            Err(reason) => {
                tracing::info!(
                    "a machine at {} cannot join by invitation {:?}: {reason}",
                    from.ip(),
                    application.invitation
                );
                Answer::Refused(reason)
            }
        };
        let answering = async {
            message::send(&mut stream, &answer).await?;
            stream.shutdown().await
        };
        tokio::time::timeout(ANSWER_TIMEOUT, answering).await?
    }
}

impl Replica {
    /// Checks a machine, and accepts it if it asks for that. An error has the reason and the
    /// remedy.
    pub async fn consider(self: &Arc<Self>, application: &Application, from: SocketAddr) -> Result<Answer, String> {
        let view = self.linearizable().await.map_err(|error| error.to_string())?;
        let (hash, applicant) = (SecretHash::of(&application.key), SecretHash::of(&application.applicant));
        let invitation = view.invitation(&application.invitation).filter(|invitation| invitation.hash == hash);
        let invitation = invitation.ok_or_else(|| Refused::InvitationNotFound.to_string())?;
        self.check_open(invitation, applicant, &application.address)?;
        self.refuse_while_secret_changes()?;
        check_release(application, view.command_format())?;
        check_clock(application.time_ms, self.clocks.now())?;
        self.check_address(&application.address, &proof(&application.applicant)).await?;
        if !application.accept {
            return Ok(Answer::Good);
        }

        let membership = members(self.metrics().membership_config.membership());
        // The new machine has just answered at this address, so the member that had it is gone.
        let before = membership.iter().find(|(_, (address, _))| *address == application.address).map(|(id, _)| *id);
        let step = InvitationStep::Accept {
            hash,
            replica: self.next_number(),
            address: application.address.clone(),
            applicant,
            replaces: before,
        };
        let id = &invitation.id;
        let origin = Origin::new(format!("invitation {id}"), from.ip().to_canonical().to_string());
        let accepted = self.write(origin.into(), Command::AdvanceInvitation { id: id.clone(), step }).await;
        accepted.map_err(|error: WriteError| error.to_string())?;
        let view = self.feed.view();
        let admission = view.invitation(id).and_then(|invitation| invitation.admission.as_ref());
        let admission = admission.ok_or_else(|| Refused::InvitationNotFound.to_string())?;
        // The replica may have been removed while its address was being checked.
        if !self.is_joining(admission) {
            return Err(spent(admission));
        }
        tracing::info!("replica {} joins from {}, by invitation {id}", admission.replica, admission.address);
        Ok(Answer::Welcome(Box::new(Welcome {
            replica: admission.replica.0,
            secret: self.secrets.current().reveal(),
            members: membership.into_iter().map(|(id, (address, _))| (id.0, address)).collect(),
            from: self.options.advertise_addr.clone(),
            configuration: self.shared_configuration.get().map(quorumscale_util::live::Live::get).unwrap_or_default(),
        })))
    }

    /// Checks the invitation before it is used. The same checks are repeated when the acceptance is
    /// applied to the state.
    fn check_open(&self, invitation: &Invitation, applicant: SecretHash, address: &str) -> Result<(), String> {
        match &invitation.admission {
            Some(earlier)
                if earlier.applicant == applicant && earlier.address == address && self.is_joining(earlier) =>
            {
                Ok(())
            }
            Some(earlier) => Err(spent(earlier)),
            None if invitation.expires <= self.clocks.now() => {
                Err(Refused::InvitationExpired(invitation.expires).to_string())
            }
            None => Ok(()),
        }
    }

    /// Returns true while the admitted machine may receive the cluster secret. The leader settles an invitation some
    /// time after a removal, so removals are checked here as well.
    fn is_joining(&self, admission: &Admission) -> bool {
        admission.is_in_progress(&self.feed.view(), self.clocks.now())
            && !self.feed.removed().contains(&admission.replica)
    }

    /// Checks that the machine answers at its address. Otherwise it could not receive anything as a
    /// replica.
    async fn check_address(&self, address: &str, proof: &str) -> Result<(), String> {
        let deadline = tokio::time::Instant::now() + PROOF_TIMEOUT;
        let problem = match tokio::time::timeout_at(deadline, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => {
                let mut heard = Vec::new();
                let mut stream = stream.take(proof.len() as u64);
                // After an error or a timeout, the comparison below fails.
                let _ = tokio::time::timeout_at(deadline, stream.read_to_end(&mut heard)).await;
                if heard == proof.as_bytes() {
                    return Ok(());
                }
                return Err(format!(
                    "at {address}, where replica {} looked for the new machine, another one answers: name this machine's own \
                     address with --address",
                    self.id
                ));
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no answer within {} s", PROOF_TIMEOUT.as_secs()),
        };
        let port = address.rsplit_once(':').map_or(address, |(_, port)| port);
        Err(format!(
            "replica {} ({}) does not reach the new machine at {address} ({problem}): open port {port}/tcp here for the \
             other replicas, or name another address of this machine with --address",
            self.id, self.options.advertise_addr
        ))
    }

    /// Returns a number greater than that of every current or removed replica.
    fn next_number(&self) -> ReplicaId {
        let (view, removed) = (self.feed.view(), self.feed.removed());
        let members = members(self.metrics().membership_config.membership());
        let known = members.keys().copied().chain(removed.iter().copied()).chain(view.replicas().map(|r| r.id));
        ReplicaId(known.map(|id| id.0).max().unwrap_or(0) + 1)
    }
}

/// Returns the text that a new machine sends at its address until it is a replica. The text does
/// not reveal the random number from which it is made.
pub fn proof(applicant: &Sensitive<String>) -> String {
    hex::encode(SecretHash::of(applicant).0)
}

fn spent(admission: &Admission) -> String {
    Refused::InvitationSpent { replica: admission.replica, address: admission.address.clone() }.to_string()
}

fn check_release(application: &Application, needed: u32) -> Result<(), String> {
    if application.command_format >= needed {
        return Ok(());
    }
    Err(format!(
        "this machine has release {}, which does not know all that the cluster has written: install {} here, the release \
         of the cluster",
        application.release,
        env!("CARGO_PKG_VERSION")
    ))
}

fn check_clock(theirs_ms: i64, ours: Time) -> Result<(), String> {
    let off = theirs_ms.saturating_sub(ours.0);
    let seconds = Duration::from_millis(off.unsigned_abs()).as_secs();
    if off.unsigned_abs() <= TOLERATED.as_millis() as u64 {
        return Ok(());
    }
    let direction = if off > 0 { "ahead of" } else { "behind" };
    Err(format!(
        "this machine's clock is {seconds} s {direction} the cluster's: set it (\"timedatectl set-ntp true\" keeps it \
         right)"
    ))
}
