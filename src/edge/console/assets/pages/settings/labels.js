// The console's wording for the settings in `src/config/settings/catalog.rs`.

/**
 * @typedef {object} Label
 * @property {string} label
 * @property {string} manual
 * @property {string} [help] Replaces the catalog's description.
 * @property {string} [example] A valid value, which is shown while the setting is empty.
 */

/**
 * Returns the wording for a setting. During an upgrade, a newer replica can list settings that have no label here.
 * @param {import("../../types").Setting} setting
 */
export function wording({ key, description }) {
  return { label: key, help: description, manual: "guides/settings", ...LABELS[key] };
}

/** @type {Record<string, string>} */
const SECTION_TITLES = {
  Nodes: "Machines",
  "Offline nodes": "Offline machines",
  "Node certificates": "HTTPS certificates",
};

/** @param {import("../../types").Setting} setting */
export const sectionTitle = ({ section }) => SECTION_TITLES[section] ?? section;

/** @type {Record<string, Label>} */
export const LABELS = {
  "dns.magic_dns": { label: "MagicDNS", manual: "guides/dns", help: "Lets machines reach each other by name." },
  "dns.base_domain": {
    label: "Base domain",
    manual: "guides/dns#change-the-base-domain",
    help: "The domain of every machine's MagicDNS name.",
  },
  "dns.nameservers.global": {
    label: "Global name servers",
    manual: "guides/dns#name-servers-and-split-dns",
    help: "IP addresses or DNS-over-HTTPS URLs.",
  },
  "dns.override_local_dns": {
    label: "Override DNS servers",
    manual: "guides/dns#name-servers-and-split-dns",
    help: "Makes machines use the global name servers.",
  },
  "dns.nameservers.split": {
    label: "Split DNS",
    manual: "guides/dns#name-servers-and-split-dns",
    help: "Name servers for individual domains.",
    example: "corp.example.com: [10.0.0.53]",
  },
  "dns.nameservers.use_with_exit_node": {
    label: "Use with exit node",
    manual: "guides/dns#name-servers-and-split-dns",
    help: "Name servers that also apply behind an exit node.",
  },
  "dns.search_domains": {
    label: "Search domains",
    manual: "guides/dns",
    help: "Additional domains for looking up short names.",
  },
  "dns.extra_records": {
    label: "Extra records",
    manual: "guides/dns#records",
    help: "Records that machines resolve locally.",
    example: "- name: wiki.example.com\n  type: A\n  value: 100.64.0.3",
  },
  "dns.certificates.enabled": { label: "Use the DNS provider", manual: "guides/https#dns-providers" },
  "dns.certificates.zone": { label: "Zone at the provider", manual: "guides/https#dns-providers" },
  "dns.challenge.provider": { label: "DNS provider", manual: "guides/https#dns-providers" },
  "dns.challenge.propagation_timeout": { label: "Propagation timeout", manual: "guides/https#dns-providers" },
  "dns.challenge.resolvers": { label: "Resolvers to check", manual: "guides/https#dns-providers" },
  "dns.authoritative.automatic": {
    label: "Serve the base domain",
    manual: "guides/https",
    help: "Runs a public name server on port 53 of each replica.",
  },
  "dns.authoritative.name_servers": {
    label: "Authoritative name servers",
    manual: "guides/https",
    help: "The names in the base domain's NS records.",
  },
  "dns.authoritative.certificate_authorities": {
    label: "Certificate authorities",
    manual: "guides/https",
    help: "The CAs that may issue certificates. Empty allows all.",
  },
  "dns.rfc2136.server": {
    label: "Dynamic update server",
    manual: "guides/https#use-other-name-servers",
    help: "The primary name server of a domain hosted elsewhere.",
  },
  "dns.rfc2136.zone": { label: "Zone", manual: "guides/https#use-other-name-servers" },
  "dns.rfc2136.key_name": {
    label: "TSIG key name",
    manual: "guides/https#use-other-name-servers",
    help: "The name of the key that signs updates.",
  },
  "dns.rfc2136.secret": { label: "TSIG secret", manual: "guides/https#use-other-name-servers" },
  "dns.rfc2136.algorithm": { label: "TSIG algorithm", manual: "guides/https#use-other-name-servers" },
  "dns.rfc2136.propagation_delay": {
    label: "Propagation delay",
    manual: "guides/https#use-other-name-servers",
    help: "How long secondary servers need to get a change.",
  },
  "funnel.addresses": {
    label: "Public addresses",
    manual: "guides/funnel#ports-and-addresses",
    help: "Needed behind NAT or a load balancer: REPLICA=IP for one replica, or IP for all.",
    example: "1=203.0.113.10",
  },
  "devices.approval": {
    label: "Device approval",
    manual: "guides/approvals#device-approval",
    help: "Requires an admin to approve each new machine.",
  },
  "node.expiry": {
    label: "Key expiry",
    manual: "guides/machines#expire-or-delete-a-node",
    help: "How long a login is valid. 0 disables key expiry.",
  },
  "node.ephemeral.inactivity_timeout": {
    label: "Ephemeral machine timeout",
    manual: "guides/adding-nodes#use-an-auth-key",
    help: "Ephemeral machines are deleted after this long offline.",
  },
  "devices.messages": {
    label: "Client messages",
    manual: "guides/machines#messages-in-the-client",
    help: "Shows warnings about approval, access, routes and key expiry in clients.",
  },
  "devices.latest_version": {
    label: "Latest client version",
    manual: "guides/machines#messages-in-the-client",
    help: "Older clients report that an update is available.",
  },
  "auto_update.enabled": { label: "Auto-update", manual: "guides/machines#update-clients" },
  "taildrop.enabled": {
    label: "Taildrop",
    manual: "reference/configuration#nodes",
    help: "Lets machines send files to each other.",
  },
  "policy.managed_externally": {
    label: "Managed externally",
    manual: "guides/terraform#warn-about-manual-edits",
    help: "Warns in the editor that another tool, such as Terraform, manages the policy.",
  },
  "policy.external_link": {
    label: "Policy source",
    manual: "guides/terraform#warn-about-manual-edits",
    help: "The URL that the editor's warning links to.",
  },
  "prefixes.v4": {
    label: "IPv4 range",
    manual: "guides/machines#addresses",
    help: "For new machines. Existing ones keep their addresses.",
  },
  "prefixes.v6": {
    label: "IPv6 range",
    manual: "guides/machines#addresses",
    help: "For new machines. Existing ones keep their addresses.",
  },
  "prefixes.allocation": { label: "Address allocation", manual: "guides/machines#addresses" },
  "node.routes.ha.probe_interval": {
    label: "Subnet router probe interval",
    manual: "guides/routing#subnet-routers",
    help: "How often routers are checked. 0 disables probes.",
  },
  "node.routes.ha.probe_timeout": {
    label: "Subnet router probe timeout",
    manual: "guides/routing#subnet-routers",
    help: "How long a router has to respond before failover.",
  },
  "node.routes.regional": {
    label: "Regional routing",
    manual: "guides/routing#regional-routing",
    help: "Each machine uses a subnet router in its own relay region.",
  },
  "node.offline_alerts.nodes": { label: "Watched machines and tags", manual: "guides/offline#offline-alerts" },
  "node.offline_alerts.delay": { label: "Alert after", manual: "guides/offline#offline-alerts" },
  "node.offline_alerts.emails": { label: "Send alerts to", manual: "guides/offline#offline-alerts" },
  "node.cleanup.owners": { label: "Delete absent machines of", manual: "guides/offline#delete-absent-nodes" },
  "node.cleanup.after": { label: "Delete after", manual: "guides/offline#delete-absent-nodes" },
  "oidc.issuer": {
    label: "Issuer URL",
    manual: "guides/oidc#set-up-a-provider",
    help: "The OpenID Connect provider for single sign-on (SSO).",
  },
  "oidc.client_id": {
    label: "Client ID",
    manual: "guides/oidc#set-up-a-provider",
    help: "The ID that the provider assigned to this server.",
  },
  "oidc.client_secret": {
    label: "Client secret",
    manual: "guides/oidc#set-up-a-provider",
    help: "The secret that belongs to the client ID.",
  },
  "oidc.scope": { label: "Scopes", manual: "guides/oidc#set-up-a-provider" },
  "oidc.extra_params": {
    label: "Login parameters",
    manual: "guides/oidc#set-up-a-provider",
    help: "Added to the URL of the provider's login page.",
    example: "prompt: select_account",
  },
  "oidc.pkce.enabled": { label: "PKCE", manual: "guides/oidc#set-up-a-provider" },
  "oidc.pkce.method": {
    label: "PKCE method",
    manual: "guides/oidc#set-up-a-provider",
    help: "Use S256 if the provider supports it.",
  },
  "oidc.email_verified_required": { label: "Require verified email", manual: "guides/oidc#addresses-in-policies" },
  "oidc.trust_usernames": {
    label: "Trust user names as addresses",
    manual: "guides/oidc#addresses-in-policies",
    help: "Safe only if users cannot choose their own names.",
  },
  "oidc.use_expiry_from_token": {
    label: "Key expiry from token",
    manual: "guides/oidc#set-up-a-provider",
    help: "Expires a machine's key when the token from its login expires.",
  },
  "oidc.groups_claim": {
    label: "Groups claim",
    manual: "guides/oidc#groups",
    help: "The claim that lists a user's groups.",
  },
  "oidc.omits_empty_groups": {
    label: "Provider omits empty groups",
    manual: "guides/oidc#groups",
    help: "Treats a missing groups claim as no groups, as Keycloak requires.",
  },
  "oidc.refresh_interval": {
    label: "Refresh interval",
    manual: "guides/oidc#refresh",
    help: "How often users are rechecked. 0 disables the checks.",
  },
  "oidc.refresh_grace_period": {
    label: "Refresh grace period",
    manual: "guides/oidc#refresh",
    help: "The time to log in again if an outage invalidates a token.",
  },
  "oidc.providers": {
    label: "Additional providers",
    manual: "guides/oidc#multiple-providers",
    help: "More identity providers, by name.",
    example: "partner:\n  issuer: https://id.example.com\n  client_id: ID\n  client_secret: SECRET",
  },
  "oidc.allowed_domains": {
    label: "Allowed domains",
    manual: "guides/oidc#set-up-a-provider",
    help: "Email domains that may log in. Users must match each allowed list that is not empty.",
  },
  "oidc.allowed_users": { label: "Allowed users", manual: "guides/oidc#set-up-a-provider" },
  "oidc.allowed_groups": { label: "Allowed groups", manual: "guides/oidc#groups" },
  "oidc.roles.admin": {
    label: "Admins",
    manual: "guides/oidc#assign-roles",
    help: "Email addresses and groups with full access.",
  },
  "oidc.roles.network_admin": {
    label: "Network admins",
    manual: "guides/oidc#assign-roles",
    help: "Email addresses and groups that manage the network.",
  },
  "oidc.roles.auditor": {
    label: "Auditors",
    manual: "guides/oidc#assign-roles",
    help: "Email addresses and groups with read-only access.",
  },
  "derp.urls": {
    label: "Relay map URLs",
    manual: "guides/running#external-relays",
    help: "The sources of additional relays (DERP servers).",
  },
  "derp.map": {
    label: "Custom relay map",
    manual: "guides/running#external-relays",
    help: "Additional relays, in the format of a DERP map file.",
  },
  "derp.auto_update_enabled": { label: "Reload relay maps", manual: "guides/running#external-relays" },
  "derp.update_frequency": { label: "Reload interval", manual: "guides/running#external-relays" },
  "logtail.enabled": {
    label: "Client logs",
    manual: "reference/configuration#relays-and-logs",
    help: "Lets clients send their logs to Tailscale.",
  },
  "id_tokens.subject": {
    label: "Subject",
    manual: "guides/ci#id-tokens",
    help: "Identifies a machine in its ID tokens by its DNS name, or by an ID that no other machine ever gets.",
  },
  "metrics.per_node": { label: "Per-machine metrics", manual: "guides/troubleshooting#per-node-metrics" },
  "outbound.allowed_networks": {
    label: "Allowed local networks",
    manual: "guides/webhooks#allowed-addresses",
    help: "Loopback and link-local networks that webhooks, log streams and federated identities may reach.",
  },
  "users.approval": { label: "User approval", manual: "guides/oidc#approve-new-users" },
  "users.require_second_factor": { label: "Require a second factor", manual: "guides/accounts#sign-in-methods" },
  "access_requests.groups": { label: "Requestable groups", manual: "guides/accounts#access-requests" },
  "access_requests.max_duration": {
    label: "Longest requested access",
    manual: "guides/accounts#access-requests",
  },
  "smtp.host": { label: "SMTP server", manual: "guides/accounts#email" },
  "smtp.port": { label: "SMTP port", manual: "guides/accounts#email" },
  "smtp.security": { label: "Encryption", manual: "guides/accounts#email" },
  "smtp.username": { label: "SMTP user name", manual: "guides/accounts#email" },
  "smtp.password": { label: "SMTP password", manual: "guides/accounts#email" },
  "smtp.oauth.token_url": { label: "OAuth token URL", manual: "guides/accounts#email" },
  "smtp.oauth.client_id": { label: "OAuth client ID", manual: "guides/accounts#email" },
  "smtp.oauth.client_secret": { label: "OAuth client secret", manual: "guides/accounts#email" },
  "smtp.oauth.scope": { label: "OAuth scope", manual: "guides/accounts#email" },
  "smtp.from": { label: "Sender", manual: "guides/accounts#email" },
  "recordings.directory": { label: "Directory", manual: "guides/session-recording#play-a-recording" },
  "recordings.s3.url": { label: "S3 bucket", manual: "guides/session-recording#play-a-recording" },
  "recordings.s3.endpoint": { label: "S3 endpoint", manual: "guides/session-recording#play-a-recording" },
  "recordings.s3.region": { label: "S3 region", manual: "guides/session-recording#play-a-recording" },
  "recordings.s3.addressing_style": {
    label: "S3 addressing style",
    manual: "guides/session-recording#play-a-recording",
  },
  "recordings.s3.use_role": { label: "Use an IAM role", manual: "guides/session-recording#play-a-recording" },
  "recordings.s3.access_key_id": { label: "S3 access key ID", manual: "guides/session-recording#play-a-recording" },
  "recordings.s3.secret_access_key": {
    label: "S3 secret access key",
    manual: "guides/session-recording#play-a-recording",
  },
  "quotas.nodes": { label: "Machines", manual: "guides/tailnets#set-quotas" },
  "quotas.storage_mib": { label: "Storage (MiB)", manual: "guides/tailnets#set-quotas" },
  "quotas.writes_per_second": { label: "Writes per second", manual: "guides/tailnets#set-quotas" },
  "quotas.policy_seconds_per_minute": { label: "Policy seconds per minute", manual: "guides/tailnets#set-quotas" },
  "quotas.relay_mbit_per_second": { label: "Relayed traffic (Mbit/s)", manual: "guides/tailnets#set-quotas" },
  "upgrade.hold_format": { label: "Hold the data format", manual: "guides/upgrading#downgrade" },
  "trash.retention": { label: "Keep deleted items for", manual: "guides/backups#undo-a-deletion" },
  "trash.max_size_mib": { label: "Size limit (MiB)", manual: "guides/backups#undo-a-deletion" },
  "cluster.backup.continuous": { label: "Continuous archive", manual: "guides/backups#the-continuous-archive" },
  "cluster.backup.enabled": {
    label: "Scheduled backups",
    manual: "guides/backups#scheduled-backups",
    help: "Saves and verifies an encrypted backup at each interval.",
  },
  "cluster.backup.directory": {
    label: "Backup directory",
    manual: "guides/backups#to-a-directory",
    help: "Without this or a bucket, the data directory is used.",
  },
  "cluster.backup.key": {
    label: "Backup key",
    manual: "guides/backups#create-a-key",
    help: "Encrypts the backups. A restore needs your copy.",
  },
  "cluster.backup.interval": { label: "Backup interval", manual: "guides/backups#scheduled-backups" },
  "cluster.backup.keep": {
    label: "Backups to keep",
    manual: "guides/backups#scheduled-backups",
    help: "Older backups are deleted.",
  },
  "cluster.backup.s3.url": {
    label: "S3 bucket",
    manual: "guides/backups#to-s3-compatible-storage",
    help: "A bucket and prefix, such as s3://backups/tailnet.",
  },
  "cluster.backup.s3.endpoint": {
    label: "S3 endpoint",
    manual: "guides/backups#to-s3-compatible-storage",
    help: "The URL of a storage service other than Amazon's.",
  },
  "cluster.backup.s3.region": { label: "S3 region", manual: "guides/backups#to-s3-compatible-storage" },
  "cluster.backup.s3.addressing_style": {
    label: "S3 addressing style",
    manual: "guides/backups#to-s3-compatible-storage",
  },
  "cluster.backup.s3.use_role": { label: "Use an IAM role", manual: "guides/backups#to-s3-compatible-storage" },
  "cluster.backup.s3.access_key_id": { label: "S3 access key ID", manual: "guides/backups#to-s3-compatible-storage" },
  "cluster.backup.s3.secret_access_key": {
    label: "S3 secret access key",
    manual: "guides/backups#to-s3-compatible-storage",
  },
  server_url: {
    label: "Server URL",
    manual: "guides/client-access",
    help: "The address for new logins. A DNS name needs HTTPS.",
  },
  "cluster.virtual_ip": {
    label: "Virtual IP",
    manual: "guides/client-access#virtual-ip",
    help: "An unused address that moves to a healthy replica.",
  },
  "cluster.spread_clients_above": {
    label: "Machines on the virtual IP",
    manual: "guides/client-access#large-fleets",
    help: "A larger fleet is spread over all replicas, and fails over more slowly.",
  },
  "cluster.manage_dns_records": { label: "Manage the DNS records", manual: "guides/client-access#managed-dns-records" },
  "cluster.load_balancer": {
    label: "Behind a load balancer",
    manual: "guides/client-access#load-balancer",
    help: "Declares that the server URL reaches every replica through a load balancer.",
  },
  "cluster.preferred_leader": {
    label: "Preferred leader",
    manual: "guides/running#span-several-regions",
    help: "The replica that leads whenever it is healthy.",
  },
  "cluster.autopilot.cleanup_dead_servers": {
    label: "Remove dead replicas",
    manual: "guides/operations#remove-dead-replicas-automatically",
    help: "Permanently removes replicas that stay unreachable.",
  },
  "cluster.autopilot.dead_server_last_contact_threshold": {
    label: "Dead replica timeout",
    manual: "guides/operations#remove-dead-replicas-automatically",
    help: "How long a replica is unreachable before its removal.",
  },
  "cluster.autopilot.min_quorum": {
    label: "Minimum voters",
    manual: "guides/operations#remove-dead-replicas-automatically",
    help: "Automatic removal keeps at least this many voters.",
  },
};
