//! `/ts2021`: upgrades an HTTP/1.1 connection to Noise (docs/contributing/protocol.md, "Upgrade").

use super::Shared;
use super::client_ip::client_ip;
use super::connection::{self, Arrival, ClientMachine, Permits};
use super::cork::Cork;
use super::noise::{Accepted, HandshakeError, NoiseStream};
use axum::extract::ws::{Message, WebSocket};
use axum::extract::{FromRequestParts, Query, Request, State, WebSocketUpgrade};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use bytes::Bytes;
use futures::{SinkExt, StreamExt};
use http::{HeaderMap, HeaderValue, StatusCode, header};
use hyper_util::rt::TokioIo;
use quorumscale_cluster::Unavailable;
use quorumscale_util::boxed;
use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;
use tokio_util::io::{CopyToBytes, SinkWriter, StreamReader};

/// The protocol name, used in the `Upgrade` header and as the WebSocket subprotocol.
const PROTOCOL: &str = "tailscale-control-protocol";
/// The header, or WebSocket query parameter, that holds the base64-encoded initiation frame.
const HANDSHAKE: &str = "X-Tailscale-Handshake";
/// The maximum length of an encoded initiation. A valid one has 136 characters.
const MAX_HANDSHAKE: usize = 1024;
const INITIATION_SIZE: usize = 101;
/// The timeout for completing the upgrade or sending a handshake error.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum size of a WebSocket message, enough for several Noise frames.
const MAX_WEBSOCKET_MESSAGE: usize = 64 * 1024;
/// The `Retry-After` value of 503 responses, in seconds.
const RETRY_AFTER: &str = "5";

/// Handles an upgrade request and spawns a task that serves the connection.
pub(super) async fn ts2021(State(shared): State<Arc<Shared>>, request: Request) -> Response {
    match admit(&shared, request).await {
        Ok(response) => response,
        Err(refusal) => {
            metrics::counter!("quorumscale_noise_refused_total").increment(1);
            refusal.into_response()
        }
    }
}

/// The reason that an upgrade was rejected.
#[derive(Debug, thiserror::Error)]
enum UpgradeError {
    #[error("{0}")]
    Unavailable(Unavailable),
    #[error("the cluster is not initialized yet: try again in a moment")]
    NotSetUp,
    /// New sessions would be mistaken for sessions from the replica's previous run.
    #[error("this replica has just started and is not ready yet: use another replica, or try again in a moment")]
    Starting,
    #[error("this replica has reached its connection limit: use another replica")]
    Full,
    #[error("missing next protocol: a reverse proxy must use HTTP/1.1 and forward the Upgrade and Connection headers")]
    NoProtocol,
    #[error("unknown next protocol: expected {PROTOCOL}")]
    UnknownProtocol,
    #[error("missing {HANDSHAKE}")]
    NoHandshake,
    #[error("invalid {HANDSHAKE}: expected a base64-encoded handshake frame")]
    BadHandshake,
    #[error("{0}")]
    WebSocket(String),
}

impl IntoResponse for UpgradeError {
    fn into_response(self) -> Response {
        let text = self.to_string();
        match self {
            UpgradeError::Unavailable(_) | UpgradeError::NotSetUp | UpgradeError::Starting | UpgradeError::Full => {
                (StatusCode::SERVICE_UNAVAILABLE, [(header::RETRY_AFTER, RETRY_AFTER)], text).into_response()
            }
            _ => (StatusCode::BAD_REQUEST, text).into_response(),
        }
    }
}

/// A handshake whose response or error has not been sent yet.
struct PendingUpgrade {
    shared: Arc<Shared>,
    result: Result<Accepted, HandshakeError>,
    ip: IpAddr,
    arrival: Arrival,
    permits: Permits,
}

/// Checks that this replica can serve clients. A client with a dial plan uses the first address that completes an
/// upgrade, so rejecting the upgrade makes it fail over to a healthy replica.
fn check_available(shared: &Shared) -> Result<(), UpgradeError> {
    if shared.cluster.is_removed() {
        return Err(UpgradeError::Unavailable(Unavailable::Removed(shared.cluster.id())));
    }
    if shared.cluster.is_behind() {
        return Err(UpgradeError::Unavailable(Unavailable::Behind(shared.cluster.id())));
    }
    if !*shared.quorum.borrow() {
        return Err(UpgradeError::Unavailable(Unavailable::NoQuorum));
    }
    if shared.stop.is_cancelled() || shared.cluster.leaving().is_cancelled() {
        return Err(UpgradeError::Unavailable(Unavailable::Stopping));
    }
    if !shared.cluster.knows_this_run() {
        return Err(UpgradeError::Starting);
    }
    Ok(())
}

