//! The known configuration keys: the declared ones, and those of Headscale that are ignored or have another name here.

use super::settings::{Kind, Setting};
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// A configuration key.
#[derive(Clone, Copy)]
pub(super) struct Key {
    /// The dotted path, in lowercase.
    pub(super) path: &'static str,
    pub(super) status: Status,
}

/// How a key is handled when it is set.
#[derive(Clone, Copy)]
pub(super) enum Status {
    /// Supported.
    Supported,
    /// Supported. The value is a map, which is written as JSON in an environment variable.
    SupportedMap,
    /// Ignored because it doesn't apply to this server. The reason is logged.
    Ignored(&'static str),
    /// Turns on a feature of Headscale or a fork that we don't offer (see "Limitations" in the README). Any value other
    /// than `defaults` causes a warning rather than an error, so that existing configuration files still load.
    Unsupported {
        reason: &'static str,
        /// Headscale's default, and the value in its example file.
        defaults: &'static [&'static str],
    },
    /// Renamed. Startup fails unless the new key is also set.
    Renamed(&'static str),
    /// Like [`Status::Renamed`], but still honored if the new key is unset.
    Alias(&'static str),
    /// The name that Headscale 0.30 uses for the given key. Both are accepted.
    Synonym(&'static str),
    /// Removed. Startup fails with the given advice.
    Removed(&'static str),
}

use Status::{Alias, Ignored, Removed, Renamed, Supported, SupportedMap, Synonym, Unsupported};

const NO_DATABASE: &str = "data is stored in data_dir, and Headscale's database is only read for an import";
const NO_TUNING: &str = "this tuning option is specific to Headscale";
const NO_TAILSQL: &str = "this server does not use a SQL database";
const NO_GRPC: &str = "gRPC is not supported, and the CLI uses the REST API on the Unix socket or listen_addr";

const fn key(path: &'static str, status: Status) -> Key {
    Key { path, status }
}

impl Key {
    /// Returns true if setting the key has an effect.
    pub(super) fn is_supported(&self) -> bool {
        matches!(self.status, Supported | SupportedMap | Alias(_) | Synonym(_))
    }
}

/// All keys, starting with the declared ones.
pub(super) static KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| {
    let declared = Setting::declared().map(|setting| match setting.kind {
        Kind::Structure | Kind::Providers | Kind::DnsProvider => key(setting.key, SupportedMap),
        _ => key(setting.key, Supported),
    });
    declared.chain(UNDECLARED.iter().copied()).collect()
});

const UNDECLARED: &[Key] = &[
    // Undocumented, because it exists only for external test suites.
    key("derp.server.insecure_for_tests", Supported),
    key("derp.server.stun.enabled", Ignored("set derp.server.stun_listen_addr to an empty string to disable STUN")),
    key("ephemeral_node_inactivity_timeout", Alias("node.ephemeral.inactivity_timeout")),
    key("preauth_keys.revoked_retention", Ignored("revoked keys are always kept for a week")),
    key("disable_check_updates", Ignored("this server never checks for updates")),
    key("database.type", Ignored(NO_DATABASE)),
    key("database.debug", Ignored(NO_DATABASE)),
    key("database.gorm.prepare_stmt", Ignored(NO_DATABASE)),
    key("database.gorm.parameterized_queries", Ignored(NO_DATABASE)),
    key("database.gorm.skip_err_record_not_found", Ignored(NO_DATABASE)),
    key("database.gorm.slow_threshold", Ignored(NO_DATABASE)),
    key("database.sqlite.path", Ignored(NO_DATABASE)),
    key("database.sqlite.write_ahead_log", Ignored(NO_DATABASE)),
    key("database.sqlite.wal_autocheckpoint", Ignored(NO_DATABASE)),
    key("database.postgres.host", Ignored(NO_DATABASE)),
    key("database.postgres.port", Ignored(NO_DATABASE)),
    key("database.postgres.name", Ignored(NO_DATABASE)),
    key("database.postgres.user", Ignored(NO_DATABASE)),
    key("database.postgres.pass", Ignored(NO_DATABASE)),
    key("database.postgres.ssl", Ignored(NO_DATABASE)),
    key("database.postgres.max_open_conns", Ignored(NO_DATABASE)),
    key("database.postgres.max_idle_conns", Ignored(NO_DATABASE)),
    key("database.postgres.conn_max_idle_time_secs", Ignored(NO_DATABASE)),
    key("tuning.notifier_send_timeout", Ignored(NO_TUNING)),
    key("tuning.batch_change_delay", Ignored(NO_TUNING)),
    key("tuning.node_mapsession_buffered_chan_size", Ignored(NO_TUNING)),
    key("tuning.batcher_workers", Ignored(NO_TUNING)),
    key("tuning.register_cache_max_entries", Ignored(NO_TUNING)),
    key("tuning.node_store_batch_size", Ignored(NO_TUNING)),
    key("tuning.node_store_batch_timeout", Ignored(NO_TUNING)),
    // A custom address suggests that remote scripts depend on gRPC.
    key("grpc_listen_addr", Unsupported { reason: NO_GRPC, defaults: &["127.0.0.1:50443"] }),
    key("grpc_allow_insecure", Ignored(NO_GRPC)),
    key("tls.cert_path", Synonym("tls_cert_path")),
    key("tls.key_path", Synonym("tls_key_path")),
    key("tls.acme.url", Synonym("acme_url")),
    key("tls.acme.email", Synonym("acme_email")),
    key("tls.acme.hostname", Synonym("tls_letsencrypt_hostname")),
    key("tls.acme.cache_dir", Synonym("tls_letsencrypt_cache_dir")),
    key("tls.acme.challenge_type", Synonym("tls_letsencrypt_challenge_type")),
    key("tls.acme.http_listen", Synonym("tls_letsencrypt_listen")),
    key("tailsql.enabled", Unsupported { reason: NO_TAILSQL, defaults: &["false"] }),
    key("tailsql.state_dir", Ignored(NO_TAILSQL)),
    key("acl_policy_path", Renamed("policy.path")),
    key("dns_config.magic_dns", Renamed("dns.magic_dns")),
    key("dns_config.base_domain", Renamed("dns.base_domain")),
    key("dns_config.override_local_dns", Renamed("dns.override_local_dns")),
    key("dns_config.nameservers", Renamed("dns.nameservers.global")),
    key("dns_config.restricted_nameservers", Renamed("dns.nameservers.split")),
    key("dns_config.domains", Renamed("dns.search_domains")),
    key("dns_config.extra_records", Renamed("dns.extra_records")),
    key("dns.use_username_in_magic_dns", Removed("delete it, because MagicDNS names never include the user name")),
    key(
        "dns_config.use_username_in_magic_dns",
        Removed("delete it, because MagicDNS names never include the user name"),
    ),
    key("oidc.strip_email_domain", Removed("delete it")),
    key("oidc.map_legacy_users", Removed("delete it")),
    key("oidc.expiry", Removed("set node.expiry instead")),
    key("randomize_client_port", Removed("set randomizeClientPort in the policy instead")),
];

/// Looks up a key by its lowercase path.
pub(super) fn find(path: &str) -> Option<&'static Key> {
    KEYS.iter().find(|key| key.path == path)
}

/// Returns the canonical name of a key.
pub(super) fn canonical_name(path: &str) -> &str {
    match find(path).map(|key| &key.status) {
        Some(Synonym(own)) => own,
        _ => path,
    }
}

/// Returns true if `path` is a section that contains known keys.
pub(super) fn is_section(path: &str) -> bool {
    KEYS.iter().any(|key| key.path.strip_prefix(path).is_some_and(|rest| rest.starts_with('.')))
}

/// Suggests the known key or section closest to a misspelled `path`.
pub(super) fn nearest(path: &str) -> Option<&'static str> {
    let usable = KEYS.iter().filter(|key| !matches!(key.status, Renamed(_) | Removed(_))).map(|key| key.path);
    let sections = usable.clone().flat_map(|path| path.match_indices('.').map(|(end, _)| &path[..end]));
    super::suggestion::nearest(path, usable.chain(BTreeSet::from_iter(sections)))
}
