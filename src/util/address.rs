//! Checks the syntax of URLs and hosts, wherever an admin enters them.

use crate::outbound::UrlError;
use http::Uri;

/// Parses a URL that the HTTP client can request.
pub fn url(text: &str) -> Result<Uri, UrlError> {
    if crate::typed::visible(text) != text {
        return Err(UrlError::Malformed);
    }
    let url: Uri = text.parse().map_err(|_| UrlError::Malformed)?;
    if !matches!(url.scheme_str(), Some("https" | "http")) {
        return Err(UrlError::UnsupportedScheme);
    }
    let authority = url.authority().filter(|authority| !authority.host().is_empty()).ok_or(UrlError::Malformed)?;
    let has_port = authority.as_str().rsplit('@').next() != Some(authority.host());
    if has_port && authority.port_u16().is_none_or(|port| port == 0) {
        return Err(UrlError::InvalidPort);
    }
    Ok(url)
}

/// Returns true for a host name or an IP address without a scheme or a port.
pub fn is_host(text: &str) -> bool {
    text.parse::<std::net::IpAddr>().is_ok()
        || !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_needs_a_host_and_a_usable_port() {
        for text in ["HTTPS://a.example/x", "http://u:p@a.example/x", "http://u:p@[::1]:8/x?y"] {
            assert!(url(text).is_ok(), "{text:?}");
        }
        for text in ["https://a:99999/x", "https://u:p@a:0", "https://:443/x", "https:///x", "https://a/x\u{200b}"] {
            assert!(url(text).is_err(), "{text:?}");
        }
    }
}
