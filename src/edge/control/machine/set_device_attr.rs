//! `PATCH /machine/set-device-attr`: a node changes its own custom posture attributes (docs/contributing/protocol.md,
//! "Endpoint list").

use super::ClientMachine;
use super::lookup_limiter::{LookupLimiter, RetryLater};
use super::operations::attributes::{AttributeSetter, REQUESTS_PER_MINUTE, SetAttributesError};
use axum::extract::{DefaultBodyLimit, State};
use axum::response::{IntoResponse, Response};
use axum::routing::patch;
use axum::{Extension, Router};
use bytes::Bytes;
use http::{StatusCode, header};
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_limits::{FailureLimiter, Limits};
use quorumscale_policy::{AttributeDenied, CompiledPolicies};
use quorumscale_state::Refused;
use std::sync::Arc;

/// The maximum size of a request in bytes. It fits the longest names and values of all attributes of a node.
const MAX_REQUEST: usize = 32 << 10;

/// Returns a router for the endpoint.
pub(super) fn router(cluster: &Cluster, policies: Arc<CompiledPolicies>, limits: Limits) -> Router {
    let setter = AttributeSetter {
        cluster: cluster.clone(),
        policies,
        lookups: LookupLimiter::new(cluster, limits, "posture attributes"),
        requests: FailureLimiter::new(REQUESTS_PER_MINUTE),
    };
    Router::new()
        .route("/machine/set-device-attr", patch(endpoint))
        .layer(DefaultBodyLimit::max(MAX_REQUEST))
        .with_state(Arc::new(setter))
}

async fn endpoint(
    State(setter): State<Arc<AttributeSetter>>,
    Extension(peer): Extension<ClientMachine>,
    body: Bytes,
) -> Result<(), SetAttributesError> {
    setter.lookups.record(&peer)?;
    setter.requests.try_spend(peer.machine_key).map_err(|wait| {
        quorumscale_util::work::count_refusal("posture attributes");
        SetAttributesError::TooFrequent(wait.as_secs() + 1)
    })?;
    let set = setter.set(&peer, serde_json::from_slice(&body)?).await;
    set.inspect_err(|error| {
        tracing::info!(machine = ?peer.machine_key, ip = %peer.ip, %error, "rejected posture attributes");
    })
}

