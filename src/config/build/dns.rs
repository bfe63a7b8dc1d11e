//! Parses the `dns` section.

use super::rfc2136;
use crate::listen_addr::covers;
use crate::reader::{Reader, default_of};
use crate::tree::Value;
use crate::{Authoritative, Dns, ServerUrl, key};
use quorumscale_dns::authoritative::ZoneSettings;
use quorumscale_dns::values::{self, ValueError};
use quorumscale_dns::{ExtraRecord, exit_node_entry};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

pub(super) fn dns(reader: &mut Reader, server_url: &ServerUrl) -> Dns {
    let magic_dns = reader.get(key::DNS_MAGIC_DNS);
    let base_domain = base_domain(reader, server_url, magic_dns);
    let listed = reader.list(key::DNS_NAMESERVERS_GLOBAL.name());
    let nameservers = servers(reader, key::DNS_NAMESERVERS_GLOBAL.name(), &listed);
    let override_local_dns = override_local_dns(reader, &nameservers);
    let extra_records = extra_records(reader);
    let extra_records_path = reader.path("dns.extra_records_path");
    if extra_records_path.is_some() && reader.is_set("dns.extra_records") {
        let path = extra_records_path.as_ref().map(|path| path.display().to_string()).unwrap_or_default();
        reader.problem("dns.extra_records_path", &path, "must not be set together with dns.extra_records: remove one");
    }
    let search_domains = search_domains(reader);
    let split = split(reader);
    let used_with_exit_node = used_with_exit_node(reader, &nameservers, &split);
    let authoritative = authoritative(reader, server_url, &base_domain);
    let challenge_command = challenge_command(reader, &base_domain, authoritative.is_some());
    let command_propagation = match &challenge_command {
        Some(_) => reader.leniently(|reader| Some(super::https::propagation(reader))).unwrap_or_default(),
        None => Default::default(),
    };
    let rfc2136 = rfc2136::update_server(reader, &base_domain);
    match &rfc2136 {
        Some(update) if authoritative.is_some() || challenge_command.is_some() => {
            let reason =
                "cannot be combined with dns.authoritative.listen_addr or dns.challenge_command: keep only one of them";
            reader.problem(rfc2136::SERVER, &update.server, reason);
        }
        Some(_) => check_public(reader, &base_domain, rfc2136::SERVER),
        None => {}
    }
    let dns = Dns {
        magic_dns,
        base_domain,
        override_local_dns,
        nameservers,
        used_with_exit_node,
        split,
        search_domains,
        extra_records,
        extra_records_path,
        authoritative,
        challenge_command,
        command_propagation,
        rfc2136,
    };
    if let Some(warning) = dns.settings().unasked_records("dns.extra_records") {
        reader.warn(warning);
    }
    dns
}

fn base_domain(reader: &mut Reader, server_url: &ServerUrl, magic_dns: bool) -> String {
    const KEY: &str = "dns.base_domain";
    let domain = plain_domain(&reader.text(KEY).unwrap_or_else(|| default_of(KEY).into()));
    if domain.is_empty() {
        if magic_dns {
            reader.problem(KEY, "", "must be set when dns.magic_dns is true: use a domain such as tailnet.internal");
        }
        return domain;
    }
    if values::name(&domain).is_err() {
        reader.problem(KEY, &domain, "must be a domain name, such as tailnet.internal");
    }
    let host = server_url.host();
    let is_within = host.strip_suffix(&domain).is_some_and(|rest| rest.ends_with('.'));
    if is_within && server_url.as_str().ends_with(&format!(":{}", server_url.port())) {
        // Headscale skips this check if server_url has a port, so existing tailnets may be configured this way.
        let warning = format!(
            "{KEY} {domain:?}: contains the host of server_url, {host:?}, so clients may fail to resolve the \
             server's name"
        );
        reader.ignore_with_warning(format!("{warning}: choose a domain such as net.{domain}"), warning);
    } else if host == domain || is_within {
        let reason = format!(
            "contains the host of server_url, {host:?}, so clients could not resolve the server's name: choose \
             another domain"
        );
        reader.problem(KEY, &domain, reason);
    }
    domain
}

/// Domains that are reserved for private use. CAs issue no certificates for names in them.
const PRIVATE: [&str; 9] = ["internal", "local", "localhost", "lan", "home", "corp", "test", "invalid", "home.arpa"];

