//! The definition of every tailnet-wide setting. The file parser, the CLI, the API, the console and the reference page
//! are derived from this table.

use super::DefaultValue::{Derived, Unset, Value};
use super::typed::Accepts::{self, *};
use super::typed::{Key, value_type};
use super::{Access, Kind, Section, Setting};
use quorumscale_state::setting_names as names;

const DAY: u64 = 24 * 60 * 60;

/// Defines each setting and its typed key. A setting with `accepts` is validated from its declaration, and read with its
/// key. `build` validates the others, because they depend on each other or are part of the released `Config`.
///
/// `origin` names the product that defined the key, unless it is ours.
macro_rules! catalog {
    ($($title:literal for $access:ident {$(
        $name:ident: $kind:ident $(($choices:expr))? = $key:expr, $default:expr, $description:literal
        $(, replaces $replaces:literal)? $(, accepts $accepts:expr)? $(, origin $origin:ident)?;
    )*})*) => {
        /// The settings, in the order in which they are shown.
        pub const SECTIONS: &[Section] =
            &[$(Section { title: $title, access: Access::$access, settings: &[$(key::$name.setting),*] }),*];

        pub(crate) const DECLARED: &[(Setting, Accepts)] = &[$($($((key::$name.setting, $accepts),)?)*)*];

        pub(crate) const ORIGINS: &[(&str, &str)] = &[$($($(($key, stringify!($origin)),)?)*)*];

        /// The typed key of each setting.
        pub mod key {
            use super::*;
            $($(pub const $name: Key<value_type::$kind> = Key::new(Setting {
                key: $key,
                kind: Kind::$kind $(($choices))?,
                default: $default,
                description: $description,
                replaces: [$(Some($replaces),)? None][0],
            });)*)*
        }
    };
}

