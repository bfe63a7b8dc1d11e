//! Loads and validates the configuration: Headscale's keys and this server's additional ones.
//!
//! [`load()`] finds the file, applies the environment, and returns a [`Config`] in which every value
//! is parsed and every default is filled in. It reports all problems together. [`load_client`] reads
//! and validates only the keys that the CLI needs to reach a server. [`NewReplica`] generates the file
//! for `setup` and `join`, and [`load_headscale`] reads Headscale's file for an import.
//!
//! In order of precedence, a value comes from the `QUORUMSCALE_KEY` environment variable, `HEADSCALE_KEY`, the file, or
//! the default. `KEY` is the key in uppercase with dots replaced by `_`, and list items are separated by whitespace.
//! Relative paths are resolved against the file's directory. Every key is declared once, in [`settings`], and
//! [`Config::get`] returns its value. The value of a tailnet-wide setting that is stored in the cluster overrides all
//! other sources.
//!
//! This crate only reads files. It never opens a socket, generates a key or creates a directory.

#![forbid(unsafe_code)]

mod acme;
mod build;
mod example;
mod funnel;
mod headscale;
pub mod https;
mod keys;
mod listen_addr;
mod load;
mod new_replica;
mod oidc;
mod package_paths;
mod paste_errors;
mod reader;
mod reference;
mod suggestion;
mod tree;

mod restrictions;
mod server_url;
pub mod settings;

#[cfg(test)]
mod tests;

pub use acme::{Acme, AcmeChallenge, CertificateAuthority, ExternalAccount};
pub use build::own_region;
pub use example::example;
pub use funnel::{FunnelConfig, FunnelLimits, FunnelListener, FunnelPort};
pub use headscale::{
    HeadscaleConfig, HeadscaleDatabase, HeadscalePolicy, HeadscalePostgres, PostgresTls, Predecessor, load_headscale,
};
pub use load::{ClientConfig, Environment, LoadError, LoadedConfig, Notice, load, load_client};
pub use new_replica::{NewReplica, shared};
pub use oidc::{ClientSecret, Oidc, Pkce, Usernames, WhenUnavailable};
pub use quorumscale_util::duration;
pub use reference::reference;
pub use server_url::{ServerUrl, ServerUrlError};
pub use settings::is_tailnet_wide;
pub use settings::typed::{Key, SettingValue};
pub use suggestion::edit_distance;
pub use tree::SyntaxError;

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use quorumscale_dns::authoritative::ZoneSettings;
use quorumscale_dns::{Certificates, DnsSettings, ExtraRecord};
use quorumscale_limits::Limits;
use quorumscale_policy::client_messages::MessageSettings;
use quorumscale_state::Allocation;
use quorumscale_util::sensitive::Sensitive;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::num::NonZeroU16;
use std::path::PathBuf;
use std::time::Duration;

/// The typed key of each declaration.
pub mod key {
    pub use crate::settings::catalog::key::*;
    pub use crate::settings::per_replica::key::*;
}

/// The current configuration: a replica's file, overridden by the settings that are stored in the cluster.
pub type LiveConfig = tokio::sync::watch::Receiver<std::sync::Arc<Config>>;

