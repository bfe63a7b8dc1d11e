//! The known configuration keys and their support status.

use super::settings::{Kind, Setting};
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

/// All keys: the tailnet-wide settings, followed by the file-only keys.
pub(super) static KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| {
    let status = |kind| if matches!(kind, Kind::Structure | Kind::Providers) { SupportedMap } else { Supported };
    Setting::all().map(|setting| key(setting.key, status(setting.kind))).chain(FILE_KEYS.iter().copied()).collect()
});

/// The keys that only a file or the environment can set.
const FILE_KEYS: &[Key] = &[
    key("listen_addr", Supported),
    key("metrics_listen_addr", Supported),
    key("trusted_proxies", Supported),
    key("trusted_hosts", Supported),
    key("console.enabled", Supported),
    key("console.admins", Supported),
    key("console.viewers", Supported),
    key("data_dir", Supported),
    key("import_on_start", Supported),
    key("offline_grace", Supported),
    key("unix_socket", Supported),
    key("unix_socket_permission", Supported),
    key("noise.private_key_path", Supported),
    key("tls_cert_path", Supported),
    key("tls_key_path", Supported),
    key("cluster.id", Supported),
    key("cluster.listen_addr", Supported),
    key("cluster.advertise_addr", Supported),
    key("cluster.peers", SupportedMap),
    key("cluster.initial_state", Supported),
    key("cluster.stateful_set.pod_name", Supported),
    key("cluster.stateful_set.peer_address", Supported),
    key("cluster.stateful_set.replicas_path", Supported),
    key("cluster.stateful_set.bootstrap_until", Supported),
    key("cluster.secret_path", Supported),
    key("cluster.previous_secret_path", Supported),
    key("cluster.client_addresses", Supported),
    key("cluster.virtual_ip_interface", Supported),
    key("cluster.backup.key_path", Supported),
    key("cluster.heartbeat_interval", Supported),
    key("cluster.snapshot_every", Supported),
    key("cluster.keep_log", Supported),
    key("cluster.scrub_interval", Supported),
    key("cluster.disk_reserve", Supported),
    key("cluster.slow_sync", Supported),
    key("cluster.election_timeout_min", Supported),
    key("cluster.election_timeout_max", Supported),
    key("limits.connections", Supported),
    key("limits.strangers", Supported),
    key("limits.handshakes", Supported),
    key("limits.handshakes_per_address", Supported),
    key("limits.failed_keys_per_minute", Supported),
    key("limits.lookups_per_minute", Supported),
    key("limits.relay_handshakes", Supported),
    key("limits.peer_handshakes", Supported),
    key("limits.pending_logins_per_address", Supported),
    key("limits.pending_logins", Supported),
    key("funnel.listen_addr_443", Supported),
    key("funnel.listen_addr_8443", Supported),
    key("funnel.listen_addr_10000", Supported),
    key("funnel.public_addresses", Supported),
    key("funnel.tailscaled_path", Supported),
    key("funnel.wireguard_port", Supported),
    key("funnel.max_connections", Supported),
    key("funnel.max_connections_per_node", Supported),
    key("funnel.max_connections_per_address", Supported),
    key("funnel.idle_timeout", Supported),
    key("derp.server.enabled", Supported),
    key("derp.server.listen_addr", Supported),
    key("derp.server.hostname", Supported),
    key("derp.server.advertise_port", Supported),
    key("derp.server.advertise_stun_port", Supported),
    key("derp.server.region_id", Supported),
    key("derp.server.region_code", Supported),
    key("derp.server.region_name", Supported),
    key("derp.server.verify_clients", Supported),
    key("derp.server.stun_listen_addr", Supported),
    key("derp.server.private_key_path", Supported),
    key("derp.server.automatically_add_embedded_derp_region", Supported),
    key("derp.server.ipv4", Supported),
    key("derp.server.ipv6", Supported),
    key("derp.server.insecure_for_tests", Supported),
    key("derp.server.stun.enabled", Ignored("set derp.server.stun_listen_addr to an empty string to disable STUN")),
    key("derp.paths", Supported),
    key("ephemeral_node_inactivity_timeout", Alias("node.ephemeral.inactivity_timeout")),
    key("dns.extra_records_path", Supported),
    key("dns.authoritative.listen_addr", Supported),
    key("dns.authoritative.resolvers", Supported),
    key("dns.challenge_command", Supported),
    key("policy.mode", Supported),
    key("policy.path", Supported),
    key("log.level", Supported),
    key("log.format", Supported),
    key("cli.address", Supported),
    key("cli.api_key", Supported),
    key("cli.timeout", Supported),
    key("cli.insecure", Supported),
    key("cli.json_as_of", Supported),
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
    key("tuning.register_cache_expiration", Supported),
    key("tuning.register_cache_max_entries", Ignored(NO_TUNING)),
    key("tuning.node_store_batch_size", Ignored(NO_TUNING)),
    key("tuning.node_store_batch_timeout", Ignored(NO_TUNING)),
    // A custom address suggests that remote scripts depend on gRPC.
    key("grpc_listen_addr", Unsupported { reason: NO_GRPC, defaults: &["127.0.0.1:50443"] }),
    key("grpc_allow_insecure", Ignored(NO_GRPC)),
    key("acme_url", Supported),
    key("acme_email", Supported),
    key("acme_profile", Supported),
    key("acme_eab_kid", Supported),
    key("acme_eab_hmac_key", Supported),
    key("tls_letsencrypt_hostname", Supported),
    key("tls_letsencrypt_cache_dir", Supported),
    key("tls_letsencrypt_challenge_type", Supported),
    key("tls_letsencrypt_listen", Supported),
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
    key("oidc.only_start_if_oidc_is_available", Supported),
    key("oidc.client_secret_path", Supported),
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
    let usable = KEYS.iter().filter(|key| !matches!(key.status, Renamed(_) | Removed(_)));
    let sections = [
        "cluster",
        "cluster.autopilot",
        "cluster.backup",
        "limits",
        "devices",
        "noise",
        "prefixes",
        "derp",
        "derp.server",
        "node",
        "dns",
        "dns.authoritative",
        "dns.nameservers",
        "policy",
    ];
    let sections =
        sections.into_iter().chain(["log", "logtail", "taildrop", "cli", "database", "oidc", "oidc.pkce", "tuning"]);
    super::suggestion::nearest(path, usable.map(|key| key.path).chain(sections))
}