/// Checks that CAs can issue certificates for the domain. `key` is the key that enables them.
pub(super) fn check_public(reader: &mut Reader, base_domain: &str, key: &str) {
    let is_private = |end: &&'static str| base_domain == *end || base_domain.ends_with(&format!(".{end}"));
    let problem = if let Some(end) = PRIVATE.into_iter().find(is_private) {
        format!(
            "public CAs do not issue certificates for names under {end:?}: use a subdomain of a domain that you own, \
             such as net.example.com, or remove {key}"
        )
    } else if !base_domain.contains('.') {
        format!("{key} requires a subdomain of a domain that you own, such as net.example.com")
    } else {
        return;
    };
    reader.problem("dns.base_domain", base_domain, problem);
}

fn challenge_command(reader: &mut Reader, base_domain: &str, has_name_server: bool) -> Option<PathBuf> {
    const KEY: &str = "dns.challenge_command";
    let program = reader.path(KEY)?;
    if has_name_server {
        let reason = "cannot be combined with dns.authoritative.listen_addr: remove one of them";
        reader.problem(KEY, &program.display().to_string(), reason);
    } else {
        check_public(reader, base_domain, KEY);
    }
    Some(program)
}

pub(super) fn resolvers(reader: &mut Reader, key: &str) -> Vec<SocketAddr> {
    let listed = reader.list(key);
    let parse = |text: &String| {
        rfc2136::with_port(text.clone()).parse().map_err(|_| reader.problem(key, text, "must be IP or IP:PORT")).ok()
    };
    listed.iter().filter_map(parse).collect()
}

fn authoritative(reader: &mut Reader, server_url: &ServerUrl, base_domain: &str) -> Option<Authoritative> {
    const LISTEN: &str = "dns.authoritative.listen_addr";
    const SERVERS: &str = "dns.authoritative.name_servers";
    const AUTHORITIES: &str = "dns.authoritative.certificate_authorities";
    let listen_addrs = listen_addrs(reader, LISTEN);
    let mut name_servers = domains(reader, SERVERS);
    let mut certificate_authorities = domains(reader, AUTHORITIES);
    if !reader.is_set(AUTHORITIES) {
        certificate_authorities.push(default_of(AUTHORITIES).into());
    }
    let resolvers = resolvers(reader, "dns.authoritative.resolvers");
    let (&listen_addr, other_listen_addrs) = listen_addrs.split_first()?;
    check_public(reader, base_domain, LISTEN);
    let within = |name: &String| name == base_domain || name.ends_with(&format!(".{base_domain}"));
    if let Some(name) = name_servers.iter().find(|name| within(name)).cloned() {
        let reason = "must be outside dns.base_domain, because resolvers have to find the name server before they can \
                   query that domain";
        reader.problem(SERVERS, &name, reason);
    }
    if name_servers.is_empty() {
        let host = server_url.host();
        if is_public_name(host) {
            name_servers.push(plain_domain(host));
        } else {
            let reason = format!(
                "must list the replicas' host names, such as [vpn.example.com], because the host of server_url, \
                 {host:?}, is not a public DNS name"
            );
            reader.problem(SERVERS, "", reason);
        }
    }
    let zone = ZoneSettings { name_servers, certificate_authorities, server_names: Vec::new() };
    Some(Authoritative { listen_addr, other_listen_addrs: other_listen_addrs.to_vec(), resolvers, zone })
}

/// Reads a list of listen addresses, and rejects any that could not be bound together.
fn listen_addrs(reader: &mut Reader, key: &str) -> Vec<SocketAddr> {
    let addresses = reader.listen_addrs(key);
    for (index, address) in addresses.iter().enumerate() {
        let overlaps = |other: &&SocketAddr| covers(other, address) || covers(address, other);
        if let Some(other) = addresses[..index].iter().find(overlaps) {
            reader.problem(key, &address.to_string(), format!("overlaps with {other}: remove one of them"));
        }
    }
    addresses
}

/// Reads a list of public domain names.
fn domains(reader: &mut Reader, key: &str) -> Vec<String> {
    let listed: Vec<String> = reader.list(key).iter().map(|text| plain_domain(text)).collect();
    for name in listed.iter().filter(|name| !is_public_name(name)) {
        reader.problem(key, name, "must be a domain name, such as vpn.example.com");
    }
    listed
}

fn is_public_name(text: &str) -> bool {
    text.contains('.') && values::name(text).is_ok() && text.parse::<IpAddr>().is_err()
}

fn search_domains(reader: &mut Reader) -> Vec<String> {
    const KEY: &str = "dns.search_domains";
    let listed = reader.list(KEY);
    listed.iter().filter_map(|text| suffix(reader, KEY, text)).collect()
}

/// Reads `dns.override_local_dns`. It has no effect without global name servers, so clients then keep their own.
fn override_local_dns(reader: &mut Reader, nameservers: &[String]) -> bool {
    const KEY: &str = "dns.override_local_dns";
    let wanted = reader.boolean(KEY).unwrap_or(true);
    if reader.is_set(KEY) && wanted && nameservers.is_empty() {
        reader.warn(format!(
            "{KEY} has no effect: dns.nameservers.global is empty, so clients keep their own name servers"
        ));
    }
    wanted && !nameservers.is_empty()
}

