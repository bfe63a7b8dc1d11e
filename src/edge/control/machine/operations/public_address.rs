//! Records the addresses that nodes connect from, but only while a posture tests them, because each change is a write.

use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_operations::public_address::GetPublicAddress;
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::{Command, NodeId, State};
use quorumscale_util::boxed;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

/// The maximum number of nodes in one command.
const BATCH: usize = 5000;
const RETRY_DELAY: Duration = Duration::from_secs(1);

pub struct PublicAddresses {
    cluster: Cluster,
    policies: Arc<CompiledPolicies>,
    /// The latest address of each node that has streams on this replica, and their number.
    connected: Mutex<BTreeMap<NodeId, (IpAddr, u32)>>,
}

/// Keeps a node's address known while its stream is open.
pub struct Connected(Arc<PublicAddresses>, NodeId);

impl PublicAddresses {
    pub fn spawn(cluster: &Cluster, policies: Arc<CompiledPolicies>) -> Arc<Self> {
        let this = Arc::new(Self { cluster: cluster.clone(), policies, connected: Mutex::default() });
        let weak = Arc::downgrade(&this);
        cluster.serve_call(move |GetPublicAddress(node)| {
            Some(weak.upgrade()?.connected().get(&node).map(|(address, _)| *address))
        });
        boxed::spawn(quorumscale_util::work::inherit(follow_policy(Arc::downgrade(&this), cluster.changes())));
        this
    }

    /// Records the address of a map request, so that the response already depends on it.
    pub async fn connect(self: &Arc<Self>, node: NodeId, address: IpAddr) -> Result<Connected, WriteError> {
        let address = address.to_canonical();
        self.connected().entry(node).and_modify(|known| *known = (address, known.1 + 1)).or_insert((address, 1));
        let (connected, view) = (Connected(self.clone(), node), self.cluster.view());
        if self.is_tested(&view) && view.public_address(node) != Some(address) {
            self.cluster.submit(Default::default(), Command::RecordPublicAddresses(vec![(node, address)])).await?;
        }
        Ok(connected)
    }

    async fn record_connected(&self) -> Result<(), WriteError> {
        let view = self.cluster.view();
        let mut all: Vec<_> = self.connected().iter().map(|(node, (address, _))| (*node, *address)).collect();
        all.retain(|(node, address)| view.public_address(*node) != Some(*address));
        for batch in all.chunks(BATCH) {
            self.cluster.submit(Default::default(), Command::RecordPublicAddresses(batch.into())).await?;
        }
        Ok(())
    }

    fn is_tested(&self, view: &State) -> bool {
        self.policies.in_force(view).tests_public_address()
    }

    fn connected(&self) -> MutexGuard<'_, BTreeMap<NodeId, (IpAddr, u32)>> {
        self.connected.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Connected {
    fn drop(&mut self) {
        let mut connected = self.0.connected();
        match connected.get_mut(&self.1) {
            Some((_, streams @ 2..)) => *streams -= 1,
            _ => _ = connected.remove(&self.1),
        }
    }
}

/// Records the nodes that are already connected when the policy starts to test addresses.
async fn follow_policy(addresses: Weak<PublicAddresses>, mut changes: quorumscale_cluster::Subscription) {
    let (mut version, mut was_tested) = (0, false);
    while changes.recv().await.is_some() {
        let Some(addresses) = addresses.upgrade() else { return };
        let view = addresses.cluster.view();
        if view.policy_version() == version {
            continue;
        }
        let (is_tested, is_next) = (addresses.is_tested(&view), view.policy_version() == version + 1);
        while is_tested && !(was_tested && is_next) && addresses.record_connected().await.is_err() {
            tokio::time::sleep(RETRY_DELAY).await;
        }
        (version, was_tested) = (view.policy_version(), is_tested);
    }
}
