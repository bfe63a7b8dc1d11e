//! Copies a WebSocket's bytes after the target has accepted it.

use crate::backend::Connection;
use crate::leases::OpenRequest;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use quorumscale_util::boxed;
use std::sync::Arc;
use tokio::io::{AsyncWriteExt, copy, split};

/// Joins both sides until one closes, the visitor loses access, or the target is retired.
pub fn spawn(visitor: OnUpgrade, target: OnUpgrade, request: Arc<OpenRequest>, connection: Connection) {
    let retired = connection.backend.retired.child_token();
    boxed::spawn(async move {
        tokio::select! {
            () = join(visitor, target) => {}
            () = request.0.close.cancelled() => {}
            () = retired.cancelled() => {}
        }
        // The connection has to last until it has handed over its socket.
        drop(connection);
    });
}

async fn join(visitor: OnUpgrade, target: OnUpgrade) {
    let Ok((visitor, target)) = futures::future::try_join(visitor, target).await else { return };
    let (mut from_visitor, mut to_visitor) = split(TokioIo::new(visitor));
    let (mut from_target, mut to_target) = split(TokioIo::new(target));
    // `tailscaled` closes both directions when either ends, so there is nothing to wait for after the first.
    tokio::select! {
        _ = copy(&mut from_visitor, &mut to_target) => {}
        _ = copy(&mut from_target, &mut to_visitor) => {}
    }
    let _ = to_visitor.shutdown().await;
}
