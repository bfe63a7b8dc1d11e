//! Handles for hosted tailnets.
//!
//! A hosted tailnet's [`Cluster`] reads only its state, wraps every command so that it applies there, and encrypts with
//! its own key. Code that works with such a handle needs no checks of its own. Its fields are private, and no method
//! returns another tailnet's handle or records. Only the default tailnet's handle yields [`Tailnets`], through
//! [`OpenTailnets`].

pub mod export_file;
mod feed;
mod invitations;

pub use feed::HostedEvent;
pub(crate) use feed::{HostedFeeds, Scope};
pub use invitations::Offer;

use crate::{Cluster, ClusterStatus, RequestContext, Unavailable, WriteError};
use futures::future::BoxFuture;
use quorumscale_state::joining::superseded;
#[allow(clippy::disallowed_types, reason = "implements tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::tailnets::TailnetEdit;
use quorumscale_state::{
    AuthId, Caller, Credential, Done, Envelope, FeatureEdit, InternalCommand, LoginDecision, PendingLogin, State,
    TailnetId,
};
use quorumscale_util::sensitive::Sensitive;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{SemaphorePermit, broadcast};

/// The purpose that a tailnet's key is encrypted for.
const KEY_PURPOSE: &str = "tailnet key";
/// How long a write waits for its tailnet's quota before it is refused.
const MAX_WAIT: Duration = Duration::from_secs(5);

/// Returns the component that serves a hosted tailnet, and starts the tailnet on this replica if it is idle. The result
/// is `None` if there is no such tailnet.
pub type Opener<T> = Arc<dyn Fn(TailnetId) -> BoxFuture<'static, Option<T>> + Send + Sync>;

/// Access to all tailnets, for the code that routes between them.
#[derive(Clone)]
pub struct Tailnets(Cluster);

/// The only way to get [`Tailnets`]. As with [`AcrossTailnets`], an import of this trait must state its reason.
pub trait OpenTailnets {
    /// Returns `None` for the handle of a hosted tailnet.
    fn tailnets(&self) -> Option<Tailnets>;
}

impl OpenTailnets for Cluster {
    fn tailnets(&self) -> Option<Tailnets> {
        self.scope.is_none().then(|| Tailnets(self.clone()))
    }
}

impl Tailnets {
    /// Returns the default tailnet's handle, whose view contains the hosted tailnets.
    pub fn root(&self) -> &Cluster {
        &self.0
    }

    /// Returns the handle for a tailnet. If the tailnet doesn't exist, its view is empty and its writes are refused.
    pub fn open(&self, id: TailnetId) -> Cluster {
        let scope = (!id.is_default()).then(|| self.0.replica.node.feed().hosted().scope(id));
        Cluster { replica: self.0.replica.clone(), scope, caller: None }
    }

    /// Subscribes to the changes in all hosted tailnets. After a lag, the subscriber must resubscribe and reread the view.
    pub fn changes(&self) -> broadcast::Receiver<HostedEvent> {
        self.0.replica.node.feed().hosted().subscribe()
    }

    /// Encrypts the key of a new or imported tailnet for its record.
    pub fn seal_key(&self, key: &[u8; 32]) -> Option<String> {
        self.0.seal(KEY_PURPOSE, key)
    }

    /// Returns a hosted tailnet's key, which its export needs.
    pub fn key_of(&self, state: &State) -> Option<Sensitive<[u8; 32]>> {
        let key = self.0.unseal(KEY_PURPOSE, &state.tailnet()?.sealed_key)?;
        Some(Sensitive::new(key.as_slice().try_into().ok()?))
    }
}

#[doc(hidden)]
impl Cluster {
    /// Returns the tailnet that this handle reads and writes.
    pub fn tailnet(&self) -> TailnetId {
        self.scope.as_ref().map_or(TailnetId::DEFAULT, |scope| scope.id)
    }

    /// Moves a pending login into this tailnet. Knowing its ID is the permission to do so.
    pub fn adopt_login<'a>(&'a self, auth_id: &'a AuthId) -> BoxFuture<'a, Result<Done, WriteError>> {
        let command = InternalCommand::MoveLogin { auth_id: auth_id.clone(), to: self.tailnet() };
        self.replica.writer.write(RequestContext::default(), command)
    }

