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
    let is_label = |label: &str| {
        let is_plain = label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        is_plain && (1..=63).contains(&label.len()) && !label.starts_with('-') && !label.ends_with('-')
    };
    let name = text.strip_suffix('.').unwrap_or(text);
    text.parse::<std::net::IpAddr>().is_ok() || name.len() <= 253 && name.split('.').all(is_label)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_is_an_address_or_has_valid_labels() {
        for text in ["fd00::1", "relay", "Relay_1.example."] {
            assert!(is_host(text), "{text:?}");
        }
        for text in ["", ".", "a..example", ".example", "-a.example", "a.example:443", "a b"] {
            assert!(!is_host(text), "{text:?}");
        }
    }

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
