//! Keeps a restored or recovered cluster from acting on other systems until it is confirmed as production.
//!
//! There is one gate for the process, and every [`HttpClient`](crate::http_client::HttpClient) and
//! [`Outbound`](super::Outbound) checks it for each connection. A new feature is therefore held back by default. The
//! CLI installs no gate, so it can read the backup that it restores.
//!
//! | Exempt | Reason |
//! |---|---|
//! | Logins through an identity provider, and its keys and those of federated issuers | A person or a workload has asked this cluster for access, and no existing token is spent |
//! | Requests and health checks to applications' targets | They only reach nodes that have joined this cluster's tailnet |
//! | Relay maps | They are only read, and clients need them |
//! | Connections to the cluster's replicas, and probes of its own address | They don't use these clients |

use crate::live::Live;
use std::sync::OnceLock;

static IS_OPEN: OnceLock<Live<bool>> = OnceLock::new();

/// The gate refused an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("held back, because this cluster is not confirmed as production: \"quorumscale cluster status\" shows why")]
pub struct HeldBack;

/// Makes `is_open` control the gate. Only the first call has an effect.
pub fn install(is_open: Live<bool>) {
    _ = IS_OPEN.set(is_open);
}

/// Returns an error while the gate is closed. Call this before an action that doesn't open a connection, such as
/// running a hook.
pub fn check() -> Result<(), HeldBack> {
    if IS_OPEN.get().is_none_or(Live::get) { Ok(()) } else { Err(HeldBack) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http_client::{HttpClient, RequestError, RequestLimits};
    use crate::outbound::Outbound;
    use std::cell::Cell;
    use std::time::Duration;

    thread_local! {
        /// Leaves the gate open for the other tests in the process.
        static IS_CLOSED: Cell<bool> = const { Cell::new(false) };
    }

    #[tokio::test]
    async fn closed_gate_stops_every_client_that_is_not_exempt() {
        install(Live::new(|| !IS_CLOSED.get()));
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let address = listener.local_addr().unwrap();
        let (url, limits) = (format!("http://{address}"), RequestLimits { time: Duration::from_millis(500), body: 0 });
        let outbound = Outbound::for_operators();

        IS_CLOSED.set(true);
        for client in [HttpClient::new(limits), outbound.client(limits)] {
            assert!(matches!(client.get(&url).await, Err(RequestError::HeldBack(_))));
        }
        assert!(matches!(outbound.connect("127.0.0.1", address.port()).await, Err(RequestError::HeldBack(_))));
        assert!(listener.accept().is_err());

        let exempt = outbound.client(limits).without_proxy().exempt_from_gate();
        assert!(matches!(exempt.get(&url).await, Err(RequestError::Timeout(_))));
        assert!(listener.accept().is_ok());

        IS_CLOSED.set(false);
        assert!(outbound.connect("127.0.0.1", address.port()).await.is_ok());
    }
}
