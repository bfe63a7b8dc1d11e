//! Builds the provider ID that identifies a user from the issuer and subject. The format matches Headscale's, so that
//! imported users keep their identity.

use std::fmt::Write;

/// Returns an ID such as `https://id.example.com/SUBJECT`. Empty segments are dropped, and dot segments are kept.
pub fn provider_id(issuer: &str, subject: &str) -> String {
    let (scheme, rest) = issuer.split_once("://").unwrap_or(("", issuer));
    let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
    let mut id = match scheme {
        "" => host.to_owned(),
        scheme => format!("{}://{host}", scheme.to_lowercase()),
    };
    let segments = path.split('/').chain(subject.split('/')).map(str::trim).filter(|segment| !segment.is_empty());
    for segment in segments {
        id.push('/');
        escape(&mut id, segment);
    }
    id
}

/// Returns true if `id` is the identity of a user of this issuer.
pub fn is_from(id: &str, issuer: &str) -> bool {
    id_prefixes(issuer).any(|prefix| id.starts_with(&prefix))
}

/// Returns the escaped subject in the identity of one of this issuer's users.
pub fn subject<'a>(id: &'a str, issuer: &str) -> Option<&'a str> {
    // Another slash could be part of a longer issuer.
    id_prefixes(issuer).find_map(|prefix| id.strip_prefix(&prefix)).filter(|it| !issuer.is_empty() && !it.contains('/'))
}

pub fn is_same_issuer(a: &str, b: &str) -> bool {
    provider_id(a, "") == provider_id(b, "")
}

/// Returns the prefixes of the identities of this issuer's users.
pub fn id_prefixes(issuer: &str) -> impl Iterator<Item = String> {
    // Google's tokens may name the issuer without its scheme.
    let bare = (issuer == "https://accounts.google.com").then_some("accounts.google.com");
    [issuer].into_iter().chain(bare).map(|issuer| provider_id(issuer, "") + "/")
}

/// Escapes a path segment like Go's `net/url`. The characters `!'()*[]` are escaped only if another character in the
/// segment requires escaping.
fn escape(id: &mut String, segment: &str) {
    let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~$&+,:;=@".contains(&byte);
    let is_verbatim = segment.bytes().all(|byte| is_safe(byte) || b"!'()*[]".contains(&byte));
    for byte in segment.bytes() {
        if is_verbatim || is_safe(byte) {
            id.push(char::from(byte));
        } else {
            let _ = write!(id, "%{byte:02X}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::provider_id;

    #[test]
    fn provider_id_matches_headscale() {
        for (issuer, subject, expected) in [
            ("https://id.example.com", "7", "https://id.example.com/7"),
            ("https://id.example.com/realms/x/", "7", "https://id.example.com/realms/x/7"),
            ("HTTPS://id.example.com//a", "/b//c ", "https://id.example.com/a/b/c"),
            ("https://x.auth0.com/", "auth0|123", "https://x.auth0.com/auth0%7C123"),
            ("https://id.example.com", "a b?c#d", "https://id.example.com/a%20b%3Fc%23d"),
            ("https://id.example.com", "a(b)!", "https://id.example.com/a(b)!"),
            ("https://id.example.com/a", "../admin", "https://id.example.com/a/../admin"),
            ("id.example.com", "7", "id.example.com/7"),
        ] {
            assert_eq!(provider_id(issuer, subject), expected);
        }
    }
}