/// A replica's validated configuration, loaded from its file and environment.
#[derive(Clone, PartialEq)]
pub struct Config {
    /// The file that was loaded, if any.
    pub file: Option<PathBuf>,
    /// The raw values, on top of which the cluster's stored settings are applied.
    pub source: settings::Source,
    /// The values that [`Config::get`] returns. The other fields depend on several keys, or need their own parser.
    pub values: settings::Values,
    /// The URL that clients connect to.
    pub server_url: ServerUrl,
    /// The address of the main listener, which serves clients and the API.
    pub listen_addr: SocketAddr,
    /// The address at which the clients of a plain HTTP URL reconnect with TLS, unless it is turned off.
    pub fallback_listen_addr: Option<SocketAddr>,
    /// The address of the metrics and debug listener, if enabled.
    pub metrics_listen_addr: Option<SocketAddr>,
    /// Proxies whose `X-Forwarded-For` and related headers are trusted.
    pub trusted_proxies: Vec<IpNet>,
    /// Resource limits for unauthenticated clients.
    pub limits: Limits,
    /// The main listener's certificate source, or `None` for plain HTTP.
    pub tls: Option<Tls>,
    pub ca: CertificateAuthority,
    /// The directory for all data that the replica writes.
    pub data_dir: PathBuf,
    /// The path of the admin socket.
    pub unix_socket: PathBuf,
    /// The admin socket's file mode, such as `0o770`.
    pub unix_socket_permission: u32,
    /// A Noise key to import when the cluster is created.
    pub noise_private_key_path: Option<PathBuf>,
    pub prefixes: Prefixes,
    pub node: NodeRules,
    /// Messages that clients display to their users.
    pub messages: MessageSettings,
    /// Health probing for redundant subnet routers, or `None` if disabled.
    pub probing: Option<RouterProbing>,
    pub dns: Dns,
    pub https: https::Https,
    pub derp: Derp,
    pub funnel: FunnelConfig,
    pub policy: PolicySource,
    /// The identity providers. If there are none, an administrator must authorize logins.
    pub oidc: Vec<Oidc>,
    /// The loopback and link-local networks that URLs from the API may point to.
    pub outbound_allowed_networks: Vec<IpNet>,
    pub log: LogConfig,
    pub cluster: ClusterConfig,
    /// How the CLI connects to a server.
    pub cli: CliConfig,
}

quorumscale_util::redacted_debug!(Config: file, source, values, server_url, listen_addr, metrics_listen_addr,
    fallback_listen_addr, trusted_proxies, limits, tls, ca, data_dir, unix_socket, unix_socket_permission,
    noise_private_key_path, prefixes, node, messages, probing, dns, https, derp, funnel, policy, oidc,
    outbound_allowed_networks, log, cluster, cli);

/// The source of the main listener's certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Tls {
    Files(TlsFiles),
    Acme(Acme),
}

/// `tls_cert_path` and `tls_key_path`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    pub cert: PathBuf,
    pub key: PathBuf,
}

/// The ranges that node addresses are allocated from. At least one is set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prefixes {
    pub v4: Option<Ipv4Net>,
    pub v6: Option<Ipv6Net>,
    pub allocation: Allocation,
}

/// Node expiry settings (`node`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeRules {
    /// The key lifetime of user-owned nodes. Zero disables expiry.
    pub expiry: Duration,
    /// How long an ephemeral node may be offline before it is deleted.
    pub ephemeral_inactivity_timeout: Duration,
}

/// Health probe settings for subnet routers (`node.routes.ha`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RouterProbing {
    /// The time between probes.
    pub interval: Duration,
    /// How long to wait for a response. Always less than `interval`.
    pub timeout: Duration,
}

/// The `dns` section.
#[derive(Clone, PartialEq, Eq)]
pub struct Dns {
    pub magic_dns: bool,
    /// The MagicDNS domain, without a trailing dot.
    pub base_domain: String,
    pub override_local_dns: bool,
    /// IP addresses with optional ports, or DNS-over-HTTPS URLs.
    pub nameservers: Vec<String>,
    /// Split DNS domains and their name servers, in file order.
    pub split: Vec<(String, Vec<String>)>,
    /// The name servers that clients keep using while connected to an exit node.
    pub used_with_exit_node: Vec<String>,
    /// Additional search domains. The base domain always precedes them.
    pub search_domains: Vec<String>,
    pub extra_records: Vec<ExtraRecord>,
    /// A JSON file of records that is watched for changes. Mutually exclusive with `extra_records`.
    pub extra_records_path: Option<PathBuf>,
    /// The authoritative name server of `base_domain`, or `None` if this replica has none.
    pub authoritative: Option<Authoritative>,
    /// The program that publishes responses to ACME challenges on other name servers.
    pub challenge_command: Option<PathBuf>,
    /// How the records of `challenge_command` are verified.
    pub command_propagation: quorumscale_dns::propagation::Propagation,
    /// The name server that accepts challenge responses through dynamic updates.
    pub rfc2136: Option<quorumscale_dns::update::UpdateServer>,
}

quorumscale_util::redacted_debug!(Dns: magic_dns, base_domain, override_local_dns, nameservers, split,
    used_with_exit_node, search_domains, extra_records, extra_records_path, authoritative, challenge_command,
    command_propagation, rfc2136);

