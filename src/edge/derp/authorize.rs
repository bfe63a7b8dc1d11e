//! Decides which clients may use the relay: the nodes of the cluster's tailnets. (docs/contributing/protocol.md, "Other
//! unencrypted endpoints" and "Relay limits".)

use axum::Router;
use axum::body::to_bytes;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use futures::FutureExt;
use futures::future::BoxFuture;
use quorumscale_cluster::{Cluster, Unavailable};
#[allow(clippy::disallowed_types, reason = "the relay serves all tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{Node, State, Time};
use quorumscale_tailcfg::NodeKey;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until, timeout};

/// Decides whether the client with this key and address may use the relay.
pub type Authorizer = Arc<dyn Fn(NodeKey, IpAddr) -> BoxFuture<'static, bool> + Send + Sync>;

/// The timeout for querying the leader. A relay allows 10 s for a client's whole handshake, and an external relay waits
/// 5 s for `/verify`.
const QUERY_TIMEOUT: Duration = Duration::from_secs(4);
/// The minimum interval between queries to the leader. Anyone can connect with an unknown key, so concurrent lookups
/// share one query.
const QUERY_INTERVAL: Duration = Duration::from_millis(20);
/// The maximum size of a `/verify` request body.
const MAX_BODY: usize = 4096;

/// Admits every client, for `derp.server.verify_clients: false`.
pub fn admit_all() -> Authorizer {
    Arc::new(|_, _| futures::future::ready(true).boxed())
}

/// Admits the nodes that have access to the tailnet, by their current key.
///
/// An unknown key may have been registered on another replica a millisecond ago, so it is looked up again in a
/// linearizable view. Without a quorum, only the nodes in the local view are admitted.
pub fn verify_against(cluster: &Cluster) -> Authorizer {
    let (view, remote) = (cluster.clone(), cluster.clone());
    verify_with(
        move || view.view(),
        move || {
            let cluster = remote.clone();
            async move { cluster.linearizable().await }.boxed()
        },
    )
}

type ViewResult = Result<Arc<State>, Unavailable>;

/// Like [`verify_against`], but takes functions that return the local view and query the leader.
fn verify_with(
    view: impl Fn() -> Arc<State> + Send + Sync + 'static,
    query: impl Fn() -> BoxFuture<'static, ViewResult> + Send + Sync + 'static,
) -> Authorizer {
    let initial = QueryResult { number: 0, at: None, state: Err(Unavailable::Timeout(0)) };
    let leader = Arc::new(Leader { query, started: AtomicU64::new(0), latest: Mutex::new(initial) });
    Arc::new(move |key, _| {
        if is_client(&view(), &key) {
            return futures::future::ready(true).boxed();
        }
        let leader = leader.clone();
        async move { leader.is_admitted(&key).await }.boxed()
    })
}

struct Leader<F> {
    query: F,
    /// The number of queries started.
    started: AtomicU64,
    /// The latest result. The lock is held while the next query is in flight.
    latest: Mutex<QueryResult>,
}

struct QueryResult {
    /// The sequence number of the query.
    number: u64,
    at: Option<Instant>,
    state: ViewResult,
}

impl<F: Fn() -> BoxFuture<'static, ViewResult>> Leader<F> {
    async fn is_admitted(&self, key: &NodeKey) -> bool {
        match self.latest_view().await {
            Ok(state) => is_client(&state, key),
            Err(e) => {
                tracing::debug!("relay: failed to look up unknown key {key:?} on the leader: {e}");
                false
            }
        }
    }

    /// Returns a view that contains every write acknowledged before the call. Only one query is in flight at a time,
    /// and its result serves all calls made before it started.
    async fn latest_view(&self) -> ViewResult {
        let started_before = self.started.load(Ordering::SeqCst);
        let mut latest = self.latest.lock().await;
        if latest.number > started_before {
            return latest.state.clone();
        }
        if let Some(at) = latest.at {
            sleep_until(at + QUERY_INTERVAL).await;
        }
        let number = self.started.fetch_add(1, Ordering::SeqCst) + 1;
        let state = timeout(QUERY_TIMEOUT, (self.query)()).await;
        let state = state.unwrap_or(Err(Unavailable::Timeout(QUERY_TIMEOUT.as_secs())));
        *latest = QueryResult { number, at: Some(Instant::now()), state: state.clone() };
        state
    }
}

/// Returns the route `POST /verify`, which an external relay (`derper --verify-client-url`) calls
/// to check whether a client may use it. (docs/contributing/protocol.md, "Other unencrypted endpoints".)
pub fn verify_router(admit: Authorizer) -> Router {
    Router::new().route("/verify", post(move |request| verify(admit, request)))
}

#[derive(Deserialize)]
struct VerifyRequest {
    #[serde(rename = "NodePublic")]
    node_public: NodeKey,
    /// The client's address, as seen by the relay.
    #[serde(rename = "Source", default)]
    source: String,
}

#[derive(Serialize)]
struct VerifyResponse {
    #[serde(rename = "Allow")]
    allow: bool,
}

async fn verify(admit: Authorizer, request: Request) -> Response {
    let too_large = || (StatusCode::PAYLOAD_TOO_LARGE, format!("request body exceeds {MAX_BODY} bytes\n"));
    let Ok(body) = to_bytes(request.into_body(), MAX_BODY).await else {
        return too_large().into_response();
    };
    match serde_json::from_slice::<VerifyRequest>(&body) {
        Ok(parsed) => {
            let source = parsed.source.parse().unwrap_or(Ipv4Addr::UNSPECIFIED.into());
            let allow = admit(parsed.node_public, source).await;
            axum::Json(VerifyResponse { allow }).into_response()
        }
        Err(e) => (StatusCode::BAD_REQUEST, format!("invalid verification request: {e}\n")).into_response(),
    }
}

