//! Replaces the secrets of credentials whose creators have left.

use crate::auth::CLIENT_PREFIX;
use crate::error::OperationError;
use crate::secret::SecretWrite;
use crate::{Options, api_keys, auth_keys, oauth_clients, scim};
use quorumscale_cluster::WriteContext;
use quorumscale_state::people::PeopleEdit;
use quorumscale_state::people::assets::AssetId;
use quorumscale_state::people::notice_expiry::LimitedNodes;
use quorumscale_state::people::suspension::Adoption;
use quorumscale_state::{NodeId, SecretHash};
use quorumscale_webhooks::secrets::signing_secret;
use std::collections::BTreeSet;

/// Returns the new secret. A federated identity or a node has none. `nodes` is required if the credential has added
/// nodes during its notice.
pub async fn adopt(
    options: &Options,
    ctx: WriteContext,
    credential: &str,
    nodes: Option<BTreeSet<NodeId>>,
) -> Result<Option<String>, OperationError> {
    let id = Adoption::target(credential).ok_or_else(|| {
        OperationError::not_found(format!(
            "{credential:?} is not a credential or a node: use an ID from \"quorumscale users orphans\", such as \
             auth-key:7"
        ))
    })?;
    let view = options.cluster.linearizable().await?;
    if nodes.is_none() && !LimitedNodes::of(&view).through(&id).is_empty() {
        return Err(OperationError::conflict(format!(
            "{credential} has given access to nodes during its notice: run \"quorumscale users adopt {credential}\" to \
             check them, or list the ones to keep in nodeIds"
        )));
    }
    if let AssetId::FederatedIdentity(id) = &id {
        view.federated_identity(id).map_or(Ok(()), |identity| oauth_clients::check_owner(&identity.trust))?;
    }
    let mut write = SecretWrite::new(options, ctx);
    let prefix = |write: &SecretWrite| write.secret("prefix")[..12].to_owned();
    let hashed = if matches!(id, AssetId::ScimToken(_)) { scim::token(&write) } else { write.secret("key") };
    let (hash, nodes) = (SecretHash::of(&hashed), nodes.unwrap_or_default());
    let adoption = Adoption { credential: credential.into(), prefix: prefix(&write), hash, nodes };
    write.commit("adopting the orphan", credential, PeopleEdit::Adopt(adoption)).await?;
    let key = |start: &str, prefix: &str| Some(format!("{start}{prefix}-{}", write.secret("key")));
    Ok(match id {
        AssetId::ApiKey(_) => key(api_keys::KEY_START, &prefix(&write)),
        AssetId::AuthKey(_) => key(auth_keys::KEY_START, &prefix(&write)),
        AssetId::OauthClient(id) => key(CLIENT_PREFIX, &id),
        AssetId::ScimToken(_) => Some(scim::token(&write)),
        AssetId::Webhook(id) => {
            options.cluster.view().webhook(id).map(|webhook| String::clone(&signing_secret(&options.cluster, webhook)))
        }
        _ => None,
    })
}
