//! Customizes name server addresses per node.

use quorumscale_state::DnsProfile;
use quorumscale_state::Node;
use std::net::IpAddr;

/// A DNS service with multiple profiles per customer. A node attribute selects the profile.
struct ProfileService {
    /// The prefix of the service's node attributes.
    attribute: &'static str,
    url: &'static str,
}

const NEXT_DNS: ProfileService = ProfileService { attribute: "nextdns:", url: "https://dns.nextdns.io" };
const CONTROL_D: ProfileService = ProfileService { attribute: "controld:", url: "https://dns.controld.com" };

/// Returns true if the server's URL depends on the node.
pub(super) fn differs_by_node(server: &str) -> bool {
    NEXT_DNS.matches_url(server) || CONTROL_D.matches_url(server)
}

impl ProfileService {
    fn matches_url(&self, server: &str) -> bool {
        server.strip_prefix(self.url).is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '?']))
    }

    /// Returns the highest-priority profile in a node's attributes. The first one wins a tie.
    fn chosen<'a>(&self, attributes: impl Iterator<Item = &'a str>) -> Option<DnsProfile> {
        let choices = attributes.filter_map(|attribute| attribute.strip_prefix(self.attribute));
        let profiles = choices.filter(|choice| *choice != NO_DEVICE_INFO).filter_map(DnsProfile::parse);
        profiles.min_by_key(|profile| std::cmp::Reverse(profile.priority()))
    }
}

/// The `nextdns:no-device-info` attribute, which keeps node metadata from being sent to NextDNS.
const NO_DEVICE_INFO: &str = "no-device-info";

/// The resolver profiles selected by a node's attributes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResolverProfiles {
    next_dns: Option<DnsProfile>,
    control_d: Option<DnsProfile>,
    anonymous: bool,
}

impl ResolverProfiles {
    /// Reads a node's attributes, in order.
    pub fn of<'a>(attributes: impl Iterator<Item = &'a str> + Clone) -> Self {
        let is_anonymous = |attribute: &str| attribute.strip_prefix(NEXT_DNS.attribute) == Some(NO_DEVICE_INFO);
        Self {
            next_dns: NEXT_DNS.chosen(attributes.clone()),
            control_d: CONTROL_D.chosen(attributes.clone()),
            anonymous: attributes.clone().any(is_anonymous),
        }
    }
}

/// Returns the server's address for a node, using the node's profile if it has one. As in Headscale, NextDNS URLs
/// include node metadata so that NextDNS logs and rules can identify the node.
pub(super) fn for_node(server: &str, node: &Node, profiles: &ResolverProfiles) -> String {
    let with = |service: &ProfileService, profile: &Option<DnsProfile>| match profile {
        Some(profile) => format!("{}/{}", service.url, profile.name()),
        None => server.to_owned(),
    };
    if CONTROL_D.matches_url(server) {
        return with(&CONTROL_D, &profiles.control_d);
    }
    if !NEXT_DNS.matches_url(server) {
        return server.into();
    }
    let server = with(&NEXT_DNS, &profiles.next_dns);
    if profiles.anonymous {
        return server;
    }
    let ip = node.ipv4.map(IpAddr::V4).or(node.ipv6.map(IpAddr::V6));
    let ip = ip.map(|ip| format!("device_ip={}&", escape(&ip.to_string()))).unwrap_or_default();
    let (os, name) = (escape(&node.hostinfo.os), escape(&node.hostinfo.hostname));
    let separator = if server.contains('?') { '&' } else { '?' };
    format!("{server}{separator}{ip}device_model={os}&device_name={name}")
}

/// Escapes a URL query value.
fn escape(text: &str) -> String {
    let mut escaped = String::new();
    for byte in text.bytes() {
        match byte {
            b' ' => escaped.push('+'),
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => escaped.push(char::from(byte)),
            _ => escaped.push_str(&format!("%{byte:02X}")),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_profile_services_vary_by_node() {
        for server in ["https://dns.nextdns.io", "https://dns.nextdns.io/abc", "https://dns.controld.com/abc"] {
            assert!(differs_by_node(server), "{server}");
        }
        assert!(!differs_by_node("https://dns.nextdns.io.example.com/abc") && !differs_by_node("1.1.1.1"));
    }

    #[test]
    fn highest_priority_profile_wins() {
        let chosen = |attributes: &[&str]| {
            let profiles = ResolverProfiles::of(attributes.iter().copied());
            let name =
                |profile: Option<DnsProfile>| profile.map(|profile| profile.name().to_owned()).unwrap_or_default();
            (name(profiles.next_dns), name(profiles.control_d), profiles.anonymous)
        };
        let names = |next_dns: &str, control_d: &str| (next_dns.to_owned(), control_d.to_owned(), false);
        assert_eq!(chosen(&["funnel", "nextdns:abc123"]), names("abc123", ""));
        assert_eq!(chosen(&["nextdns:abc123?priority=2", "nextdns:def456?priority=10"]), names("def456", ""));
        assert_eq!(chosen(&["nextdns:abc123", "nextdns:def456?priority=1"]), names("def456", ""));
        assert_eq!(chosen(&["nextdns:abc123", "nextdns:def456"]), names("abc123", ""));
        assert_eq!(chosen(&["controld:a1?priority=1", "controld:b2?priority=2", "nextdns:c3"]), names("c3", "b2"));
        assert_eq!(chosen(&["nextdns:no-device-info"]), (String::new(), String::new(), true));
    }

    #[test]
    fn profile_cannot_alter_rest_of_url() {
        for invalid in ["", "a/b", "a?b=c", "a?priority=", "a?priority=+1", "a?priority=1&x=2", "?priority=1", "ü"] {
            assert_eq!(DnsProfile::parse(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn escapes_query_values() {
        assert_eq!(escape("Bob's PC ü&x=1"), "Bob%27s+PC+%C3%BC%26x%3D1");
    }
}
