//! Selects a proxy from the standard environment variables, and connects through it.

use super::{ClientTls, Origin, RequestError, Stream, exchange};
use bytes::Bytes;
use http::{HeaderValue, Request, Uri, header};
use http_body_util::Empty;
use hyper_util::client::legacy::connect::proxy::SocksV5;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use std::net::IpAddr;
use tower::ServiceExt;

/// The name and value of an environment variable.
type Variable = (&'static str, String);

pub struct Proxies {
    http: Option<Variable>,
    https: Option<Variable>,
    exceptions: String,
}

pub struct Proxy {
    variable: &'static str,
    server: Intercept,
}

impl Proxies {
    pub fn from_env() -> Self {
        Self::read(|name| std::env::var(name).ok())
    }

    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Self {
        let first = |names: [&'static str; 2]| {
            names.into_iter().find_map(|name| Some((name, variable(name).filter(|value| !value.is_empty())?)))
        };
        let all = || first(["ALL_PROXY", "all_proxy"]);
        Self {
            http: first(["HTTP_PROXY", "http_proxy"]).or_else(all),
            https: first(["HTTPS_PROXY", "https_proxy"]).or_else(all),
            exceptions: first(["NO_PROXY", "no_proxy"]).unwrap_or_default().1,
        }
    }

    /// Returns the proxy for a URL, or `None` for a direct connection.
    pub fn select(&self, url: &Uri) -> Result<Option<Proxy>, RequestError> {
        let origin = Origin::of(url)?;
        let Some((variable, value)) = (if origin.is_https { &self.https } else { &self.http }) else { return Ok(None) };
        if is_loopback(origin.host) || self.is_exception(&origin) {
            return Ok(None);
        }
        let proxy = Matcher::builder().all(value).build_lossy().intercept(url).map(|server| Proxy { variable, server });
        proxy.filter(|proxy| proxy.origin().is_ok()).map(Some).ok_or(RequestError::InvalidProxy(variable))
    }

    /// Returns the errors that proxied requests would fail with.
    pub fn problems(&self) -> impl Iterator<Item = RequestError> {
        ["http://any.invalid", "https://any.invalid"]
            .into_iter()
            .filter_map(|url| self.select(&Uri::from_static(url)).err())
    }

    fn is_exception(&self, origin: &Origin) -> bool {
        let host = origin.host.trim_end_matches('.').to_ascii_lowercase();
        self.exceptions.to_ascii_lowercase().split([',', ' ', '\t']).any(|entry| covers(entry, &host, origin.port))
    }
}

/// Matches an entry of `NO_PROXY` in any form that Go or curl accepts.
fn covers(entry: &str, host: &str, port: u16) -> bool {
    let address = host.parse::<IpAddr>().ok();
    if let Ok(network) = entry.parse::<ipnet::IpNet>().or(entry.parse::<IpAddr>().map(Into::into)) {
        return address.is_some_and(|address| network.contains(&address));
    }
    let (name, wanted) =
        entry.rsplit_once(':').and_then(|(name, port)| Some((name, port.parse().ok()?))).unwrap_or((entry, port));
    let domain = name.trim_matches(['*', '.', '[', ']']);
    let is_match = match address {
        Some(address) => domain.parse() == Ok(address),
        None => host
            .strip_suffix(domain)
            .is_some_and(|rest| rest.ends_with('.') || rest.is_empty() && !name.starts_with('*')),
    };
    wanted == port && (name == "*" || is_match)
}

/// At a proxy, these hosts would mean the proxy's own machine.
fn is_loopback(host: &str) -> bool {
    host.trim_end_matches('.').rsplit('.').next().is_some_and(|label| label.eq_ignore_ascii_case("localhost"))
        || host.parse::<IpAddr>().is_ok_and(|address| address.to_canonical().is_loopback())
}

impl Proxy {
    pub fn authorization(&self) -> Option<HeaderValue> {
        self.server.basic_auth().cloned()
    }

    pub fn is_socks(&self) -> bool {
        matches!(self.server.uri().scheme_str(), Some("socks5" | "socks5h"))
    }

    fn origin(&self) -> Result<Origin<'_>, RequestError> {
        let url = self.server.uri();
        match url.host().filter(|_| self.is_socks()) {
            Some(host) => Ok(Origin {
                is_https: false,
                host: host.trim_matches(['[', ']']),
                port: url.port_u16().unwrap_or(1080),
            }),
            None => Origin::of(url),
        }
    }

    /// Connects to the proxy. For HTTPS and SOCKS, also opens a tunnel to `destination`.
    pub async fn connect(&self, destination: &Origin<'_>, tls: &ClientTls) -> Result<Box<dyn Stream>, RequestError> {
        let proxy = self.origin()?;
        let connecting = async {
            if self.is_socks() {
                return self.socks(&proxy, destination).await;
            }
            let stream = proxy.secure(Box::new(proxy.connect().await?), tls).await?;
            if destination.is_https { self.tunnel(stream, &authority(destination)).await } else { Ok(stream) }
        };
        connecting.await.map_err(|reason| RequestError::Proxy {
            variable: self.variable,
            address: authority(&proxy),
            reason: Box::new(reason),
        })
    }

    async fn socks(&self, proxy: &Origin<'_>, destination: &Origin<'_>) -> Result<Box<dyn Stream>, RequestError> {
        let url =
            |origin: &Origin| format!("http://{}", authority(origin)).parse::<Uri>().map_err(RequestError::InvalidUrl);
        let mut stream = Some(TokioIo::new(proxy.connect().await?));
        let connected = tower::service_fn(move |_: Uri| {
            std::future::ready(stream.take().ok_or_else(|| std::io::Error::other("the connection is in use")))
        });
        let mut connector = SocksV5::new(url(proxy)?, connected);
        if let Some((user, password)) = self.server.raw_auth() {
            connector = connector.with_auth(user.into(), password.into());
        }
        let stream = connector.oneshot(url(destination)?).await;
        Ok(Box::new(stream.map_err(|error| RequestError::Connect(std::io::Error::other(error)))?.into_inner()))
    }

    async fn tunnel(&self, stream: Box<dyn Stream>, authority: &str) -> Result<Box<dyn Stream>, RequestError> {
        let request = Request::connect(authority).header(header::HOST, authority).body(Empty::<Bytes>::new());
        let mut request = request.map_err(RequestError::InvalidRequest)?;
        request.headers_mut().extend(self.authorization().map(|value| (header::PROXY_AUTHORIZATION, value)));
        let (response, _connection) = exchange(stream, request).await.map_err(RequestError::Http)?;
        if matches!(response.status().as_u16(), 401 | 407) {
            return Err(RequestError::ProxyCredentials(response.status()));
        }
        if !response.status().is_success() {
            return Err(RequestError::Status(response.status().into()));
        }
        Ok(Box::new(TokioIo::new(hyper::upgrade::on(response).await.map_err(RequestError::Http)?)))
    }
}

pub fn authority(Origin { host, port, .. }: &Origin) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Converts a plain HTTP request from origin form to the absolute form that proxies expect.
pub fn address<B>(request: &mut Request<B>, authorization: Option<HeaderValue>) -> Result<(), RequestError> {
    let url = Uri::builder().scheme("http").authority(request.headers()[header::HOST].as_bytes());
    *request.uri_mut() = url.path_and_query(request.uri().to_string()).build().map_err(RequestError::InvalidRequest)?;
    request.headers_mut().extend(authorization.map(|value| (header::PROXY_AUTHORIZATION, value)));
    Ok(())
}
