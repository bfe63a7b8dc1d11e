//! Connects to a server over the admin socket, TCP or TLS.

use super::error::RequestError;
use super::url::Url;
use quorumscale_util::backoff::Backoff;
use quorumscale_util::certificate_verifier::CertificateVerifier;
use quorumscale_util::http_client::Stream;
use quorumscale_util::tls::TrustStore;
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::net::UnixStream;
use tokio::time::Instant;

/// The initial and maximum delay between attempts to connect to the socket.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// The timeout for a connection if there are other servers to try.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// A connection of any kind.
pub(super) type AnyStream = Box<dyn Stream>;

/// Creates connections.
pub(in crate::cli) struct Connector {
    /// Whether a file or the environment names the socket.
    pub is_configured: bool,
    program: String,
    insecure: bool,
    roots: Option<PathBuf>,
    /// Shared by all connections, because creating it reads every trusted certificate.
    tls: OnceLock<Arc<ClientConfig>>,
}

impl Connector {
    pub(super) fn new(program: &str, insecure: bool, roots: Option<&Path>) -> Self {
        Self {
            is_configured: true,
            program: program.into(),
            insecure,
            roots: roots.map(Path::to_owned),
            tls: OnceLock::new(),
        }
    }

    /// Connects to the socket. Retries until the timeout, because the server may just be starting.
    pub(super) async fn socket(&self, path: &Path, timeout: Duration) -> Result<AnyStream, RequestError> {
        let deadline = Instant::now() + timeout;
        let mut backoff = Backoff::new(BACKOFF.0, BACKOFF.1);
        loop {
            match UnixStream::connect(path).await {
                Ok(stream) => return Ok(Box::new(stream)),
                Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                    let (program, path) = (self.program.clone(), path.display().to_string());
                    return Err(RequestError::SocketDenied { program, path });
                }
                Err(error)
                    if Instant::now() + backoff.delay() >= deadline
                        && error.kind() == std::io::ErrorKind::NotFound
                        && !self.is_configured =>
                {
                    return Err(RequestError::NotSetUp(self.program.clone()));
                }
                Err(error) if Instant::now() + backoff.delay() >= deadline => {
                    let (program, path) = (self.program.clone(), path.display().to_string());
                    return Err(RequestError::SocketUnreachable { program, path, error });
                }
                Err(_) => backoff.pause().await,
            }
        }
    }

    /// Connects to a server. Uses a short timeout if `has_fallback` is set.
    pub(super) async fn server(&self, url: &Url, has_fallback: bool) -> Result<AnyStream, RequestError> {
        let connecting = quorumscale_util::connect::to((url.host.as_str(), url.port));
        let connected = match has_fallback {
            false => connecting.await,
            true => tokio::time::timeout(CONNECT_TIMEOUT, connecting)
                .await
                .unwrap_or_else(|_| Err(ErrorKind::TimedOut.into())),
        };
        let stream = connected.map_err(|error| {
            let authority = url.authority.clone();
            match (url.port, error.kind()) {
                (50443, ErrorKind::ConnectionRefused) => RequestError::GrpcPort { authority, error },
                _ => RequestError::Connect { authority, error },
            }
        })?;
        if !url.https {
            return Ok(Box::new(stream));
        }
        let name = ServerName::try_from(url.host.clone())
            .map_err(|error| RequestError::InvalidServerName { host: url.host.clone(), error })?;
        let tls = tokio_rustls::TlsConnector::from(self.tls()?).connect(name, stream).await;
        let stream = tls.map_err(|error| RequestError::Tls { authority: url.authority.clone(), error })?;
        Ok(Box::new(stream))
    }

    fn tls(&self) -> Result<Arc<ClientConfig>, RequestError> {
        if let Some(config) = self.tls.get() {
            return Ok(config.clone());
        }
        let config = Arc::new(self.load_tls()?);
        Ok(self.tls.get_or_init(|| config).clone())
    }

    fn load_tls(&self) -> Result<ClientConfig, RequestError> {
        if self.insecure {
            let mut config = TrustStore::default().client_config();
            let verifier = CertificateVerifier::new(config.crypto_provider(), |_, _| Ok(()));
            config.dangerous().set_certificate_verifier(Arc::new(verifier));
            return Ok(config);
        }
        let roots = match &self.roots {
            Some(path) => {
                TrustStore::with_file(path).map_err(|error| RequestError::Roots { path: path.clone(), error })?
            }
            None => TrustStore::system(),
        };
        Ok(roots.client_config())
    }
}