/// The `dns.authoritative` section.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Authoritative {
    /// The first address for UDP and TCP.
    pub listen_addr: SocketAddr,
    /// The remaining addresses, if `listen_addr` is a list.
    pub other_listen_addrs: Vec<SocketAddr>,
    pub zone: ZoneSettings,
    /// The resolvers used to check the delegation. If empty, the system's resolvers are used.
    pub resolvers: Vec<SocketAddr>,
}

impl Authoritative {
    /// Returns all addresses to listen on.
    pub fn listen_addrs(&self) -> impl Iterator<Item = SocketAddr> {
        std::iter::once(self.listen_addr).chain(self.other_listen_addrs.iter().copied())
    }
}

impl Dns {
    /// Returns the DNS settings for clients, excluding any records in `extra_records_path`.
    pub fn settings(&self) -> DnsSettings {
        DnsSettings {
            magic_dns: self.magic_dns,
            base_domain: self.base_domain.clone(),
            override_local_dns: self.override_local_dns,
            nameservers: self.nameservers.clone(),
            split: self.split.clone(),
            used_with_exit_node: self.used_with_exit_node.clone(),
            search_domains: self.search_domains.clone(),
            extra_records: self.extra_records.clone(),
            certificates: match (&self.authoritative, &self.challenge_command) {
                (Some(_), _) => Certificates::NameServer,
                (None, Some(program)) => Certificates::Command(program.clone(), self.command_propagation.clone()),
                (None, None) => self.rfc2136.clone().map_or(Certificates::Nowhere, Certificates::Update),
            },
        }
    }
}

/// The `derp` section.
#[derive(Clone, PartialEq, Eq)]
pub struct Derp {
    /// The embedded relay, if enabled.
    pub server: Option<RelayConfig>,
    /// URLs of DERP maps in JSON format.
    pub urls: Vec<String>,
    /// Paths of DERP maps in YAML format.
    pub paths: Vec<PathBuf>,
    /// An additional inline DERP map in YAML format.
    pub map: Option<String>,
    /// How often to refresh `urls`. If `None`, they are fetched only at startup.
    pub update_every: Option<Duration>,
}

quorumscale_util::redacted_debug!(Derp: server, urls, paths, map, update_every);

/// Settings for the embedded relay, which forms its own DERP region (`derp.server`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RelayConfig {
    /// Defaults to 900 plus the replica ID.
    pub region_id: u32,
    pub region_code: String,
    pub region_name: String,
    /// The host name that clients dial and that the certificate covers.
    pub host_name: String,
    /// Lets clients skip the DNS lookup of `host_name`.
    pub ipv4: Option<Ipv4Addr>,
    pub ipv6: Option<Ipv6Addr>,
    pub listener: RelayListener,
    /// `None` disables STUN.
    pub stun_listen_addr: Option<SocketAddr>,
    /// The relay port that clients dial, if port forwarding makes it differ from the listener's.
    pub advertise_port: Option<NonZeroU16>,
    /// The STUN port that clients use, if port forwarding makes it differ from the listener's.
    pub advertise_stun_port: Option<NonZeroU16>,
    /// Whether to accept only nodes of this tailnet.
    pub verify_clients: bool,
    pub private_key_path: PathBuf,
    /// Whether to add the region to the DERP map automatically, rather than through `derp.paths`.
    pub in_map: bool,
    /// Makes clients skip certificate verification. For tests only.
    pub insecure_for_tests: bool,
}

/// Where the relay is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RelayListener {
    /// On the main listener, at the host and port of `server_url`. Clients verify the server's or proxy's certificate
    /// as usual.
    Main,
    /// On a dedicated TLS listener, whose self-signed certificate is pinned in the DERP map.
    Own(SocketAddr),
}

/// The source of the access policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PolicySource {
    /// Administrators set it with `policy set`.
    Database,
    /// A file that is read at startup and on SIGHUP. Without a path, all traffic is allowed.
    File(Option<PathBuf>),
}

/// The `log` section.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogConfig {
    pub level: LogLevel,
    /// Whether to log one JSON object per line instead of text.
    pub json: bool,
}

/// The value of `log.level`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLevel {
    Off,
    Error,
    Warn,
    Info,
    Debug,
    Trace,
}

impl LogLevel {
    /// Returns the level as a `tracing` filter directive.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Error => "error",
            Self::Warn => "warn",
            Self::Info => "info",
            Self::Debug => "debug",
            Self::Trace => "trace",
        }
    }
}

