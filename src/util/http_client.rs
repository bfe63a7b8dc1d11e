//! An HTTP and HTTPS client with time and size limits. It does not follow redirects.

use crate::outbound::{Outbound, RestrictedAddress};
use bytes::Bytes;
use futures::future::BoxFuture;
use http::header::InvalidHeaderValue;
use http::uri::{InvalidUri, PathAndQuery};
use http::{HeaderValue, Method, Request, Response, StatusCode, Uri, header};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Body, Incoming};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, InvalidDnsNameError, ServerName};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_util::task::AbortOnDropHandle;

/// The system CA bundle on Debian and its derivatives.
const SYSTEM_ROOTS: &str = "/etc/ssl/certs/ca-certificates.crt";

/// An HTTP client that verifies servers against a set of CAs.
pub struct HttpClient {
    tls: Arc<rustls::ClientConfig>,
    limits: RequestLimits,
    /// Restricts the addresses that the client connects to.
    guard: Option<Outbound>,
}

/// Per-request limits.
#[derive(Clone, Copy, Debug)]
pub struct RequestLimits {
    /// The total timeout, covering the DNS lookup, the connection and the full response.
    pub time: Duration,
    /// The maximum size of the response body, in bytes.
    pub body: usize,
}

/// One request to send.
pub struct HttpRequest<'a> {
    pub url: &'a Uri,
    pub authorization: Option<&'a str>,
    /// A form to POST. Without one, the request is a GET.
    pub form: Option<&'a str>,
}

/// A [`RequestError`] along with the server that the request was sent to.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{host}: {reason}")]
pub struct HttpError {
    host: String,
    reason: Arc<RequestError>,
}

/// A response with any non-redirect status.
pub struct HttpResponse {
    pub status: StatusCode,
    pub body: Bytes,
}

/// A response whose body is read in chunks. Dropping it closes the connection.
pub struct StreamingResponse {
    response: Response<Incoming>,
    /// The timeout for each chunk.
    idle: Duration,
    _connection: AbortOnDropHandle<hyper::Result<()>>,
}

/// Why a request failed. The message never includes the request's URL, which may be signed.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    #[error("not a URL: {0}")]
    InvalidUrl(InvalidUri),
    #[error("the URL must start with http:// or https://")]
    UnsupportedScheme,
    #[error("the URL has no host")]
    MissingHost,
    #[error("invalid host name {host:?}: {error}")]
    InvalidServerName { host: String, error: InvalidDnsNameError },
    #[error("invalid host name {host:?}: {error}")]
    InvalidHostHeader { host: String, error: InvalidHeaderValue },
    #[error("the credential contains characters that are not allowed in an HTTP header")]
    InvalidCredential,
    #[error("invalid request: {0}")]
    InvalidRequest(http::Error),
    #[error(transparent)]
    Restricted(RestrictedAddress),
    #[error("connecting: {0}")]
    Connect(io::Error),
    #[error("TLS: {0}")]
    Tls(io::Error),
    #[error("HTTP: {0}")]
    Http(hyper::Error),
    #[error("the server returned {0}")]
    Status(StatusCode),
    #[error(
        "the server returned {status} with location {:?}: redirects are not followed, so use that URL directly",
        location.as_deref().unwrap_or("(none)")
    )]
    Redirect { status: StatusCode, location: Option<String> },
    /// The body exceeded the limit, or the connection failed before it was complete.
    #[error("reading the response (at most {limit} bytes): {error}")]
    Body { limit: usize, error: Box<dyn std::error::Error + Send + Sync> },
    #[error("reading the response: {0}")]
    StreamedBody(hyper::Error),
    #[error("the request timed out after {} s", .0.as_secs())]
    Timeout(Duration),
    #[error("no response in {} s", .0.as_secs())]
    HeaderTimeout(Duration),
    #[error("no data received for {} s", .0.as_secs())]
    IdleTimeout(Duration),
}

impl HttpClient {
    /// Creates a client that trusts Mozilla's CAs. It also trusts the local ones (`SSL_CERT_FILE` or the system
    /// bundle), because many servers use a private CA.
    pub fn new(limits: RequestLimits) -> Self {
        Self::with_roots(the_machines_roots(), limits)
    }

    /// Returns a client that trusts these CAs.
    pub fn with_roots(roots: RootCertStore, limits: RequestLimits) -> Self {
        Self { tls: http1_tls(roots), limits, guard: None }
    }

