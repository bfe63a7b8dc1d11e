//! `bootstrap`, `sync/offer` and `sync/send`: a client and the cluster exchange log entries.

use super::caller::Caller;
use super::error::LockError;
use axum::Json;
use axum::response::{IntoResponse, Response};
use quorumscale_state::tka::{Aum, AumHash};
use quorumscale_state::{LockEdit, LockRefusal};
use quorumscale_tailcfg::tka::{
    Base64, BootstrapRequest, BootstrapResponse, SyncOfferRequest, SyncOfferResponse, SyncSendRequest, SyncSendResponse,
};

/// Returns the entry from which a client builds its log, or the secret that proves that its log was disabled.
pub(super) async fn bootstrap(caller: Caller) -> Result<Response, LockError> {
    let BootstrapRequest { head } = caller.parse()?;
    let head = (!head.is_empty()).then(|| head.parse::<AumHash>()).transpose()?;
    let former = match (head.and_then(|head| caller.view.former_lock(&head)), caller.view.lock_log()) {
        (Some(former), _) => former,
        (None, Some(log)) => {
            let genesis = log.bootstrap().as_bytes();
            caller.charge_for_response(genesis.len())?;
            return Ok(Json(BootstrapResponse::Genesis(Base64(genesis))).into_response());
        }
        (None, None) if head.is_none() => return Err(LockRefusal::NotEnabled.into()),
        // After a restore, a client can have entries that the cluster's copy of the same log lacks.
        (None, None) => caller.view.last_former_lock().ok_or(LockError::UnknownLog)?,
    };
    Ok(Json(BootstrapResponse::DisablementSecret(Base64(former.disablement.secret()))).into_response())
}

/// Returns the client's missing entries, and the hashes that it needs to find a common ancestor.
pub(super) async fn offer(caller: Caller) -> Result<Response, LockError> {
    let SyncOfferRequest { head, ancestors } = caller.parse()?;
    let hashes = std::iter::once(&head).chain(ancestors.iter().flatten()).map(|hash| hash.parse());
    let offer = caller.log()?.offer(hashes.collect::<Result<Vec<AumHash>, _>>()?);
    caller.charge_for_response(offer.missing.iter().map(|entry| entry.as_bytes().len()).sum())?;
    let response = SyncOfferResponse {
        head: offer.head.to_string(),
        ancestors: offer.ancestors.iter().map(ToString::to_string).collect(),
        entries: offer.missing.iter().map(|entry| Base64(entry.as_bytes())).collect(),
    };
    Ok(Json(response).into_response())
}

/// Appends entries to the log. Any node may send them, which repairs a log that was restored from an older backup.
pub(super) async fn send(caller: Caller) -> Result<Json<SyncSendResponse>, LockError> {
    let mut entries = caller.parse::<SyncSendRequest>()?.entries.unwrap_or_default();
    let (log, node) = (caller.log()?, caller.node.id);
    // After each change, every client sends back the entries since the last checkpoint. Don't verify them again.
    entries.retain(|entry| !log.contains(&AumHash(*blake2s_simd::blake2s(&entry.0).as_array())));
    if !entries.is_empty() {
        let verified = entries.into_iter().map(|entry| Aum::verify(&entry.0));
        let edit = caller.prepare(move || Ok(LockEdit::Append { node, entries: verified.collect::<Result<_, _>>()? }));
        caller.write(edit.await?).await?;
    }
    let head = caller.endpoints.cluster.view().lock_log().ok_or(LockRefusal::NotEnabled)?.head();
    Ok(Json(SyncSendResponse { head: head.to_string() }))
}
