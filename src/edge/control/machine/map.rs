//! `POST /machine/map`: a node reports its state and receives its network map
//! (docs/contributing/protocol.md, "Map request").

use super::ClientMachine;
use super::login_url::{self, ViaFormerUrl};
use super::lookup_limiter::{LookupLimiter, RetryLater};
use super::node_lookup::find;
use super::operations::stale_map;
use super::public_address::{Connected, PublicAddresses};
use super::register::bad_request;
use super::report_order::ReportOrder;
use super::stream_limiter::{StreamLimiter, StreamPermit};
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use axum::{Extension, extract::State};
use bytes::Bytes;
use futures::StreamExt;
use http::uri::Authority;
use http::{StatusCode, Uri, header};
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_netmap::{ClientActivity, ClientPath, Hub, StreamOptions};
use quorumscale_state::joining::stale_maps;
use quorumscale_state::tka::{AumHash, ParseError};
use quorumscale_state::{Endpoint, Node, NodeUpdate, Refused};
use quorumscale_tailcfg::{Hostinfo, MapRequest};
use std::convert::Infallible;
use std::sync::Arc;

/// The maximum length of a DNS name plus a port.
const MAX_HOST: usize = 253 + 6;

/// The state of the endpoint.
pub(super) struct MapHandler {
    pub cluster: Cluster,
    pub hub: Hub,
    pub server_url: quorumscale_util::live::Live<String>,
    pub streams: StreamLimiter,
    pub lookups: LookupLimiter,
    pub reports: ReportOrder,
    pub addresses: Arc<PublicAddresses>,
}

/// Handles a map request.
pub(super) async fn endpoint(
    State(maps): State<Arc<MapHandler>>,
    Extension(peer): Extension<ClientMachine>,
    Extension(activity): Extension<ClientActivity>,
    via: Option<Extension<ViaFormerUrl>>,
    path: Option<Extension<ClientPath>>,
    uri: Uri,
    body: Bytes,
) -> Response {
    let request = match MapRequest::parse(&body) {
        Ok(request) => request,
        Err(error) => {
            tracing::info!(machine = ?peer.machine_key, ip = %peer.ip, %error, "rejected map request");
            return bad_request(&error);
        }
    };
    let connection =
        ConnectionInfo { activity, host: host(&uri), via: via.map(|via| via.0), path: path.map(|path| path.0) };
    match maps.respond(&peer, request, connection).await {
        Ok(response) => response,
        Err(refusal) => {
            tracing::debug!(machine = ?peer.machine_key, ip = %peer.ip, error = %refusal, "rejected map request");
            refusal.into_response()
        }
    }
}

/// Details of the connection that carried a request.
struct ConnectionInfo<'a> {
    activity: ClientActivity,
    /// The host name that the client uses for this server.
    host: Option<&'a str>,
    via: Option<ViaFormerUrl>,
    path: Option<ClientPath>,
}

/// Returns the request's authority, unless it is too long to be a host name.
fn host(uri: &Uri) -> Option<&str> {
    uri.authority().map(Authority::as_str).filter(|host| host.len() <= MAX_HOST)
}