    pub(crate) fn guarded(tls: Arc<rustls::ClientConfig>, limits: RequestLimits, guard: Outbound) -> Self {
        Self { tls, limits, guard: Some(guard) }
    }

    /// Sends a GET request and returns the response body. Any status other than 200 is an error.
    pub async fn get(&self, url: &str) -> Result<Bytes, RequestError> {
        let url: Uri = url.parse().map_err(RequestError::InvalidUrl)?;
        let response = self.fetch(request(&HttpRequest { url: &url, authorization: None, form: None })?).await?;
        match response.status() {
            StatusCode::OK => Ok(response.into_body()),
            status => Err(RequestError::Status(status)),
        }
    }

    /// Sends a request and returns the response. Only a redirect status is treated as an error.
    pub async fn ask(&self, options: HttpRequest<'_>) -> Result<HttpResponse, HttpError> {
        let request = request(&options).map_err(|reason| HttpError::at(options.url, reason))?;
        let response = self.send(request).await?;
        Ok(HttpResponse { status: response.status(), body: response.into_body() })
    }

    /// Sends an arbitrary request with an absolute URL. Treats statuses like [`HttpClient::ask`].
    pub async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let url = request.uri().clone();
        self.fetch(request).await.map_err(|reason| HttpError::at(&url, reason))
    }

    /// Sends a request whose body may be large, and returns as soon as the response headers arrive. The caller must
    /// handle redirects and limit the response size.
    pub async fn stream<B>(&self, request: Request<B>, within: Duration) -> Result<StreamingResponse, RequestError>
    where
        B: Body<Data = Bytes, Error: std::error::Error + Send + Sync> + Send + 'static,
    {
        timeout(within, self.open(request)).await.map_err(|_| RequestError::HeaderTimeout(within))?
    }

    /// Returns a boxed future, so that the HTTP and TLS clients are not compiled again in every crate that calls this.
    fn fetch(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Response<Bytes>, RequestError>> {
        Box::pin(async move {
            let limit = self.limits.time;
            timeout(limit, self.fetch_without_timeout(request)).await.map_err(|_| RequestError::Timeout(limit))?
        })
    }

    async fn fetch_without_timeout(&self, request: Request<Bytes>) -> Result<Response<Bytes>, RequestError> {
        let StreamingResponse { response, _connection, .. } = self.open(request.map(Full::new)).await?;
        let (status, limit) = (response.status(), self.limits.body);
        if status.is_redirection() {
            let location = response.headers().get(header::LOCATION).and_then(|value| value.to_str().ok());
            return Err(RequestError::Redirect { status, location: location.map(str::to_owned) });
        }
        let (head, body) = response.into_parts();
        let body = Limited::new(body, limit).collect().await;
        let body = body.map_err(|error| RequestError::Body { limit, error })?.to_bytes();
        Ok(Response::from_parts(head, body))
    }

    async fn open<B>(&self, request: Request<B>) -> Result<StreamingResponse, RequestError>
    where
        B: Body<Data = Bytes, Error: std::error::Error + Send + Sync> + Send + 'static,
    {
        let url = request.uri();
        let https = match url.scheme_str() {
            Some("https") => true,
            Some("http") => false,
            _ => return Err(RequestError::UnsupportedScheme),
        };
        let authority = url.authority().ok_or(RequestError::MissingHost)?;
        let host = authority.host().trim_start_matches('[').trim_end_matches(']').to_owned();
        let port = authority.port_u16().unwrap_or(if https { 443 } else { 80 });
        let stream = match &self.guard {
            Some(guard) => guard.connect(&host, port).await?,
            None => TcpStream::connect((host.as_str(), port)).await.map_err(RequestError::Connect)?,
        };
        if !https {
            return exchange(stream, request, self.limits.time).await;
        }
        let name =
            ServerName::try_from(host.clone()).map_err(|error| RequestError::InvalidServerName { host, error })?;
        let connector = TlsConnector::from(self.tls.clone());
        let stream = connector.connect(name, stream).await.map_err(RequestError::Tls)?;
        exchange(stream, request, self.limits.time).await
    }
}

impl StreamingResponse {
    pub fn status(&self) -> StatusCode {
        self.response.status()
    }

    /// Returns the next chunk of the body, or `None` at the end.
    pub async fn next_part(&mut self) -> Result<Option<Bytes>, RequestError> {
        let frame = timeout(self.idle, self.response.body_mut().frame()).await;
        let frame = frame.map_err(|_| RequestError::IdleTimeout(self.idle))?;
        let frame = frame.transpose().map_err(RequestError::StreamedBody)?;
        // Trailers end the body.
        Ok(frame.and_then(|frame| frame.into_data().ok()))
    }
}

