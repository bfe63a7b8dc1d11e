//! An HTTP and HTTPS client with time and size limits. It does not follow redirects.

mod connection;
pub mod holds;
mod proxy;
mod refusal;
#[cfg(test)]
mod tests;

use crate::certificate_verifier::CertificateVerifier;
use crate::outbound::failures::{Attempt, Protocol};
use crate::outbound::gate::{self, HeldBack};
use crate::outbound::probe::PADDING;
use crate::outbound::{Outbound, RestrictedAddress};
use crate::sensitive::Sensitive;
use crate::tls::{self, TrustError, TrustStore};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
pub use connection::{ConnectionGuard, Stream, exchange, explain};
use futures::future::BoxFuture;
use http::header::InvalidHeaderValue;
use http::uri::{InvalidUri, PathAndQuery};
use http::{HeaderValue, Method, Request, Response, StatusCode, Uri, header};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Body, Incoming};
use proxy::Proxies;
pub use refusal::Refusal;
use refusal::RequestSecrets;
use rustls::pki_types::{InvalidDnsNameError, ServerName};
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

/// The longest `Retry-After` delay that is honored, so that one wrong header cannot stop a task for days.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(60 * 60);

/// The limits for reading the reason in a streamed error response, which must not delay the error for long.
const REASON_LIMITS: RequestLimits = RequestLimits { time: Duration::from_secs(2), body: 64 << 10 };

const RETRY_DELAYS: [Duration; 2] = [Duration::from_millis(250), Duration::from_secs(1)];

const FORM: &str = "application/x-www-form-urlencoded";

/// The server that a URL names.
struct Origin<'u> {
    is_https: bool,
    host: &'u str,
    port: u16,
}

/// An HTTP client that verifies servers against a set of CAs.
pub struct HttpClient {
    tls: ClientTls,
    limits: RequestLimits,
    /// Restricts the addresses that the client connects to.
    guard: Option<Outbound>,
    proxies: Proxies,
    /// Whether requests fail while the [`gate`] is closed.
    is_gated: bool,
    /// Whether failures are recorded. Those of a probe are not, because they would cause further probes.
    is_tracked: bool,
}

/// A TLS configuration that clones share. The default loads [`TrustStore::system`] for its first handshake, because
/// that reads hundreds of certificates, and many clients are never used.
#[derive(Clone, Default)]
pub(crate) struct ClientTls(Arc<OnceLock<Arc<rustls::ClientConfig>>>);

impl ClientTls {
    /// Starts TLS, and offers `protocols` through ALPN.
    pub(crate) async fn start(
        &self,
        host: &str,
        stream: Box<dyn Stream>,
        protocols: &[&str],
    ) -> Result<Box<dyn Stream>, RequestError> {
        let name = ServerName::try_from(host.to_owned())
            .map_err(|error| RequestError::InvalidServerName { host: host.into(), error })?;
        let connector = TlsConnector::from(self.config(TrustStore::load_system));
        let connecting =
            connector.with_alpn(protocols.iter().map(|name| name.as_bytes().into()).collect()).connect(name, stream);
        Ok(Box::new(connecting.await.map_err(RequestError::Tls)?))
    }

    /// An incomplete store is used only once, so that a file that was briefly unreadable doesn't need a restart.
    fn config(&self, load: impl FnOnce() -> (TrustStore, Vec<TrustError>)) -> Arc<rustls::ClientConfig> {
        if let Some(config) = self.0.get() {
            return config.clone();
        }
        let (roots, problems) = load();
        tls::log(&problems);
        let config = Arc::new(roots.client_config());
        if problems.is_empty() { self.0.get_or_init(|| config).clone() } else { config }
    }
}

/// Starts TLS with any certificate, which only stops eavesdroppers. Use it only where plain text would be accepted too.
pub async fn start_unverified_tls(host: &str, stream: Box<dyn Stream>) -> Result<Box<dyn Stream>, RequestError> {
    let verifier = Arc::new(CertificateVerifier::new(&tls::provider(), |_, _| Ok(())));
    let client = ClientTls(Arc::new(OnceLock::from(Arc::new(tls::client_config(verifier)))));
    client.start(host, stream, &[]).await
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
    head: http::response::Parts,
}

