//! Keeps passwords and sessions off plain HTTP, and binds cookies to their host over HTTPS.
//!
//! No other code on this listener sees the `__Host-` prefix. It keeps a sibling domain, such as a node with a Funnel
//! name, and anyone who can alter plain HTTP from planting a cookie.
//!
//! The rules protect the sender of a request, so its headers are believed even if it isn't a trusted proxy.

use axum::Json;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use http::header::{COOKIE, HOST, ORIGIN, SET_COOKIE};
use http::uri::Authority;
use http::{HeaderMap, HeaderValue, StatusCode};
use quorumscale_api::declarations::{ACCOUNT_ROOT, OUTAGE_COOKIE, SIGN_IN_PATH};
use quorumscale_config::ServerUrl;
use quorumscale_control::{ViaFormerUrl, ViaTls};
use quorumscale_operations::app_sign_in;
use quorumscale_operations::session::COOKIE as SESSION_COOKIE;
use quorumscale_util::live::Live;
use quorumscale_web::{HttpsLocation, is_loopback_host};

const HOST_PREFIX: &str = "__Host-";
/// The start of the name of each of our cookies.
const OURS: &str = "quorumscale_";
const FORWARDED_PROTO: &str = "x-forwarded-proto";
/// The pages that lead to a sign-in.
const CONSOLE_PAGES: [&str; 5] =
    ["/console", "/console/", "/console/login", "/console/login/test", app_sign_in::SIGN_IN_PATH];
/// Clients request these paths at a high rate, and without cookies.
const CLIENT_PATHS: [&str; 3] = ["/key", "/ts2021", "/derp"];

const REFUSAL: &str = "Passwords and sessions need HTTPS. Open the link that \"quorumscale console\" prints, turn on \
     HTTPS in your proxy, or set console.allow_http to true if the network is encrypted.";

/// The current rules of the main listener.
#[derive(Clone)]
pub struct Rules {
    pub server_url: ServerUrl,
    /// The `server_url` in this replica's file, which moves to HTTPS before the stored one does.
    pub configured_url: ServerUrl,
    /// Whether this listener accepts TLS.
    pub has_certificate: bool,
    /// False while a browser can still reach a replica of the previous release, which has neither rule.
    pub is_active: bool,
    pub allows_http: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Transport {
    Https,
    Loopback,
    Plain,
}

/// Middleware for the main listener. It must run before forwarding headers are removed.
pub async fn enforce(State(rules): State<Live<Rules>>, mut request: Request, next: Next) -> Response {
    if CLIENT_PATHS.contains(&request.uri().path()) {
        return next.run(request).await;
    }
    if request.extensions().get::<ViaTls>().is_some() {
        // Handlers then see the cluster's own certificate like that of a proxy.
        request.headers_mut().insert(FORWARDED_PROTO, HeaderValue::from_static("https"));
    }
    let rules = rules.get();
    if !rules.is_active {
        return next.run(request).await;
    }
    let transport = rules.transport(&request);
    let is_exposed = transport == Transport::Plain && !rules.allows_http;
    if is_exposed {
        let (path, location) = (request.uri().path(), rules.https_location(&request));
        if path == SIGN_IN_PATH || path.starts_with(ACCOUNT_ROOT) {
            return (StatusCode::FORBIDDEN, Json(serde_json::json!({"status": 403, "detail": REFUSAL})))
                .into_response();
        }
        if CONSOLE_PAGES.contains(&path) || path.starts_with("/console/") && path.ends_with("/index.html") {
            let refusal = || quorumscale_web::error_page(StatusCode::FORBIDDEN, REFUSAL);
            return location.map_or_else(refusal, |location| Redirect::temporary(&location).into_response());
        }
        if let Some(location) = location {
            request.extensions_mut().insert(HttpsLocation(location));
        }
    }
    let is_https = transport == Transport::Https;
    rewrite(request.headers_mut(), COOKIE, |header| {
        let accept = |pair| match pair {
            _ if is_https => str::strip_prefix(pair, HOST_PREFIX),
            _ => Some(pair).filter(|pair| !(is_exposed && is_session(pair))),
        };
        // Any site in the domain can set a name that has a Unicode space before the prefix.
        let accepted: Vec<_> = header.split(';').map(str::trim_ascii).filter_map(accept).collect();
        (!accepted.is_empty()).then(|| accepted.join("; "))
    });
    let mut response = next.run(request).await;
    rewrite(response.headers_mut(), SET_COOKIE, |cookie| match cookie {
        _ if is_https || cookie.ends_with("; Secure") => Some(bound_to_host(cookie)),
        _ => (!(is_exposed && is_session(cookie))).then(|| cookie.to_owned()),
    });
    response
}

impl Rules {
    /// Returns how the request left the browser, which may be in front of a proxy.
    fn transport(&self, request: &Request) -> Transport {
        let headers = request.headers();
        let (host, scheme) = (requested_host(headers), first_value(headers, FORWARDED_PROTO));
        let is_loopback = host.as_ref().is_some_and(|host| is_loopback_host(host.host()));
        let is_server_host = host.is_some_and(|host| {
            host.host().trim_matches(['[', ']']).eq_ignore_ascii_case(self.server_url.host().trim_matches(['[', ']']))
                && host.port_u16().is_none_or(|port| port == self.server_url.port())
        });
        // Not every proxy reports the scheme, but browsers send the last two only over HTTPS or to loopback.
        let is_https = scheme.is_some_and(|scheme| scheme.eq_ignore_ascii_case("https"))
            || scheme.is_none() && self.server_url.is_https() && is_server_host
            || first_value(headers, ORIGIN.as_str()).is_some_and(|origin| origin.starts_with("https://"))
            || !is_loopback && headers.contains_key("sec-fetch-site")
            || has_bound_cookie(headers);
        // The peer's address proves nothing: a proxy on this host is on loopback, and a forwarded port's peer is not.
        // A proxy can also replace the host with its own target, but it leaves the origin.
        let origin = first_value(headers, ORIGIN.as_str()).map(str::parse::<http::Uri>);
        let is_local =
            origin.is_none_or(|origin| origin.is_ok_and(|origin| origin.host().is_some_and(is_loopback_host)));
        match is_https {
            true => Transport::Https,
            false if is_loopback && is_local && !is_forwarded(headers) => Transport::Loopback,
            false => Transport::Plain,
        }
    }

