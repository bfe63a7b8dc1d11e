//! Assigns the virtual IP while this replica is the leader.
//!
//! If every replica could claim the address, two that cannot reach each other would take it from each other in turn.

use super::liveness::Liveness;
use super::{IDLE_INTERVAL, POLL_INTERVAL, RENEW_INTERVAL};
use futures::future::select_ok;
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_state::{ClientAccessEdit, Command, LeaseHolder, Standing, State};
use std::net::IpAddr;
use tokio::time::sleep;

/// A replica that is ready to hold an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Candidate {
    holder: LeaseHolder,
    address: IpAddr,
}

/// Runs until the future is dropped.
pub(super) async fn run(cluster: &Cluster, liveness: &Liveness) {
    loop {
        let view = cluster.view();
        let candidates = candidates(&view);
        let is_due = !candidates.is_empty() && cluster.is_leader() && is_vacant(&view, liveness);
        drop(view);
        if is_due {
            if let Err(error) = assign(cluster, liveness, &candidates).await {
                tracing::debug!(%error, "the virtual IP is not assigned yet");
            }
            sleep(RENEW_INTERVAL).await;
        } else {
            cluster.metronome().tick(if candidates.is_empty() { IDLE_INTERVAL } else { POLL_INTERVAL }).await;
        }
    }
}

/// Assigns the address to the first candidate that responds.
async fn assign(cluster: &Cluster, liveness: &Liveness, candidates: &[Candidate]) -> Result<(), WriteError> {
    let check =
        async |candidate: Candidate| cluster.serves_clients(candidate.holder).await.then_some(candidate).ok_or(());
    let Ok((Candidate { holder, address }, _)) = select_ok(candidates.iter().map(|c| Box::pin(check(*c)))).await else {
        return Ok(());
    };
    // A leader that was paused or cut off finds every holder unresponsive. This read detects the lost leadership.
    let view = cluster.linearizable().await?;
    if cluster.is_leader() && is_vacant(&view, liveness) {
        let replaces = view.virtual_ip_lease().map_or(0, |lease| lease.epoch);
        tracing::info!(%address, replica = %holder.replica, "assigning the virtual IP");
        let edit = ClientAccessEdit::Assign { replaces, address, holder };
        cluster.write(Command::EditClientAccess { edit }).await?;
    }
    Ok(())
}

/// Returns true unless a responsive candidate has the lease.
fn is_vacant(view: &State, liveness: &Liveness) -> bool {
    view.virtual_ip_lease().is_none_or(|lease| {
        let current = Candidate { holder: lease.holder, address: lease.address };
        !lease.belongs_to(lease.holder) || liveness.is_lost(lease) || !candidates(view).contains(&current)
    })
}

fn candidates(view: &State) -> Vec<Candidate> {
    let serving = view.replicas().filter(|replica| replica.standing == Standing::Serving);
    serving
        .filter(|replica| view.withdrawal(replica.id).client_port.is_none())
        .filter_map(|replica| {
            let readiness = view.replica_access(replica.id)?.virtual_ip.as_ref()?;
            let holder = LeaseHolder { replica: replica.id, incarnation: replica.incarnation };
            let is_ready = readiness.incarnation == replica.incarnation && readiness.obstacle.is_none();
            is_ready.then_some(Candidate { holder, address: readiness.address })
        })
        .collect()
}
