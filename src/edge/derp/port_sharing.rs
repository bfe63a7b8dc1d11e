//! Lets another service share the port of a TLS listener.

use super::BatchReader;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use tokio::net::TcpStream;

type Offer = Pin<Box<dyn Future<Output = Option<BatchReader>> + Send>>;

/// A hook that may take over a connection before its TLS handshake. The default takes none.
#[derive(Clone, Default)]
pub struct PortSharing(Option<Arc<dyn Fn(TcpStream, SocketAddr) -> Offer + Send + Sync>>);

impl PortSharing {
    pub fn new(hook: impl Fn(TcpStream, SocketAddr) -> Offer + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(hook)))
    }

    /// Offers a new connection to the other service, and returns it unless that service takes it.
    pub async fn offer(&self, stream: TcpStream, client: SocketAddr) -> Option<BatchReader> {
        match &self.0 {
            Some(hook) => hook(stream, client).await,
            None => Some(BatchReader::new(stream)),
        }
    }
}
