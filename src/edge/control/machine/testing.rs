//! Helpers for testing the `/machine` endpoints without a Noise connection.

use super::lookup_limiter::LookupLimiter;
use super::{ClientMachine, LoginWaiters, Registrar, SshSessions, certificates, registrations, ssh_actions};
use axum::Router;
use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http::{HeaderMap, Request, StatusCode};
use http_body_util::BodyExt;
use quorumscale_cluster::Cluster;
use quorumscale_dns::Certificates;
use quorumscale_limits::{FailureLimiter, Limits};
use quorumscale_netmap::ClientActivity;
use quorumscale_state::{Command, Expiry, NodeId, UserAccess, UserId};
use quorumscale_tailcfg::{CapVer, MachineKey};
use quorumscale_util::live::Live;
use serde_json::Value;
use std::time::Duration;
use tower::ServiceExt;

/// Returns a router for the registration, SSH, certificate and stateless endpoints.
pub fn machine_router(cluster: &Cluster, server_url: &str, time_limit: Duration) -> Router {
    limited_router(cluster, server_url, time_limit, Limits::default())
}

/// Returns the same router with custom limits.
pub fn limited_router(cluster: &Cluster, server_url: &str, time_limit: Duration, limits: Limits) -> Router {
    let server_url: Live<String> = server_url.trim_end_matches('/').into();
    let logins = LoginWaiters::spawn(cluster);
    let sessions = SshSessions {
        cluster: cluster.clone(),
        policies: Default::default(),
        server_url: server_url.clone(),
        logins: logins.clone(),
        by_provider: false.into(),
        lookups: LookupLimiter::new(cluster, limits, "SSH sessions"),
        time_limit,
    };
    let registrar = Registrar {
        cluster: cluster.clone(),
        policies: Default::default(),
        server_url,
        logins,
        limits,
        failed_keys: FailureLimiter::new(limits.failed_keys_per_minute),
        lookups: LookupLimiter::new(cluster, limits, "registrations"),
        renewals: FailureLimiter::new(super::operations::register::RENEWALS_PER_MINUTE),
        order: Default::default(),
        notified: Default::default(),
        tailnet_lock: super::tka::LockRegistrar::new(cluster),
        time_limit,
    };
    let routes = registrations(registrar)
        .merge(ssh_actions(sessions))
        .merge(certificates(
            cluster,
            Default::default(),
            Certificates::NameServer.into(),
            Default::default(),
            Default::default(),
            limits,
        ))
        .merge(super::stateless_routes())
        .layer(axum::middleware::map_response_with_state(cluster.clone(), super::error_text::prepare));
    super::declared_audit::checked(routes, cluster)
}

/// A fully buffered response.
#[derive(Debug)]
pub struct TestResponse {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub bytes: Bytes,
    pub text: String,
}

impl TestResponse {
    pub fn json(&self) -> Value {
        assert_eq!(self.status, StatusCode::OK, "{}", self.text);
        serde_json::from_str(&self.text).unwrap()
    }
}

/// Posts `body` as `machine`, and returns the response without reading its body.
pub async fn request(router: &Router, machine: MachineKey, path: &str, body: impl Into<Body>) -> Response {
    let mut request = Request::post(path).body(body.into()).unwrap();
    let ip = [192, 0, 2, machine.0[0]].into();
    request.extensions_mut().insert(ClientMachine { machine_key: machine, version: CapVer(142), ip });
    request.extensions_mut().insert(ClientActivity::default());
    router.clone().oneshot(request).await.unwrap()
}

/// Gets `path` as `machine`.
pub async fn get(router: &Router, machine: MachineKey, path: &str) -> TestResponse {
    get_with_body(router, machine, path, String::new()).await
}

/// Sends a GET request that has a body, as clients do for tailnet lock.
pub async fn get_with_body(router: &Router, machine: MachineKey, path: &str, body: String) -> TestResponse {
    let mut request = Request::get(path).body(Body::from(body)).unwrap();
    let ip = [192, 0, 2, machine.0[0]].into();
    request.extensions_mut().insert(ClientMachine { machine_key: machine, version: CapVer(142), ip });
    request.extensions_mut().insert(ClientActivity::default());
    read_response(router.clone().oneshot(request).await.unwrap()).await
}

/// Posts `body` as `machine`, and reads the whole response.
pub async fn post(router: &Router, machine: MachineKey, path: &str, body: impl Into<Body>) -> TestResponse {
    read_response(request(router, machine, path, body).await).await
}

async fn read_response(response: Response) -> TestResponse {
    let (status, headers) = (response.status(), response.headers().clone());
    let bytes = response.into_body().collect().await.unwrap().to_bytes();
    let text = String::from_utf8_lossy(&bytes).into_owned();
    TestResponse { status, headers, bytes, text }
}

/// Returns the command with which the identity provider disables or enables a user.
pub fn set_disabled(user: UserId, disabled: bool) -> Command {
    Command::SetUserAccess {
        user,
        access: UserAccess { disabled, ..Default::default() },
        token: None,
        used_token: None,
    }
}

/// Returns one command for each way in which a user's node can lose its access.
pub fn revocations(id: NodeId, user: UserId) -> [Command; 3] {
    [
        Command::SetNodeExpiry { id, expiry: Expiry::Now },
        Command::SetNodeApproval { id, approved: false },
        set_disabled(user, true),
    ]
}
