//! The definition of every tailnet-wide setting. The file parser, the CLI, the API, the console and the reference page
//! are derived from this table.

use super::DefaultValue::{Derived, Unset, Value};
use super::Kind::*;
use super::{Access, Section, Setting};

/// The settings, in the order in which they are shown.
#[rustfmt::skip]
pub const SECTIONS: &[Section] = &[
    Section { title: "DNS", access: Access::Network, settings: &[
        Setting::new("dns.magic_dns", Boolean, Value("true"),
            "Lets nodes reach each other by name (MagicDNS)."),
        Setting::new("dns.base_domain", Text, Value("tailnet.internal"),
            "The domain under which nodes get their MagicDNS names. It must not contain the host of server_url."),
        Setting::new("dns.nameservers.global", List, Unset,
            "Name servers for all domains: IP, IP:PORT or DNS-over-HTTPS URLs."),
        Setting::new("dns.override_local_dns", Boolean, Derived("true if there are global name servers"),
            "Makes clients use the global name servers instead of their own."),
        Setting::new("dns.nameservers.split", Structure, Unset,
            "Name servers for individual domains, such as {corp.example.com: [10.0.0.53]}."),
        Setting::new("dns.nameservers.use_with_exit_node", List, Unset,
            "The name servers that clients keep using while they use an exit node."),
        Setting::new("dns.search_domains", List, Unset,
            "The domains in which clients look up short names, after the base domain."),
        Setting::new("dns.extra_records", Structure, Unset,
            "Records that clients resolve locally, such as [{name: wiki.example.com, type: A, value: 100.64.0.3}].")
            .replaces("dns.extra_records_path"),
    ] },
    Section { title: "Node certificates", access: Access::Admin, settings: &[
        Setting::new("dns.authoritative.name_servers", List, Derived("the host of server_url"),
            "The names in the NS records of the base domain."),
        Setting::new("dns.authoritative.certificate_authorities", List, Value("letsencrypt.org"),
            "The CAs that may issue certificates for node names. An empty list allows all."),
        Setting::new("dns.rfc2136.server", Text, Unset,
            "The primary name server that accepts dynamic updates over TCP, if the domain is hosted elsewhere."),
        Setting::new("dns.rfc2136.zone", Text, Derived("the base domain"),
            "The zone that contains the base domain."),
        Setting::new("dns.rfc2136.key_name", Text, Unset,
            "The name of the TSIG key."),
        Setting::new("dns.rfc2136.secret", Secret, Unset,
            "The TSIG key, in base64."),
        Setting::new("dns.rfc2136.algorithm", Choice(&["hmac-sha256", "hmac-sha384", "hmac-sha512"]), Value("hmac-sha256"),
            "The algorithm of the TSIG key."),
        Setting::new("dns.rfc2136.propagation_delay", Duration, Value("5s"),
            "How long the secondary name servers need to receive a change."),
    ] },
    Section { title: "Nodes", access: Access::Features, settings: &[
        Setting::new("devices.approval", Boolean, Value("false"),
            "Requires an admin to approve each new node before it has access."),
        Setting::new("node.expiry", Expiry, Value("0"),
            "How long the key of a personal node is valid after a login, such as 90d. 0 disables expiry."),
        Setting::new("node.ephemeral.inactivity_timeout", Duration, Value("2m"),
            "How long an ephemeral node can be offline before it is deleted.")
            .replaces("ephemeral_node_inactivity_timeout"),
        Setting::new("devices.messages", Boolean, Value("true"),
            "Shows warnings in clients: approval pending, no access, unapproved routes and key expiry."),
        Setting::new("devices.latest_version", Text, Unset,
            "Clients older than this version, such as 1.102.5, report that an update is available."),
        Setting::new("auto_update.enabled", Boolean, Value("false"),
            "Turns on automatic updates by default. Each client can override this."),
        Setting::new("taildrop.enabled", Boolean, Value("true"),
            "Lets clients send files to each other (Taildrop)."),
    ] },
    Section { title: "Policy", access: Access::Features, settings: &[
        Setting::new("policy.managed_externally", Boolean, Value("false"),
            "Warns in the console's policy editor that another tool, such as Terraform, manages the policy."),
        Setting::new("policy.external_link", Text, Unset,
            "The URL of the policy's source, which that warning links to."),
    ] },
    Section { title: "Addresses and routes", access: Access::Network, settings: &[
        Setting::new("prefixes.v4", Text, Value("100.64.0.0/10"),
            "The range of IPv4 addresses for new nodes. Existing nodes keep their addresses. If a file sets only one \
             range, the other is disabled."),
        Setting::new("prefixes.v6", Text, Value("fd7a:115c:a1e0::/48"),
            "The range of IPv6 addresses for new nodes. Existing nodes keep their addresses."),
        Setting::new("prefixes.allocation", Choice(&["sequential", "random"]), Value("sequential"),
            "The order in which addresses are assigned."),
        Setting::new("node.routes.ha.probe_interval", Duration, Value("10s"),
            "How often redundant subnet routers are probed. A router that does not respond loses its routes to \
             another. 0 disables probing."),
        Setting::new("node.routes.ha.probe_timeout", Duration, Value("5s"),
            "How long a subnet router has to respond to a probe."),
    ] },
    Section { title: "Identity provider", access: Access::Admin, settings: &[
        Setting::new("oidc.issuer", Text, Unset,
            "The issuer URL of the OpenID Connect provider. Without a provider, an admin registers each node."),
        Setting::new("oidc.client_id", Text, Unset,
            "The client ID that the provider assigned to this server."),
        Setting::new("oidc.client_secret", Secret, Unset,
            "The client secret that the provider assigned to this server.")
            .replaces("oidc.client_secret_path"),
        Setting::new("oidc.scope", List, Value("openid profile email"),
            "The scopes to request."),
        Setting::new("oidc.extra_params", Structure, Unset,
            "Additional parameters for the provider's login page, such as {prompt: select_account}."),
        Setting::new("oidc.pkce.enabled", Boolean, Value("false"),
            "Binds each authorization code to the login that requested it (PKCE)."),
        Setting::new("oidc.pkce.method", Choice(&["S256", "plain"]), Value("S256"),
            "The PKCE method."),
        Setting::new("oidc.email_verified_required", Boolean, Value("true"),
            "Uses an email address only if the provider has verified it."),
        Setting::new("oidc.trust_usernames", Boolean, Derived("only names that are already stored are trusted"),
            "Treats a user name like ann@example.com as that address. Turn it on only if the provider assigns names, \
             as with Entra ID's UPN."),
        Setting::new("oidc.use_expiry_from_token", Boolean, Value("false"),
            "Expires a node's key when the token from its login expires."),
        Setting::new("oidc.groups_claim", Text, Value("groups"),
            "The claim that lists a user's groups, such as groups_direct or realm_access.roles."),
        Setting::new("oidc.omits_empty_groups", Boolean, Value("false"),
            "Treats a missing groups claim as no groups (Keycloak). Otherwise a refresh keeps the stored groups."),
        Setting::new("oidc.refresh_interval", Duration, Derived("1h if the scope has offline_access, otherwise never"),
            "How often users with a refresh token are checked with the provider. 0 disables the checks."),
        Setting::new("oidc.refresh_grace_period", Duration, Value("24h"),
            "How long a user has to log in again when their token is refused after an outage, a leader change or a \
             restore."),
        Setting::new("oidc.providers", Providers, Unset,
            "Additional identity providers, by name. Each accepts the same keys as the oidc section."),
    ] },
    Section { title: "Users and roles", access: Access::Admin, settings: &[
        Setting::new("oidc.allowed_domains", List, Unset,
            "The email domains that may log in. A user must match each allowed_* list that is not empty."),
        Setting::new("oidc.allowed_users", List, Unset,
            "The email addresses that may log in."),
        Setting::new("oidc.allowed_groups", List, Unset,
            "The groups that may log in."),
        Setting::new("oidc.roles.admin", List, Unset,
            "The email addresses and groups that get the admin role, with full access. Write a group with an @ in \
             its name as group:NAME.")
            .replaces("console.admins"),
        Setting::new("oidc.roles.network_admin", List, Unset,
            "The email addresses and groups that get the network admin role, which can view everything and change \
             the policy, DNS, routes and addresses."),
        Setting::new("oidc.roles.auditor", List, Unset,
            "The email addresses and groups that get the auditor role, with read-only access.")
            .replaces("console.viewers"),
    ] },
    Section { title: "Relays and logs", access: Access::Admin, settings: &[
        Setting::new("derp.urls", List, Unset,
            "The URLs of additional relay (DERP) maps. If a URL is unreachable, its last response is used."),
        Setting::new("derp.map", RelayMap, Unset,
            "An additional relay map, as YAML text in the format of the files in derp.paths.")
            .replaces("derp.paths"),
        Setting::new("derp.auto_update_enabled", Boolean, Value("false"),
            "Reloads the relay maps periodically."),
        Setting::new("derp.update_frequency", Duration, Value("3h"),
            "How often the relay maps are reloaded."),
        Setting::new("logtail.enabled", Boolean, Value("false"),
            "Lets clients send their logs to Tailscale. A client that has stopped sending them must be restarted."),
    ] },
    Section { title: "Outbound requests", access: Access::Admin, settings: &[
        Setting::new("outbound.allowed_networks", List, Unset,
            "The loopback and link-local networks that webhooks, log streams and federated identities may send \
             requests to, such as 127.0.0.1/32. Public and private addresses are always allowed."),
    ] },
    Section { title: "ID tokens", access: Access::Admin, settings: &[
        Setting::new("id_tokens.subject", Choice(&["name", "unique_id"]), Value("name"),
            "The subject of a node's ID tokens: its DNS name, or an ID that no other node ever gets."),
    ] },
    Section { title: "Trash", access: Access::Admin, settings: &[
        Setting::new("trash.retention", Expiry, Value("30d"),
            "How long deleted nodes, users and services can be restored. 0 empties and disables the trash."),
        Setting::new("trash.max_size_mib", Number, Value("32"),
            "The size of the trash in MiB, at most 1024. Beyond it, the oldest items are purged early."),
    ] },
    Section { title: "Backups", access: Access::Admin, settings: &[
        Setting::new("cluster.backup.enabled", Boolean, Derived("true if a directory or bucket is set"),
            "Saves backups on a schedule. Without a directory or bucket, they go to the backups directory in data_dir."),
        Setting::new("cluster.backup.directory", Directory, Unset,
            "The directory for scheduled backups. One replica at a time saves them, and another takes over if it is \
             lost."),
        Setting::new("cluster.backup.key", Secret, Unset,
            "The key that encrypts backups, from \"quorumscale generate secret\". Keep a copy elsewhere: a restore \
             needs it.")
            .replaces("cluster.backup.key_path"),
        Setting::new("cluster.backup.interval", Duration, Value("24h"),
            "The interval between scheduled backups."),
        Setting::new("cluster.backup.keep", Number, Value("7"),
            "The number of backups to keep."),
        Setting::new("cluster.backup.continuous", Boolean, Value("true"),
            "Also archives the changes between scheduled backups, for point-in-time recovery."),
        Setting::new("cluster.backup.s3.url", Text, Unset,
            "The bucket and prefix for backups in S3-compatible storage, such as s3://backups/tailnet."),
        Setting::new("cluster.backup.s3.endpoint", Text, Derived("Amazon's endpoint for the region"),
            "The URL of the storage service, such as https://minio.example.com."),
        Setting::new("cluster.backup.s3.region", Text, Derived("us-east-1"),
            "The region of the bucket."),
        Setting::new("cluster.backup.s3.addressing_style", Choice(&["auto", "path", "virtual"]), Value("auto"),
            "Whether requests name the bucket in the path or in the host name (virtual)."),
        Setting::new("cluster.backup.s3.use_role", Boolean, Value("false"),
            "Uses the IAM role of each replica's pod, container or instance instead of an access key."),
        Setting::new("cluster.backup.s3.access_key_id", Text, Unset,
            "The access key ID for the bucket."),
        Setting::new("cluster.backup.s3.secret_access_key", Secret, Unset,
            "The secret access key for the bucket."),
    ] },
    Section { title: "Cluster", access: Access::Admin, settings: &[
        Setting::new("server_url", Text, Derived("the address in listen_addr"),
            "The URL in login links. Clients that use plain HTTP reconnect only to private or loopback IP addresses, \
             so use HTTPS with a name. Nodes keep the URL that they logged in with."),
        Setting::new("cluster.virtual_ip", Text, Unset,
            "An unused address on the replicas' subnet that one healthy replica holds at a time."),
        Setting::new("cluster.load_balancer", Boolean, Value("false"),
            "Declares that a load balancer in front of all replicas serves server_url, which silences the warning \
             about a single point of failure."),
        Setting::new("cluster.preferred_leader", Number, Unset,
            "The ID of the replica that leads whenever it is healthy."),
        Setting::new("cluster.autopilot.cleanup_dead_servers", Boolean, Value("false"),
            "Lets the leader remove dead replicas automatically, as long as a majority of the remaining voters is \
             healthy."),
        Setting::new("cluster.autopilot.dead_server_last_contact_threshold", Duration, Value("24h"),
            "How long a replica must be unreachable before it is considered dead. The minimum is 1m."),
        Setting::new("cluster.autopilot.min_quorum", Number, Value("3"),
            "The minimum number of voters that must remain after a dead voter is removed."),
    ] },
];
