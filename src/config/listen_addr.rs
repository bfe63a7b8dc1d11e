//! Parses and compares listen addresses.

use std::net::SocketAddr;

/// Parses a listen address. `:8080` means all IPv4 and IPv6 addresses. As in Headscale, the port may be a
/// service's name. `http` and `https` work even without `/etc/services`.
pub(crate) fn parse(text: &str) -> Option<SocketAddr> {
    let text = match text.rsplit_once(':') {
        Some((host, "http")) => format!("{host}:80"),
        Some((host, "https")) => format!("{host}:443"),
        Some((host, name)) if name.starts_with(char::is_alphabetic) => {
            let services = std::fs::read_to_string("/etc/services").ok()?;
            format!("{host}:{}", service_port(&services, name)?)
        }
        _ => text.into(),
    };
    let full = match text.split_once(':') {
        Some(("", port)) => format!("[::]:{port}"),
        Some(("localhost", port)) => format!("127.0.0.1:{port}"),
        _ => text.clone(),
    };
    full.parse().ok()
}

/// Looks up a name or an alias in the format of `/etc/services`. Systems disagree about names such as `http-alt`.
fn service_port(services: &str, name: &str) -> Option<u16> {
    services.lines().find_map(|line| {
        let words: Vec<&str> = line.split('#').next()?.split_whitespace().collect();
        let (port, _protocol) = words.get(1)?.split_once('/')?;
        if words.iter().any(|word| word.eq_ignore_ascii_case(name)) { port.parse().ok() } else { None }
    })
}

/// Splits text into addresses at commas and whitespace.
pub(crate) fn split(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').flat_map(str::split_whitespace)
}

/// Returns true if `address` is the same as `other`, or is the wildcard of the same family and port.
pub(crate) fn covers(address: &SocketAddr, other: &SocketAddr) -> bool {
    let is_wildcard = address.ip().is_unspecified() && address.is_ipv4() == other.is_ipv4();
    address == other || is_wildcard && address.port() == other.port()
}

#[cfg(test)]
mod tests {
    use super::service_port;

    #[test]
    fn ports_are_found_by_name_or_alias() {
        let services = "# web 1/tcp\n\ndomain\t53/udp\nhttp-alt\t8080/tcp\twebcache\t# web caching\n";
        for (name, port) in [("domain", Some(53)), ("http-alt", Some(8080)), ("WebCache", Some(8080)), ("web", None)] {
            assert_eq!(service_port(services, name), port, "{name}");
        }
    }
}