catalog! {
    "DNS" for Network {
        DNS_MAGIC_DNS: Boolean = "dns.magic_dns", Value("true"),
            "Lets nodes reach each other by name (MagicDNS).",
            origin Headscale;
        DNS_BASE_DOMAIN: Text = names::DNS_BASE_DOMAIN, Value("tailnet.internal"),
            "The domain under which nodes get their MagicDNS names. It must not contain the host of server_url.",
            origin Headscale;
        DNS_NAMESERVERS_GLOBAL: List = names::DNS_NAMESERVERS_GLOBAL, Unset,
            "Name servers for all domains: IP, IP:PORT or DNS-over-HTTPS URLs.",
            origin Headscale;
        DNS_OVERRIDE_LOCAL_DNS: Boolean = "dns.override_local_dns", Derived("true if there are global name servers"),
            "Makes clients use the global name servers instead of their own.",
            origin Headscale;
        DNS_NAMESERVERS_SPLIT: Structure = names::DNS_NAMESERVERS_SPLIT, Unset,
            "Name servers for individual domains, such as {corp.example.com: [10.0.0.53]}.",
            origin Headscale;
        DNS_NAMESERVERS_USE_WITH_EXIT_NODE: List = "dns.nameservers.use_with_exit_node", Unset,
            "The name servers that clients keep using while they use an exit node.";
        DNS_SEARCH_DOMAINS: List = names::DNS_SEARCH_DOMAINS, Unset,
            "The domains in which clients look up short names, after the base domain.",
            origin Headscale;
        DNS_EXTRA_RECORDS: Structure = names::DNS_EXTRA_RECORDS, Unset,
            "Records that clients resolve locally, such as [{name: wiki.example.com, type: A, value: 100.64.0.3}].",
            replaces "dns.extra_records_path",
            origin Headscale;
    }
    "Node certificates" for Admin {
        DNS_CERTIFICATES_ENABLED: Boolean = "dns.certificates.enabled", Value("false"),
            "Lets nodes and services get certificates through the DNS provider.",
            origin Headscale;
        DNS_CERTIFICATES_ZONE: Text = "dns.certificates.zone", Derived("the provider's closest zone"),
            "The provider's zone that contains the base domain.",
            origin Headscale;
        DNS_CHALLENGE_PROVIDER: Structure = "dns.challenge.provider", Unset,
            "The DNS provider and its credentials, such as {name: cloudflare, api_token: TOKEN}.",
            origin Headscale;
        DNS_CHALLENGE_PROPAGATION_TIMEOUT: Duration = "dns.challenge.propagation_timeout", Value("2m"),
            "How long to wait for a record to reach the provider's name servers. 0 skips the check.",
            origin Headscale;
        DNS_CHALLENGE_RESOLVERS: List = "dns.challenge.resolvers", Derived("the zone's name servers"),
            "The servers that this check queries, as IP or IP:PORT.",
            origin Headscale;
        DNS_AUTHORITATIVE_AUTOMATIC: Boolean = "dns.authoritative.automatic", Value("false"),
            "Makes each replica a name server of the base domain on port 53, unless its file sets \
             dns.authoritative.listen_addr.";
        DNS_AUTHORITATIVE_NAME_SERVERS: List = "dns.authoritative.name_servers", Derived("the host of server_url"),
            "The names in the NS records of the base domain.";
        DNS_AUTHORITATIVE_CERTIFICATE_AUTHORITIES: List = "dns.authoritative.certificate_authorities",
            Value("letsencrypt.org"),
            "The CAs that may issue certificates for node names. An empty list allows all.";
        DNS_RFC2136_SERVER: Text = "dns.rfc2136.server", Unset,
            "The primary name server that accepts dynamic updates over TCP, if the domain is hosted elsewhere.";
        DNS_RFC2136_ZONE: Text = "dns.rfc2136.zone", Derived("the base domain"),
            "The zone that contains the base domain.";
        DNS_RFC2136_KEY_NAME: Text = "dns.rfc2136.key_name", Unset,
            "The name of the TSIG key.";
        DNS_RFC2136_SECRET: Secret = "dns.rfc2136.secret", Unset,
            "The TSIG key, in base64.";
        DNS_RFC2136_ALGORITHM: Choice(&["hmac-sha256", "hmac-sha384", "hmac-sha512"]) = "dns.rfc2136.algorithm",
            Value("hmac-sha256"),
            "The algorithm of the TSIG key.";
        DNS_RFC2136_PROPAGATION_DELAY: Duration = "dns.rfc2136.propagation_delay", Value("5s"),
            "How long the secondary name servers need to receive a change.";
    }
    "Funnel" for Admin {
        FUNNEL_ADDRESSES: List = "funnel.addresses", Unset,
            "The addresses at which the internet reaches the ingresses: REPLICA=IP for one replica, or IP for all. \
             They override funnel.public_addresses.";
    }
    "Nodes" for Features {
        DEVICES_APPROVAL: Boolean = names::DEVICES_APPROVAL, Value("false"),
            "Requires an admin to approve each new node before it has access.";
        USERS_APPROVAL: Boolean = names::USERS_APPROVAL, Value("false"),
            "Requires an admin to approve each new user from an identity provider.",
            accepts Any;
        NODE_EXPIRY: Expiry = "node.expiry", Value("0"),
            "How long the key of a personal node is valid after a login, such as 90d. 0 disables expiry.",
            origin Headscale;
        NODE_EPHEMERAL_INACTIVITY_TIMEOUT: Duration = "node.ephemeral.inactivity_timeout", Value("2m"),
            "How long an ephemeral node can be offline before it is deleted.",
            replaces "ephemeral_node_inactivity_timeout",
            origin Headscale;
        NODE_ROUTES_REGIONAL: Boolean = "node.routes.regional", Value("false"),
            "Sends each client's subnet traffic through a healthy router in its home relay region, if there is one.",
            accepts Any;
        DEVICES_MESSAGES: Boolean = "devices.messages", Value("true"),
            "Shows warnings in clients: approval pending, no access, unapproved routes and key expiry.";
        DEVICES_LATEST_VERSION: Text = "devices.latest_version", Unset,
            "Clients older than this version, such as 1.102.5, report that an update is available.";
        AUTO_UPDATE_ENABLED: Boolean = "auto_update.enabled", Value("false"),
            "Turns on automatic updates by default. Each client can override this.",
            origin Headscale;
        TAILDROP_ENABLED: Boolean = "taildrop.enabled", Value("true"),
            "Lets clients send files to each other (Taildrop).",
            origin Headscale;
    }
    "Offline nodes" for Admin {
        NODE_OFFLINE_ALERTS_NODES: List = names::NODE_OFFLINE_ALERTS_NODES, Unset,
            "The tags and names of the nodes that cause an alert when they go offline.",
            accepts Items(200, "");
        NODE_OFFLINE_ALERTS_DELAY: Expiry = "node.offline_alerts.delay", Value("5m"),
            "How long a node must be offline before the alert.",
            accepts Range(1, 7 * DAY);
        NODE_OFFLINE_ALERTS_EMAILS: List = "node.offline_alerts.emails", Unset,
            "The addresses that receive these alerts, in addition to webhooks.",
            accepts Items(10, "@");
        NODE_CLEANUP_OWNERS: List = names::NODE_CLEANUP_OWNERS, Unset,
            "The tags and users whose absent nodes are moved to the trash. autogroup:member means all users.",
            accepts Items(200, "");
        NODE_CLEANUP_AFTER: Expiry = "node.cleanup.after", Value("90d"),
            "How long such a node must be absent. Only time during which the cleanup was on counts.",
            accepts Range(DAY, 3650 * DAY);
    }
    "Policy" for Features {
        POLICY_MANAGED_EXTERNALLY: Boolean = "policy.managed_externally", Value("false"),
            "Warns in the console's policy editor that another tool, such as Terraform, manages the policy.",
            accepts Any;
        POLICY_EXTERNAL_LINK: Text = "policy.external_link", Unset,
            "The URL of the policy's source, which that warning links to.";
    }
    "Addresses and routes" for Network {
        PREFIXES_V4: Text = "prefixes.v4", Value("100.64.0.0/10"),
            "The range of IPv4 addresses for new nodes. Existing nodes keep their addresses. If a file sets only one \
             range, the other is disabled.",
            origin Headscale;
        PREFIXES_V6: Text = "prefixes.v6", Value("fd7a:115c:a1e0::/48"),
            "The range of IPv6 addresses for new nodes. Existing nodes keep their addresses.",
            origin Headscale;
        PREFIXES_ALLOCATION: Choice(&["sequential", "random"]) = "prefixes.allocation", Value("sequential"),
            "The order in which addresses are assigned.",
            origin Headscale;
        NODE_ROUTES_HA_PROBE_INTERVAL: Duration = "node.routes.ha.probe_interval",
            Derived("3s, or 10s if the timeout is 3s or more"),
            "How often redundant subnet routers are probed. A router that does not respond loses its routes to \
             another. 0 disables probing.",
            origin Headscale;
        NODE_ROUTES_HA_PROBE_TIMEOUT: Duration = "node.routes.ha.probe_timeout", Value("2s"),
            "How long a subnet router has to respond to a probe.",
            origin Headscale;
    }
    "Identity provider" for Admin {
        OIDC_ISSUER: Text = "oidc.issuer", Unset,
            "The issuer URL of the OpenID Connect provider. Without a provider, an admin registers each node.",
            origin Headscale;
        OIDC_CLIENT_ID: Text = "oidc.client_id", Unset,
            "The client ID that the provider assigned to this server.",
            origin Headscale;
        OIDC_CLIENT_SECRET: Secret = "oidc.client_secret", Unset,
            "The client secret that the provider assigned to this server.",
            replaces "oidc.client_secret_path",
            origin Headscale;
        OIDC_SCOPE: List = "oidc.scope", Value("openid profile email"),
            "The scopes to request.",
            origin Headscale;
        OIDC_EXTRA_PARAMS: Structure = "oidc.extra_params", Unset,
            "Additional parameters for the provider's login page, such as {prompt: select_account}.",
            origin Headscale;
        OIDC_PKCE_ENABLED: Boolean = "oidc.pkce.enabled", Value("false"),
            "Binds each authorization code to the login that requested it (PKCE).",
            origin Headscale;
        OIDC_PKCE_METHOD: Choice(&["S256", "plain"]) = "oidc.pkce.method", Value("S256"),
            "The PKCE method.",
            origin Headscale;
        OIDC_EMAIL_VERIFIED_REQUIRED: Boolean = "oidc.email_verified_required", Value("true"),
            "Uses an email address only if the provider has verified it.",
            origin Headscale;
        OIDC_TRUST_USERNAMES: Boolean = "oidc.trust_usernames",
            Derived("only names that are already stored are trusted"),
            "Treats a user name like ann@example.com as that address. Turn it on only if the provider assigns names, \
             as with Entra ID's UPN.";
        OIDC_USE_EXPIRY_FROM_TOKEN: Boolean = "oidc.use_expiry_from_token", Value("false"),
            "Expires a node's key when the token from its login expires.",
            origin Headscale;
        OIDC_GROUPS_CLAIM: Text = "oidc.groups_claim", Value("groups"),
            "The claim that lists a user's groups, such as groups_direct or realm_access.roles.";
        OIDC_OMITS_EMPTY_GROUPS: Boolean = "oidc.omits_empty_groups", Value("false"),
            "Treats a missing groups claim as no groups (Keycloak). Otherwise a refresh keeps the stored groups.";
        OIDC_REFRESH_INTERVAL: Duration = "oidc.refresh_interval",
            Derived("1h if the scope has offline_access, otherwise never"),
            "How often users with a refresh token are checked with the provider. 0 disables the checks.";
        OIDC_REFRESH_GRACE_PERIOD: Duration = "oidc.refresh_grace_period", Value("24h"),
            "How long a user has to log in again when their token is refused after an outage, a leader change or a \
             restore.";
        OIDC_PROVIDERS: Providers = "oidc.providers", Unset,
            "Additional identity providers, by name. Each accepts the same keys as the oidc section.";
    }
    "Users and roles" for Admin {
        OIDC_ALLOWED_DOMAINS: List = "oidc.allowed_domains", Unset,
            "The email domains that may log in. A user must match each allowed_* list that is not empty.",
            origin Headscale;
        OIDC_ALLOWED_USERS: List = "oidc.allowed_users", Unset,
            "The email addresses that may log in.",
            origin Headscale;
        OIDC_ALLOWED_GROUPS: List = "oidc.allowed_groups", Unset,
            "The groups that may log in.",
            origin Headscale;
        OIDC_ROLES_ADMIN: List = "oidc.roles.admin", Unset,
            "The email addresses and groups that get the admin role, with full access. Write a group with an @ in \
             its name as group:NAME.",
            replaces "console.admins";
        OIDC_ROLES_NETWORK_ADMIN: List = "oidc.roles.network_admin", Unset,
            "The email addresses and groups that get the network admin role, which can view everything and change \
             the policy, DNS, routes and addresses.";
        OIDC_ROLES_AUDITOR: List = "oidc.roles.auditor", Unset,
            "The email addresses and groups that get the auditor role, with read-only access.",
            replaces "console.viewers";
    }
    "Accounts" for Admin {
        USERS_REQUIRE_SECOND_FACTOR: Boolean = "users.require_second_factor", Value("false"),
            "Requires an authenticator app for everyone who signs in with a password.",
            accepts Any;
        ACCESS_REQUESTS_GROUPS: List = "access_requests.groups", Unset,
            "The groups in the policy that users can ask to join.",
            accepts PolicyGroups;
        ACCESS_REQUESTS_MAX_DURATION: Expiry = "access_requests.max_duration", Value("1d"),
            "The longest membership that a user can request.",
            accepts Range(1, 365 * DAY);
    }
    "Email" for Admin {
        SMTP_HOST: Text = "smtp.host", Unset,
            "The mail server for invitations and notifications.";
        SMTP_PORT: Number = "smtp.port", Derived("587, 465 or 25"),
            "The port of the mail server, which depends on smtp.security.",
            accepts Range(1, 65_535);
        SMTP_SECURITY: Choice(&["starttls", "tls", "none"]) = "smtp.security", Value("starttls"),
            "How the connection to the mail server is encrypted.",
            accepts Any;
        SMTP_USERNAME: Text = "smtp.username", Unset,
            "The user name at the mail server.";
        SMTP_PASSWORD: Secret = "smtp.password", Unset,
            "The password at the mail server.";
        SMTP_FROM: Text = "smtp.from", Unset,
            "The address that email is sent from.";
        SMTP_OAUTH_TOKEN_URL: Text = "smtp.oauth.token_url", Unset,
            "The token endpoint of a mail service that requires OAuth instead of a password, such as Microsoft 365.";
        SMTP_OAUTH_CLIENT_ID: Text = "smtp.oauth.client_id", Unset,
            "The ID of the application that may send email.";
        SMTP_OAUTH_CLIENT_SECRET: Secret = "smtp.oauth.client_secret", Unset,
            "The secret of that application.";
        SMTP_OAUTH_SCOPE: Text = "smtp.oauth.scope", Value("https://outlook.office365.com/.default"),
            "The scope of its tokens.",
            accepts Any;
    }
    "Relays and logs" for Admin {
        DERP_URLS: List = "derp.urls", Unset,
            "The URLs of additional relay (DERP) maps. If a URL is unreachable, its last response is used.",
            origin Headscale;
        DERP_MAP: RelayMap = "derp.map", Unset,
            "An additional relay map, as YAML text in the format of the files in derp.paths.",
            replaces "derp.paths";
        DERP_AUTO_UPDATE_ENABLED: Boolean = "derp.auto_update_enabled", Value("false"),
            "Reloads the relay maps periodically.",
            origin Headscale;
        DERP_UPDATE_FREQUENCY: Duration = "derp.update_frequency", Value("3h"),
            "How often the relay maps are reloaded.",
            origin Headscale;
        LOGTAIL_ENABLED: Boolean = "logtail.enabled", Value("false"),
            "Lets clients send their logs to Tailscale. A client that has stopped sending them must be restarted.",
            origin Headscale;
        METRICS_PER_NODE: Boolean = "metrics.per_node", Value("false"),
            "Serves each node's name, status and traffic at /metrics/nodes on the metrics port, without authentication.",
            accepts Any;
    }
    "Outbound requests" for Admin {
        OUTBOUND_ALLOWED_NETWORKS: List = "outbound.allowed_networks", Unset,
            "The loopback and link-local networks that webhooks, log streams and federated identities may send \
             requests to, such as 127.0.0.1/32. Public addresses are always allowed, and so are private ones \
             except in a hosted tailnet.";
    }
    "ID tokens" for Admin {
        ID_TOKENS_SUBJECT: Choice(&["name", "unique_id"]) = "id_tokens.subject", Value("name"),
            "The subject of a node's ID tokens: its DNS name, or an ID that no other node ever gets.",
            accepts Any;
    }
    "Session recordings" for Admin {
        RECORDINGS_DIRECTORY: Directory = "recordings.directory", Unset,
            "A directory that contains the recorders' files and that every replica can read.";
        RECORDINGS_S3_URL: Text = "recordings.s3.url", Unset,
            "The bucket and prefix that the recorders upload to, such as s3://audit/ssh.";
        RECORDINGS_S3_ENDPOINT: Text = "recordings.s3.endpoint", Derived("Amazon's endpoint for the region"),
            "The URL of the storage service that has the recordings.";
        RECORDINGS_S3_REGION: Text = "recordings.s3.region", Derived("us-east-1"),
            "The region of the recordings' bucket.";
        RECORDINGS_S3_ADDRESSING_STYLE: Choice(&["auto", "path", "virtual"]) = "recordings.s3.addressing_style",
            Value("auto"),
            "Whether requests name the recordings' bucket in the path or in the host name (virtual).";
        RECORDINGS_S3_USE_ROLE: Boolean = "recordings.s3.use_role", Value("false"),
            "Reads recordings with each replica's IAM role instead of an access key.";
        RECORDINGS_S3_ACCESS_KEY_ID: Text = "recordings.s3.access_key_id", Unset,
            "The ID of an access key that can list and read the recordings.";
        RECORDINGS_S3_SECRET_ACCESS_KEY: Secret = "recordings.s3.secret_access_key", Unset,
            "The secret access key for the recordings' bucket.";
    }
    "Trash" for Admin {
        TRASH_RETENTION: Expiry = names::TRASH_RETENTION, Value("30d"),
            "How long deleted nodes, users and services can be restored. 0 empties and disables the trash.",
            accepts Any;
        TRASH_MAX_SIZE_MIB: Number = names::TRASH_MAX_SIZE_MIB, Value("32"),
            "The size of the trash in MiB, at most 1024. Beyond it, the oldest items are purged early.",
            accepts Range(1, 1024);
    }
    "Upgrades" for Admin {
        UPGRADE_HOLD_FORMAT: Boolean = "upgrade.hold_format", Value("false"),
            "Keeps the current data format during an upgrade, so that all replicas can go back to the previous release.",
            accepts Any;
    }
    "Default quotas" for Admin {
        QUOTAS_NODES: Number = "quotas.nodes", Value("1000"),
            "The number of nodes that a new hosted tailnet may have.",
            accepts Range(1, 1_000_000);
        QUOTAS_STORAGE_MIB: Number = "quotas.storage_mib", Value("64"),
            "The data that a new hosted tailnet may store, in MiB.",
            accepts Range(1, 1_000_000);
        QUOTAS_WRITES_PER_SECOND: Number = "quotas.writes_per_second", Value("20"),
            "The writes per second of a new hosted tailnet, on each replica.",
            accepts Range(1, 1_000_000);
        QUOTAS_POLICY_SECONDS_PER_MINUTE: Number = "quotas.policy_seconds_per_minute", Value("10"),
            "The seconds of policy checks per minute of a new hosted tailnet, on each replica.",
            accepts Range(1, 1_000_000);
        QUOTAS_RELAY_MBIT_PER_SECOND: Number = "quotas.relay_mbit_per_second", Value("100"),
            "The relayed traffic of a new hosted tailnet in Mbit/s, on each replica.",
            accepts Range(1, 1_000_000);
    }
    "Backups" for Admin {
        CLUSTER_BACKUP_ENABLED: Boolean = "cluster.backup.enabled", Derived("true if a directory or bucket is set"),
            "Saves backups on a schedule. Without a directory or bucket, they go to the backups directory in data_dir.";
        CLUSTER_BACKUP_DIRECTORY: Directory = "cluster.backup.directory", Unset,
            "The directory for scheduled backups. One replica at a time saves them, and another takes over if it is \
             lost.";
        CLUSTER_BACKUP_KEY: Secret = "cluster.backup.key", Unset,
            "The key that encrypts backups, from \"quorumscale generate secret\". Keep a copy elsewhere: a restore \
             needs it.",
            replaces "cluster.backup.key_path";
        CLUSTER_BACKUP_INTERVAL: Duration = "cluster.backup.interval", Value("24h"),
            "The interval between scheduled backups.";
        CLUSTER_BACKUP_KEEP: Number = "cluster.backup.keep", Value("7"),
            "The number of backups to keep.";
        CLUSTER_BACKUP_CONTINUOUS: Boolean = "cluster.backup.continuous", Value("true"),
            "Also archives the changes between scheduled backups, for point-in-time recovery.",
            accepts Any;
        CLUSTER_BACKUP_S3_URL: Text = "cluster.backup.s3.url", Unset,
            "The bucket and prefix for backups in S3-compatible storage, such as s3://backups/tailnet.";
        CLUSTER_BACKUP_S3_ENDPOINT: Text = "cluster.backup.s3.endpoint", Derived("Amazon's endpoint for the region"),
            "The URL of the storage service, such as https://minio.example.com.";
        CLUSTER_BACKUP_S3_REGION: Text = "cluster.backup.s3.region", Derived("us-east-1"),
            "The region of the bucket.";
        CLUSTER_BACKUP_S3_ADDRESSING_STYLE: Choice(&["auto", "path", "virtual"]) = "cluster.backup.s3.addressing_style",
            Value("auto"),
            "Whether requests name the bucket in the path or in the host name (virtual).";
        CLUSTER_BACKUP_S3_USE_ROLE: Boolean = "cluster.backup.s3.use_role", Value("false"),
            "Uses the IAM role of each replica's pod, container or instance instead of an access key.";
        CLUSTER_BACKUP_S3_ACCESS_KEY_ID: Text = "cluster.backup.s3.access_key_id", Unset,
            "The access key ID for the bucket.";
        CLUSTER_BACKUP_S3_SECRET_ACCESS_KEY: Secret = "cluster.backup.s3.secret_access_key", Unset,
            "The secret access key for the bucket.";
    }
    "Cluster" for Admin {
        SERVER_URL: Text = "server_url", Derived("the address in listen_addr"),
            "The URL in login links. Clients that use plain HTTP reconnect only to private or loopback IP addresses, \
             so use HTTPS with a name. Nodes keep the URL that they logged in with.",
            origin Headscale;
        CLUSTER_VIRTUAL_IP: Text = "cluster.virtual_ip", Unset,
            "An unused address on the replicas' subnet that one healthy replica holds at a time.";
        CLUSTER_SPREAD_CLIENTS_ABOVE: Number = "cluster.spread_clients_above", Value("10000"),
            "The number of nodes above which clients use the replicas' own addresses instead of the virtual IP. That \
             shares the load, but clients take two minutes to leave a dead host.",
            accepts Any;
        CLUSTER_LOAD_BALANCER: Boolean = "cluster.load_balancer", Value("false"),
            "Declares that a load balancer in front of all replicas serves server_url, which silences the warning \
             about a single point of failure.";
        CLUSTER_MANAGE_DNS_RECORDS: Boolean = "cluster.manage_dns_records", Value("false"),
            "Keeps the address records of server_url equal to the healthy replicas, through the DNS provider.";
        CLUSTER_PREFERRED_LEADER: Number = "cluster.preferred_leader", Unset,
            "The ID of the replica that leads whenever it is healthy.";
        CLUSTER_AUTOPILOT_CLEANUP_DEAD_SERVERS: Boolean = "cluster.autopilot.cleanup_dead_servers", Value("false"),
            "Lets the leader remove dead replicas automatically, as long as a majority of the remaining voters is \
             healthy.";
        CLUSTER_AUTOPILOT_DEAD_SERVER_LAST_CONTACT_THRESHOLD: Duration = "cluster.autopilot.dead_server_last_contact_threshold",
            Value("24h"),
            "How long a replica must be unreachable before it is considered dead. The minimum is 1m.";
        CLUSTER_AUTOPILOT_MIN_QUORUM: Number = "cluster.autopilot.min_quorum", Value("3"),
            "The minimum number of voters that must remain after a dead voter is removed.";
    }
}