    /// Returns the URL of the request over HTTPS, if there is one that the browser can reach.
    fn https_location(&self, request: &Request) -> Option<String> {
        let path = request.uri().path_and_query()?.as_str();
        let has_moved = request.extensions().get::<ViaFormerUrl>().is_some();
        let url = if has_moved { &self.configured_url } else { &self.server_url };
        if url.is_https() {
            return Some(format!("{}{path}", url.as_str()));
        }
        // A proxy that parses HTTP would not pass TLS on.
        let host =
            requested_host(request.headers()).filter(|_| self.has_certificate && !is_forwarded(request.headers()))?;
        Some(format!("https://{}:{}{path}", host.host(), host.port_u16().unwrap_or(80)))
    }
}

fn is_forwarded(headers: &HeaderMap) -> bool {
    [FORWARDED_PROTO, "x-forwarded-for", "x-real-ip", "forwarded"].iter().any(|name| headers.contains_key(*name))
}

fn requested_host(headers: &HeaderMap) -> Option<Authority> {
    first_value(headers, "x-forwarded-host").or_else(|| first_value(headers, HOST.as_str()))?.parse().ok()
}

/// Returns the value from the proxy that is closest to the browser.
fn first_value<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()?.split(',').next().map(str::trim)
}

fn has_bound_cookie(headers: &HeaderMap) -> bool {
    quorumscale_web::cookies(headers)
        .filter_map(|(name, _)| name.strip_prefix(HOST_PREFIX))
        .any(|name| name.starts_with(OURS))
}

fn is_session(cookie: &str) -> bool {
    cookie.split_once('=').is_some_and(|(name, _)| [SESSION_COOKIE, OUTAGE_COOKIE].contains(&name))
}

/// Adds the prefix to a `Set-Cookie` value, with the attributes that browsers require for it.
fn bound_to_host(cookie: &str) -> String {
    let kept: Vec<_> = cookie.split("; ").filter(|part| *part != "Secure" && !part.starts_with("Path=")).collect();
    format!("{HOST_PREFIX}{}; Path=/; Secure", kept.join("; "))
}

