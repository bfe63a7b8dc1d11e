//! The settings that the state machine reads. The catalog, which depends on this crate, takes their names from here.

/// The settings that decide who receives the backups.
pub const BACKUP_BUCKET: [&str; 2] = ["cluster.backup.s3.url", "cluster.backup.s3.endpoint"];
/// The settings that name the mail server and its account.
pub const MAIL_SERVER: [&str; 2] = ["smtp.username", "smtp.host"];
/// The settings that can redirect email, including invitation links. Bounces go to the sender, and
/// some services use only the password to select the account.
pub const MAIL: [&str; 10] = [
    "smtp.host",
    "smtp.port",
    "smtp.security",
    "smtp.username",
    "smtp.password",
    "smtp.from",
    "smtp.oauth.token_url",
    "smtp.oauth.client_id",
    "smtp.oauth.client_secret",
    "smtp.oauth.scope",
];
pub const DEVICES_APPROVAL: &str = "devices.approval";
pub const DNS_BASE_DOMAIN: &str = "dns.base_domain";
pub const DNS_EXTRA_RECORDS: &str = "dns.extra_records";
pub const DNS_NAMESERVERS_GLOBAL: &str = "dns.nameservers.global";
pub const DNS_NAMESERVERS_SPLIT: &str = "dns.nameservers.split";
pub const DNS_SEARCH_DOMAINS: &str = "dns.search_domains";
pub const NODE_CLEANUP_OWNERS: &str = "node.cleanup.owners";
pub const NODE_OFFLINE_ALERTS_NODES: &str = "node.offline_alerts.nodes";
pub const TRASH_MAX_SIZE_MIB: &str = "trash.max_size_mib";
pub const TRASH_RETENTION: &str = "trash.retention";
pub const USERS_APPROVAL: &str = "users.approval";
pub const USERS_REAUTHENTICATE_AFTER: &str = "users.reauthenticate_after";
pub const USERS_REQUIRE_SECOND_FACTOR: &str = "users.require_second_factor";