impl IntoResponse for SetAttributesError {
    fn into_response(self) -> Response {
        let text = self.to_string();
        let status = match self {
            Self::Invalid(_) | Self::Denied(AttributeDenied::WrongType { .. }) => StatusCode::BAD_REQUEST,
            Self::NoAccess(_) | Self::Denied(AttributeDenied::NotByNode(_)) => StatusCode::FORBIDDEN,
            Self::NodeNotFound => StatusCode::NOT_FOUND,
            Self::TooFrequent(seconds) | Self::TooManyLookups(RetryLater(seconds)) => {
                let retry_after = [(header::RETRY_AFTER, seconds.to_string())];
                return (StatusCode::TOO_MANY_REQUESTS, retry_after, text).into_response();
            }
            Self::Write(WriteError::Refused(refused)) => match refused {
                Refused::NodeNotFound | Refused::NodeKeyUnknown => StatusCode::NOT_FOUND,
                Refused::CredentialRevoked => StatusCode::FORBIDDEN,
                Refused::Conflict(_) => StatusCode::CONFLICT,
                _ => StatusCode::SERVICE_UNAVAILABLE,
            },
            Self::Unavailable(_) | Self::Write(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        (status, text).into_response()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::cluster;
    use axum::body::Body;
    use quorumscale_state::{Command, Owner, PostureValue};
    use quorumscale_state::{Expiry, NodeId, Registration, SecretHash};
    use quorumscale_tailcfg::{CapVer, Hostinfo};
    use quorumscale_tailcfg::{MachineKey, NodeKey};
    use serde_json::{Value, json};
    use tower::ServiceExt;

    /// Returns a cluster with the tagged nodes 1 and 2, whose keys repeat their IDs.
    async fn world() -> (Cluster, Router) {
        let (cluster, prefix, hash) = (cluster(), "0123456789ab".to_owned(), SecretHash::of("secret"));
        let key = Command::CreatePreAuthKey {
            prefix: prefix.clone(),
            hash,
            owner: Owner::Tags(["tag:web".parse().unwrap()].into()),
            reusable: true,
            ephemeral: false,
            expiration: None,
            note: Default::default(),
            preapproved: false,
        };
        cluster.write(key).await.unwrap();
        for n in [1, 2] {
            let registration =
                Registration::new(MachineKey([n; 32]), NodeKey([n; 32]), Hostinfo::default(), CapVer(142));
            cluster.write(Command::RegisterWithKey { prefix: prefix.clone(), hash, registration }).await.unwrap();
        }
        let text = r#"{"attrConfig": {"custom:a": {"type": "number", "allowSetByNode": true}}}"#.into();
        cluster
            .write(Command::PutPolicy { text, author: String::new(), expected_version: None, restores: None })
            .await
            .unwrap();
        let router =
            crate::machine::declared_audit::checked(router(&cluster, Arc::default(), Limits::default()), &cluster);
        (cluster, router)
    }

    async fn send(router: &Router, machine: u8, node: u8, update: Value) -> u16 {
        let body = json!({"Version": 142, "NodeKey": NodeKey([node; 32]), "Update": update}).to_string();
        let peer =
            ClientMachine { machine_key: MachineKey([machine; 32]), version: CapVer(142), ip: [192, 0, 2, 1].into() };
        let request = http::Request::patch("/machine/set-device-attr").extension(peer).body(Body::from(body));
        router.clone().oneshot(request.unwrap()).await.unwrap().status().as_u16()
    }

    #[tokio::test]
    async fn node_sets_only_its_allowed_attributes() {
        let (cluster, router) = world().await;
        let value = || cluster.view().posture_attribute(NodeId(1), "custom:a").map(|stored| stored.value.clone());
        assert_eq!(send(&router, 1, 1, json!({"custom:a": 7})).await, 200);
        let index = cluster.view().index();
        for (machine, update, status) in [
            (1, json!({"custom:a": 7}), 200),
            (1, Value::Null, 200),
            (1, json!({"custom:a": 8, "custom:b": 1}), 403),
            (1, json!({"custom:b": null}), 403),
            (1, json!({"custom:a": "8"}), 400),
            (1, json!({"node:os": "macos"}), 400),
            (2, json!({"custom:a": 8}), 404),
            (3, json!({"custom:a": 8}), 404),
        ] {
            assert_eq!(send(&router, machine, 1, update.clone()).await, status, "{machine}: {update}");
        }
        assert_eq!((cluster.view().index(), value()), (index, Some(PostureValue::Number(7))));
        assert_eq!((send(&router, 1, 1, json!({"custom:a": null})).await, value()), (200, None));

        cluster.write(Command::SetNodeExpiry { id: NodeId(1), expiry: Expiry::Now }).await.unwrap();
        assert_eq!(send(&router, 1, 1, json!({"custom:a": 7})).await, 403);
        cluster.set_quorum(false);
        assert_eq!(send(&router, 2, 2, json!({"custom:a": 7})).await, 503);
    }

    #[tokio::test]
    async fn rate_limit_is_per_machine() {
        let (_cluster, router) = world().await;
        let mut accepted = 0;
        while accepted < 2 * REQUESTS_PER_MINUTE && send(&router, 1, 1, json!({"custom:a": accepted})).await == 200 {
            accepted += 1;
        }
        assert!((REQUESTS_PER_MINUTE..2 * REQUESTS_PER_MINUTE).contains(&accepted), "{accepted}");
        assert_eq!(send(&router, 2, 2, json!({"custom:a": 1})).await, 200);
    }
}
