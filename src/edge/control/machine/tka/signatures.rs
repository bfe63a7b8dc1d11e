//! `sign` and `affected-sigs`: a signing node submits and lists node key signatures.

use super::caller::Caller;
use super::error::{LockError, RateLimited};
use axum::Json;
use axum::response::{IntoResponse, Response};
use quorumscale_state::tka::{LockKey, NodeKeySignature};
use quorumscale_state::{LockEdit, LockRefusal, State};
use quorumscale_tailcfg::tka::{
    AffectedSignaturesRequest, AffectedSignaturesResponse, Base64, EmptyResponse, SignRequest,
};

/// Clients read 1 MiB of the response to `affected-sigs`.
const MAX_LIST_BYTES: usize = (1 << 20) - r#"{"Signatures":[]}"#.len();

/// Stores the signature of a node's key.
pub(super) async fn sign(caller: Caller) -> Result<Json<EmptyResponse>, LockError> {
    let SignRequest { signature } = caller.parse()?;
    let node = caller.node.id;
    let edit =
        caller.prepare(move || Ok(LockEdit::Sign { node, signature: NodeKeySignature::verify(&signature.0)? })).await?;
    // Any node can replay the signatures that it has seen in its maps, and that must not cause a flood of writes.
    if let LockEdit::Sign { signature, .. } = &edit
        && !is_stored(&caller.view, signature)
    {
        caller.endpoints.replacements.try_spend((node, signature.node_key())).map_err(RateLimited::record)?;
        caller.write(edit).await?;
    }
    Ok(Json(EmptyResponse {}))
}

fn is_stored(view: &State, signature: &NodeKeySignature) -> bool {
    view.node_by_key(&signature.node_key()).is_some_and(|node| view.node_signature(node.id) == Some(signature))
}

/// Lists the signatures that removing a key would invalidate. The list is never truncated, because the client would go
/// on to remove the key and lock out the remaining nodes.
pub(super) async fn affected(caller: Caller) -> Result<Response, LockError> {
    let AffectedSignaturesRequest { key_id: Base64(key) } = caller.parse()?;
    let key = LockKey(key.as_slice().try_into().map_err(|_| LockError::KeyId(key.len()))?);
    if !caller.log()?.trusts(&key) {
        return Err(LockRefusal::UntrustedSigner(key).into());
    }
    // The list includes nodes that the policy hides from the caller.
    if !caller.view.is_signed(caller.node.id) {
        return Err(LockError::LockedOut);
    }
    let (mut signatures, mut bytes) = (Vec::new(), 0);
    for signature in caller.view.signatures_by(key).map(NodeKeySignature::as_bytes) {
        bytes += signature.len().div_ceil(3) * 4 + r#""","#.len();
        if bytes > MAX_LIST_BYTES {
            let count = caller.view.signature_count(&key);
            return Err(LockError::TooManySignatures { key, count, limit: signatures.len() });
        }
        signatures.push(Base64(signature));
    }
    caller.charge_for_response(bytes)?;
    Ok(Json(AffectedSignaturesResponse { signatures }).into_response())
}