/// A response whose body is read in chunks. Dropping it closes the connection.
pub struct StreamingResponse {
    response: Response<Incoming>,
    /// The timeout for each chunk.
    idle: Duration,
    /// Whether a proxy reports that it did not reach the server.
    is_proxy_error: bool,
    _connection: (ConnectionGuard, Option<tokio::sync::OwnedSemaphorePermit>),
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
    #[error(transparent)]
    HeldBack(#[from] HeldBack),
    #[error("connecting: {0}")]
    Connect(io::Error),
    /// The value is omitted, because it may contain a password.
    #[error("{0} is not the URL of a proxy: use the form http://HOST:PORT or socks5://HOST:PORT")]
    InvalidProxy(&'static str),
    #[error("proxy {address}: {reason}: check {variable}, or add the destination to NO_PROXY")]
    Proxy { variable: &'static str, address: String, reason: Box<RequestError> },
    #[error("the user name or password was refused ({0})")]
    ProxyCredentials(StatusCode),
    #[error("TLS: {}", crate::tls::explain(.0))]
    Tls(io::Error),
    #[error("HTTP: {}", explain(.0))]
    Http(hyper::Error),
    #[error("the server returned {0}")]
    Status(#[from] Refusal),
    #[error(
        "the server returned {status} with location {:?}: redirects are not followed, so use that URL directly",
        location.as_deref().unwrap_or("(none)")
    )]
    Redirect { status: StatusCode, location: Option<String>, exact_location: Option<Sensitive<String>> },
    /// The body exceeded the limit, or the connection failed before it was complete.
    #[error("reading the response (at most {limit} bytes): {error}")]
    Body { limit: usize, error: Box<dyn std::error::Error + Send + Sync> },
    #[error("reading the response: {}", explain(.0))]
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
        tls::log_problems();
        Self {
            tls: ClientTls::default(),
            limits,
            guard: None,
            proxies: Proxies::from_env(),
            is_gated: true,
            is_tracked: true,
        }
    }

    /// Returns a client that trusts these CAs.
    pub fn with_roots(roots: TrustStore, limits: RequestLimits) -> Self {
        let tls = ClientTls(Arc::new(Arc::new(roots.client_config()).into()));
        Self { tls, limits, guard: None, proxies: Proxies::from_env(), is_gated: true, is_tracked: true }
    }

    /// Ignores the proxy variables, for services that only this machine can reach.
    pub fn without_proxy(self) -> Self {
        Self { proxies: Proxies::read(|_| None), ..self }
    }

    /// Allows requests while the [`gate`] is closed. Its documentation lists the exemptions and their reasons.
    pub fn exempt_from_gate(self) -> Self {
        Self { is_gated: false, ..self }
    }

    pub(crate) fn guarded(tls: ClientTls, limits: RequestLimits, guard: Outbound) -> Self {
        Self { tls, limits, guard: Some(guard), proxies: Proxies::from_env(), is_gated: true, is_tracked: true }
    }

    /// Returns a value to include in the key of a [hold](holds). A hold repeats a response, which a client must not
    /// see if its guard would have refused the request.
    pub fn scope(&self) -> Option<(u8, Option<usize>)> {
        self.guard.as_ref().map(Outbound::scope)
    }

    /// Sends a GET request and returns the response body. Any status other than 200 is an error, which is
    /// repeated without a request for as long as its `Retry-After` asks.
    pub async fn get(&self, url: &str) -> Result<Bytes, RequestError> {
        let url: Uri = url.parse().map_err(RequestError::InvalidUrl)?;
        let service = (self.scope(), &url);
        holds::check(service)?;
        let request = request(&HttpRequest { url: &url, authorization: None, form: None })?;
        let (head, body) = self.fetch(request).await?.into_parts();
        match head.status {
            StatusCode::OK => Ok(body),
            _ => Err(holds::record(service, Refusal::of(&head, &body)).into()),
        }
    }

    /// Sends a request and returns the response. Only a redirect status is treated as an error.
    pub async fn ask(&self, options: HttpRequest<'_>) -> Result<HttpResponse, HttpError> {
        let request = request(&options).map_err(|reason| HttpError::at(options.url, reason))?;
        let (head, body) = self.send(request).await?.into_parts();
        Ok(HttpResponse { status: head.status, body, head })
    }

    /// Sends an arbitrary request with an absolute URL. Treats statuses like [`HttpClient::ask`].
    pub async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let url = request.uri().clone();
        self.fetch(request).await.map_err(|reason| HttpError::at(&url, reason))
    }

