//! The rules for the settings that a command leaves behind, whether it changes settings, DNS or imports data.
//!
//! The configuration parser and the settings API call the same functions first, because they can name the key and
//! include a replica's file. The rules that need that file, or a decrypted secret, exist only there: replicas would
//! disagree about them.
//!
//! These rules decide the outcome of commands, so a stricter one needs [`State::has_current_rules`].

use crate::apply::Transaction;
use crate::table::StoredSettings;
use crate::{Command, DnsName, State, StoredValue, setting_names};
use ipnet::IpNet;
use serde_json::Value;
use std::time::Duration;

/// The maximum number of name servers. Every full map includes them and the search domains.
pub const MAX_NAMESERVERS: usize = 500;
/// The maximum number of search domains.
pub const MAX_SEARCH_DOMAINS: usize = 100;
/// The ephemeral timeout must be longer. Official clients send traffic at least once a minute, so a shorter timeout
/// could delete live nodes.
pub const MIN_EPHEMERAL_TIMEOUT: Duration = Duration::from_secs(65);

/// A broken rule.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, thiserror::Error)]
pub enum Violation {
    #[error("no IPv4 or IPv6 prefix configured, minimum one prefix is required: set prefixes.v4 or prefixes.v6")]
    NoPrefix,
    #[error("{key} \"{prefix}\" has no room for nodes: choose a larger range")]
    NoRoom { key: String, prefix: IpNet },
    #[error(
        "node.ephemeral.inactivity_timeout is {}s: choose more than {}s", .0.as_secs(), MIN_EPHEMERAL_TIMEOUT.as_secs()
    )]
    ShortTimeout(Duration),
    #[error("dns.base_domain cannot be removed: to turn off MagicDNS, set only dns.magic_dns to false")]
    NoBaseDomain,
    /// A node could also get a certificate for that name.
    #[error(
        "{domain} contains the server's name {host}, which clients could then no longer resolve: choose a domain such \
         as net.{domain}"
    )]
    ContainsServer { domain: String, host: DnsName },
    #[error("{count} {items} exceed the limit of {limit}: remove some")]
    TooMany { items: String, count: usize, limit: usize },
    #[error("the value of {0} is not valid JSON: set it with \"quorumscale settings set\"")]
    Malformed(String),
}

impl Violation {
    /// Returns true if a Headscale server can have such settings. An import must keep its names and addresses.
    fn is_importable(&self) -> bool {
        matches!(self, Self::NoRoom { .. } | Self::NoBaseDomain | Self::ContainsServer { .. })
    }
}

/// Checks that the address range in the setting `key` can hold nodes.
pub fn check_room(key: &'static str, prefix: IpNet) -> Option<Violation> {
    (prefix.max_prefix_len() - prefix.prefix_len() < 2).then_some(Violation::NoRoom { key: key.into(), prefix })
}

pub fn check_ephemeral_timeout(timeout: Duration) -> Option<Violation> {
    (timeout <= MIN_EPHEMERAL_TIMEOUT).then_some(Violation::ShortTimeout(timeout))
}

pub fn check_server_name(domain: &str, host: DnsName) -> Option<Violation> {
    host.within(domain).is_some().then(|| Violation::ContainsServer { domain: domain.into(), host })
}

/// The lengths of the DNS lists that every full map includes.
#[derive(Clone, Copy, Debug, Default)]
pub struct DnsCounts {
    pub nameservers: usize,
    pub search_domains: usize,
}

impl DnsCounts {
    /// Counts the lists in `state`, except for those that replace a list in a configuration file since `before`. The
    /// state doesn't know how long that one was.
    fn of(state: &State, before: &State) -> Self {
        let was_in_file = |key: &str| {
            before.stored_setting(key).is_none()
                && before.tables.file_settings.values().any(|file| file.values.contains_key(key))
        };
        let value = |key| match state.stored_setting(key).filter(|_| !was_in_file(key)) {
            Some(StoredValue::Json(json)) => serde_json::from_str(json).unwrap_or_default(),
            _ => Value::Null,
        };
        let length = |list: &Value| list.as_array().map_or(0, Vec::len);
        let split =
            value(setting_names::DNS_NAMESERVERS_SPLIT).as_object().map_or(0, |lists| lists.values().map(length).sum());
        Self {
            nameservers: length(&value(setting_names::DNS_NAMESERVERS_GLOBAL)) + split + state.dns().nameservers.len(),
            search_domains: length(&value(setting_names::DNS_SEARCH_DOMAINS)),
        }
    }

    /// Returns the limits that are exceeded by more than they were `before`.
    pub fn check(self, before: Self) -> impl Iterator<Item = Violation> {
        let lists = [
            ("name servers", before.nameservers, self.nameservers, MAX_NAMESERVERS),
            ("search domains", before.search_domains, self.search_domains, MAX_SEARCH_DOMAINS),
        ];
        lists.into_iter().filter_map(|(items, before, count, limit)| {
            (count > before.max(limit)).then_some(Violation::TooMany { items: items.into(), count, limit })
        })
    }
}

fn violations(state: &State) -> Vec<Violation> {
    let Some(settings) = state.settings() else { return Vec::new() };
    let prefixes = [
        settings.prefix_v4.map(|net| ("prefixes.v4", net.into())),
        settings.prefix_v6.map(|net| ("prefixes.v6", net.into())),
    ];
    let mut found = Vec::from_iter(prefixes.iter().all(Option::is_none).then_some(Violation::NoPrefix));
    found.extend(prefixes.into_iter().flatten().filter_map(|(key, prefix)| check_room(key, prefix)));
    found.extend(check_ephemeral_timeout(settings.ephemeral_timeout));
    found.extend(settings.base_domain.is_empty().then_some(Violation::NoBaseDomain));
    found.extend(state.server_names().into_iter().filter_map(|host| check_server_name(&settings.base_domain, host)));
    found
}

/// Rejects a command that breaks a rule. An existing violation does not block other changes, because stored data and
/// configuration files can contain one.
pub(crate) fn check(txn: &Transaction, command: Option<&Command>) -> Result<(), Violation> {
    let touched = txn.touched();
    if !(touched.settings || touched.stored_settings || touched.dns)
        || matches!(command, Some(Command::Bootstrap { .. }))
    {
        return Ok(());
    }
    let is_malformed = |key: &String| match txn.stored_setting(key) {
        Some(StoredValue::Json(json)) => serde_json::from_str::<Value>(json).is_err(),
        _ => false,
    };
    let malformed = txn.written_keys::<StoredSettings>().filter(is_malformed).map(Violation::Malformed);
    let (existing, is_import) = (violations(txn.before()), matches!(command, Some(Command::Import { .. })));
    let new = violations(txn).into_iter().filter(|it| !(existing.contains(it) || is_import && it.is_importable()));
    let excess = DnsCounts::of(txn, txn.before()).check(DnsCounts::of(txn.before(), txn.before()));
    malformed.chain(new).chain(excess).next().map_or(Ok(()), Err)
}

/// Rejects a whole tailnet that comes from an export.
pub(crate) fn check_export(state: &State) -> Result<(), Violation> {
    let broken = violations(state).into_iter().filter(|violation| !violation.is_importable());
    broken.chain(DnsCounts::of(state, state).check(DnsCounts::default())).next().map_or(Ok(()), Err)
}
