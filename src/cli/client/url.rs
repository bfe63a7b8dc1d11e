//! Parses a server's URL.

use crate::cli::error::Error;
use std::num::NonZeroU16;

/// The parts of a server's URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Url {
    pub(super) https: bool,
    /// The hostname or IP address, without brackets.
    pub(super) host: String,
    pub(super) port: u16,
    /// The host and port as in the `Host` header.
    pub(super) authority: String,
    /// The prefix of every path. It is empty or starts with a slash.
    prefix: String,
    /// The full URL, without a trailing slash.
    pub(super) base: String,
}

/// Parses a URL, or `HOST:PORT`, which means HTTPS.
pub(super) fn parse(address: &str) -> Result<Url, Error> {
    let invalid = |reason: &str| Error::message(format!("invalid server URL {address:?}: {reason}"));
    let text = if address.contains("://") { address.to_owned() } else { format!("https://{address}") };
    let base = text.trim_end_matches('/').to_owned();
    let uri: http::Uri = base.parse().map_err(|_| invalid("expected a URL such as https://headscale.example.com"))?;
    let https = match uri.scheme_str() {
        Some("https") => true,
        Some("http") => false,
        _ => return Err(invalid("must start with http:// or https://")),
    };
    let authority = uri.authority().ok_or_else(|| invalid("the host is missing"))?;
    if uri.query().is_some() || authority.as_str().contains('@') {
        return Err(invalid("must not contain a query or a user name"));
    }
    let host = authority.host().trim_start_matches('[').trim_end_matches(']').to_owned();
    if host.is_empty() {
        return Err(invalid("the host is missing"));
    }
    let port = match authority.as_str()[authority.host().len()..].strip_prefix(':') {
        None | Some("") if https => 443,
        None | Some("") => 80,
        Some(port) => port.parse::<NonZeroU16>().map_err(|_| invalid("the port must be between 1 and 65535"))?.get(),
    };
    let prefix = uri.path().trim_end_matches('/').to_owned();
    Ok(Url { https, host, port, authority: authority.to_string(), prefix, base })
}

impl Url {
    /// Returns whether the connection is private: it uses TLS, or does not leave this machine.
    pub(super) fn is_private(&self) -> bool {
        let loopback = self.host.parse::<std::net::IpAddr>().is_ok_and(|address| address.is_loopback());
        self.https || loopback || self.host == "localhost"
    }

    /// Returns the complete path of a request.
    pub(super) fn with_path(&self, path: &str) -> String {
        format!("{}{path}", self.prefix)
    }
}

/// Returns an error if one of the URLs would send data unencrypted over a network.
pub(super) fn require_encryption(urls: &[Url]) -> Result<(), Error> {
    match urls.iter().find(|url| !url.is_private()) {
        None => Ok(()),
        Some(url) => Err(Error::message(format!(
            "refusing to transfer secrets over the unencrypted connection to {}: use https, or run this command on \
             a replica without --server",
            url.base
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scheme_defaults_to_https() {
        let url = parse("head.example.com:50443").unwrap();
        assert_eq!((url.https, url.host.as_str(), url.port), (true, "head.example.com", 50443));
        let url = parse("http://[::1]:8080/").unwrap();
        assert_eq!((url.https, url.host.as_str(), url.port), (false, "::1", 8080));
        assert_eq!(url.with_path("/api/v1/node"), "/api/v1/node");
        assert_eq!(parse("https://a.example/headscale/").unwrap().with_path("/api"), "/headscale/api");
    }

    #[test]
    fn addresses_are_not_normalized() {
        for (address, host, authority, path) in [
            ("https://Example.com:443", "Example.com", "Example.com:443", "/api"),
            ("http://127.1:8080", "127.1", "127.1:8080", "/api"),
            ("https://example.com/a/../b", "example.com", "example.com", "/a/../b/api"),
        ] {
            let url = parse(address).unwrap();
            assert_eq!((&*url.base, &*url.host, &*url.authority), (address, host, authority));
            assert_eq!(url.with_path("/api"), path);
        }
    }

    #[test]
    fn invalid_server_url_is_rejected() {
        for address in ["ftp://a", "http://", "https://a b", "http://a?x=1", "http://me@a"] {
            assert!(parse(address).is_err(), "{address}");
        }
    }

    #[test]
    fn invalid_port_is_rejected() {
        for address in ["https://host:99999", "http://host:0", "[::1]:65536"] {
            assert!(parse(address).is_err(), "{address}");
        }
        assert_eq!(parse("[::1]:65535").unwrap().port, 65535);
        assert_eq!(parse("https://[::1]").unwrap().port, 443);
    }
}