    /// Like [`HttpClient::send`], for a request that is safe to repeat. Retries after a broken connection, throttling or
    /// a server error, unless the server asks for a long wait.
    pub async fn send_with_retries(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        for delay in RETRY_DELAYS {
            let result = self.send(request.clone()).await;
            let requested = match &result {
                Ok(response) => {
                    matches!(response.status().as_u16(), 408 | 429 | 500..).then(|| retry_after(response.headers()))
                }
                Err(error) => {
                    matches!(*error.reason, RequestError::Connect(_) | RequestError::Http(_)).then_some(delay)
                }
            };
            match requested.filter(|requested| *requested <= self.limits.time) {
                Some(requested) => tokio::time::sleep(requested.max(delay)).await,
                None => return result,
            }
        }
        self.send(request).await
    }

    /// Sends a request whose body may be large, and returns as soon as the response headers arrive. The caller must
    /// handle redirects and limit the response size.
    pub async fn stream<B>(&self, request: Request<B>, within: Duration) -> Result<StreamingResponse, RequestError>
    where
        B: Body<Data = Bytes, Error: std::error::Error + Send + Sync> + Send + 'static,
    {
        timeout(within, self.open(request)).await.map_err(|_| RequestError::HeaderTimeout(within))?
    }

    /// Returns true if the server responds to an `OPTIONS` request that is longer than one packet. Has no timeout.
    pub(crate) fn responds(self, host: &str, port: u16, is_https: bool) -> BoxFuture<'static, bool> {
        let scheme = if is_https { "https" } else { "http" };
        let url = format!("{scheme}://{}/", proxy::authority(&Origin { is_https, host, port }));
        let request = Request::options(url).header("x-padding", "x".repeat(PADDING.into()));
        let request = request.body(Full::new(Bytes::new()));
        let client = Self { is_tracked: false, ..self };
        Box::pin(async move {
            let Ok(request) = request else { return false };
            client.open(request).await.is_ok_and(|response| !response.is_proxy_error)
        })
    }

    /// Returns a boxed future, so that the HTTP and TLS clients are not compiled again in every crate that calls this.
    fn fetch(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Response<Bytes>, RequestError>> {
        Box::pin(async move {
            let limit = self.limits.time;
            timeout(limit, self.fetch_without_timeout(request)).await.map_err(|_| RequestError::Timeout(limit))?
        })
    }

    async fn fetch_without_timeout(&self, mut request: Request<Bytes>) -> Result<Response<Bytes>, RequestError> {
        // Servers respond with 411 otherwise.
        if request.body().is_empty() && [Method::POST, Method::PUT, Method::PATCH].contains(request.method()) {
            request.headers_mut().insert(header::CONTENT_LENGTH, 0.into());
        }
        let is_form = request.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == FORM);
        let form = is_form.then(|| request.body().clone());
        let StreamingResponse { mut response, _connection, .. } = self.open(request.map(Full::new)).await?;
        if let Some(form) = form {
            response.extensions_mut().get_or_insert_default::<RequestSecrets>().add_form(&form);
        }
        let (status, limit) = (response.status(), self.limits.body);
        if status.is_redirection() {
            let location = response.headers().get(header::LOCATION).and_then(|value| value.to_str().ok());
            let exact_location = location.map(|text| Sensitive::new(text.to_owned()));
            // A redirect to HTTPS or to another host usually repeats the request's token.
            return Err(RequestError::Redirect {
                status,
                location: location.map(crate::redact::endpoint),
                exact_location,
            });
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
        let url = request.uri().clone();
        let slot = match &self.guard {
            Some(guard) => guard.reserve().await,
            None => None,
        };
        let (route, attempt) = self.connect(&url).await?;
        let is_forwarded = matches!(route, Route::Proxy(..));
        let mut request = to_origin(request)?;
        let secrets = RequestSecrets::of(&request);
        let stream = match route {
            Route::Server(stream) => stream,
            Route::Proxy(stream, authorization) => {
                proxy::address(&mut request, authorization)?;
                stream
            }
        };
        let (mut response, connection) = exchange(stream, request).await.map_err(RequestError::Http)?;
        response.extensions_mut().insert(secrets);
        let is_proxy_error = is_forwarded && matches!(response.status().as_u16(), 407 | 502..=504);
        if !is_proxy_error {
            attempt.finish();
        }
        Ok(StreamingResponse { response, idle: self.limits.time, is_proxy_error, _connection: (connection, slot) })
    }

    fn begin(&self, origin: &Origin<'_>, protocol: Protocol) -> Attempt {
        let guard = self.guard.as_ref().unwrap_or(Outbound::for_operators());
        Attempt::begin(guard.destination(origin.host, origin.port, protocol).filter(|_| self.is_tracked))
    }

    fn connect<'a>(&'a self, url: &'a Uri) -> BoxFuture<'a, Result<(Route, Attempt), RequestError>> {
        Box::pin(async move {
            if self.is_gated {
                gate::check()?;
            }
            let origin = Origin::of(url)?;
            let protocol = if origin.is_https { Protocol::Https } else { Protocol::Http };
            let Some(proxy) = self.proxies.select(url)? else {
                let attempt = self.begin(&origin, Protocol::Tcp);
                let stream = match &self.guard {
                    Some(guard) => attempt.connect(Box::pin(guard.connect_permitted(origin.host, origin.port))).await?,
                    None => attempt.connect(Box::pin(origin.connect())).await?,
                };
                let attempt = self.begin(&origin, protocol);
                let stream = origin.secure(Box::new(stream), &self.tls).await?;
                return Ok((Route::Server(stream), attempt));
            };
            if let Some(guard) = &self.guard {
                guard.check_proxied(origin.host).await?;
            }
            let attempt = self.begin(&origin, protocol);
            let stream = proxy.connect(&origin, &self.tls).await?;
            let route = match origin.is_https || proxy.is_socks() {
                true => Route::Server(origin.secure(stream, &self.tls).await?),
                false => Route::Proxy(stream, proxy.authorization()),
            };
            Ok((route, attempt))
        })
    }
}

