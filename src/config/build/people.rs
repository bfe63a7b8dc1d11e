//! Validates `users`, `access_requests` and `smtp`, which the server reads through the settings.

use crate::reader::Reader;

pub(super) fn check(reader: &mut Reader) {
    const GROUPS: &str = "access_requests.groups";
    const DURATION: &str = "access_requests.max_duration";
    reader.flag("users.approval");
    reader.flag("users.require_second_factor");
    for group in reader.list(GROUPS) {
        if group.strip_prefix("group:").is_none_or(|name| name.is_empty() || name.contains('@')) {
            reader.problem(GROUPS, &group, "must be a group in the policy without \"@\", such as group:oncall");
        }
    }
    let duration = reader.text_or_default(DURATION);
    if !crate::duration::prometheus(&duration).is_ok_and(|it| (1..=365 * 24 * 60 * 60).contains(&it.as_secs())) {
        reader.problem(DURATION, &duration, "must be between 1s and 365d");
    }
    check_smtp(reader);
}

fn check_smtp(reader: &mut Reader) {
    let [host, username, password, from] = ["smtp.host", "smtp.username", "smtp.password", "smtp.from"]
        .map(|key| reader.non_empty(key).unwrap_or_default());
    reader.parsed::<std::num::NonZeroU16>("smtp.port", "must be a port from 1 to 65535");
    let security = reader.text_or_default("smtp.security");
    if !["starttls", "tls", "none"].contains(&security.as_str()) {
        reader.problem("smtp.security", &security, "must be starttls, tls or none");
    } else if security == "none" && !password.is_empty() {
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
