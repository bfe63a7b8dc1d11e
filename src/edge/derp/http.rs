//! The relay's HTTP routes: the upgrade, and the probes that clients use to measure latency and test connectivity.
//! (docs/contributing/protocol.md, "Other unencrypted endpoints" and "Relay upgrade".)

use super::fast_start::ResponseSuppressor;
use super::frame;
use super::relay::{HandshakePermit, Relay};
use super::session;
use axum::body::Body;
use axum::extract::ws::{Message, WebSocket, WebSocketUpgrade};
use axum::extract::{ConnectInfo, Query, Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get};
use axum::{Json, Router};
use bytes::Bytes;
use futures::{SinkExt, StreamExt, future};
use hyper_util::rt::TokioIo;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use tokio_util::io::{CopyToBytes, SinkWriter, StreamReader};

const UPGRADE_HEADERS: [(&str, &str); 2] = [("upgrade", "DERP"), ("connection", "Upgrade")];
const MAX_CHALLENGE: usize = 64;
/// The size limit of a WebSocket message. A client sends each frame as one message.
const MAX_MESSAGE: usize = frame::HEADER_LEN + frame::KEY_LEN + frame::MAX_PACKET;

/// Returns the routes `/derp`, `/derp/probe`, `/derp/latency-check`, `/bootstrap-dns` and
/// `/generate_204`. They are used by [`super::serve_relay`] and by the main listener, which has to
/// add a [`ConnectInfo`] with the peer's [`SocketAddr`] to each request.
pub fn router(relay: Relay) -> Router {
    Router::new()
        .route("/derp", any(derp))
        .route("/derp/probe", get(probe))
        .route("/derp/latency-check", get(probe))
        .route("/bootstrap-dns", get(bootstrap_dns))
        .route("/generate_204", get(generate_204))
        .with_state(relay)
}

/// Upgrades a connection. Accepts any method, because the Rust client uses POST. WebSocket clients must request the
/// `derp` subprotocol, as all clients have since 2020.
async fn derp(
    State(relay): State<Relay>,
    websocket: Result<WebSocketUpgrade, axum::extract::ws::rejection::WebSocketUpgradeRejection>,
    mut request: Request,
) -> Response {
    let addr = peer_addr(&request);
    let wants_derp = header_has(request.headers(), &header::UPGRADE, "derp");
    let wants_websocket = header_has(request.headers(), &header::SEC_WEBSOCKET_PROTOCOL, "derp");
    let inherited = request.extensions_mut().remove::<HandshakePermit>();
    let permit = || inherited.unwrap_or_else(|| relay.handshake_permit(addr));
    match websocket {
        // Another replica only checks that the upgrade arrives. A session would count as a failed handshake.
        _ if wants_derp && header_has(request.headers(), &header::USER_AGENT, "quorumscale-probe") => {
            (StatusCode::SWITCHING_PROTOCOLS, UPGRADE_HEADERS).into_response()
        }
        _ if relay.inner.stopping.is_cancelled() => busy("this relay is stopping"),
        Ok(upgrade) if wants_websocket => upgrade_websocket(upgrade, relay.clone(), addr, permit()),
        _ if wants_derp => upgrade_raw(request, relay.clone(), addr, permit()),
        _ => (StatusCode::UPGRADE_REQUIRED, [(header::UPGRADE, "DERP")], "DERP requires connection upgrade\n")
            .into_response(),
    }
}

fn upgrade_raw(mut request: Request, relay: Relay, addr: IpAddr, permit: HandshakePermit) -> Response {
    let fast_start = request.headers().get("Derp-Fast-Start").is_some_and(|value| value == "1");
    if fast_start && let Some(suppressor) = request.extensions().get::<ResponseSuppressor>() {
        suppressor.suppress_response();
    }
    let public_key = hex::encode(relay.public_key().0);
    let upgrade = hyper::upgrade::on(&mut request);
    relay.inner.tasks.clone().spawn(async move {
        match upgrade.await {
            Ok(upgraded) => {
                let (reader, writer) = tokio::io::split(TokioIo::new(upgraded));
                session::serve(relay, reader, writer, addr, permit).await;
            }
            Err(e) => tracing::debug!(%addr, "relay: upgrade failed: {e}"),
        }
    });
    let derp_headers = [("Derp-Version", "2".to_owned()), ("Derp-Public-Key", public_key)];
    (StatusCode::SWITCHING_PROTOCOLS, UPGRADE_HEADERS, derp_headers, Body::empty()).into_response()
}