/// Parses a list of name servers. Like Headscale, skips invalid entries with a warning.
fn servers(reader: &mut Reader, key: &str, listed: &[String]) -> Vec<String> {
    let mut servers = Vec::new();
    for text in listed {
        match values::name_server(text) {
            Ok(server) => servers.push(server),
            // Without it, clients would send the queries to a resolver that the admin didn't choose.
            Err(ValueError::Doh { url, fault }) => {
                reader.ignore_value(format!("{key} {url:?}: {fault}"));
                servers.push(url);
            }
            Err(error) => reader.ignore_item(format!("{key} {error}")),
        }
    }
    servers
}

/// Reads the name servers that stay in use with an exit node. Unknown ones are left out with a warning.
fn used_with_exit_node(reader: &mut Reader, global: &[String], split: &[(String, Vec<String>)]) -> Vec<String> {
    const KEY: &str = "dns.nameservers.use_with_exit_node";
    let split = split.iter().flat_map(|(domain, servers)| servers.iter().map(|server| (Some(domain.as_str()), server)));
    let servers = global.iter().map(|server| (None, server)).chain(split);
    let known: BTreeSet<_> =
        servers.flat_map(|(domain, server)| [server.clone(), exit_node_entry(domain, server)]).collect();
    let (valid, others): (Vec<_>, Vec<_>) = reader.list(KEY).into_iter().partition(|server| known.contains(server));
    for server in others {
        reader.warn(format!(
            "{KEY} {server:?} has no effect: it is not listed in dns.nameservers.global or dns.nameservers.split"
        ));
    }
    valid
}

fn split(reader: &mut Reader) -> Vec<(String, Vec<String>)> {
    const KEY: &str = "dns.nameservers.split";
    let entries = match reader.any(KEY) {
        None => return Vec::new(),
        Some(Value::Map(entries)) => entries,
        Some(other) => {
            reader.problem(KEY, &other.display(), "must be a map from domains to lists of name servers");
            return Vec::new();
        }
    };
    let mut split = Vec::new();
    for (domain, value) in entries {
        let Some(domain) = suffix(reader, KEY, &domain) else { continue };
        let texts: Vec<String> = match value {
            Value::Null => Vec::new(),
            Value::List(items) => items.iter().map(Value::display).collect(),
            other => other.display().split_whitespace().map(String::from).collect(),
        };
        let servers = servers(reader, KEY, &texts);
        split.push((domain, servers));
    }
    split
}

fn extra_records(reader: &mut Reader) -> Vec<ExtraRecord> {
    const KEY: &str = "dns.extra_records";
    let items = match reader.any(KEY) {
        None => return Vec::new(),
        Some(Value::List(items)) => items,
        Some(other) => {
            reader.problem(KEY, &other.display(), "must be a list of records, each with name, type and value");
            return Vec::new();
        }
    };
    items.iter().filter_map(|item| extra_record(reader, KEY, item)).collect()
}

fn extra_record(reader: &mut Reader, key: &str, item: &Value) -> Option<ExtraRecord> {
    let get = |name: &str| match item {
        Value::Map(entries) => {
            entries.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.display())
        }
        _ => None,
    };
    let (Some(name), Some(value)) = (get("name"), get("value")) else {
        ignore_record(reader, key, format!("{:?} needs both a name and a value", item.display()));
        return None;
    };
    match ExtraRecord::parse(&name, &get("type").unwrap_or_default(), &value) {
        Ok(record) => Some(record),
        // Clients would ignore the record too.
        Err(fault) => {
            ignore_record(reader, key, fault);
            None
        }
    }
}

fn ignore_record(reader: &mut Reader, key: &str, fault: impl std::fmt::Display) {
    reader.ignore_with_warning(format!("{key}: {fault}"), format!("{key}: ignoring a record: {fault}"));
}

/// Parses a search domain or a split DNS domain, which is empty for all names. Skips an invalid one with a warning.
fn suffix(reader: &mut Reader, key: &str, text: &str) -> Option<String> {
    let domain = values::suffix(text).map_err(|error| reader.ignore_item(format!("{key} {error}"))).ok()?;
    Some(domain.map(|domain| domain.to_string()).unwrap_or_default())
}

/// Returns a domain name in its normal form, or an invalid one as it is, for the error.
fn plain_domain(text: &str) -> String {
    values::name(text).map_or_else(|_| text.trim().trim_end_matches('.').to_owned(), |name| name.to_string())
}