/// A connection to the server, or to a proxy that forwards plain HTTP.
enum Route {
    Server(Box<dyn Stream>),
    /// Includes the proxy's credentials.
    Proxy(Box<dyn Stream>, Option<HeaderValue>),
}

impl<'u> Origin<'u> {
    fn of(url: &'u Uri) -> Result<Self, RequestError> {
        let is_https = match url.scheme_str() {
            Some("https") => true,
            Some("http") => false,
            _ => return Err(RequestError::UnsupportedScheme),
        };
        let host = url.host().ok_or(RequestError::MissingHost)?.trim_matches(['[', ']']);
        Ok(Self { is_https, host, port: url.port_u16().unwrap_or(if is_https { 443 } else { 80 }) })
    }

    async fn connect(&self) -> Result<TcpStream, RequestError> {
        crate::connect::to((self.host, self.port)).await.map_err(RequestError::Connect)
    }

    /// Starts TLS if the URL requires it.
    async fn secure(&self, stream: Box<dyn Stream>, tls: &ClientTls) -> Result<Box<dyn Stream>, RequestError> {
        if !self.is_https {
            return Ok(stream);
        }
        tls.start(self.host, stream, &["http/1.1"]).await
    }
}

impl HttpResponse {
    /// Returns the reason for an error status.
    pub fn refusal(&self) -> Refusal {
        Refusal::of(&self.head, &self.body)
    }
}

impl StreamingResponse {
    pub fn status(&self) -> StatusCode {
        self.response.status()
    }

    /// Returns the location that the response redirects to.
    pub fn redirect(&self) -> Option<&str> {
        self.response.headers().get(header::LOCATION).filter(|_| self.status().is_redirection())?.to_str().ok()
    }

    /// Reads the reason for an error status.
    pub async fn refusal(self) -> Refusal {
        self.refusal_and_body().await.0
    }