/// Upgrades to a WebSocket, which browsers use. The binary messages form a stream of bytes, and
/// frames may be split between messages.
fn upgrade_websocket(upgrade: WebSocketUpgrade, relay: Relay, addr: IpAddr, permit: HandshakePermit) -> Response {
    let tasks = relay.inner.tasks.clone();
    upgrade
        .protocols(["derp"])
        .max_message_size(MAX_MESSAGE)
        .max_frame_size(MAX_MESSAGE)
        .on_upgrade(move |socket| async move { tasks.track_future(serve_websocket(socket, relay, addr, permit)).await })
}

async fn serve_websocket(socket: WebSocket, relay: Relay, addr: IpAddr, permit: HandshakePermit) {
    let (sink, stream) = socket.split();
    let messages = stream.filter_map(|message| {
        future::ready(match message {
            Ok(Message::Binary(bytes)) => Some(Ok(bytes)),
            // The WebSocket library answers pings, and clients send no text messages.
            Ok(_) => None,
            Err(e) => Some(Err(io::Error::other(e))),
        })
    });
    let sink =
        sink.sink_map_err(io::Error::other).with(|bytes: Bytes| future::ok::<_, io::Error>(Message::Binary(bytes)));
    let writer = SinkWriter::new(CopyToBytes::new(sink));
    session::serve(relay, StreamReader::new(messages), writer, addr, permit).await;
}

/// Handles the latency probes of clients that can't use UDP.
async fn probe() -> impl IntoResponse {
    [(header::ACCESS_CONTROL_ALLOW_ORIGIN, "*")]
}

#[derive(serde::Deserialize)]
struct BootstrapQuery {
    q: Option<String>,
}

async fn bootstrap_dns(State(relay): State<Relay>, Query(query): Query<BootstrapQuery>) -> impl IntoResponse {
    Json(relay.inner.bootstrap.resolve(query.q.as_deref()).await)
}

/// Handles a client's captive portal check.
async fn generate_204(headers: HeaderMap) -> Response {
    let mut response = StatusCode::NO_CONTENT.into_response();
    let response_headers = response.headers_mut();
    response_headers.insert(
        header::CACHE_CONTROL,
        HeaderValue::from_static("no-cache, no-store, must-revalidate, no-transform, max-age=0"),
    );
    let challenge = headers.get("X-Tailscale-Challenge").and_then(|value| value.to_str().ok());
    if let Some(challenge) = challenge.filter(|c| is_challenge(c))
        && let Ok(value) = HeaderValue::try_from(format!("response {challenge}"))
    {
        response_headers.insert("X-Tailscale-Response", value);
    }
    response
}

fn is_challenge(text: &str) -> bool {
    !text.is_empty()
        && text.len() <= MAX_CHALLENGE
        && text.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b':' | b'-'))
}

fn busy(reason: &'static str) -> Response {
    (StatusCode::SERVICE_UNAVAILABLE, [(header::RETRY_AFTER, "2")], format!("{reason}\n")).into_response()
}

fn header_has(headers: &HeaderMap, name: &header::HeaderName, expected: &str) -> bool {
    let values = headers.get_all(name).iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).any(|value| value.trim().eq_ignore_ascii_case(expected))
}

fn peer_addr(request: &Request) -> IpAddr {
    let peer = request.extensions().get::<ConnectInfo<SocketAddr>>();
    peer.map_or(Ipv4Addr::UNSPECIFIED.into(), |ConnectInfo(addr)| addr.ip().to_canonical())
}
