//! Verifies API keys, console sessions, OAuth clients and OAuth tokens.
//!
//! A replica checks a credential against its own state, which takes microseconds. To reject credentials that were
//! revoked on another replica, it confirms at least once per [`Cluster::MAX_STALENESS`] that its state is current. That requires
//! a quorum, so a replica without a quorum rejects all of these credentials; see [`outage`](super::outage).

use super::key_usage::KeyUsage;
use super::token::{self, Grant, Token};
use super::{ClientSecret, PresentedKey};
use crate::error::{ErrorKind, OperationError};
use quorumscale_cluster::{Cluster, Unavailable};
use quorumscale_operations::first_use::{self, FirstUseError};
use quorumscale_operations::session::SESSION_PREFIX;
use quorumscale_state::{
    AdoptedKey, ApiKey, Authority, ConsoleSession, FederatedIdentity, KeyHash, OauthClient, Refused, SecretHash, State,
    Time, key_parts,
};
use std::sync::Arc;
use tokio::sync::{Mutex, Semaphore, watch};

/// The maximum number of concurrent leader queries for unknown credentials.
const MAX_RECHECKS: usize = 16;

/// Verifies credentials against the replicated state.
#[derive(Clone)]
pub struct Authenticator {
    cluster: Cluster,
    quorum: watch::Receiver<bool>,
    rechecks: Arc<Semaphore>,
    /// Held while confirming that this replica's state is current, so that concurrent requests share one read.
    freshness_check: Arc<Mutex<()>>,
    usage: KeyUsage,
}

/// Returns the time to check expiries against. A revocation is stamped with the leader's clock, which may be ahead.
pub fn now(cluster: &Cluster, view: &State) -> Time {
    cluster.now().max(view.clock())
}

impl Authenticator {
    pub fn new(cluster: Cluster) -> Self {
        let rechecks = Arc::new(Semaphore::new(MAX_RECHECKS));
        Self {
            quorum: cluster.quorum(),
            rechecks,
            freshness_check: Arc::default(),
            usage: KeyUsage::new(cluster.clone()),
            cluster,
        }
    }

    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Validates an API key, records its use, and returns the key and its current permissions.
    pub async fn api_key(&self, key: &PresentedKey) -> Result<(Arc<ApiKey>, Authority), OperationError> {
        let (view, known) = self.find(|view| view.api_key_by_prefix(&key.prefix).cloned()).await?;
        let authority = view.key_authority(&known, now(&self.cluster, &view)).ok_or_else(unauthorized)?;
        let id = AdoptedKey::Api(known.id);
        let matches = known.hash.is(&key.hash) || self.is_first_use(&known.hash, id, &key.secret).await?;
        if !matches {
            return Err(unauthorized());
        }
        self.usage.record_use(&known, Time::cluster_now());
        Ok((known, authority))
    }

    /// Validates a session cookie and returns the session and its current permissions.
    pub async fn console_session(&self, text: &str) -> Result<(Arc<ConsoleSession>, Authority), OperationError> {
        let signed_out = || OperationError::new(ErrorKind::Unauthenticated, "you are signed out: sign in again");
        self.session_or_link(text, false, signed_out).await
    }

    /// Validates a sign-in link and returns it with its current permissions.
    pub async fn console_link(&self, text: &str) -> Result<(Arc<ConsoleSession>, Authority), OperationError> {
        let invalid = || OperationError::new(ErrorKind::Unauthenticated, Refused::SignInLinkInvalid.to_string());
        self.session_or_link(text, true, invalid).await
    }

    async fn session_or_link(
        &self,
        text: &str,
        is_link: bool,
        invalid: impl Fn() -> OperationError,
    ) -> Result<(Arc<ConsoleSession>, Authority), OperationError> {
        let (id, secret) = text.strip_prefix(SESSION_PREFIX).and_then(key_parts).ok_or_else(&invalid)?;
        let found = self.find(|view| view.console_session(id).cloned()).await;
        let (view, session) = found.map_err(|error| match error.kind() {
            ErrorKind::Unauthenticated => invalid(),
            _ => error,
        })?;
        let matches = session.hash == SecretHash::of(secret) && session.is_link() == is_link;
        let authority = view.session_authority(&session, now(&self.cluster, &view)).filter(|_| matches);
        Ok((session, authority.ok_or_else(invalid)?))
    }

    /// Returns the OAuth client that has this secret.
    pub async fn client(&self, secret: &ClientSecret) -> Result<Arc<OauthClient>, OperationError> {
        let (_, client) = self.find(|view| view.oauth_client(&secret.id).cloned()).await?;
        let id = || AdoptedKey::OauthClient(client.id.clone());
        let is_valid = client.hash.is(&secret.hash) || self.is_first_use(&client.hash, id(), &secret.secret).await?;
        if is_valid { Ok(client) } else { Err(unauthorized()) }
    }

    /// Returns the federated identity that has this ID.
    pub async fn federated_identity(&self, id: &str) -> Result<Arc<FederatedIdentity>, OperationError> {
        Ok(self.find(|view| view.federated_identity(id).cloned()).await?.1)
    }

    /// Validates an OAuth token, and returns it with its current permissions and the state that they come from.
    pub async fn token(&self, text: &str) -> Result<(Token, Grant, Arc<State>), OperationError> {
        let now = now(&self.cluster, &self.cluster.view());
        let token = token::read(&self.cluster, text).filter(|token| token.is_valid_at(now)).ok_or_else(unauthorized)?;
        let (view, grant) = self.find(|view| token.grant(view)).await?;
        Ok((token, grant, view))
    }

    /// Looks up a credential. An unknown one may have just been created on another replica, so the leader is queried
    /// once.
    async fn find<T>(&self, find: impl Fn(&State) -> Option<T>) -> Result<(Arc<State>, T), OperationError> {
        self.ensure_fresh().await?;
        let view = self.cluster.view();
        if let Some(known) = find(&view) {
            return Ok((view, known));
        }
        let Ok(_permit) = self.rechecks.try_acquire() else {
            return Err(OperationError::new(
                ErrorKind::Unavailable,
                "too many requests with unknown API keys: try again",
            ));
        };
        let view = self.cluster.linearizable().await?;
        let known = find(&view).ok_or_else(unauthorized)?;
        Ok((view, known))
    }

    async fn ensure_fresh(&self) -> Result<(), Unavailable> {
        if !*self.quorum.borrow() {
            return Err(Unavailable::NoQuorum);
        }
        if self.cluster.is_fresh(Cluster::MAX_STALENESS) {
            return Ok(());
        }
        let _guard = self.freshness_check.lock().await;
        if !self.cluster.is_fresh(Cluster::MAX_STALENESS) {
            self.cluster.linearizable().await?;
        }
        Ok(())
    }

    /// Returns true if the secret matches the slow hash of an imported credential. On a match, the slow hash is
    /// replaced with a fast hash.
    async fn is_first_use(&self, known: &KeyHash, key: AdoptedKey, secret: &str) -> Result<bool, OperationError> {
        let Some(slow) = known.slow() else { return Ok(false) };
        let adopted = first_use::adopt(&self.cluster, key, slow, secret).await;
        adopted.map_err(|error| match error {
            FirstUseError::Unavailable(error) => error.into(),
            busy @ FirstUseError::Busy => OperationError::new(ErrorKind::Unavailable, busy.to_string()),
        })
    }
}

pub fn unauthorized() -> OperationError {
    OperationError::new(ErrorKind::Unauthenticated, "Unauthorized")
}
