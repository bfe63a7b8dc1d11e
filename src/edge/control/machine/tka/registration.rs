//! The part of a registration that concerns tailnet lock (docs/contributing/protocol.md, "Key rotation").

use super::error::RateLimited;
use super::spend;
use super::workers;
use crate::connection::ClientMachine;
use crate::machine::operations::lock;
use crate::machine::register_error::RegisterError;
use quorumscale_cluster::Cluster;
use quorumscale_limits::{FailureLimiter, SourceNetwork};
use quorumscale_state::tka::{LockKey, NodeKeySignature};
use quorumscale_state::{LockCredentials, State};
use quorumscale_tailcfg::tka::Base64;
use quorumscale_tailcfg::{MachineKey, NlKey, NodeKey, RegisterRequest, RegisterResponse};
use quorumscale_util::boxed;

/// The rate limit for each machine's verifications and lock key changes, and for each address's invalid signatures.
const ATTEMPTS_PER_MINUTE: u32 = 60;

/// Verifies the signatures in registrations, and lets signed nodes rotate their keys.
pub(in crate::machine) struct LockRegistrar {
    cluster: Cluster,
    attempts: FailureLimiter<MachineKey>,
    failures: FailureLimiter,
}

impl From<RateLimited> for RegisterError {
    fn from(limited: RateLimited) -> Self {
        Self::Busy { text: limited.to_string(), seconds: limited.0 }
    }
}

impl LockRegistrar {
    pub fn new(cluster: &Cluster) -> Self {
        Self {
            cluster: cluster.clone(),

            attempts: FailureLimiter::new(ATTEMPTS_PER_MINUTE),
            failures: FailureLimiter::new(ATTEMPTS_PER_MINUTE),
        }
    }

    /// Returns the lock key and the verified signature to store with a registration or a pending login.
    pub async fn credentials(
        &self,
        peer: &ClientMachine,
        request: &RegisterRequest,
    ) -> Result<LockCredentials, RegisterError> {
        let signature = self.verify(peer, request).await?;
        Ok(LockCredentials::new(request.nl_key.map(lock_key), signature))
    }

    async fn verify(
        &self,
        peer: &ClientMachine,
        request: &RegisterRequest,
    ) -> Result<Option<NodeKeySignature>, RegisterError> {
        let Some(bytes) = request.node_key_signature.clone() else { return Ok(None) };
        let source = SourceNetwork::of(peer.ip);
        if let Some(wait) = self.failures.wait(source) {
            return Err(RateLimited::record(wait).into());
        }
        spend(&self.attempts, peer.machine_key)?;
        workers::run(&workers::REGISTRATIONS, move || NodeKeySignature::verify(&bytes)).await?.map(Some).map_err(
            |error| {
                self.failures.spend(source);
                RegisterError::Refused(format!(
                    "invalid tailnet lock signature: {error}. If you used a signed auth key, check that it is complete"
                ))
            },
        )
    }

    /// Returns the response that makes a client sign its new node key, if it is replacing a signed one. The client
    /// discards the key in this request, so nothing may be written for it.
    pub async fn request_rotation(
        &self,
        peer: &ClientMachine,
        request: &RegisterRequest,
    ) -> Result<Option<RegisterResponse>, RegisterError> {
        let Some(old_key) = request.old_node_key.filter(|_| self.may_rotate(peer, request)) else { return Ok(None) };
        // Another replica may have just signed the old key or registered the new one.
        let view = self.cluster.linearizable().await?;
        let node_key_signature = signature_to_rotate(&view, peer, &old_key, request.nl_key);
        if node_key_signature.is_none() || view.node_by_key(&request.node_key).is_some() {
            return Ok(None);
        }
        // A client with a signed auth key always sends a signature, even after its signing key was removed.
        let signer = self.verify(peer, request).await?.map(|signature| signature.signer());
        let is_signed = signer.zip(view.lock_log()).is_some_and(|(signer, log)| log.trusts(&signer));
        Ok((!is_signed).then(|| RegisterResponse { node_key_signature, ..RegisterResponse::default() }))
    }

    /// Returns true if a registered machine presents a new node key while the lock is enabled or about to be.
    fn may_rotate(&self, peer: &ClientMachine, request: &RegisterRequest) -> bool {
        let view = self.cluster.view();
        (view.lock_log().is_some() || view.lock_consent(view.clock()).is_some())
            && view.node_by_key(&request.node_key).is_none()
            && view.nodes_of_machine(&peer.machine_key).next().is_some()
    }

    /// Returns the signature to include in a response that reports this key as expired. Clients send at most two
    /// requests, so the second one is too late to ask for a rotation.
    pub fn signature_of_expired(&self, peer: &ClientMachine, key: &NodeKey, nl_key: Option<NlKey>) -> Option<String> {
        signature_to_rotate(&self.cluster.view(), peer, key, nl_key)
    }

    /// Stores the lock key of a node that was imported, or registered with an earlier release. The write runs in the
    /// background, because a reconnect must not depend on it.
    pub fn remember_key(&self, peer: &ClientMachine, node_key: NodeKey, nl_key: Option<NlKey>) {
        let (view, machine_key) = (self.cluster.view(), peer.machine_key);
        let Some(node) = view.node_by_key(&node_key).filter(|node| node.machine_key == machine_key) else { return };
        let credentials = LockCredentials::new(nl_key.map(lock_key), None);
        if !view.has_new_lock_credentials(node, &credentials) || spend(&self.attempts, machine_key).is_err() {
            return;
        }
        let (cluster, node) = (self.cluster.clone(), node.id);
        boxed::spawn(async move {
            if let Err(error) = lock::store_key(&cluster, node_key, machine_key, credentials).await {
                tracing::info!(%node, %error, "failed to store a node's tailnet lock key");
            }
        });
    }
}

/// Returns the signature of one of the machine's node keys in base64, if the client has the key that can rotate it.
fn signature_to_rotate(view: &State, peer: &ClientMachine, key: &NodeKey, nl_key: Option<NlKey>) -> Option<String> {
    let node = view.node_by_key(key).filter(|node| node.machine_key == peer.machine_key)?;
    view.signature_to_rotate(node.id, &lock_key(nl_key?)).map(|signature| Base64(signature.as_bytes()).to_string())
}

fn lock_key(key: NlKey) -> LockKey {
    LockKey(key.0)
}
