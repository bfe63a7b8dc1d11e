//! Validates a request's head, and removes the headers that must not cross the proxy.

use crate::rejection::Rejection;
use http::header::{self, HeaderMap, HeaderName, HeaderValue};
use http::request::Parts;
use http::{Method, Uri, Version};

pub const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
pub const X_FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
pub const X_FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
pub const X_REAL_IP: HeaderName = HeaderName::from_static("x-real-ip");

/// Applications take the visitor's address or the requested URL from these. CGI turns `Proxy` into `HTTP_PROXY`.
const FORWARDING: [&str; 9] = [
    "cf-connecting-ip",
    "forwarded",
    "proxy",
    "true-client-ip",
    "x-client-ip",
    "x-original-uri",
    "x-original-url",
    "x-real-ip",
    "x-rewrite-url",
];
const FORWARDING_PREFIX: &str = "x-forwarded-";
/// Browsers keep about 180 cookies for a domain.
pub const MAX_LIST_ITEMS: usize = 1000;

/// Checks that a request is for a path on this domain, and reduces its URI to the path and query.
pub fn check_target(request: &mut Parts, domain: &str) -> Result<(), Rejection> {
    if request.method == Method::CONNECT {
        return Err(Rejection::NotAPath);
    }
    let authority = request.uri.authority().map(|authority| authority.as_str());
    let hosts = request.headers.get_all(header::HOST).into_iter().map(|host| host.to_str().unwrap_or_default());
    if hosts.chain(authority).map(|host| is_domain(host, domain)).min() != Some(true) {
        return Err(Rejection::Misdirected);
    }
    if authority.is_some() {
        request.uri = request.uri.path_and_query().cloned().map_or_else(Uri::default, Uri::from);
    }
    if request.uri.path().starts_with('/') { Ok(()) } else { Err(Rejection::NotAPath) }
}

/// Accepts any port, because a router may forward another one to the ingress.
fn is_domain(authority: &str, domain: &str) -> bool {
    let (host, port) = authority.split_once(':').unwrap_or((authority, ""));
    host.strip_suffix('.').unwrap_or(host).eq_ignore_ascii_case(domain) && port.bytes().all(|it| it.is_ascii_digit())
}

/// Limits the lists that the proxy and the gate split. A connection is only charged for the size of a head, but each
/// item costs far more time than its one or two bytes.
pub fn check_lists(request: &Parts) -> Result<(), Rejection> {
    let items = |list: &[u8], separator: u8| 1 + list.iter().filter(|byte| **byte == separator).count();
    let in_header = |name: HeaderName, separator: u8| -> usize {
        request.headers.get_all(name).into_iter().map(|value| items(value.as_bytes(), separator)).sum()
    };
    let segments = items(request.uri.path().as_bytes(), b'/');
    let total = segments + in_header(header::COOKIE, b';') + in_header(header::CONNECTION, b',');
    if total <= MAX_LIST_ITEMS { Ok(()) } else { Err(Rejection::TooManyItems) }
}

pub fn is_websocket_handshake(request: &Parts) -> bool {
    request.method == Method::GET && request.version == Version::HTTP_11 && upgrades_to_websocket(&request.headers)
}

pub fn upgrades_to_websocket(headers: &HeaderMap) -> bool {
    headers.get(header::UPGRADE).is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"websocket"))
        && connection_options(headers).any(|option| option.eq_ignore_ascii_case(b"upgrade"))
}

/// Removes what a visitor may not pass on. The proxy and the gate add their headers afterward, so `Connection` can't
/// name them.
pub fn clean_request(headers: &mut HeaderMap) {
    // The proxy responds to `Expect` itself.
    remove_hop_by_hop_and(headers, |name| name == "expect" || is_forwarding(name));
    // HTTP/2 sends each cookie in a field of its own, which HTTP/1.1 doesn't allow.
    if headers.get_all(header::COOKIE).iter().nth(1).is_some() {
        let cookies: Vec<&[u8]> = headers.get_all(header::COOKIE).into_iter().map(HeaderValue::as_bytes).collect();
        if let Ok(joined) = HeaderValue::from_bytes(&cookies.join(&b"; "[..])) {
            headers.insert(header::COOKIE, joined);
        }
    }
}

/// Removes a target's hop-by-hop headers, and `Alt-Svc`, which would direct visitors to a port that isn't the ingress.
pub fn clean_response(headers: &mut HeaderMap) {
    remove_hop_by_hop_and(headers, |name| name == "alt-svc");
}

/// Copies the values out of the target's read buffer, which HTTP/2's compression table would keep alive for each of them.
pub fn unshare(headers: &mut HeaderMap) {
    for value in headers.values_mut() {
        if let Ok(mut copy) = HeaderValue::from_bytes(value.as_bytes()) {
            copy.set_sensitive(value.is_sensitive());
            *value = copy;
        }
    }
}

/// Returns true if the request authenticates its connection, which then must not serve another visitor.
pub fn authenticates_connection(headers: &HeaderMap) -> bool {
    headers.get_all(header::AUTHORIZATION).iter().any(|value| {
        let scheme = value.as_bytes().trim_ascii().split(u8::is_ascii_whitespace).next().unwrap_or_default();
        ["ntlm", "negotiate", "kerberos"].iter().any(|known| scheme.eq_ignore_ascii_case(known.as_bytes()))
    })
}

fn remove_hop_by_hop_and(headers: &mut HeaderMap, is_unwanted: impl Fn(&str) -> bool) {
    let is_removed = |name: &&HeaderName| is_hop_by_hop(name.as_str()) || is_unwanted(name.as_str());
    let mut names: Vec<HeaderName> = headers.keys().filter(is_removed).cloned().collect();
    if names.is_empty() {
        return;
    }
    names.extend(connection_options(headers).filter_map(|option| HeaderName::from_bytes(option).ok()));
    // The length of a chunked message is not the one in this header (RFC 9112, section 6.3).
    names.extend(headers.contains_key(header::TRANSFER_ENCODING).then_some(header::CONTENT_LENGTH));
    for name in names {
        headers.remove(name);
    }
}

/// Without `Trailer`, hyper doesn't forward trailers, which could otherwise carry an identity.
fn is_hop_by_hop(name: &str) -> bool {
    matches!(name, "connection" | "keep-alive" | "te" | "trailer" | "transfer-encoding" | "upgrade")
        || matches!(name, "proxy-authenticate" | "proxy-authorization" | "proxy-connection")
}

fn connection_options(headers: &HeaderMap) -> impl Iterator<Item = &[u8]> {
    let values = headers.get_all(header::CONNECTION).into_iter();
    values.flat_map(|value| value.as_bytes().split(|byte| *byte == b',')).map(<[u8]>::trim_ascii)
}

/// Treats all punctuation alike, because CGI and PHP map it to underscores.
fn is_forwarding(name: &str) -> bool {
    let starts_with = |prefix: &str| {
        let is_same = |(ours, theirs): (u8, u8)| ours == theirs || ours == b'-' && !theirs.is_ascii_alphanumeric();
        name.len() >= prefix.len() && prefix.bytes().zip(name.bytes()).all(is_same)
    };
    starts_with(FORWARDING_PREFIX) || FORWARDING.iter().any(|known| known.len() == name.len() && starts_with(known))
}
