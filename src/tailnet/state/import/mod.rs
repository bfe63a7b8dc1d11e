//! Data imported from another server.

pub(crate) mod apply;

use crate::node::names;
use crate::{
    ApiKey, ApiKeyId, AuthKeyId, Node, OauthClient, Owner, PreAuthKey, Refused, SecretHash, Settings, State, Time,
    User, previous_release, user,
};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorumscale_tailcfg::MachineKey;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::io::Read;
use std::sync::Arc;

/// The contents of an import, except for the server's private key. Records keep their IDs. Each node's `version`,
/// `expired` and `idle_since` are set when the import is applied.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Import {
    /// A human-readable name for the source, such as `Headscale 0.29.2`.
    pub source: String,
    pub settings: Settings,
    /// The server's public key, which existing nodes have pinned.
    pub noise_public: MachineKey,
    pub users: Vec<User>,
    pub pre_auth_keys: Vec<PreAuthKey>,
    pub api_keys: Vec<ApiKey>,
    pub nodes: Vec<Node>,
    /// The policy as HuJSON, if the source had one.
    pub policy: Option<String>,
    /// The last IDs that the source assigned.
    pub last: LastNumbers,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub oauth_clients: Vec<OauthClient>,
}

/// The last ID assigned for each record type, including deleted records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LastNumbers {
    pub users: u64,
    pub nodes: u64,
    pub pre_auth_keys: u64,
    pub api_keys: u64,
}

impl Import {
    /// Returns a hash of the content, which is used to detect a repeated import.
    pub fn fingerprint(&self) -> SecretHash {
        SecretHash::of(&serde_json::to_string(self).expect("records should serialize to JSON"))
    }

    /// Returns the content with the user and node IDs of a hosted tailnet, which also keeps its own domain.
    pub(crate) fn for_hosted(&self, state: &State) -> Result<Self, Refused> {
        /// Larger numbers are reserved for synthetic users.
        const MAX_ID: u64 = 1_000_000_000;
        let (mut import, base) = (self.clone(), state.tailnet_id().id_base());
        import.settings.base_domain = state.base_domain().into();
        let Self { users, nodes, pre_auth_keys, api_keys, oauth_clients, last, .. } = &mut import;
        fn user_of(owner: &mut Owner) -> Option<&mut u64> {
            if let Owner::User(user) = owner { Some(&mut user.0) } else { None }
        }
        let mut ids = vec![&mut last.users, &mut last.nodes];
        ids.extend(users.iter_mut().map(|user| &mut user.id.0));
        ids.extend(nodes.iter_mut().flat_map(|node| user_of(&mut node.owner).into_iter().chain([&mut node.id.0])));
        for key in pre_auth_keys {
            ids.extend(user_of(&mut key.owner).into_iter().chain(key.note.creator.as_mut().map(|user| &mut user.0)));
        }
        ids.extend(api_keys.iter_mut().filter_map(|key| Some(&mut key.user.as_mut()?.0)));
        ids.extend(oauth_clients.iter_mut().filter_map(|client| Some(&mut client.note.creator.as_mut()?.0)));
        for id in ids {
            if *id > MAX_ID {
                return Err(Refused::ImportInvalid(format!(
                    "the ID {id} is too large for a further tailnet: import into a new cluster"
                )));
            }
            *id += base;
        }
        Ok(import)
    }
}

/// An [`Import`] encoded for the log as base64 of compressed JSON. Log entries are limited in size, and this encoding
/// is about a fifth as large as the JSON.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PackedImport(String);

impl PackedImport {
    /// The zstd level. Higher levels take much longer for little gain.
    const LEVEL: i32 = 9;
    /// The maximum size of the decompressed JSON in bytes, which is held in memory. Must be the same on all replicas.
    const MAX: u64 = 512 << 20;

    /// Serializes and compresses an import.
    pub fn of(import: &Import) -> Self {
        let json = serde_json::to_vec(import).expect("records should serialize to JSON");
        let packed = zstd::encode_all(json.as_slice(), Self::LEVEL).expect("compressing to memory should not fail");
        Self(format!("{}{}", previous_release::import_prefix(import), STANDARD.encode(packed)))
    }

    pub fn open(&self) -> Result<Import, UnpackError> {
        let packed = STANDARD.decode(self.0.split_once(':').map_or(&*self.0, |(_, packed)| packed))?;
        let mut json = Vec::new();
        zstd::Decoder::new(packed.as_slice())?.take(Self::MAX + 1).read_to_end(&mut json)?;
        if json.len() as u64 > Self::MAX {
            return Err(UnpackError::TooLarge);
        }
        Ok(serde_json::from_slice(&json)?)
    }
}

/// An error from unpacking a [`PackedImport`].
#[derive(Debug, thiserror::Error)]
pub enum UnpackError {
    #[error("its content is not base64: {0}")]
    Base64(#[from] base64::DecodeError),
    #[error("its content: {0}")]
    Decompress(#[from] std::io::Error),
    #[error("its content has more than {} bytes when it is unpacked", PackedImport::MAX)]
    TooLarge,
    #[error("its content: {0}")]
    Json(#[from] serde_json::Error),
}

impl fmt::Debug for PackedImport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PackedImport({} bytes)", self.0.len())
    }
}

/// The record of a completed import.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Imported {
    pub fingerprint: SecretHash,
    /// See [`Import::source`].
    pub source: String,
    pub at: Time,
    /// The requester, in the format of [`PolicyText::author`](crate::PolicyText::author).
    pub author: String,
}

/// A key whose slow hash is replaced by a fast one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdoptedKey {
    PreAuth(AuthKeyId),
    Api(ApiKeyId),
    /// The client's ID.
    OauthClient(String),
}

/// Returns the reason why a user name is invalid, or `None` if it is valid.
pub fn user_name_fault(name: &str) -> Option<String> {
    user::validate(name).err().map(|refused| refused.to_string())
}

/// Returns the reason why a node's MagicDNS name is invalid, or `None` if it is valid.
pub fn given_name_fault(name: &str, base_domain: &str) -> Option<String> {
    names::validate(name, base_domain).err().map(|error| error.to_string())
}

/// Returns the MagicDNS label for a host name, without the suffix that makes it unique.
pub fn label_of(host_name: &str) -> String {
    names::sanitize(host_name)
}

impl State {
    /// Returns the import that populated this cluster, if any.
    pub fn imported(&self) -> Option<&Arc<Imported>> {
        self.tables.imports.get(&())
    }
}
