//! The cluster as an issuer of ID tokens, with which a node proves its identity to another service.
//!
//! All replicas share one signing key, which is encrypted in the state and created on first use. Nodes request tokens
//! in `control/machine/id_token.rs`, and admins replace the key in `api/keys/id_tokens.rs`.
//!
//! # Issuer and signing key
//!
//! The issuer URL is the same on all replicas. It is the `server_url` setting if the cluster stores that setting.
//! Otherwise, it is the `server_url` of the replica that created the signing key, and it changes only when you rotate
//! the key. Before you configure a service, store a `server_url` that reaches any healthy replica.
//!
//! The cluster creates its signing key on first use. The key is encrypted in the replicated state and included in
//! backups. It uses RS256, which is the only algorithm that Microsoft Entra ID supports. A replica whose CPU lacks
//! modern cryptographic instructions creates an ES256 key instead; to get an RS256 key, rotate it on another replica.

use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_jwt::{SigningError, SigningKey};
use quorumscale_limits::workers::{WorkError, Workers};
use quorumscale_state::{Command, IdTokenKey, State};
use quorumscale_util::boxed;
use quorumscale_util::live::Live;
use quorumscale_util::work::at_low_priority;
use std::sync::{Arc, Mutex, PoisonError};

/// The purpose that the private key is encrypted for.
const PURPOSE: &str = "id token signing key";

/// This replica's access to the signing key.
pub struct Issuer {
    pub subject: Live<Subject>,
    cluster: Cluster,
    server_url: Live<String>,
    /// The decrypted key, which is replaced when the state has another one.
    loaded: Mutex<Option<Arc<SigningKey>>>,
    /// Held while creating the first key, so that unauthenticated requests cannot generate many at once.
    creating: Arc<tokio::sync::Mutex<()>>,
}

/// The value of a token's `sub` claim (`id_tokens.subject`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Subject {
    #[default]
    Name,
    UniqueId,
}

/// The current issuer URL and signing key.
pub struct Signer {
    pub url: String,
    pub key: Arc<SigningKey>,
}

/// The reason that the signing key is unavailable.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    #[error("this replica cannot encrypt or decrypt the signing key: check its cluster secret")]
    Encryption,
    #[error("the server is stopping: try again")]
    Interrupted,
    #[error(transparent)]
    Work(#[from] WorkError),
    #[error(transparent)]
    Signing(#[from] SigningError),
    #[error(transparent)]
    Write(#[from] WriteError),
}

impl Issuer {
    /// Returns false if the tailnet is suspended or deleted.
    pub fn is_active(&self) -> bool {
        self.cluster.view().is_active()
    }

    pub fn new(cluster: Cluster, server_url: Live<String>, subject: Live<Subject>) -> Arc<Self> {
        Arc::new(Self { subject, cluster, server_url, loaded: Mutex::default(), creating: Arc::default() })
    }

    /// Returns the signing key in this replica's view. Needs a quorum only if the key has yet to be created.
    pub async fn signer(&self) -> Result<Signer, KeyError> {
        if self.cluster.view().id_token_key().is_none() {
            let guard = self.creating.clone().lock_owned().await;
            let creation = create_first_key(self.cluster.clone(), self.server_url.get());
            // The task keeps the lock even if the client disconnects.
            let task = boxed::spawn(async move {
                let _guard = guard;
                creation.await
            });
            task.await.map_err(|_| KeyError::Interrupted)??;
        }
        let view = self.cluster.view();
        let key = self.load(view.id_token_key().ok_or(KeyError::Interrupted)?)?;
        Ok(Signer { url: url(&view, self.server_url.get()), key })
    }

    fn load(&self, stored: &IdTokenKey) -> Result<Arc<SigningKey>, KeyError> {
        let mut loaded = self.loaded.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(key) = loaded.as_ref().filter(|key| key.id() == stored.id) {
            return Ok(key.clone());
        }
        let pkcs8 = self.cluster.unseal(PURPOSE, &stored.sealed).ok_or(KeyError::Encryption)?;
        Ok(loaded.insert(Arc::new(SigningKey::from_pkcs8(&pkcs8)?)).clone())
    }
}

/// Returns the issuer's URL, which must be the same on all replicas. A replica's own `server_url` is known to be the
/// same only if the cluster stores that setting.
pub fn url(view: &State, server_url: String) -> String {
    match view.id_token_key() {
        // A service that trusts one tailnet's issuer must not accept another's tokens.
        key if view.tailnet().is_some() => {
            format!("{}/tailnets/{}", key.map_or(&server_url, |key| &key.server_url), view.tailnet_id())
        }
        Some(key) if view.stored_setting("server_url").is_none() => key.server_url.clone(),
        _ => server_url,
    }
}

/// Generates a signing key in the form that the state stores.
pub async fn generate_key(cluster: &Cluster, server_url: String) -> Result<IdTokenKey, KeyError> {
    static WORKERS: Workers = Workers::new("key generations", 1, 16);
    let pkcs8 = WORKERS.run(|| at_low_priority(SigningKey::generate)).await??;
    let key = SigningKey::from_pkcs8(&pkcs8)?;
    let sealed = cluster.seal(PURPOSE, &pkcs8).ok_or(KeyError::Encryption)?;
    Ok(IdTokenKey {
        id: key.id().into(),
        algorithm: key.algorithm().into(),
        sealed,
        server_url,
        ..IdTokenKey::default()
    })
}

async fn create_first_key(cluster: Cluster, server_url: String) -> Result<(), KeyError> {
    // Another request or replica may have just created the key.
    let view = cluster.view_for_write(|view| view.id_token_key().is_some()).await.map_err(WriteError::from)?;
    if view.id_token_key().is_none() {
        let key = generate_key(&cluster, server_url).await?;
        cluster.write(Command::PutIdTokenKey { key, replace: false }).await?;
    }
    Ok(())
}
