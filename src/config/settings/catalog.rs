//! The declaration of every tailnet-wide setting.
//!
//! The file parser, the CLI, the API, the console, `config-example.yaml` and the reference page are derived from this
//! table. The options after a description are the methods in `declaration.rs`.

use super::DefaultValue::{Derived, Unset, Value};
use super::declaration::declare;
use crate::build::rfc2136::parse_algorithm;
use quorumscale_state::setting_names as names;

const DAY: u64 = 24 * 60 * 60;

declare! {
    "DNS" for Network, manual("guides/dns") {
        DNS_MAGIC_DNS: Boolean = "dns.magic_dns", Value("true"),
            "Lets nodes reach each other by name (MagicDNS).",
            in_headscale(), label("MagicDNS"), help("Lets machines reach each other by name.");
        DNS_BASE_DOMAIN: Text = names::DNS_BASE_DOMAIN, Value("tailnet.internal"),
            "The domain under which nodes get their MagicDNS names. It must not contain the host of server_url.",
            in_headscale(), label("Base domain"), help("The domain of every machine's MagicDNS name."),
            manual("guides/dns#change-the-base-domain");
        DNS_NAMESERVERS_GLOBAL: List = names::DNS_NAMESERVERS_GLOBAL, Unset,
            "Name servers for all domains: IP, IP:PORT or DNS-over-HTTPS URLs.",
            in_headscale(), label("Global name servers"), help("IP addresses or DNS-over-HTTPS URLs."),
            manual("guides/dns#name-servers-and-split-dns");
        DNS_OVERRIDE_LOCAL_DNS: Boolean = "dns.override_local_dns", Derived("true if there are global name servers"),
            "Makes clients use the global name servers instead of their own.",
            in_headscale(), label("Override DNS servers"), help("Makes machines use the global name servers."),
            manual("guides/dns#name-servers-and-split-dns");
        DNS_NAMESERVERS_SPLIT: Structure = names::DNS_NAMESERVERS_SPLIT, Unset,
            "Name servers for individual domains, such as {corp.example.com: [10.0.0.53]}.",
            example("corp.example.com: [10.0.0.53]"), in_headscale(), label("Split DNS"),
            help("Name servers for individual domains."), manual("guides/dns#name-servers-and-split-dns");
        DNS_NAMESERVERS_USE_WITH_EXIT_NODE: List = "dns.nameservers.use_with_exit_node", Unset,
            "The name servers that clients keep using while they use an exit node.",
            label("Use with exit node"), help("Name servers that also apply behind an exit node."),
            manual("guides/dns#name-servers-and-split-dns");
        DNS_SEARCH_DOMAINS: List = names::DNS_SEARCH_DOMAINS, Unset,
            "The domains in which clients look up short names, after the base domain.",
            in_headscale(), label("Search domains"), help("Additional domains for looking up short names.");
        DNS_EXTRA_RECORDS: Structure = names::DNS_EXTRA_RECORDS, Unset,
            "Records that clients resolve locally, such as [{name: wiki.example.com, type: A, value: 100.64.0.3}].",
            replaces("dns.extra_records_path"), example("- name: wiki.example.com\n  type: A\n  value: 100.64.0.3"),
            in_headscale(), label("Extra records"), help("Records that machines resolve locally."),
            manual("guides/dns#records");
    }
    "Node certificates" for Admin, manual("guides/https"), label("HTTPS certificates") {
        DNS_CERTIFICATES_ENABLED: Boolean = "dns.certificates.enabled", Value("false"),
            "Lets nodes and services get certificates through the DNS provider.",
            in_headscale(), label("Use the DNS provider"), manual("guides/https#dns-providers");
        DNS_CERTIFICATES_ZONE: Text = "dns.certificates.zone", Derived("the provider's closest zone"),
            "The provider's zone that contains the base domain.",
            example("example.com"), in_headscale(), label("Zone at the provider"), manual("guides/https#dns-providers");
        DNS_CHALLENGE_PROVIDER: DnsProvider = "dns.challenge.provider", Unset,
            "The DNS provider and its credentials, such as {name: cloudflare, api_token: TOKEN}.",
            example("name: cloudflare\napi_token: TOKEN"), in_headscale(), label("DNS provider"),
            manual("guides/https#dns-providers");
        DNS_CHALLENGE_PROPAGATION_TIMEOUT: Duration = "dns.challenge.propagation_timeout", Value("2m"),
            "How long to wait for a record to reach the provider's name servers. 0 skips the check.",
            range(0, 30 * 60), remedy("must be at most 30m"), in_headscale(), label("Propagation timeout"),
            manual("guides/https#dns-providers");
        DNS_CHALLENGE_RESOLVERS: List = "dns.challenge.resolvers", Derived("the zone's name servers"),
            "The servers that this check queries, as IP or IP:PORT.",
            example("192.0.2.53"), in_headscale(), label("Resolvers to check"), manual("guides/https#dns-providers");
        DNS_AUTHORITATIVE_AUTOMATIC: Boolean = "dns.authoritative.automatic", Value("false"),
            "Makes each replica a name server of the base domain on port 53, unless its file sets \
             dns.authoritative.listen_addr.",
            label("Serve the base domain"), help("Runs a public name server on port 53 of each replica.");
        DNS_AUTHORITATIVE_NAME_SERVERS: List = "dns.authoritative.name_servers", Derived("the host of server_url"),
            "The names in the NS records of the base domain.",
            example("vpn.example.com"), label("Authoritative name servers"),
            help("The names in the base domain's NS records.");
        DNS_AUTHORITATIVE_CERTIFICATE_AUTHORITIES: List = "dns.authoritative.certificate_authorities",
            Value("letsencrypt.org"),
            "The CAs that may issue certificates for node names. An empty list allows all.",
            label("Certificate authorities"), help("The CAs that may issue certificates. Empty allows all.");
        DNS_RFC2136_SERVER: Text = "dns.rfc2136.server", Unset,
            "The primary name server that accepts dynamic updates over TCP, if the domain is hosted elsewhere.",
            example("ns1.example.com:53"), label("Dynamic update server"),
            help("The primary name server of a domain hosted elsewhere."),
            manual("guides/https#use-other-name-servers");
        DNS_RFC2136_ZONE: Text = "dns.rfc2136.zone", Derived("the base domain"),
            "The zone that contains the base domain.",
            example("example.com"), label("Zone"), manual("guides/https#use-other-name-servers");
        DNS_RFC2136_KEY_NAME: Text = "dns.rfc2136.key_name", Unset,
            "The name of the TSIG key.",
            example("quorumscale"), label("TSIG key name"), help("The name of the key that signs updates."),
            manual("guides/https#use-other-name-servers");
        DNS_RFC2136_SECRET: Secret = "dns.rfc2136.secret", Unset,
            "The TSIG key, in base64.",
            example("c2VjcmV0"), label("TSIG secret"), manual("guides/https#use-other-name-servers");
        DNS_RFC2136_ALGORITHM: Choice(&["hmac-sha256", "hmac-sha384", "hmac-sha512"]) = "dns.rfc2136.algorithm",
            Value("hmac-sha256"),
            "The algorithm of the TSIG key.",
            check(|name| parse_algorithm(name).is_some(), "must be hmac-sha256, hmac-sha384 or hmac-sha512"),
            label("TSIG algorithm"), manual("guides/https#use-other-name-servers");
        DNS_RFC2136_PROPAGATION_DELAY: Duration = "dns.rfc2136.propagation_delay", Value("5s"),
            "How long the secondary name servers need to receive a change.",
            label("Propagation delay"), help("How long secondary servers need to get a change."),
            manual("guides/https#use-other-name-servers");
    }
    "Funnel" for Admin, manual("guides/funnel#ports-and-addresses") {
        FUNNEL_ADDRESSES: List = "funnel.addresses", Unset,
            "The addresses at which the internet reaches the ingresses: REPLICA=IP for one replica, or IP for all. \
             They override funnel.public_addresses.",
            example("1=203.0.113.10 2=203.0.113.20"), label("Public addresses"),
            help("Needed behind NAT or a load balancer: REPLICA=IP for one replica, or IP for all.");
    }
    "Nodes" for Features, manual("guides/machines"), label("Machines") {
        DEVICES_APPROVAL: Boolean = names::DEVICES_APPROVAL, Value("false"),
            "Requires an admin to approve each new node before it has access.",
            label("Device approval"), help("Requires an admin to approve each new machine."),
            manual("guides/approvals#device-approval");
        USERS_APPROVAL: Boolean = names::USERS_APPROVAL, Value("false"),
            "Requires an admin to approve each new user from an identity provider.",
            label("User approval"), manual("guides/oidc#approve-new-users");
        NODE_EXPIRY: Expiry = "node.expiry", Value("180d"),
            "How long the key of a personal node is valid after a login, such as 90d. 0 disables expiry.",
            in_headscale(), label("Key expiry"), help("How long a login is valid. 0 disables key expiry."),
            manual("guides/machines#expire-or-delete-a-node");
        NODE_EPHEMERAL_INACTIVITY_TIMEOUT: Duration = "node.ephemeral.inactivity_timeout", Value("2m"),
            "How long an ephemeral node can be offline before it is deleted.",
            replaces("ephemeral_node_inactivity_timeout"), in_headscale(), label("Ephemeral machine timeout"),
            help("Ephemeral machines are deleted after this long offline."),
            manual("guides/adding-nodes#use-an-auth-key");
        NODE_ROUTES_REGIONAL: Boolean = "node.routes.regional", Value("false"),
            "Sends each client's subnet traffic through a healthy router in its home relay region, if there is one.",
            label("Regional routing"), help("Each machine uses a subnet router in its own relay region."),
            manual("guides/routing#regional-routing");
        DEVICES_MESSAGES: Boolean = "devices.messages", Value("true"),
            "Shows warnings in clients: approval pending, no access, unapproved routes and key expiry.",
            label("Client messages"), help("Shows warnings about approval, access, routes and key expiry in clients."),
            manual("guides/machines#messages-in-the-client");
        DEVICES_LATEST_VERSION: Text = "devices.latest_version", Unset,
            "Clients older than this version, such as 1.102.5, report that an update is available.",
            example("1.102.5"), label("Latest client version"),
            help("Older clients report that an update is available."), manual("guides/machines#messages-in-the-client");
        AUTO_UPDATE_ENABLED: Boolean = "auto_update.enabled", Value("false"),
            "Turns on automatic updates by default. Each client can override this.",
            in_headscale(), label("Auto-update"), manual("guides/machines#update-clients");
        TAILDROP_ENABLED: Boolean = "taildrop.enabled", Value("true"),
            "Lets clients send files to each other (Taildrop).",
            in_headscale(), label("Taildrop"), help("Lets machines send files to each other."),
            manual("reference/configuration#nodes");
    }
    "Offline nodes" for Admin, manual("guides/offline#offline-alerts"), label("Offline machines") {
        NODE_OFFLINE_ALERTS_NODES: List = names::NODE_OFFLINE_ALERTS_NODES, Unset,
            "The tags and names of the nodes that cause an alert when they go offline.",
            max_items(200), example("tag:server"), label("Watched machines and tags");
        NODE_OFFLINE_ALERTS_DELAY: Expiry = "node.offline_alerts.delay", Value("5m"),
            "How long a node must be offline before the alert.",
            range(1, 7 * DAY), label("Alert after");
        NODE_OFFLINE_ALERTS_EMAILS: List = "node.offline_alerts.emails", Unset,
            "The addresses that receive these alerts, in addition to webhooks.",
            max_items(10), check(quorumscale_util::email::is_address, "must be an email address, such as oncall@example.com"),
            example("oncall@example.com"), label("Send alerts to");
        NODE_CLEANUP_OWNERS: List = names::NODE_CLEANUP_OWNERS, Unset,
            "The tags and users whose absent nodes are moved to the trash. autogroup:member means all users. In a \
             file, add each user's ID, as in alice#7.",
            max_items(200), example("tag:ci"), label("Delete absent machines of"),
            manual("guides/offline#delete-absent-nodes");
        NODE_CLEANUP_AFTER: Expiry = "node.cleanup.after", Value("90d"),
            "How long such a node must be absent. Only time during which the cleanup was on counts.",
            range(DAY, 3650 * DAY), label("Delete after"), manual("guides/offline#delete-absent-nodes");
    }
    "Policy" for Features, manual("guides/terraform#warn-about-manual-edits") {
        POLICY_MANAGED_EXTERNALLY: Boolean = "policy.managed_externally", Value("false"),
            "Declares that another tool, such as Terraform, manages the policy. The console's editor shows a warning, \
             and commands that edit a part of the policy are refused.",
            label("Managed externally"),
            help("Warns in the editor that another tool, such as Terraform, manages the policy.");
        POLICY_EXTERNAL_LINK: Text = "policy.external_link", Unset,
            "The URL of the policy's source, which that warning links to.",
            check(is_link, "must be an http:// or https:// URL of at most 2048 bytes"),
            example("https://git.example.com/infra/tailnet"), label("Policy source"),
            help("The URL that the editor's warning links to.");
    }
    "Addresses and routes" for Network, manual("guides/machines#addresses") {
        PREFIXES_V4: Text = "prefixes.v4", Value("100.64.0.0/10"),
            "The range of IPv4 addresses for new nodes. Existing nodes keep their addresses. If a file sets only one \
             range, the other is disabled.",
            in_headscale(), label("IPv4 range"), help("For new machines. Existing ones keep their addresses.");
        PREFIXES_V6: Text = "prefixes.v6", Value("fd7a:115c:a1e0::/48"),
            "The range of IPv6 addresses for new nodes. Existing nodes keep their addresses.",
            in_headscale(), label("IPv6 range"), help("For new machines. Existing ones keep their addresses.");
        PREFIXES_ALLOCATION: Choice(&["sequential", "random"]) = "prefixes.allocation", Value("sequential"),
            "The order in which addresses are assigned.",
            in_headscale(), label("Address allocation");
        NODE_ROUTES_HA_PROBE_INTERVAL: Duration = "node.routes.ha.probe_interval",
            Derived("3s, or 10s if the timeout is 3s or more"),
            "How often redundant subnet routers are probed. A router that does not respond loses its routes to \
             another. 0 disables probing.",
            example("3s"), in_headscale(), label("Subnet router probe interval"),
            help("How often routers are checked. 0 disables probes."), manual("guides/routing#subnet-routers");
        NODE_ROUTES_HA_PROBE_TIMEOUT: Duration = "node.routes.ha.probe_timeout", Value("2s"),
            "How long a subnet router has to respond to a probe.",
            in_headscale(), label("Subnet router probe timeout"),
            help("How long a router has to respond before failover."), manual("guides/routing#subnet-routers");
    }
    "Identity provider" for Admin, manual("guides/oidc") {
        OIDC_ISSUER: Text = "oidc.issuer", Unset,
            "The issuer URL of the OpenID Connect provider. Without a provider, an admin registers each node.",
            example("https://id.example.com"), in_headscale(), label("Issuer URL"),
            help("The OpenID Connect provider for single sign-on (SSO)."), manual("guides/oidc#set-up-a-provider");
        OIDC_CLIENT_ID: Text = "oidc.client_id", Unset,
            "The client ID that the provider assigned to this server.",
            example("quorumscale"), in_headscale(), label("Client ID"),
            help("The ID that the provider assigned to this server."), manual("guides/oidc#set-up-a-provider");
        OIDC_CLIENT_SECRET: Secret = "oidc.client_secret", Unset,
            "The client secret that the provider assigned to this server.",
            replaces("oidc.client_secret_path"), file_read_on_use(), example("a-secret"), in_headscale(),
            label("Client secret"),
            help("The secret that belongs to the client ID."), manual("guides/oidc#set-up-a-provider");
        OIDC_SCOPE: List = "oidc.scope", Value("openid profile email"),
            "The scopes to request. offline_access is added if the provider offers it.",
            in_headscale(), label("Scopes"), manual("guides/oidc#set-up-a-provider");
        OIDC_EXTRA_PARAMS: Structure = "oidc.extra_params", Unset,
            "Additional parameters for the provider's login page, such as {prompt: select_account}.",
            example("prompt: select_account"), in_headscale(), label("Login parameters"),
            help("Added to the URL of the provider's login page."), manual("guides/oidc#set-up-a-provider");
        OIDC_PKCE_ENABLED: Boolean = "oidc.pkce.enabled", Derived("true if the provider offers S256"),
            "Binds each authorization code to the login that requested it (PKCE).",
            in_headscale(), label("PKCE"), manual("guides/oidc#set-up-a-provider");
        OIDC_PKCE_METHOD: Choice(&["S256", "plain"]) = "oidc.pkce.method", Value("S256"),
            "The PKCE method.",
            in_headscale(), label("PKCE method"), help("Use S256 if the provider supports it."),
            manual("guides/oidc#set-up-a-provider");
        OIDC_EMAIL_VERIFIED_REQUIRED: Boolean = "oidc.email_verified_required", Value("true"),
            "Uses an email address only if the provider has verified it.",
            in_headscale(), label("Require verified email"), manual("guides/oidc#addresses-in-policies");
        OIDC_TRUST_USERNAMES: Boolean = "oidc.trust_usernames",
            Derived("only names that are already stored are trusted"),
            "Treats a user name like ann@example.com as that address. Turn it on only if the provider assigns names, \
             as with Entra ID's UPN.",
            label("Trust user names as addresses"), help("Safe only if users cannot choose their own names."),
            manual("guides/oidc#addresses-in-policies");
        OIDC_USE_EXPIRY_FROM_TOKEN: Boolean = "oidc.use_expiry_from_token", Value("false"),
            "Expires a node's key when the token from its login expires.",
            in_headscale(), label("Key expiry from token"),
            help("Expires a machine's key when the token from its login expires."),
            manual("guides/oidc#set-up-a-provider");
        OIDC_GROUPS_CLAIM: Text = "oidc.groups_claim", Value("groups"),
            "The claim that lists a user's groups, such as groups_direct or realm_access.roles.",
            label("Groups claim"), help("The claim that lists a user's groups."), manual("guides/oidc#groups");
        OIDC_OMITS_EMPTY_GROUPS: Boolean = "oidc.omits_empty_groups",
            Derived("true if the refresh returns an ID token and the user's profile"),
            "Treats a missing groups claim as no groups. Otherwise a refresh keeps the stored groups, and does not \
             confirm the user.",
            label("Provider omits empty groups"),
            help("Treats a missing groups claim as no groups."), manual("guides/oidc#groups");
        OIDC_REFRESH_INTERVAL: Duration = "oidc.refresh_interval",
            Derived("1h if the provider grants offline access"),
            "How often users with a refresh token are checked with the provider. 0 disables the checks.",
            example("1h"), label("Refresh interval"), help("How often users are rechecked. 0 disables the checks."),
            manual("guides/oidc#refresh");
        OIDC_REFRESH_GRACE_PERIOD: Duration = "oidc.refresh_grace_period", Value("24h"),
            "How long a user has to log in again when their token is refused and the reason is in doubt.",
            label("Refresh grace period"), help("The time to log in again if a token is refused and the reason is in doubt."),
            manual("guides/oidc#refresh");
        OIDC_PROVIDERS: Providers = "oidc.providers", Unset,
            "Additional identity providers, by name. Each accepts the same keys as the oidc section.",
            example("partner:\n  issuer: https://id.example.com\n  client_id: ID\n  client_secret: SECRET"),
            label("Additional providers"), help("More identity providers, by name."),
            manual("guides/oidc#multiple-providers");
    }
    "Users and roles" for Admin, manual("guides/oidc") {
        OIDC_ALLOWED_DOMAINS: List = "oidc.allowed_domains", Unset,
            "The email domains that may log in. A user must match each allowed_* list that is not empty.",
            in_headscale(), label("Allowed domains"),
            help("Email domains that may log in. Users must match each allowed list that is not empty."),
            manual("guides/oidc#set-up-a-provider");
        OIDC_ALLOWED_USERS: List = "oidc.allowed_users", Unset,
            "The email addresses that may log in.",
            in_headscale(), label("Allowed users"), manual("guides/oidc#set-up-a-provider");
        OIDC_ALLOWED_GROUPS: List = "oidc.allowed_groups", Unset,
            "The groups that may log in.",
            items_with_spaces(), in_headscale(), label("Allowed groups"), manual("guides/oidc#groups");
        USERS_REAUTHENTICATE_AFTER: Expiry = names::USERS_REAUTHENTICATE_AFTER, Value("30d"),
            "How long a user of an identity provider keeps access after the provider last confirmed them with a \
             login or a refresh.",
            range(1, 365 * DAY), label("Longest time without confirmation"),
            help("Users whom the provider has not confirmed for this long must log in again."),
            manual("guides/oidc#confirmation-deadline");
        OIDC_ROLES_ADMIN: List = "oidc.roles.admin", Unset,
            "The email addresses and groups that get the admin role, with full access. Write a group with an @ in \
             its name as group:NAME.",
            replaces("console.admins"), label("Admins"), help("Email addresses and groups with full access."),
            items_with_spaces(), manual("guides/oidc#assign-roles");
        OIDC_ROLES_NETWORK_ADMIN: List = "oidc.roles.network_admin", Unset,
            "The email addresses and groups that get the network admin role, which can view everything and change \
             the policy, DNS, routes and addresses.",
            label("Network admins"), help("Email addresses and groups that manage the network."),
            items_with_spaces(), manual("guides/oidc#assign-roles");
        OIDC_ROLES_AUDITOR: List = "oidc.roles.auditor", Unset,
            "The email addresses and groups that get the auditor role, with read-only access.",
            replaces("console.viewers"), label("Auditors"), help("Email addresses and groups with read-only access."),
            items_with_spaces(), manual("guides/oidc#assign-roles");
    }
    "Accounts" for Admin, manual("guides/accounts#access-requests") {
        USERS_REQUIRE_SECOND_FACTOR: Boolean = "users.require_second_factor", Value("false"),
            "Requires an authenticator app for everyone who signs in with a password.",
            label("Require a second factor"), manual("guides/accounts#sign-in-methods");
        ACCESS_REQUESTS_GROUPS: List = "access_requests.groups", Unset,
            "The groups in the policy that users can ask to join.",
            check(is_policy_group, "must be a group in the policy without \"@\", such as group:oncall"),
            items_with_spaces(), example("group:oncall"), label("Requestable groups");
        ACCESS_REQUESTS_MAX_DURATION: Expiry = "access_requests.max_duration", Value("1d"),
            "The longest membership that a user can request.",
            range(1, 365 * DAY), label("Longest requested access");
    }
    "Email" for Admin, manual("guides/accounts#email") {
        SMTP_HOST: Text = "smtp.host", Unset,
            "The mail server for invitations and notifications.",
            example("smtp.example.com"), label("SMTP server");
        SMTP_PORT: Number = "smtp.port", Derived("587, 465 or 25"),
            "The port of the mail server, which depends on smtp.security.",
            range(1, 65_535), example("587"), label("SMTP port");
        SMTP_SECURITY: Choice(&["starttls", "tls", "none"]) = "smtp.security", Value("starttls"),
            "How the connection to the mail server is encrypted.",
            label("Encryption");
        SMTP_USERNAME: Text = "smtp.username", Unset,
            "The user name at the mail server.",
            example("quorumscale"), label("SMTP user name");
        SMTP_PASSWORD: Secret = "smtp.password", Unset,
            "The password at the mail server.",
            example("a-secret"), label("SMTP password");
        SMTP_FROM: Text = "smtp.from", Unset,
            "The address that email is sent from.",
            example("vpn@example.com"), label("Sender");
        SMTP_OAUTH_TOKEN_URL: Text = "smtp.oauth.token_url", Unset,
            "The token endpoint of a mail service that requires OAuth instead of a password, such as Microsoft 365.",
            example("https://login.microsoftonline.com/TENANT/oauth2/v2.0/token"), label("OAuth token URL");
        SMTP_OAUTH_CLIENT_ID: Text = "smtp.oauth.client_id", Unset,
            "The ID of the application that may send email.",
            example("an-application"), label("OAuth client ID");
        SMTP_OAUTH_CLIENT_SECRET: Secret = "smtp.oauth.client_secret", Unset,
            "The secret of that application.",
            example("a-secret"), label("OAuth client secret");
        SMTP_OAUTH_SCOPE: Text = "smtp.oauth.scope", Value("https://outlook.office365.com/.default"),
            "The scope of its tokens.",
            label("OAuth scope");
    }
    "Relays and logs" for Admin, manual("guides/running") {
        DERP_URLS: List = "derp.urls", Unset,
            "The URLs of additional relay (DERP) maps. If a URL is unreachable, its last response is used.",
            in_headscale(), label("Relay map URLs"), help("The sources of additional relays (DERP servers)."),
            manual("guides/running#external-relays");
        DERP_MAP: RelayMap = "derp.map", Unset,
            "An additional relay map, as YAML text in the format of the files in derp.paths.",
            replaces("derp.paths"), example("regions: {1: null}"), label("Custom relay map"),
            help("Additional relays, in the format of a DERP map file."), manual("guides/running#external-relays");
        DERP_AUTO_UPDATE_ENABLED: Boolean = "derp.auto_update_enabled", Value("false"),
            "Reloads the relay maps periodically.",
            in_headscale(), label("Reload relay maps"), manual("guides/running#external-relays");
        DERP_UPDATE_FREQUENCY: Duration = "derp.update_frequency", Value("3h"),
            "How often the relay maps are reloaded.",
            in_headscale(), label("Reload interval"), manual("guides/running#external-relays");
        LOGTAIL_ENABLED: Boolean = "logtail.enabled", Value("false"),
            "Lets clients send their logs to Tailscale. A client that has stopped sending them must be restarted.",
            in_headscale(), label("Client logs"), help("Lets clients send their logs to Tailscale."),
            manual("reference/configuration#relays-and-logs");
        METRICS_PER_NODE: Boolean = "metrics.per_node", Value("false"),
            "Serves each node's name, status and traffic at /metrics/nodes on the metrics port. Requests need \
             an auditor's API key.",
            label("Per-machine metrics"), manual("guides/troubleshooting#per-node-metrics");
    }
    "Outbound requests" for Admin, manual("guides/webhooks#allowed-addresses") {
        OUTBOUND_ALLOWED_NETWORKS: List = "outbound.allowed_networks", Unset,
            "The loopback and link-local networks that webhooks, log streams and federated identities may send \
             requests to, such as 127.0.0.1/32. Public addresses are always allowed, and so are private ones except \
             in a hosted tailnet.",
            label("Allowed local networks"),
            help("Loopback and link-local networks that webhooks, log streams and federated identities may reach.");
    }
    "ID tokens" for Admin, manual("guides/ci#id-tokens") {
        ID_TOKENS_SUBJECT: Choice(&["name", "unique_id"]) = "id_tokens.subject",
            Derived("unique_id, or name if the tailnet had a signing key before 0.6.0"),
            "The subject of a node's ID tokens: its DNS name, or an ID that no other node ever gets.",
            example("unique_id"), label("Subject"),
            help("Identifies a machine in its ID tokens by its DNS name, or by an ID that no other machine ever gets.");
    }
    "Session recordings" for Admin, manual("guides/session-recording#play-a-recording") {
        RECORDINGS_DIRECTORY: Directory = "recordings.directory", Unset,
            "A directory that contains the recorders' files and that every replica can read.",
            example("/mnt/recordings"), label("Directory");
        RECORDINGS_S3_URL: Text = "recordings.s3.url", Unset,
            "The bucket and prefix that the recorders upload to, such as s3://audit/ssh.",
            example("s3://audit/ssh"), label("S3 bucket");
        RECORDINGS_S3_ENDPOINT: Text = "recordings.s3.endpoint", Derived("Amazon's endpoint for the region"),
            "The URL of the storage service that has the recordings.",
            example("https://minio.example.com"), label("S3 endpoint");
        RECORDINGS_S3_REGION: Text = "recordings.s3.region", Derived("us-east-1"),
            "The region of the recordings' bucket.",
            example("us-east-1"), label("S3 region");
        RECORDINGS_S3_ADDRESSING_STYLE: Choice(&["auto", "path", "virtual"]) = "recordings.s3.addressing_style",
            Value("auto"),
            "Whether requests name the recordings' bucket in the path or in the host name (virtual).",
            label("S3 addressing style");
        RECORDINGS_S3_USE_ROLE: Boolean = "recordings.s3.use_role", Value("false"),
            "Reads recordings with each replica's IAM role instead of an access key.",
            label("Use an IAM role");
        RECORDINGS_S3_ACCESS_KEY_ID: Text = "recordings.s3.access_key_id", Unset,
            "The ID of an access key that can list and read the recordings.",
            example("viewer"), label("S3 access key ID");
        RECORDINGS_S3_SECRET_ACCESS_KEY: Secret = "recordings.s3.secret_access_key", Unset,
            "The secret access key for the recordings' bucket.",
            example("a-secret"), label("S3 secret access key");
    }
    "Trash" for Admin, manual("guides/backups#undo-a-deletion") {
        TRASH_RETENTION: Expiry = names::TRASH_RETENTION, Value("30d"),
            "How long deleted nodes, users and services can be restored. 0 empties and disables the trash.",
            label("Keep deleted items for");
        TRASH_MAX_SIZE_MIB: Number = names::TRASH_MAX_SIZE_MIB, Value("32"),
            "The size of the trash in MiB, at most 1024. Beyond it, the oldest items are purged early.",
            range(1, 1024), label("Size limit (MiB)");
    }
    "Upgrades" for Admin, manual("guides/upgrading#downgrade") {
        UPGRADE_HOLD_FORMAT: Boolean = "upgrade.hold_format", Value("false"),
            "Keeps the current data format during an upgrade, so that all replicas can go back to the previous \
             release.",
            label("Hold the data format");
        UPGRADE_RELEASE_URL: Text = "upgrade.release_url", Unset,
            "The URL of a directory that always has the latest release. If set, each replica checks it daily, and the \
             cluster's status reports a newer release.",
            check(is_link, "must be an http:// or https:// URL of at most 2048 bytes"),
            example("https://example.com/quorumscale/latest"), label("Check for new releases at"),
            manual("guides/upgrading#check-for-new-releases");
    }
    "Default quotas" for Admin, manual("guides/tailnets#set-quotas") {
        QUOTAS_NODES: Number = "quotas.nodes", Value("1000"),
            "The number of nodes that a new hosted tailnet may have.",
            range(1, 1_000_000), label("Machines");
        QUOTAS_STORAGE_MIB: Number = "quotas.storage_mib", Value("64"),
            "The data that a new hosted tailnet may store, in MiB.",
            range(1, 1_000_000), label("Storage (MiB)");
        QUOTAS_WRITES_PER_SECOND: Number = "quotas.writes_per_second", Value("20"),
            "The writes per second of a new hosted tailnet, on each replica.",
            range(1, 1_000_000), label("Writes per second");
        QUOTAS_POLICY_SECONDS_PER_MINUTE: Number = "quotas.policy_seconds_per_minute", Value("10"),
            "The seconds of policy checks per minute of a new hosted tailnet, on each replica.",
            range(1, 1_000_000), label("Policy seconds per minute");
        QUOTAS_RELAY_MBIT_PER_SECOND: Number = "quotas.relay_mbit_per_second", Value("100"),
            "The relayed traffic of a new hosted tailnet in Mbit/s, on each replica.",
            range(1, 1_000_000), label("Relayed traffic (Mbit/s)");
    }
    "Backups" for Admin, manual("guides/backups") {
        CLUSTER_BACKUP_ENABLED: Boolean = "cluster.backup.enabled", Value("true"),
            "Saves backups on a schedule. Without a directory or bucket, they go to the backups directory in \
             data_dir.",
            label("Scheduled backups"), help("Saves and verifies an encrypted backup at each interval."),
            manual("guides/backups#scheduled-backups");
        CLUSTER_BACKUP_DIRECTORY: Directory = "cluster.backup.directory", Unset,
            "The directory for scheduled backups. One replica at a time saves them, and another takes over if it is \
             lost.",
            example("/var/lib/quorumscale/backups"), label("Backup directory"),
            help("Without this or a bucket, the data directory is used."), manual("guides/backups#to-a-directory");
        CLUSTER_BACKUP_KEY: Secret = "cluster.backup.key", Unset,
            "The key that encrypts backups, from \"quorumscale generate secret\". Keep a copy elsewhere: a restore \
             needs it. Until it is set, backups stay in data_dir, and the cluster secret is their key.",
            replaces("cluster.backup.key_path"), example("64 hex digits"), label("Backup key"),
            help("Encrypts the backups. A restore needs your copy."), manual("guides/backups#create-a-key");
        // Every backup is a full copy of the cluster's state.
        CLUSTER_BACKUP_INTERVAL: Duration = "cluster.backup.interval", Value("24h"),
            "The interval between scheduled backups.",
            at_least(60), remedy("must be at least 1m, such as 24h"), label("Backup interval"),
            manual("guides/backups#scheduled-backups");
        CLUSTER_BACKUP_KEEP: Number = "cluster.backup.keep", Value("7"),
            "The number of backups to keep.",
            at_least(1), label("Backups to keep"), help("Older backups are deleted."),
            manual("guides/backups#scheduled-backups");
        CLUSTER_BACKUP_CONTINUOUS: Boolean = "cluster.backup.continuous", Value("true"),
            "Also archives the changes between scheduled backups, for point-in-time recovery.",
            label("Continuous archive"), manual("guides/backups#the-continuous-archive");
        CLUSTER_BACKUP_S3_URL: Text = "cluster.backup.s3.url", Unset,
            "The bucket and prefix for backups in S3-compatible storage, such as s3://backups/tailnet.",
            example("s3://backups/tailnet"), label("S3 bucket"),
            help("A bucket and prefix, such as s3://backups/tailnet."),
            manual("guides/backups#to-s3-compatible-storage");
        CLUSTER_BACKUP_S3_ENDPOINT: Text = "cluster.backup.s3.endpoint", Derived("Amazon's endpoint for the region"),
            "The URL of the storage service, such as https://minio.example.com.",
            example("https://minio.example.com"), label("S3 endpoint"),
            help("The URL of a storage service other than Amazon's."),
            manual("guides/backups#to-s3-compatible-storage");
        CLUSTER_BACKUP_S3_REGION: Text = "cluster.backup.s3.region", Derived("us-east-1"),
            "The region of the bucket.",
            example("us-east-1"), label("S3 region"), manual("guides/backups#to-s3-compatible-storage");
        CLUSTER_BACKUP_S3_ADDRESSING_STYLE: Choice(&["auto", "path", "virtual"]) = "cluster.backup.s3.addressing_style",
            Value("auto"),
            "Whether requests name the bucket in the path or in the host name (virtual).",
            label("S3 addressing style"), manual("guides/backups#to-s3-compatible-storage");
        CLUSTER_BACKUP_S3_USE_ROLE: Boolean = "cluster.backup.s3.use_role", Value("false"),
            "Uses the IAM role of each replica's pod, container or instance instead of an access key.",
            label("Use an IAM role"), manual("guides/backups#to-s3-compatible-storage");
        CLUSTER_BACKUP_S3_ACCESS_KEY_ID: Text = "cluster.backup.s3.access_key_id", Unset,
            "The access key ID for the bucket.",
            example("quorumscale"), label("S3 access key ID"), manual("guides/backups#to-s3-compatible-storage");
        CLUSTER_BACKUP_S3_SECRET_ACCESS_KEY: Secret = "cluster.backup.s3.secret_access_key", Unset,
            "The secret access key for the bucket.",
            example("a-secret"), label("S3 secret access key"), manual("guides/backups#to-s3-compatible-storage");
    }
    "Cluster" for Admin, manual("guides/operations") {
        SERVER_URL: Text = "server_url", Derived("the address in listen_addr"),
            "The URL in login links. With plain HTTP and a name or a public address, clients also need port 443 to \
             reconnect. Nodes keep the URL that they logged in with.",
            example("http://127.0.0.1:8080"), in_headscale(), label("Server URL"),
            help("The address for new logins."), manual("guides/client-access");
        CONSOLE_ALLOW_HTTP: Boolean = "console.allow_http", Value("false"),
            "Accepts passwords and console sessions over plain HTTP from other machines. Anyone on the network can then \
             read them.",
            label("Console over plain HTTP"), help("Only for a network that is encrypted in another way."),
            manual("guides/console#https");
        CLUSTER_VIRTUAL_IP: Text = "cluster.virtual_ip", Unset,
            "An unused address on the replicas' subnet that one healthy replica holds at a time.",
            example("192.0.2.100"), label("Virtual IP"), help("An unused address that moves to a healthy replica."),
            manual("guides/client-access#virtual-ip");
        CLUSTER_SPREAD_CLIENTS_ABOVE: Number = "cluster.spread_clients_above", Value("10000"),
            "The number of nodes above which clients use the replicas' own addresses instead of the virtual IP. That \
             shares the load, but clients take two minutes to leave a dead host.",
            label("Machines on the virtual IP"),
            help("A larger fleet is spread over all replicas, and fails over more slowly."),
            manual("guides/client-access#large-fleets");
        CLUSTER_LOAD_BALANCER: Boolean = "cluster.load_balancer", Value("false"),
            "Declares that a load balancer in front of all replicas serves server_url, which silences the warning \
             about a single point of failure.",
            label("Behind a load balancer"),
            help("Declares that the server URL reaches every replica through a load balancer."),
            manual("guides/client-access#load-balancer");
        CLUSTER_MANAGE_DNS_RECORDS: Boolean = "cluster.manage_dns_records", Value("false"),
            "Keeps the address records of server_url equal to the healthy replicas, through the DNS provider.",
            label("Manage the DNS records"), manual("guides/client-access#managed-dns-records");
        CLUSTER_PREFERRED_LEADER: Number = "cluster.preferred_leader", Unset,
            "The ID of the replica that leads whenever it is healthy.",
            at_least(1), remedy("must be a replica's ID, such as 2"), example("1"), label("Preferred leader"),
            help("The replica that leads whenever it is healthy."), manual("guides/running#span-several-regions");
        CLUSTER_AUTOPILOT_CLEANUP_DEAD_SERVERS: Boolean = "cluster.autopilot.cleanup_dead_servers", Value("false"),
            "Lets the leader remove dead replicas automatically, as long as a majority of the remaining voters is \
             healthy.",
            label("Remove dead replicas"), help("Permanently removes replicas that stay unreachable."),
            manual("guides/operations#remove-dead-replicas-automatically");
        CLUSTER_AUTOPILOT_DEAD_SERVER_LAST_CONTACT_THRESHOLD: Duration = "cluster.autopilot.dead_server_last_contact_threshold",
            Value("24h"),
            "How long a replica must be unreachable before it is considered dead. The minimum is 1m.",
            at_least(60), remedy("must be at least 1m, so that a restarting replica is not removed"),
            label("Dead replica timeout"), help("How long a replica is unreachable before its removal."),
            manual("guides/operations#remove-dead-replicas-automatically");
        CLUSTER_AUTOPILOT_MIN_QUORUM: Number = "cluster.autopilot.min_quorum", Value("3"),
            "The minimum number of voters that must remain after a dead voter is removed.",
            at_least(3), remedy("must be at least 3, because a smaller cluster cannot tolerate a failure"),
            label("Minimum voters"), help("Automatic removal keeps at least this many voters."),
            manual("guides/operations#remove-dead-replicas-automatically");
    }
}

fn is_policy_group(text: &str) -> bool {
    text.strip_prefix("group:").is_some_and(|name| !name.is_empty() && !name.contains('@'))
}

/// Stored values are checked too, so stricter rules belong in `build`, with `Reader::ignore_value`.
fn is_link(text: &str) -> bool {
    let rest = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    rest.is_some_and(|rest| !rest.is_empty()) && !text.contains(char::is_whitespace) && text.len() <= 2048
}
