//! The client side of the handshake, used by the load driver and by tests.

use super::NoiseStream;
use super::handshake::{INITIATION_BODY, INITIATION_HEADER, PATTERN, PROLOGUE, RESPONSE};
use super::record::DirectionKeys;
use super::resolver::resolver;
use quorumscale_tailcfg::PrivateKey;
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};

/// The magic bytes of the early payload, which the server sends before HTTP/2.
const EARLY_MAGIC: &[u8; 5] = b"\xff\xff\xffTS";
/// The maximum size of the early payload.
const MAX_EARLY: u32 = 10 << 20;
/// The frame type of a handshake error.
const TYPE_ERROR: u8 = 3;

/// An error from the client side of a handshake.
#[derive(Debug, thiserror::Error)]
pub enum InitiateError {
    #[error("the server rejected the handshake: {0}")]
    Refused(String),
    #[error("expected a handshake response, got a frame with header {0:?}")]
    NoResponse([u8; 3]),
    #[error("the handshake response does not match the server's public key")]
    Crypto(#[from] snow::Error),
    #[error("the server sent an invalid early payload")]
    Early,
    #[error("connection failed during the handshake: {0}")]
    Io(#[from] io::Error),
}

/// A client that has started its handshake.
pub struct Initiator {
    handshake: snow::HandshakeState,
    /// The frame to send to the server.
    pub initiation: Vec<u8>,
}

impl Initiator {
    /// Starts a handshake with the server whose public key is `server`. The prologue authenticates `version`.
    pub fn new(machine: &PrivateKey, server: &[u8; 32], version: u16) -> Self {
        let prologue = format!("{PROLOGUE}{version}");
        let pattern = PATTERN.parse().expect("PATTERN is a valid Noise protocol name");
        let mut handshake = snow::Builder::with_resolver(pattern, resolver())
            .local_private_key(&machine.0)
            .and_then(|builder| builder.remote_public_key(server))
            .and_then(|builder| builder.prologue(prologue.as_bytes()))
            .and_then(|builder| builder.build_initiator())
            .expect("each handshake parameter is set once");
        let mut initiation = version.to_be_bytes().to_vec();
        initiation.push(1);
        initiation.extend_from_slice(&(INITIATION_BODY as u16).to_be_bytes());
        initiation.resize(INITIATION_HEADER + INITIATION_BODY, 0);
        let written = handshake.write_message(&[], &mut initiation[INITIATION_HEADER..]);
        assert_eq!(written.ok(), Some(INITIATION_BODY), "unexpected initiation length");
        Self { handshake, initiation }
    }

    /// Derives the session keys from the server's response frame.
    pub fn finish(mut self, response: &[u8]) -> Result<DirectionKeys, InitiateError> {
        let (header, body) = response.split_first_chunk::<3>().ok_or(InitiateError::NoResponse([0; 3]))?;
        if *header != [2, 0, 48] {
            return Err(InitiateError::NoResponse(*header));
        }
        self.handshake.read_message(body, &mut [0; 64])?;
        let (client, server) = self.handshake.dangerously_get_raw_split();
        Ok(DirectionKeys { receive: server, send: client })
    }

    /// Reads the server's response and returns the encrypted stream.
    pub async fn connect<S>(self, mut io: S) -> Result<NoiseStream<S>, InitiateError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let mut response = [0; RESPONSE];
        io.read_exact(&mut response[..3]).await?;
        if response[0] == TYPE_ERROR {
            let mut text = vec![0; usize::from(u16::from_be_bytes([response[1], response[2]]))];
            io.read_exact(&mut text).await?;
            return Err(InitiateError::Refused(String::from_utf8_lossy(&text).into_owned()));
        }
        io.read_exact(&mut response[3..]).await?;
        let keys = self.finish(&response)?;
        Ok(NoiseStream::new(io, &keys, &[]))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> NoiseStream<S> {
    /// Reads and discards the early payload.
    pub async fn skip_early_payload(&mut self) -> Result<(), InitiateError> {
        let mut magic = [0; EARLY_MAGIC.len()];
        self.read_exact(&mut magic).await?;
        let length = self.read_u32().await?;
        if magic != *EARLY_MAGIC || length > MAX_EARLY {
            return Err(InitiateError::Early);
        }
        self.read_exact(&mut vec![0; length as usize]).await?;
        Ok(())
    }
}