impl HttpError {
    fn at(url: &Uri, reason: RequestError) -> Self {
        Self { host: url.authority().map(ToString::to_string).unwrap_or_default(), reason: Arc::new(reason) }
    }
}

/// Returns the TLS configuration of [`HttpClient::new`].
pub(crate) fn local_tls() -> Arc<rustls::ClientConfig> {
    http1_tls(the_machines_roots())
}

fn http1_tls(roots: RootCertStore) -> Arc<rustls::ClientConfig> {
    let mut tls = client_config(roots);
    tls.alpn_protocols = vec![b"http/1.1".to_vec()];
    Arc::new(tls)
}

/// Returns a TLS configuration that checks servers' certificates against these CAs.
pub fn client_config(roots: RootCertStore) -> rustls::ClientConfig {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring should support the default TLS versions")
        .with_root_certificates(roots)
        .with_no_client_auth()
}

/// Returns Mozilla's CAs plus the local ones (`SSL_CERT_FILE` or the system bundle).
pub fn the_machines_roots() -> RootCertStore {
    let file = std::env::var_os("SSL_CERT_FILE").map_or_else(|| PathBuf::from(SYSTEM_ROOTS), PathBuf::from);
    roots_with(&file).unwrap_or_else(|_| mozilla_roots())
}

/// Returns the Mozilla root certificates plus the CA certificates in `file`.
pub fn roots_with(file: &Path) -> io::Result<RootCertStore> {
    let certificates = crate::text_file::read_bytes(file)?;
    let mut roots = mozilla_roots();
    // Such files often contain a few certificates that cannot be parsed as roots.
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&certificates).filter_map(Result::ok));
    Ok(roots)
}

/// Returns Mozilla's list of CAs.
pub fn mozilla_roots() -> RootCertStore {
    RootCertStore::from_iter(webpki_roots::TLS_SERVER_ROOTS.iter().cloned())
}

async fn exchange<S, B>(stream: S, request: Request<B>, idle: Duration) -> Result<StreamingResponse, RequestError>
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    B: Body<Data = Bytes, Error: std::error::Error + Send + Sync> + Send + 'static,
{
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(RequestError::Http)?;
    // Aborts the connection task when the response is dropped or this function is canceled.
    let connection = AbortOnDropHandle::new(tokio::spawn(connection));
    let response = sender.send_request(to_origin(request)?).await.map_err(RequestError::Http)?;
    Ok(StreamingResponse { response, idle, _connection: connection })
}

/// Converts a request to origin form, with only the path in the request line and the host in a header.
fn to_origin<B>(request: Request<B>) -> Result<Request<B>, RequestError> {
    let (mut head, body) = request.into_parts();
    let authority = head.uri.authority().map(|a| a.as_str()).unwrap_or_default();
    let host = authority.rsplit_once('@').map_or(authority, |(_, host)| host);
    let host =
        HeaderValue::from_str(host).map_err(|error| RequestError::InvalidHostHeader { host: host.into(), error })?;
    head.headers.insert(header::HOST, host);
    let agent = HeaderValue::from_static(concat!("quorumscale/", env!("CARGO_PKG_VERSION")));
    head.headers.insert(header::USER_AGENT, agent);
    let path = head.uri.path_and_query().cloned().unwrap_or_else(|| PathAndQuery::from_static("/"));
    head.uri = path.into();
    Ok(Request::from_parts(head, body))
}

fn request(options: &HttpRequest<'_>) -> Result<Request<Bytes>, RequestError> {
    let (method, accept) = match options.form {
        Some(_) => (Method::POST, "application/json"),
        // Kubernetes serves its signing keys only to clients that accept the second type.
        None => (Method::GET, "application/json, application/jwk-set+json"),
    };
    let mut request = Request::builder().method(method).uri(options.url.clone()).header(header::ACCEPT, accept);
    if let Some(authorization) = options.authorization {
        let mut value = HeaderValue::from_str(authorization).map_err(|_| RequestError::InvalidCredential)?;
        value.set_sensitive(true);
        request = request.header(header::AUTHORIZATION, value);
    }
    if options.form.is_some() {
        request = request.header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
    }
    let body = Bytes::copy_from_slice(options.form.unwrap_or_default().as_bytes());
    request.body(body).map_err(RequestError::InvalidRequest)
}