    /// Returns the size of a hosted tailnet's records.
    pub fn stored_bytes(&self) -> Option<u64> {
        self.scope.as_ref().map(|scope| self.root_view().stored_bytes(scope.id))
    }

    /// Moves this tailnet to the trash.
    pub fn delete_own_tailnet(&self, ctx: RequestContext, by: String) -> BoxFuture<'_, Result<Done, WriteError>> {
        let edit = FeatureEdit::Tailnet(TailnetEdit::Delete { id: self.tailnet(), by });
        // The default tailnet cannot check this tailnet's credentials.
        let operator = self.caller.as_ref().and_then(|caller| caller.operator.clone()?.credential);
        let caller = operator.or(self.author().map(Credential::Verified)).map(Caller::from).unwrap_or_default();
        // The key would be remembered in the default tailnet, whose principals are different ones.
        self.replica.writer.write(RequestContext { idempotency_key: None, ..ctx }, Envelope { caller, ..edit.into() })
    }

    /// Returns the status that a hosted tailnet's admins may see. It has their own problems, and omits the replicas.
    pub fn hosted_status(&self) -> Option<ClusterStatus> {
        Some(ClusterStatus {
            warnings: self.scope.as_ref()?.notes.all().map(|(_, text)| text).collect(),
            has_quorum: *self.quorum().borrow(),
            answered_by: self.id().0,
            cluster_id: String::new(),
            leader: None,
            failures_tolerated: 0,
            members: Vec::new(),
            outside: None,
            writes_refused: None,
            backup: None,
            client_access: None,
            preferred_leader: None,
            unstable: None,
            pods: Vec::new(),
        })
    }

    /// Returns true if a machine has an undecided login in any tailnet.
    pub fn has_pending_login(&self, machine: &quorumscale_tailcfg::MachineKey) -> bool {
        self.root_view().all_tailnets().any(|state| superseded::pending(state, machine).next().is_some())
    }

    /// Returns a login that this hosted tailnet could adopt. Those without a tailnet wait in the default one.
    pub fn unassigned_login(&self, auth_id: &AuthId) -> Option<Arc<PendingLogin>> {
        self.scope.as_ref()?;
        self.root_view().login(auth_id).filter(|login| login.verdict == LoginDecision::Waiting).cloned()
    }
}

impl Cluster {
    pub(crate) fn root_view(&self) -> Arc<State> {
        self.replica.node.feed().view()
    }

    /// Returns this handle's part of the cluster's state.
    pub(crate) fn own_part(&self, root: Arc<State>) -> Arc<State> {
        match &self.scope {
            None => root,
            Some(scope) => root.hosted(scope.id).cloned().unwrap_or_default(),
        }
    }

    /// Returns the key for this tailnet's secrets.
    pub(crate) fn data_key(&self) -> Option<Sensitive<[u8; 32]>> {
        let root = self.replica.keys.keyring()?;
        if self.scope.is_none() {
            return Some(Sensitive::new(*root.data_key()));
        }
        let key = root.unseal(KEY_PURPOSE, &self.view().tailnet()?.sealed_key).ok()?;
        Some(Sensitive::new(key.as_slice().try_into().ok()?))
    }

    /// Charges a command to a hosted tailnet's quota, and waits for its turn.
    pub(crate) async fn wait_for_quota(&self, envelope: &Envelope) -> Result<Option<SemaphorePermit<'_>>, Unavailable> {
        // An operator must be able to intervene in a tailnet that has exhausted its quota.
        let Some(scope) = self.scope.as_ref().filter(|_| !self.is_operator()) else { return Ok(None) };
        let rate = self.view().tailnet().map(|tailnet| tailnet.quotas).unwrap_or_default().writes_per_second;
        let cost = envelope.rules(&self.root_view()).cost;
        let wait = self.replica.node.feed().hosted().writes.reserve(scope.id, cost as f64, rate.into(), MAX_WAIT);
        let wait = wait.map_err(|_| {
            metrics::counter!("quorumscale_limited_total", "what" => "tailnet writes").increment(1);
            Unavailable::Refused(format!(
                "this tailnet is limited to {rate} writes per second: slow down, or ask a cluster operator to raise \
                 its quota"
            ))
        })?;
        // Even an elapsed timer would take up to a millisecond.
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        Ok(scope.in_flight.acquire().await.ok())
    }
}
