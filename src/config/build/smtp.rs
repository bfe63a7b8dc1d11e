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
    if !(from.contains('@') || host.is_empty() && from.is_empty()) {
        reader.problem("smtp.from", &from, "must be an email address, such as vpn@example.com");
    }
    if username.is_empty() != password.is_empty() {
        reader.problem("smtp.username", &username, "must be set together with smtp.password");
    }
}