async fn admit(shared: &Arc<Shared>, mut request: Request) -> Result<Response, UpgradeError> {
    check_available(shared)?;
    let key = shared.cluster.noise_key().ok_or(UpgradeError::NotSetUp)?;
    // A scanner or a browser sends no handshake.
    if !request.headers().contains_key(header::UPGRADE)
        && initiation_in_header(request.headers()).is_ok_and(|it| it.len() == INITIATION_SIZE)
    {
        shared.dropped_upgrades.record(&shared.cluster, client_ip(request.extensions()));
    }
    let protocol =
        request.headers().get(header::UPGRADE).ok_or(UpgradeError::NoProtocol)?.as_bytes().to_ascii_lowercase();
    let web_socket = match protocol.as_slice() {
        b"websocket" => true,
        name if name == PROTOCOL.as_bytes() => false,
        _ => return Err(UpgradeError::UnknownProtocol),
    };
    let initiation = if web_socket { initiation_in_query(&request)? } else { initiation_in_header(request.headers())? };
    let ip = client_ip(request.extensions());
    let result = shared.admission.respond(&key, &initiation, ip).await;
    let (handshake, eviction) = shared.admission.acquire(&shared.cluster, ip, &result).await;
    // Check again, since the request may have been queued for a while.
    check_available(shared)?;
    let connection = shared.connections.clone().try_acquire_owned().map_err(|_| UpgradeError::Full)?;
    let admitted = PendingUpgrade {
        shared: shared.clone(),
        arrival: Arrival::of(shared, &request),
        result,
        ip,
        permits: Permits { handshake, eviction, connection },
    };
    if web_socket {
        return upgrade_web_socket(admitted, request).await;
    }
    let upgraded = hyper::upgrade::on(&mut request);
    // Send the upgrade response and the handshake response in one write.
    let cork = request.extensions().get::<Cork>().cloned().unwrap_or_default();
    cork.engage();
    boxed::spawn(async move {
        let upgraded = timeout(HANDSHAKE_TIMEOUT, upgraded).await;
        cork.release();
        match upgraded {
            // `io` still holds any bytes that the client sent after its request.
            Ok(Ok(io)) => admitted.serve(TokioIo::new(io), &connection::EARLY_PAYLOAD).await,
            Ok(Err(error)) => tracing::debug!(%error, "Noise upgrade failed"),
            Err(_) => tracing::debug!("Noise upgrade timed out"),
        }
    });
    let headers = [(header::UPGRADE, PROTOCOL), (header::CONNECTION, "upgrade")];
    Ok((StatusCode::SWITCHING_PROTOCOLS, headers).into_response())
}

fn initiation_in_header(headers: &HeaderMap) -> Result<Vec<u8>, UpgradeError> {
    decode(headers.get(HANDSHAKE).map(HeaderValue::as_bytes))
}

fn initiation_in_query(request: &Request) -> Result<Vec<u8>, UpgradeError> {
    let Query(query) =
        Query::<HashMap<String, String>>::try_from_uri(request.uri()).map_err(|_| UpgradeError::NoHandshake)?;
    decode(query.get(HANDSHAKE).map(String::as_bytes))
}

fn decode(text: Option<&[u8]>) -> Result<Vec<u8>, UpgradeError> {
    let text = text.filter(|text| !text.is_empty()).ok_or(UpgradeError::NoHandshake)?;
    if text.len() > MAX_HANDSHAKE {
        return Err(UpgradeError::BadHandshake);
    }
    base64::engine::general_purpose::STANDARD.decode(text).map_err(|_| UpgradeError::BadHandshake)
}

async fn upgrade_web_socket(admitted: PendingUpgrade, request: Request) -> Result<Response, UpgradeError> {
    let (mut parts, _) = request.into_parts();
    let upgrade = WebSocketUpgrade::from_request_parts(&mut parts, &()).await;
    let upgrade = upgrade.map_err(|rejection| UpgradeError::WebSocket(rejection.body_text()))?;
    let upgrade =
        upgrade.protocols([PROTOCOL]).max_message_size(MAX_WEBSOCKET_MESSAGE).max_frame_size(MAX_WEBSOCKET_MESSAGE);
    if upgrade.selected_protocol().is_none() {
        return Err(UpgradeError::WebSocket(format!("the WebSocket subprotocol {PROTOCOL} is required")));
    }
    // Like the Go server, send no early payload over WebSockets.
    Ok(upgrade.on_upgrade(|socket| async move { admitted.serve(byte_stream(socket), &[]).await }))
}

/// Adapts a WebSocket's binary messages to a byte stream, ignoring message boundaries.
fn byte_stream(socket: WebSocket) -> impl AsyncRead + AsyncWrite + Unpin + Send + 'static {
    let (sink, stream) = socket.split();
    let binary = stream.filter_map(async |message| match message {
        Ok(Message::Binary(bytes)) => Some(Ok(bytes)),
        Ok(_) => None,
        Err(error) => Some(Err(io::Error::other(error))),
    });
    let sink =
        sink.sink_map_err(io::Error::other).with(async |bytes: Bytes| Ok::<_, io::Error>(Message::Binary(bytes)));
    tokio::io::join(StreamReader::new(Box::pin(binary)), SinkWriter::new(CopyToBytes::new(Box::pin(sink))))
}

impl PendingUpgrade {
    /// Sends the handshake response and starts serving the connection, or sends the error. `first` is sent before
    /// HTTP/2.
    async fn serve(self, mut io: impl AsyncRead + AsyncWrite + Unpin + Send + 'static, first: &[u8]) {
        let accepted = match self.result {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::info!(ip = %self.ip, %error, "rejected Noise handshake");
                metrics::counter!("quorumscale_noise_refused_total").increment(1);
                let send_error = async {
                    io.write_all(&error.frame()).await?;
                    io.shutdown().await
                };
                let _ = timeout(HANDSHAKE_TIMEOUT, send_error).await;
                return;
            }
        };
        let stream = NoiseStream::new(io, &accepted.keys, &accepted.response);
        let peer = ClientMachine { machine_key: accepted.machine_key, version: accepted.version, ip: self.ip };
        connection::spawn(self.shared, stream, first, peer, self.arrival, self.permits);
    }
}