/// Replaces or removes each value of a header.
fn rewrite(headers: &mut HeaderMap, name: http::HeaderName, change: impl Fn(&str) -> Option<String>) {
    let values = headers.get_all(&name).iter().filter_map(|value| change(&String::from_utf8_lossy(value.as_bytes())));
    let values: Vec<_> = values.filter_map(|text| HeaderValue::from_bytes(text.as_bytes()).ok()).collect();
    headers.remove(&name);
    for mut value in values {
        value.set_sensitive(true);
        headers.append(&name, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tower::ServiceExt;

    const LAN: (&str, &str) = ("host", "192.168.1.5:8080");
    const SET: &str = "quorumscale_session=new; Path=/; HttpOnly";
    const BOUND: &str = "__Host-quorumscale_session=new; HttpOnly; Path=/; Secure";
    const SESSION: (&str, &str) = ("cookie", "quorumscale_session=old");

    fn rules(url: &str) -> Rules {
        let server_url: ServerUrl = url.parse().unwrap();
        Rules {
            configured_url: server_url.clone(),
            server_url,
            has_certificate: true,
            is_active: true,
            allows_http: false,
        }
    }

    /// Returns the status, the location or else the new cookie, and the cookies that reached the handler.
    async fn send(rules: &Rules, path: &str, headers: &[(&str, &str)]) -> (u16, String, String) {
        let handler = async |headers: HeaderMap| {
            let seen = headers.get(COOKIE).cloned().unwrap_or(HeaderValue::from_static(""));
            ([(SET_COOKIE, SET)], [("seen", seen)])
        };
        let layer = axum::middleware::from_fn_with_state(Live::from(rules.clone()), enforce);
        let request = Request::get(path);
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, value.as_bytes()));
        let router = axum::Router::new().fallback(handler).layer(layer);
        let response = router.oneshot(request.body(axum::body::Body::empty()).unwrap()).await.unwrap();
        let text = |name| response.headers().get(name).map_or("", |value| value.to_str().unwrap()).to_owned();
        (response.status().as_u16(), text("location") + &text("set-cookie"), text("seen"))
    }

    #[tokio::test]
    async fn plain_http_gets_no_password_or_session() {
        let rules = rules("http://192.168.1.5:8080");
        let (status, location, _) = send(&rules, "/console/?tailnet=7", &[LAN]).await;
        assert_eq!((status, location.as_str()), (307, "https://192.168.1.5:8080/console/?tailnet=7"));
        for path in [SIGN_IN_PATH, "/api/v1/console/account/signin", "/api/v1/console/account/accept"] {
            assert_eq!(send(&rules, path, &[LAN]).await.0, 403, "{path}");
        }
        assert_eq!(send(&rules, "/api/v1/node", &[LAN, SESSION]).await, (200, String::new(), String::new()));
        assert_eq!(send(&rules, "/console/", &[LAN, (FORWARDED_PROTO, "http")]).await.0, 403);
        assert_eq!(send(&rules, "/console/index.html", &[LAN]).await.0, 307);
        let local_proxy = [("host", "127.0.0.1:8080"), ("origin", "http://192.168.1.5")];
        assert_eq!(send(&rules, SIGN_IN_PATH, &local_proxy).await.0, 403);
    }

    #[tokio::test]
    async fn loopback_an_exception_and_an_upgrade_keep_plain_http() {
        let strict = rules("http://192.168.1.5:8080");
        for (rules, host) in [
            (strict.clone(), ("host", "localhost:8080")),
            (Rules { allows_http: true, ..strict.clone() }, LAN),
            (Rules { is_active: false, ..strict }, LAN),
        ] {
            assert_eq!(send(&rules, SIGN_IN_PATH, &[host, SESSION]).await, (200, SET.into(), SESSION.1.into()));
        }
    }

    #[test]
    fn foreign_cookie_with_an_accent_does_not_remove_the_session() {
        let cookies = HeaderValue::from_bytes("name=René; quorumscale_session=old".as_bytes()).unwrap();
        let mut headers = HeaderMap::from_iter([(COOKIE, cookies.clone())]);
        rewrite(&mut headers, COOKIE, |text| Some(text.to_owned()));
        assert_eq!(headers.get(COOKIE), Some(&cookies));
    }

    #[tokio::test]
    async fn cookies_are_bound_to_the_host_behind_any_proxy() {
        let rules = rules("https://vpn.example.com");
        for sign in [
            (FORWARDED_PROTO, "https"),
            ("x-forwarded-host", "vpn.example.com"),
            ("origin", "https://vpn.example.com"),
            ("sec-fetch-site", "none"),
        ] {
            assert_eq!(send(&rules, SIGN_IN_PATH, &[LAN, sign, SESSION]).await, (200, BOUND.into(), String::new()));
        }
        for name in ["quorumscale_session", "\u{2000}__Host-quorumscale_session"] {
            let planted = format!("{name}=planted; __Host-quorumscale_session=old");
            assert_eq!(send(&rules, "/api/v1/node", &[LAN, ("cookie", &planted)]).await.2, SESSION.1);
        }
        assert_eq!(send(&rules, "/console/", &[LAN]).await.1, "https://vpn.example.com/console/");
    }
}
