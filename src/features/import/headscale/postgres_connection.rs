//! Opens connections to PostgreSQL, and adapts them to its client library.

use quorumscale_util::http_client::{self, RequestError};
use quorumscale_util::outbound::Outbound;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_postgres::config::{Host, SslMode};
use tokio_postgres::error::SqlState;
use tokio_postgres::tls::{ChannelBinding, TlsConnect, TlsStream};
use tokio_postgres::{Client, Config};

pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// The timeout for one host.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Connects to the first of the configured hosts that accepts the login.
pub async fn connect(server: &Config) -> Result<Client, Failure> {
    let (mut server, mut result) = (server.clone(), Err("the URL has no host".into()));
    server.application_name("quorumscale import");
    for index in 0..server.get_hosts().len().max(server.get_hostaddrs().len()) {
        let attempt = tokio::time::timeout(TIMEOUT, negotiate(server.clone(), index)).await;
        result = attempt.unwrap_or_else(|_| Err("error connecting: timed out".into()));
        if result.is_ok() {
            break;
        }
    }
    result
}

/// Follows libpq: a Unix socket has no TLS, and `prefer` tries again without TLS.
async fn negotiate(mut server: Config, index: usize) -> Result<Client, Failure> {
    if matches!(server.get_hosts().get(index), Some(Host::Unix(_))) && server.get_hostaddrs().is_empty() {
        server.ssl_mode(SslMode::Disable);
    }
    let error = match connect_to(&server, index).await {
        Ok(client) => return Ok(client),
        Err(error) => error,
    };
    let may_be_about_tls =
        error.downcast_ref::<tokio_postgres::Error>().is_some_and(|it| it.code() != Some(&SqlState::INVALID_PASSWORD));
    if server.get_ssl_mode() != SslMode::Prefer || !may_be_about_tls {
        return Err(error);
    }
    server.ssl_mode(SslMode::Disable);
    connect_to(&server, index).await.or(Err(error))
}

async fn connect_to(server: &Config, index: usize) -> Result<Client, Failure> {
    let port = *server.get_ports().get(index).or(server.get_ports().first()).unwrap_or(&5432);
    let (host, address) = (server.get_hosts().get(index), server.get_hostaddrs().get(index).map(ToString::to_string));
    let name = if let Some(Host::Tcp(name)) = host { name.clone() } else { address.clone().unwrap_or_default() };
    let stream = match (host, &address) {
        (Some(Host::Unix(directory)), None) => {
            let socket = tokio::net::UnixStream::connect(directory.join(format!(".s.PGSQL.{port}"))).await;
            socket.map(|it| Stream(Box::new(it))).map_err(RequestError::Connect)
        }
        _ => Outbound::for_operators()
            .connect(address.as_ref().unwrap_or(&name), port)
            .await
            .map(|it| Stream(Box::new(it))),
    };
    let tls = Tls { name, is_required: server.get_ssl_mode() == SslMode::Require };
    let (client, connection) = server.connect_raw(stream.map_err(|error| format!("error {error}"))?, tls).await?;
    // This task exits when the client is dropped. Connection errors also surface through the client's requests.
    tokio::spawn(connection);
    Ok(client)
}

struct Tls {
    /// The name that the certificate must be valid for.
    name: String,
    /// Optional TLS accepts any certificate, because it would otherwise fall back to plain text.
    is_required: bool,
}

struct Stream(Box<dyn http_client::Stream>);

impl TlsConnect<Stream> for Tls {
    type Stream = Stream;
    type Error = RequestError;
    type Future = Pin<Box<dyn Future<Output = Result<Stream, RequestError>> + Send>>;

    fn connect(self, stream: Stream) -> Self::Future {
        Box::pin(async move {
            if self.is_required {
                Outbound::for_operators().start_tls(&self.name, stream.0).await.map(Stream)
            } else {
                http_client::start_unverified_tls(&self.name, stream.0).await.map(Stream)
            }
        })
    }
}

impl TlsStream for Stream {
    /// Disables channel binding. Where TLS is required, the certificate already rules out a man in the middle.
    fn channel_binding(&self) -> ChannelBinding {
        ChannelBinding::none()
    }
}

impl AsyncRead for Stream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
