//! The messages between a new machine and a member: one question and one answer for each
//! connection, as JSON after its length. A later release may add fields.

use quorumscale_util::sensitive::Sensitive;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// The length limit of a message. The largest one contains a configuration file.
pub const MAX_MESSAGE: u32 = 8 << 20;
/// The largest application in bytes. It is read before the invitation's key is checked.
pub const MAX_APPLICATION: u32 = 64 << 10;

/// The question of a machine that wants to join.
#[derive(Debug, Serialize, Deserialize)]
pub struct Application {
    /// The invitation's id and key.
    pub invitation: String,
    #[serde(with = "revealed")]
    pub key: Sensitive<String>,
    /// A random number of this machine, which allows it to ask again when an answer is lost.
    #[serde(with = "revealed")]
    pub applicant: Sensitive<String>,
    /// The address at which peers will connect to the machine, as `host:port`. Until the machine is
    /// accepted, it answers there with a proof that it is the same machine.
    pub address: String,
    /// The machine's clock, in milliseconds since 1970.
    pub time_ms: i64,
    pub release: String,
    /// The newest format of commands that the machine can apply.
    pub command_format: u32,
    /// Whether the machine asks to be accepted. Otherwise, the member only checks whether it could
    /// be.
    pub accept: bool,
}

/// A member's answer.
#[derive(Debug, Serialize, Deserialize)]
pub enum Answer {
    /// The machine could be accepted.
    Good,
    Welcome(Box<Welcome>),
    /// The machine cannot be accepted. The text has the reason and the remedy.
    Refused(String),
}

/// Everything that a new replica needs.
#[derive(Debug, Serialize, Deserialize)]
pub struct Welcome {
    /// The replica's number.
    pub replica: u64,
    /// The cluster's secret, as it is in its file.
    #[serde(with = "revealed")]
    pub secret: Sensitive<String>,
    /// The numbers and addresses of the members.
    pub members: Vec<(u64, String)>,
    /// The address at which peers connect to the member that sends this.
    pub from: String,
    /// The part of that member's configuration that applies to all replicas, as YAML. It may be
    /// empty.
    #[serde(with = "revealed")]
    pub configuration: Sensitive<String>,
}

/// Serializes secrets in plain text. Only for these messages, which are sent over TLS with a pinned
/// certificate authority.
mod revealed {
    use quorumscale_util::sensitive::Sensitive;
    use serde::{Deserialize, Deserializer, Serializer};

    pub fn serialize<S: Serializer>(secret: &Sensitive<String>, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(secret)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Sensitive<String>, D::Error> {
        String::deserialize(deserializer).map(Sensitive::new)
    }
}

/// Sends a message.
pub async fn send(stream: &mut (impl AsyncWrite + Unpin), message: &impl Serialize) -> io::Result<()> {
    let bytes = Sensitive::new(serde_json::to_vec(message)?);
    let length = u32::try_from(bytes.len()).ok().filter(|length| *length <= MAX_MESSAGE);
    let length = length.ok_or_else(|| io::Error::other(format!("a message of {} bytes is too long", bytes.len())))?;
    stream.write_u32(length).await?;
    stream.write_all(&bytes).await?;
    stream.flush().await
}

/// Receives a message of at most `limit` bytes.
pub async fn receive<T: DeserializeOwned>(stream: &mut (impl AsyncRead + Unpin), limit: u32) -> io::Result<T> {
    let length = stream.read_u32().await?;
    if length > limit {
        return Err(io::Error::new(io::ErrorKind::InvalidData, format!("a message of {length} bytes is too long")));
    }
    let mut bytes = Sensitive::new(Vec::new());
    // Allocates memory only for the bytes that arrive, and not for the announced length.
    stream.take(u64::from(length)).read_to_end(&mut bytes).await?;
    if bytes.len() != length as usize {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(serde_json::from_slice(&bytes)?)
}
