//! Validates the `smtp` settings that depend on each other.

use crate::reader::Reader;

pub(super) fn check(reader: &mut Reader) {
    let [host, username, password, from] = ["smtp.host", "smtp.username", "smtp.password", "smtp.from"]
        .map(|key| reader.non_empty(key).unwrap_or_default());
    let security = reader.text_or_default("smtp.security");
    if security == "none" && !password.is_empty() {
        reader.problem("smtp.security", &security, "would expose smtp.password: use starttls or tls");
    }
    if host.contains([':', '/', ' ', '@']) && host.parse::<std::net::IpAddr>().is_err() {
        reader.problem("smtp.host", "", "must be only a host name, without a scheme, port or password");
    }
    if !(quorumscale_util::email::parse(&from).is_ok() || host.is_empty() && from.is_empty()) {
        reader.problem("smtp.from", &from, "must be an email address, such as vpn@example.com");
    }
    if !check_oauth(reader, &security) && username.is_empty() != password.is_empty() {
        reader.problem("smtp.username", &username, "must be set together with smtp.password");
    }
}

/// Returns true if OAuth is configured.
fn check_oauth(reader: &mut Reader, security: &str) -> bool {
    const KEYS: [&str; 4] =
        ["smtp.oauth.token_url", "smtp.oauth.client_id", "smtp.oauth.client_secret", "smtp.username"];
    let values = KEYS.map(|key| reader.non_empty(key));
    if values[..3].iter().all(Option::is_none) {
        if reader.non_empty("smtp.oauth.scope").is_some() {
            reader.warn("smtp.oauth.scope has no effect without smtp.oauth.token_url".into());
        }
        return false;
    }
    for (key, _) in KEYS.iter().zip(&values).filter(|(_, value)| value.is_none()) {
        reader.problem(key, "", "must be set together with the other smtp.oauth settings");
    }
    if let Some(url) =
        values[0].as_ref().filter(|url| !url.starts_with("https://") || url.parse::<http::Uri>().is_err())
    {
        reader.problem(KEYS[0], &quorumscale_util::redact::text(url), "must be an https:// URL");
    } else if let Some(url) = &values[0] {
        super::check_url(reader, KEYS[0], url);
    }
    if security == "none" {
        reader.problem("smtp.security", security, "would expose the OAuth token: use starttls or tls");
    }
    if reader.non_empty("smtp.password").is_some() {
        reader.warn("smtp.password has no effect, because smtp.oauth is set".into());
    }
    true
}
