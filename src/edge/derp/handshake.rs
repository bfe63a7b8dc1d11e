//! Authenticates the client. The relay sends its public key, and the client responds with an encrypted box that proves
//! possession of its own private key. (docs/contributing/protocol.md, "Relay frames".)

use super::frame::{self, HEADER_LEN, KEY_LEN, kind};
use bytes::Bytes;
use crypto_box::{PublicKey, SalsaBox, SecretKey, aead::Aead};
use quorumscale_tailcfg::{NodeKey, PrivateKey};
use serde::Deserialize;
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// The first bytes that a relay sends.
const MAGIC: &[u8] = "DERP🔑".as_bytes();
/// The length of the nonce before each box.
const NONCE_LEN: usize = 24;
/// The only version of the protocol that is in use.
const VERSION: u32 = 2;
/// The maximum size of the client info, which is usually about 200 bytes. Anyone can connect, so this is far below the
/// 256 KiB that the protocol allows.
const MAX_CLIENT_INFO: u32 = 16 * 1024;

/// An error during a client's handshake.
#[derive(Debug, thiserror::Error)]
pub(super) enum HandshakeError {
    #[error("connection failed during the handshake: {0}")]
    Io(#[from] io::Error),
    #[error("expected a ClientInfo frame, got type {kind:#04x} with {len} bytes")]
    NotClientInfo { kind: u8, len: u32 },
    #[error("failed to decrypt ClientInfo: the client does not have the private key for {0}")]
    Box(NodeKey),
    #[error("invalid ClientInfo JSON: {0}")]
    Json(#[from] serde_json::Error),
}

/// The information that a client sends about itself. The Go client capitalizes most field names, and the Rust client
/// uses snake case.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct ClientInfo {
    pub(super) version: u32,
    /// Whether the client is a prober, which only monitors relays.
    #[serde(rename = "IsProber", alias = "is_prober")]
    pub(super) is_prober: bool,
    #[serde(rename = "CanAckPings", alias = "can_ack_pings")]
    pub(super) can_ack_pings: bool,
}

/// Sends the relay's key, then reads and verifies the client's key.
pub(super) async fn identify<R, W>(
    key: &PrivateKey,
    reader: &mut R,
    writer: &mut W,
) -> Result<(NodeKey, ClientInfo), HandshakeError>
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    writer.write_all(&frame::frame(kind::SERVER_KEY, &[MAGIC, &key.public()])).await?;
    writer.flush().await?;

    let (kind, len) = frame::read_header(reader).await?.ok_or_else(|| io::Error::from(io::ErrorKind::UnexpectedEof))?;
    let min_len = (KEY_LEN + NONCE_LEN) as u32;
    if kind != kind::CLIENT_INFO || !(min_len..=MAX_CLIENT_INFO).contains(&len) {
        return Err(HandshakeError::NotClientInfo { kind, len });
    }
    let mut payload = vec![0; len as usize];
    reader.read_exact(&mut payload).await?;
    let (client, sealed) = payload.split_at(KEY_LEN);
    let mut client_key = NodeKey([0; KEY_LEN]);
    client_key.0.copy_from_slice(client);
    // With an all-zero key, anyone can compute the shared secret.
    let json = open(key, &client_key, sealed).filter(|_| !client_key.is_zero());
    let json = json.ok_or(HandshakeError::Box(client_key))?;
    Ok((client_key, serde_json::from_slice(&json)?))
}

/// Returns the frame that confirms a client's admission.
pub(super) fn server_info(key: &PrivateKey, client: &NodeKey) -> Bytes {
    let json = format!(r#"{{"version":{VERSION}}}"#);
    frame::frame(kind::SERVER_INFO, &[&seal(key, client, json.as_bytes())])
}

/// Encrypts a message for `to`, and returns the nonce followed by the box.
pub(super) fn seal(key: &PrivateKey, to: &NodeKey, text: &[u8]) -> Vec<u8> {
    let nonce: [u8; NONCE_LEN] = rand::random();
    let sealed = salsa_box(key, to).encrypt(&nonce.into(), text).expect("encrypting a short message cannot fail");
    [nonce.as_slice(), &sealed].concat()
}

/// Decrypts a nonce-prefixed box from `from`.
pub(super) fn open(key: &PrivateKey, from: &NodeKey, sealed: &[u8]) -> Option<Vec<u8>> {
    let (nonce, sealed) = sealed.split_first_chunk::<NONCE_LEN>()?;
    salsa_box(key, from).decrypt(&(*nonce).into(), sealed).ok()
}

fn salsa_box(key: &PrivateKey, other: &NodeKey) -> SalsaBox {
    SalsaBox::new(&PublicKey::from(other.0), &SecretKey::from(key.0))
}

const _: () = assert!(HEADER_LEN == 5 && MAGIC.len() == 8);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_go_and_rust_client_info() {
        let go: ClientInfo =
            serde_json::from_str(r#"{"version":2,"CanAckPings":true,"IsProber":true,"AppName":"x"}"#).unwrap();
        let rust: ClientInfo =
            serde_json::from_str(r#"{"can_ack_pings":false,"is_prober":true,"mesh_key":null,"version":2}"#).unwrap();
        assert!(go.version == 2 && go.is_prober);
        assert!(rust.version == 2 && rust.is_prober);
    }

    #[test]
    fn box_opens_only_with_matching_keys() {
        let (a, b, c) = (PrivateKey::generate(), PrivateKey::generate(), PrivateKey::generate());
        let public = |key: &PrivateKey| NodeKey(key.public());
        let sealed = seal(&a, &public(&b), b"text");
        assert_eq!(open(&b, &public(&a), &sealed).as_deref(), Some(b"text".as_slice()));
        assert_eq!(open(&c, &public(&a), &sealed), None);
        assert_eq!(open(&b, &public(&c), &sealed), None);
        assert_eq!(open(&b, &public(&a), &sealed[..20]), None);
    }
}