    /// Like [`Self::refusal`], and also returns the body, which is empty if it is large or slow.
    pub fn refusal_and_body(self) -> BoxFuture<'static, (Refusal, Bytes)> {
        Box::pin(async move {
            let Self { response, _connection, .. } = self;
            let (head, body) = response.into_parts();
            let read = timeout(REASON_LIMITS.time, Limited::new(body, REASON_LIMITS.body).collect()).await;
            let body = read.ok().and_then(Result::ok).map(|body| body.to_bytes()).unwrap_or_default();
            (Refusal::of(&head, &body), body)
        })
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
    /// Returns the location if the response was a redirect. It can contain secrets.
    pub fn redirect(&self) -> Option<&str> {
        let RequestError::Redirect { exact_location: Some(location), .. } = &*self.reason else { return None };
        Some(location.as_str())
    }

    fn at(url: &Uri, reason: RequestError) -> Self {
        let host = url.authority().and_then(|authority| authority.as_str().rsplit('@').next());
        Self { host: host.unwrap_or_default().into(), reason: Arc::new(reason) }
    }
}

/// Returns the problems with the environment variables that clients use.
pub fn environment_warnings() -> Vec<String> {
    let certificates = tls::problems().into_iter().map(|problem| problem.to_string());
    certificates.chain(Proxies::from_env().problems().map(|problem| problem.to_string())).collect()
}

/// Converts a request to origin form, with only the path in the request line and the host in a header.
fn to_origin<B>(request: Request<B>) -> Result<Request<B>, RequestError> {
    let (mut head, body) = request.into_parts();
    let authority = head.uri.authority().map(|a| a.as_str()).unwrap_or_default();
    let (credentials, host) = authority.rsplit_once('@').unwrap_or(("", authority));
    if !credentials.is_empty() {
        head.headers.entry(header::AUTHORIZATION).or_insert(basic_authorization(credentials)?);
    }
    let host =
        HeaderValue::from_str(host).map_err(|error| RequestError::InvalidHostHeader { host: host.into(), error })?;
    head.headers.insert(header::HOST, host);
    let agent = HeaderValue::from_static(concat!("quorumscale/", env!("CARGO_PKG_VERSION")));
    head.headers.insert(header::USER_AGENT, agent);
    let path = head.uri.path_and_query().cloned().unwrap_or_else(|| PathAndQuery::from_static("/"));
    head.uri = path.into();
    Ok(Request::from_parts(head, body))
}

/// Converts the `USER:PASSWORD` part of a URL to a header value.
fn basic_authorization(credentials: &str) -> Result<HeaderValue, RequestError> {
    let separator = (!credentials.contains(':')).then_some(b':');
    let decoded: Vec<u8> = percent_encoding::percent_decode_str(credentials).chain(separator).collect();
    let mut value = HeaderValue::try_from(format!("Basic {}", BASE64.encode(decoded)))
        .map_err(|_| RequestError::InvalidCredential)?;
    value.set_sensitive(true);
    Ok(value)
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
        request = request.header(header::CONTENT_TYPE, FORM);
    }
    let body = Bytes::copy_from_slice(options.form.unwrap_or_default().as_bytes());
    request.body(body).map_err(RequestError::InvalidRequest)
}

/// Returns the delay from `Retry-After`, up to an hour, or zero. Pass it to [`Backoff::next_delay`].
///
/// [`Backoff::next_delay`]: crate::backoff::Backoff::next_delay
pub fn retry_after(headers: &http::HeaderMap) -> Duration {
    retry_after_up_to(headers, MAX_RETRY_AFTER).unwrap_or_default()
}

/// Parses `Retry-After`, which is a number of seconds or a date (RFC 9110, section 10.2.3).
pub fn retry_after_up_to(headers: &http::HeaderMap, limit: Duration) -> Option<Duration> {
    let header = |name| headers.get(name)?.to_str().ok();
    let date = |name| jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(header(name)?).ok();
    let seconds = header(header::RETRY_AFTER).and_then(|text| text.parse().ok()).map(Duration::from_secs);
    // The server's clock may differ from ours.
    #[allow(clippy::disallowed_methods, reason = "the delay is bounded, so a wrong clock is harmless")]
    let now = date(header::DATE).unwrap_or_else(jiff::Timestamp::now);
    let delay = seconds.or_else(|| date(header::RETRY_AFTER)?.duration_since(now).try_into().ok());
    delay.map(|delay| delay.min(limit))
}