/// The `cluster` section. The default is a single-replica cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterConfig {
    /// The replica ID, starting at 1.
    pub id: u64,
    /// The address of the peer listener. If `None`, no other replica can join.
    pub listen_addr: Option<SocketAddr>,
    /// The `HOST:PORT` that peers use to reach this replica.
    pub advertise_addr: String,
    /// The initial members, used only while the replica has no data. A replica that is not listed doesn't bootstrap a
    /// cluster and waits for `cluster add` instead.
    pub peers: Vec<Peer>,
    /// Whether a replica without data belongs to a new or an existing cluster.
    pub initial_state: quorumscale_cluster_types::InitialState,
    /// Automatic membership, if this replica is a pod of a StatefulSet. In that case, `id` is the pod's first ID, and
    /// the running replica may have a later one.
    pub stateful_set: Option<quorumscale_cluster_types::stateful_set::StatefulSet>,
    /// Automatic membership for other servers. `id` and `advertise_addr` may be placeholders until
    /// [`settings::Source::with_identity`] is applied.
    pub servers: Option<quorumscale_cluster_types::servers::Servers>,
    /// The file that holds the shared cluster secret (64 hex digits).
    pub secret_path: PathBuf,
    /// The file that holds the previous secret during a rotation.
    pub previous_secret_path: Option<PathBuf>,
    /// IP addresses at which clients reach this replica; may be empty.
    pub client_addresses: Vec<IpAddr>,
    pub heartbeat_interval: Duration,
    /// The number of log entries between snapshots.
    pub snapshot_every: u64,
    /// The number of log entries retained before a snapshot for slow followers.
    pub keep_log: u64,
    /// How often to verify all records on disk and in memory. Zero disables scrubbing.
    pub scrub_interval: Duration,
    /// The replica rejects writes when fewer bytes than this are free in `data_dir`. Zero disables the check.
    pub disk_reserve: u64,
    /// The threshold above which a disk sync counts as slow. Zero disables the check.
    pub slow_sync: Duration,
    /// Controls whether the leader removes dead replicas.
    pub autopilot: quorumscale_cluster_types::Autopilot,
    /// The backup schedule, or `None` if this replica doesn't save backups.
    pub backup: Option<quorumscale_cluster_types::backup::BackupSchedule>,
    /// A follower starts an election after a random timeout in this range without contact from the leader.
    pub election_timeout: std::ops::Range<Duration>,
    /// The timeouts that are set explicitly, and are therefore not derived from round-trip times.
    pub timing: quorumscale_cluster_types::ConfiguredTiming,
    /// The replica that should lead whenever it is healthy.
    pub preferred_leader: Option<u64>,
    pub client_access: ClientAccessConfig,
}

impl ClusterConfig {
    /// Returns true if this server gets its replica ID from the cluster.
    pub fn is_automatic(&self) -> bool {
        self.stateful_set.is_some() || self.servers.is_some()
    }
}

/// How clients reach the cluster when a replica is down.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientAccessConfig {
    /// The address that one healthy replica holds at a time.
    pub virtual_ip: Option<IpAddr>,
    /// The network interface for the virtual IP. By default, the one on its subnet.
    pub interface: Option<String>,
}

/// An initial member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    pub id: u64,
    /// `HOST:PORT`.
    pub address: String,
}

/// How the CLI connects to a server (`cli`).
#[derive(Clone, PartialEq, Eq)]
pub struct CliConfig {
    /// Comma-separated URLs, where `HOST:PORT` implies HTTPS. If empty, the Unix socket is used.
    pub address: String,
    pub api_key: Sensitive<String>,
    /// How long to wait for each server to respond.
    pub timeout: Duration,
    /// Whether to skip certificate verification.
    pub insecure: bool,
    /// Whether JSON output follows Headscale 0.29 rather than its development branch.
    pub older_json: bool,
}

impl std::fmt::Debug for CliConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CliConfig")
            .field("address", &self.address)
            .field("api_key", &if self.api_key.is_empty() { "" } else { "(redacted)" })
            .field("timeout", &self.timeout)
            .field("insecure", &self.insecure)
            .field("older_json", &self.older_json)
            .finish()
    }
}