/// Returns true if the key belongs to a Tailscale client with access. Plain WireGuard peers don't use the relay.
pub(super) fn is_client(state: &State, key: &NodeKey) -> bool {
    let has_access = |state: &State, node: &Node| state.node_access(node, Time::cluster_now()).is_granted();
    state.locate_node(key).is_some_and(|(state, node)| node.wireguard.is_none() && has_access(state, node))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;
    use axum::http::Method;
    use tower::ServiceExt;

    use quorumscale_state::{Allocation, Command, Owner, Registration, SecretHash, Settings};
    use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey};
    use std::sync::atomic::AtomicUsize;

    /// Returns a cluster with one node, and the node's key.
    async fn cluster_with_a_node() -> (Cluster, NodeKey) {
        let cluster = Cluster::in_memory(Settings {
            prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: "tailnet.internal".into(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::from_secs(120),
        });
        let tags = ["tag:server".parse().unwrap()].into();
        let (prefix, hash) = ("0123456789ab".to_owned(), SecretHash::of("secret"));
        let create = Command::CreatePreAuthKey {
            prefix: prefix.clone(),
            hash,
            owner: Owner::Tags(tags),
            reusable: false,
            ephemeral: false,
            expiration: None,
            note: Default::default(),
            preapproved: false,
        };
        cluster.write(create).await.unwrap();
        let node_key = NodeKey([1; 32]);
        let registration = Registration {
            seed: 1,
            ..Registration::new(MachineKey([2; 32]), node_key, Hostinfo::default(), CapVer(130))
        };
        cluster.write(Command::RegisterWithKey { prefix, hash, registration }).await.unwrap();
        (cluster, node_key)
    }

    fn localhost() -> IpAddr {
        Ipv4Addr::LOCALHOST.into()
    }

    #[tokio::test]
    async fn only_tailnet_nodes_are_admitted() {
        let (cluster, node) = cluster_with_a_node().await;
        let admit = verify_against(&cluster);
        assert!(admit(node, localhost()).await);
        assert!(!admit(NodeKey([9; 32]), localhost()).await);
    }

    #[tokio::test]
    async fn node_registered_elsewhere_is_admitted() {
        let (elsewhere, node) = cluster_with_a_node().await;
        let here = Arc::new(State::default());
        let admit = verify_with(
            move || here.clone(),
            move || {
                let newest = elsewhere.view();
                async move { Ok(newest) }.boxed()
            },
        );
        assert!(admit(node, localhost()).await);
        assert!(!admit(NodeKey([9; 32]), localhost()).await);
    }

    #[tokio::test]
    async fn known_nodes_are_admitted_without_quorum() {
        let (here, node) = cluster_with_a_node().await;
        let admit = verify_with(move || here.view(), || async { Err(Unavailable::NoQuorum) }.boxed());
        assert!(admit(node, localhost()).await);
        assert!(!admit(NodeKey([9; 32]), localhost()).await);
    }

    #[tokio::test]
    async fn unknown_keys_share_leader_queries() {
        let queries = Arc::new(AtomicUsize::new(0));
        let counted = queries.clone();
        let admit = verify_with(
            || Arc::new(State::default()),
            move || {
                counted.fetch_add(1, Ordering::SeqCst);
                async {
                    tokio::task::yield_now().await;
                    Ok(Arc::new(State::default()))
                }
                .boxed()
            },
        );
        let flood = (0..200).map(|n| admit(NodeKey([n; 32]), localhost()));
        let admitted = futures::future::join_all(flood).await;
        assert!(admitted.iter().all(|admitted| !admitted));
        // The first call makes its own query, and a second query serves all the others.
        assert_eq!(queries.load(Ordering::SeqCst), 2);
    }

    const KNOWN: NodeKey = NodeKey([7; 32]);

    async fn send(method: Method, body: String) -> (StatusCode, String) {
        let admit: Authorizer = Arc::new(|key, _| futures::future::ready(key == KNOWN).boxed());
        let request = Request::builder().method(method).uri("/verify").body(Body::from(body)).unwrap();
        let response = verify_router(admit).oneshot(request).await.unwrap();
        let status = response.status();
        let body = to_bytes(response.into_body(), 10_000).await.unwrap();
        (status, String::from_utf8(body.to_vec()).unwrap())
    }

    #[tokio::test]
    async fn verify_allows_admitted_keys() {
        let body = |key: NodeKey| format!(r#"{{"NodePublic":"{key}","Source":"192.0.2.1"}}"#);
        assert_eq!(send(Method::POST, body(KNOWN)).await, (StatusCode::OK, r#"{"Allow":true}"#.into()));
        let other = body(NodeKey([8; 32]));
        assert_eq!(send(Method::POST, other).await, (StatusCode::OK, r#"{"Allow":false}"#.into()));
    }

    #[tokio::test]
    async fn verify_rejects_malformed_requests() {
        assert_eq!(send(Method::POST, "{".into()).await.0, StatusCode::BAD_REQUEST);
        assert_eq!(send(Method::POST, r#"{"NodePublic":"mkey:00"}"#.into()).await.0, StatusCode::BAD_REQUEST);
        assert_eq!(send(Method::POST, " ".repeat(MAX_BODY + 1)).await.0, StatusCode::PAYLOAD_TOO_LARGE);
        assert_eq!(send(Method::GET, String::new()).await.0, StatusCode::METHOD_NOT_ALLOWED);
    }
}