/// An error from handling a map request.
#[derive(Debug, thiserror::Error)]
enum MapError {
    /// The node key is unknown or belongs to another machine.
    #[error("node not found")]
    NotFound,
    #[error("too many open map streams for this machine (limit {max})", max = super::stream_limiter::MAX_STREAMS)]
    TooManyStreams,
    #[error("field TKAHead: {0}")]
    LockHead(#[from] ParseError),
    #[error(transparent)]
    RateLimited(#[from] RetryLater),
    #[error(transparent)]
    Write(#[from] WriteError),
}

impl IntoResponse for MapError {
    fn into_response(self) -> Response {
        let text = self.to_string();
        let status = match self {
            MapError::NotFound => StatusCode::NOT_FOUND,
            MapError::LockHead(_) => StatusCode::BAD_REQUEST,
            MapError::TooManyStreams => StatusCode::TOO_MANY_REQUESTS,
            MapError::RateLimited(RetryLater(seconds)) => {
                let retry_after = [(header::RETRY_AFTER, seconds.to_string())];
                return (StatusCode::TOO_MANY_REQUESTS, retry_after, text).into_response();
            }
            MapError::Write(WriteError::Refused(
                Refused::NodeNotFound | Refused::NodeKeyUnknown | Refused::MachineMismatch,
            )) => StatusCode::NOT_FOUND,
            // As with registrations, omit `Retry-After`: another replica may be able to serve the client right away.
            MapError::Write(WriteError::Unavailable(_)) => StatusCode::SERVICE_UNAVAILABLE,
            MapError::Write(WriteError::Refused(refused)) if refused.is_temporary() => StatusCode::SERVICE_UNAVAILABLE,
            MapError::Write(WriteError::Refused(_)) => StatusCode::BAD_REQUEST,
        };
        (status, text).into_response()
    }
}

impl MapHandler {
    async fn respond(
        &self,
        peer: &ClientMachine,
        request: MapRequest,
        connection: ConnectionInfo<'_>,
    ) -> Result<Response, MapError> {
        let lock_head = request.tka_head.as_deref().map(str::parse::<AumHash>).transpose()?;
        let is_ours = |node: &Node| node.machine_key == peer.machine_key;
        if !self.cluster.view().node_by_key(&request.node_key).is_some_and(|node| is_ours(node)) {
            self.lookups.record(peer)?;
        }
        let (view, node) =
            find(&self.cluster, &request.node_key, |_, node| is_ours(node)).await.map_err(WriteError::from)?;
        let stale = stale_maps::of_client(&view, &peer.machine_key, &request.node_key).map(|stale| stale.node);
        let is_restored = quorumscale_state::restoration::latest(&view).is_some();
        let is_stranded = node.is_none() && request.stream && (stale.is_some() || is_restored);
        drop(view);
        if is_stranded {
            let permit = self.streams.enter(peer.machine_key).ok_or(MapError::TooManyStreams)?;
            return Ok(Box::pin(super::stranded::respond(self, peer, request, stale, permit)).await);
        }
        // A node without access still gets a map, from which its client learns to log in or to wait for approval.
        let node = node.filter(|node| is_ours(node)).ok_or(MapError::NotFound)?;
        let connected = self.addresses.connect(node.id, peer.ip).await?;
        super::ip_forwarding::report(&self.cluster, &node, &request).await;
        let options = StreamOptions {
            cap_ver: request.version,
            zstd: request.zstd,
            keep_alive: request.keep_alive,
            omit_peers: request.omit_peers,
            path: connection.path,
        };
        if request.stream {
            let permit = self.streams.enter(peer.machine_key).ok_or(MapError::TooManyStreams)?;
            stale_map::confirm(&self.cluster, node.id).await;
            let guard = self.reports.lock(node.id).await;
            let node = self.cluster.view().node(node.id).cloned().ok_or(MapError::NotFound)?;
            if let Some(host) = connection.host.filter(|_| self.cluster.view().former_urls().next().is_some()) {
                Box::pin(login_url::record(&self.cluster, &self.server_url.get(), &node, host, connection.via)).await;
            }
            let sent = update(&node, request);
            let update = if guard.may_be_stale() { without_stale_fields(&node, sent) } else { sent };
            let response = self.stream(update, options, connection, (permit, connected)).await?;
            self.hub.report_lock_head(node.id, lock_head);
            return Ok(response);
        }
        let (lite, read_only) = (request.omit_peers && !request.read_only, request.read_only);
        // A node that has received a map can no longer retry its login, so its first request is recorded even if it is
        // read-only.
        if !read_only || self.cluster.view().login_retry_deadline(node.id).is_some() {
            let mut guard = self.reports.lock(node.id).await;
            if lite {
                self.hub.report_lock_head(node.id, lock_head);
            }
            self.hub.update(update(&node, request)).await?;
            if !read_only {
                guard.record_update();
            }
        }
        if lite {
            return Ok(StatusCode::OK.into_response());
        }
        let map = self.hub.snapshot(node.id, options).ok_or(MapError::NotFound)?;
        Ok(map.into_response())
    }

    /// Opens a map stream. Dropping the response body closes the stream in the hub.
    async fn stream(
        &self,
        update: NodeUpdate,
        options: StreamOptions,
        connection: ConnectionInfo<'_>,
        guards: (StreamPermit, Connected),
    ) -> Result<Response, MapError> {
        let on_message = stale_map::watch(self.cluster.clone(), update.node, connection.activity.clone());
        let frames = self.hub.open(update, options, connection.activity, connection.host).await?;
        let frames = frames.map(move |frame| {
            let _held = &guards;
            on_message();
            Ok::<Bytes, Infallible>(frame)
        });
        Ok(Body::from_stream(frames).into_response())
    }
}

/// Converts a request to a node update. Fields that are `None` keep their stored values.
fn update(node: &Node, request: MapRequest) -> NodeUpdate {
    let endpoints: Vec<_> = request.endpoints.iter().map(|&(addr, kind)| Endpoint { addr, kind }).collect();
    let mut update = NodeUpdate {
        node: node.id,
        node_key: request.node_key,
        cap_ver: request.version,
        disco_key: request.disco_key,
        // A client may open a stream before it has discovered endpoints. Only in a lite update does an empty list clear
        // them.
        endpoints: Some(endpoints).filter(|endpoints| !request.stream || !endpoints.is_empty()),
        hostinfo: request.hostinfo.map(|hostinfo| complete(node, hostinfo)),
    };
    if request.read_only {
        update = NodeUpdate { disco_key: None, endpoints: None, hostinfo: None, ..update };
    }
    update
}

/// Drops the parts of a stream request that recent lite updates may have superseded. A new disco key means that the
/// client restarted, in which case the request is newer and is kept whole.
fn without_stale_fields(node: &Node, sent: NodeUpdate) -> NodeUpdate {
    let is_restarted = sent.disco_key.is_some_and(|key| !key.is_zero() && node.disco_key.is_some_and(|old| old != key));
    if is_restarted {
        return sent;
    }
    let stored = &node.hostinfo;
    let missing = |sent: Hostinfo| Hostinfo {
        net_info: stored.net_info.clone().or(sent.net_info),
        preferred_derp: stored.preferred_derp.or(sent.preferred_derp),
        ..stored.clone()
    };
    NodeUpdate {
        endpoints: sent.endpoints.filter(|_| node.endpoints.is_empty()),
        hostinfo: sent.hostinfo.map(missing).filter(|complete| complete != stored),
        ..sent
    }
}

/// Merges a partial `Hostinfo` into the stored one. Tailscale's Rust client sends only `NetInfo` in some updates, which
/// must not erase the host name and other fields.
fn complete(node: &Node, sent: Hostinfo) -> Hostinfo {
    if !sent.hostname.is_empty() {
        return sent;
    }
    Hostinfo { net_info: sent.net_info, preferred_derp: sent.preferred_derp, ..node.hostinfo.clone() }
}
