//! Authenticated connections between the replicas' relays.
//!
//! They use the peer port, which is known to be reachable. After the handshake they leave Raft's runtime, and they work
//! without a quorum.

use super::tls;
use crate::Cluster;
use futures::future::BoxFuture;
use quorumscale_state::ReplicaId;
use std::io;
use std::os::fd::AsFd;
use std::sync::{Arc, OnceLock};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::mpsc;

pub const ALPN: &[u8] = b"quorumscale-relay/1";
/// The number of connections that may wait for the relay.
const QUEUE: usize = 16;

/// A connection to the relay of another member.
pub type RelayLink = tokio_rustls::TlsStream<TcpStream>;

/// A connection from a server that has the cluster secret, but may not be a member.
pub struct IncomingRelayLink(tokio_rustls::server::TlsStream<TcpStream>);

/// Passes connections from the peer port to the relay, if there is one.
#[derive(Clone, Default)]
pub struct RelayInbox(Arc<OnceLock<mpsc::Sender<IncomingRelayLink>>>);

impl RelayInbox {
    pub fn offer(&self, stream: tokio_rustls::server::TlsStream<TcpStream>) {
        if let Some(relay) = self.0.get() {
            // The other relay retries if the connection is dropped.
            let _ = relay.try_send(IncomingRelayLink(stream));
        }
    }
}

impl Cluster {
    /// Returns the connections from other relays. Only the first caller receives any.
    pub fn incoming_relay_links(&self) -> mpsc::Receiver<IncomingRelayLink> {
        let (sender, receiver) = mpsc::channel(QUEUE);
        let _ = self.replica.relay_inbox.0.set(sender);
        receiver
    }

    /// Checks that a connection comes from a member of this cluster, and moves it to the current runtime.
    pub fn accept_relay_link(&self, incoming: IncomingRelayLink) -> BoxFuture<'_, io::Result<(ReplicaId, RelayLink)>> {
        Box::pin(async move {
            let IncomingRelayLink(mut stream) = incoming;
            let (socket, session) = stream.get_mut();
            *socket = TcpStream::from_std(socket.as_fd().try_clone_to_owned()?.into())?;
            let certificate = session.peer_certificates().and_then(|chain| chain.first());
            let mut members = self.replica.node.members().into_keys();
            let member = members.find(|id| certificate.is_some_and(|certificate| tls::is_of(certificate, *id)));
            let mut theirs = [0; 32];
            stream.read_exact(&mut theirs).await?;
            let ours = self.relay_greeting()?;
            Ok((member.filter(|_| theirs == ours).ok_or_else(not_a_member)?, stream.into()))
        })
    }

    /// Connects to the relay of a member.
    pub fn connect_relay_link(&self, id: ReplicaId) -> BoxFuture<'_, io::Result<RelayLink>> {
        Box::pin(async move {
            let address = self.replica.node.address(id).ok_or_else(not_a_member)?;
            let peer = self.replica.node.links().resolve(id, &address);
            let mut stream = super::connections::dial(self.replica.keys.tls().relay_connector(), &peer).await?;
            stream.write_all(&self.relay_greeting()?).await?;
            stream.flush().await?;
            Ok(stream.into())
        })
    }

    /// Returns the first bytes on a link. They identify the cluster, because a recovered one keeps its secret.
    fn relay_greeting(&self) -> io::Result<[u8; 32]> {
        let cluster = self.replica.node.feed().cluster_id().ok_or_else(not_a_member)?;
        Ok(<sha2::Sha256 as sha2::Digest>::digest(cluster).into())
    }
}

fn not_a_member() -> io::Error {
    io::Error::other("not a member of this cluster")
}
