# Quorumscale's configuration. Keys are Headscale's; data_dir, offline_grace,
# cluster and a few keys of derp.server are its own. Every key has a default
# that works, and is shown with it unless its comment says otherwise.
#
# Relative paths are relative to this file. QUORUMSCALE_KEY and HEADSCALE_KEY in
# the environment override a key (upper case, dots as "_", lists separated by
# spaces). "quorumscale configtest" checks a file. Tailnet-wide settings can also be stored in
# the cluster, where they override this file and need no restart: see "quorumscale settings list".

# The URL in login links. Clients that use plain HTTP reconnect only to private or loopback IP
# addresses, so use HTTPS with a name. Nodes keep the URL that they logged in with. Default: the
# address in listen_addr.
server_url: http://127.0.0.1:8080

# Clients and the API.
listen_addr: 127.0.0.1:8080

# Metrics and debugging, without any authentication. Default: none.
metrics_listen_addr: 127.0.0.1:9090

# Whose word about a client's address is taken: proxies that send X-Forwarded-For, and
# load balancers that speak the PROXY protocol.
trusted_proxies: []

# More names under which browsers may see the pages and the metrics, and change
# something: others than those of server_url, of this machine, of the relays, and the
# addresses of the cluster's members.
trusted_hosts: []

# The web console, at /console/ of server_url. "quorumscale console" prints a link that
# signs in.
console:
  enabled: true
  # Who has which role after signing in through the OpenID provider: e-mail addresses
  # and groups. Administrators do everything; viewers see everything and change nothing;
  # everybody else sees their own machines.
  admins: []
  viewers: []

# What strangers may make this replica do. An address is an IPv4 address or the /64
# of an IPv6 address: the client's own behind trusted_proxies. Nodes of the tailnet
# are never limited by their address.
limits:
  # Connections of a listener that have proven nothing. With more, the address that
  # has the most loses its oldest.
  connections: 16384
  # The same for connections of machines that have no node (or not yet).
  strangers: 16384
  # Handshakes under way, and of them those of one address. The others wait, and
  # the addresses take turns.
  handshakes: 512
  handshakes_per_address: 128
  # Keys that are none, expired or used up, from one address: the next ones are told
  # when to try again. Pre-authenticated keys and API keys are counted apart.
  failed_keys_per_minute: 60
  # Questions of one address about what this replica does not know, and asks the
  # leader about: node keys that no node has, links of logins that nobody began.
  # Maps, registrations, SSH sessions and pages are counted apart.
  lookups_per_minute: 600
  # Connections to the relay, and to the port for peers, in their handshake. With
  # more, the address that has the most loses its oldest.
  relay_handshakes: 1024
  peer_handshakes: 256
  # Logins that wait for an administrator: of one address, and in all (also decided
  # ones, until they expire). New ones are told when to try again. At most 1000 and
  # 100000, which is some hundred megabytes of memory.
  pending_logins_per_address: 64
  pending_logins: 10000

# The name of a certificate for listen_addr that the cluster gets, and renews, by
# itself: from Let's Encrypt, or another CA that speaks ACME. Default: none.
# tls_letsencrypt_hostname: vpn.example.com
# How the CA sees that the name is ours. HTTP-01: it asks port 80, which must lead to
# tls_letsencrypt_listen of some replica. TLS-ALPN-01: port 443, to listen_addr.
# tls_letsencrypt_challenge_type: HTTP-01
# Where the CA asks with HTTP-01; whoever else comes is sent on to server_url.
# tls_letsencrypt_listen: ":http"
# Where Headscale kept its certificate, which is taken over. Default: /var/www/.cache.
# tls_letsencrypt_cache_dir: /var/lib/headscale/cache
# The CA.
# acme_url: https://acme-v02.api.letsencrypt.org/directory
# Whom the CA may write to.
# acme_email: ""
# What a CA that only knows its customers gives them to open an account with
# (external account binding): the key's name and the key. Default: none.
# acme_eab_kid: kid-1
# acme_eab_hmac_key: zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W

# A certificate for listen_addr in files, which are read again when they change.
# Default: none, plain HTTP.
# tls_cert_path: tls/cert.pem
# tls_key_path: tls/key.pem

# Everything that the server writes. Default: where noise.private_key_path is;
# else /var/lib/quorumscale for a file in /etc/quorumscale, /var/lib/headscale
# as root, and quorumscale-data beside this file.
data_dir: quorumscale-data

# The administrators' socket. Default: /run/quorumscale/quorumscale.sock for a
# file in /etc/quorumscale; else /var/run/headscale/headscale.sock as root, and
# data_dir/quorumscale.sock otherwise.
unix_socket: quorumscale-data/quorumscale.sock
# Who may use it, in octal digits.
unix_socket_permission: "0770"

# A Noise key that the cluster takes over when it is made, such as Headscale's.
# Default: none, a new one.
# noise:
#   private_key_path: noise_private.key

# The replica among the others. Without this section it is a cluster of one.
# cluster:
#   # This replica's number, different on each.
#   id: 1
#   # For the other replicas alone (default: the address in peers).
#   listen_addr: 192.0.2.1:7946
#   # How the others reach it (default: the address in peers).
#   advertise_addr: 192.0.2.1:7946
#   # The replicas that make the cluster, the same on each. A replica that joins
#   # later ("cluster add") is not in it.
#   peers:
#     - { id: 1, address: "192.0.2.1:7946" }
#     - { id: 2, address: "192.0.2.2:7946" }
#     - { id: 3, address: "192.0.2.3:7946" }
#   # What it means that data_dir is empty. "new": a cluster begins. "existing": there is
#   # one, and this replica has lost its data: it does not start, and says what to do.
#   # Set this after the first start; "setup" does.
#   initial_state: new
#   # What replicas know each other by, the same on each ("generate secret").
#   # Default: data_dir/secret.
#   secret_path: secret
#   # While the secret is changed: the one before, which is accepted too. Default: none.
#   previous_secret_path: secret.previous
#   # Where clients reach this replica (default: from server_url or listen_addr).
#   client_addresses: [192.0.2.1]
#   # An unused address on the replicas' subnet that one healthy replica holds at a time. Default:
#   # none.
#   virtual_ip: 192.0.2.100
#   # The network interface for the virtual IP. Default: the one on its subnet.
#   virtual_ip_interface: eth0
#   # Declares that a load balancer in front of all replicas serves server_url, which silences the
#   # warning about a single point of failure.
#   load_balancer: false
#   # The ID of the replica that leads whenever it is healthy. Default: none.
#   preferred_leader: 1
#   # How often the leader sends heartbeats. The default election timeouts scale with it.
#   # Default: 200ms.
#   heartbeat_interval: 200ms
#   # The bounds of the random delay before an election. A follower first waits for the upper bound.
#   # Setting either key turns off the adjustment for distance. Default: 300ms and 450ms, plus two
#   # measured round trips.
#   election_timeout_min: 300ms
#   election_timeout_max: 450ms
#   autopilot:
#     # Whether the leader removes replicas that it has not heard for so long. A
#     # voter goes only if so many voters are left, and most of them are well.
#     cleanup_dead_servers: false
#     dead_server_last_contact_threshold: 24h
#     min_quorum: 3
#   backup:
#     # The directory for scheduled backups. One replica at a time saves them, and another takes
#     # over if it is lost. Default: none.
#     directory: /var/lib/quorumscale/backups
#     # The key that encrypts backups, from "quorumscale generate secret". Keep a copy elsewhere: a
#     # restore needs it. Default: none.
#     # key: 64 hex digits
#     # A file that contains the key, instead of the key itself. Default: none.
#     key_path: backup.key
#     # The time between two backups.
#     interval: 24h
#     # The number of backups to keep.
#     keep: 7
#     s3:
#       # The bucket and prefix for backups in S3-compatible storage, such as s3://backups/tailnet.
#       # Default: none.
#       url: s3://backups/tailnet
#       # The URL of the storage service, such as https://minio.example.com. Default: Amazon's
#       # endpoint for the region.
#       endpoint: https://minio.example.com
#       # The region of the bucket. Default: us-east-1.
#       region: us-east-1
#       # The access key ID for the bucket. Default: none.
#       access_key_id: quorumscale
#       # The secret access key for the bucket. Default: none.
#       secret_access_key: a-secret
#   # A snapshot replaces the log after so many entries; so many before it are
#   # kept for a replica that was away.
#   snapshot_every: 50000
#   keep_log: 10000
#   # How often all records are read, on disk and in memory, and compared: what
#   # rots unread is found before it is needed. 0: never.
#   scrub_interval: 10m
#   # With less than this free on the disk of data_dir, the replica takes no writes
#   # and leaves the lead to others. 0: no reserve.
#   disk_reserve: 64MiB
#   # A leader whose disk needs longer for a sync leaves the lead to others. 0: it
#   # does not care.
#   slow_sync: 500ms

prefixes:
  # The range of IPv4 addresses for new nodes. Existing nodes keep their addresses. A file that sets
  # only one range turns off the other. Default: 100.64.0.0/10.
  v4: 100.64.0.0/10
  # The range of IPv6 addresses for new nodes. Existing nodes keep their addresses. Default:
  # fd7a:115c:a1e0::/48.
  v6: fd7a:115c:a1e0::/48
  # The order in which addresses are assigned.
  allocation: sequential

# How long a node whose connection ended still counts as online.
offline_grace: 15s

node:
  # How long the key of a personal node is valid after a login, such as 90d. 0 disables expiry.
  expiry: 0
  ephemeral:
    # How long an ephemeral node can be offline before it is deleted.
    inactivity_timeout: 120s
  routes:
    ha:
      # How often redundant subnet routers are probed. A router that does not respond loses its
      # routes to another. 0 disables probing.
      probe_interval: 10s
      # How long a subnet router has to respond to a probe.
      probe_timeout: 5s

derp:
  server:
    # A relay in each replica. Clients need one. Default: true unless urls or
    # paths name others.
    enabled: true
    # A TLS listener of the relay's own, whose certificate clients pin. Empty: on
    # listen_addr. Default: empty if server_url is https, else port 8443.
    listen_addr: 127.0.0.1:8443
    # What clients dial (default: ipv4, the address above, cluster.client_addresses, or
    # server_url's host).
    hostname: 127.0.0.1
    # This replica's addresses, which save clients a look-up. Default: hostname, if
    # it is one.
    ipv4: 127.0.0.1
    # ipv6: 2001:db8::1
    # Tells clients by which address they are seen. Empty: no STUN. Default: the
    # relay's address, port 3478.
    stun_listen_addr: 127.0.0.1:3478
    # Different on each replica. Default: 900 and the replica's number.
    region_id: 901
    # What clients show of it. Default: a name with the replica's number.
    region_code: replica-1
    region_name: Replica 1
    # Only nodes of this tailnet may use it.
    verify_clients: true
    # The relay's key. Default: derp_server_private.key in data_dir.
    # private_key_path: derp_server_private.key
    # Whether clients are told of this relay. Else a file in paths has to tell them.
    automatically_add_embedded_derp_region: true
  # The URLs of additional relay (DERP) maps. The last response is kept for when a URL is
  # unreachable.
  urls: []
  # Files with additional relay maps, in YAML.
  paths: []
  # An additional relay map, as YAML text in the format of the files in derp.paths. Default: none.
  # map: "regions: {1: null}"
  # Reloads the relay maps periodically.
  auto_update_enabled: false
  # How often the relay maps are reloaded.
  update_frequency: 3h

dns:
  # Lets nodes reach each other by name (MagicDNS).
  magic_dns: true
  # The domain of node names. It must not contain the host of server_url.
  base_domain: tailnet.internal
  # Makes clients use the global name servers instead of their own. Default: true if there are
  # global name servers.
  override_local_dns: false
  nameservers:
    # Name servers for all domains: IP addresses or DNS-over-HTTPS URLs.
    global: []
    # Name servers for individual domains, such as {corp.example.com: [10.0.0.53]}.
    split: {}
    # The name servers that clients keep using while they use an exit node.
    use_with_exit_node: []
  # The domains in which clients look up short names, after the base domain.
  search_domains: []
  # Records that clients resolve locally, such as [{name: wiki.example.com, type: A, value:
  # 100.64.0.3}].
  extra_records: []
  #  - { name: grafana.tailnet.internal, type: A, value: 100.64.0.3 }
  # Instead of these, a JSON file of such records that is watched. Default: none.
  # extra_records_path: extra-records.json
  # Certificates for the names of machines (docs/guides/certificates.md). Set it on all replicas.
  # authoritative:
  #   # Where this replica serves base_domain as an authoritative name server, by UDP and TCP.
  #   # Default: none.
  #   listen_addr: 198.51.100.1:53
  #   # The names in the NS records of the base domain. Default: the host of server_url.
  #   name_servers: [vpn.example.com]
  #   # The CAs that may issue certificates for node names. An empty list allows all.
  #   certificate_authorities: [letsencrypt.org]
  #   # The resolvers with which the delegation of base_domain is checked. Default: the system's.
  #   resolvers: [192.0.2.53]
  # rfc2136:
  #   # The primary name server that accepts dynamic updates over TCP, if the domain is hosted
  #   # elsewhere. Default: none.
  #   server: ns1.example.com:53
  #   # The zone that contains the base domain. Default: the base domain.
  #   zone: example.com
  #   # The name of the TSIG key. Default: none.
  #   key_name: quorumscale
  #   # The TSIG key, in base64. Default: none.
  #   secret: c2VjcmV0
  #   # The algorithm of the TSIG key.
  #   algorithm: hmac-sha256
  #   # How long the secondary name servers need to receive a change.
  #   propagation_delay: 5s
  # For a domain with other name servers: a program that sets TXT records there. Its arguments
  # are the name and all values. Default: none.
  # challenge_command: /etc/quorumscale/set-txt

policy:
  # database ("policy set") or file. Default: file if path is set, else database.
  mode: database
  # The policy, read again when it changes. Default: none.
  # path: policy.hujson

devices:
  # Requires an admin to approve each new node before it has access.
  approval: false
  # Shows warnings in clients: approval pending, no access, unapproved routes and key expiry.
  messages: true
  # Clients older than this version, such as 1.102.5, report that an update is available. Default:
  # none.
  # latest_version: 1.102.5

log:
  # trace, debug, info, warn, error or disabled.
  level: info
  # text or json.
  format: text

# Login through an OpenID provider (docs/guides/oidc.md).
# oidc:
#   # The issuer URL of the OpenID Connect provider. Without a provider, an admin registers each
#   # node. Default: none.
#   issuer: https://id.example.com
#   # The client ID that the provider assigned to this server. Default: none.
#   client_id: quorumscale
#   # The client secret that the provider assigned to this server. Default: none.
#   client_secret: a-secret
#   # A file that contains the client secret. The path can use ${NAME} from the environment. Default: none.
#   # client_secret_path: ${CREDENTIALS_DIRECTORY}/oidc_client_secret
#   # true: do not start without the provider.
#   only_start_if_oidc_is_available: false
#   # The scopes to request.
#   scope: [openid, profile, email]
#   # Additional parameters for the provider's login page, such as {prompt: select_account}.
#   extra_params: {}
#   # The email domains that may log in. A user must match every list that is not empty.
#   allowed_domains: []
#   # The email addresses that may log in.
#   allowed_users: []
#   # The groups that may log in.
#   allowed_groups: []
#   # Uses an email address only if the provider has verified it.
#   email_verified_required: true
#   # Makes a node's key expire with the token of its login.
#   use_expiry_from_token: false
#   pkce:
#     # Binds each authorization code to the login that requested it (PKCE).
#     enabled: false
#     # The PKCE method.
#     method: S256
#   # Treats a user name like ann@example.com as that address. Turn it on only if the provider
#   # assigns names, as with Entra ID's UPN. Default: only names that are already stored are
#   # trusted.
#   trust_usernames: false
#   # The claim that lists a user's groups, such as groups_direct or realm_access.roles.
#   groups_claim: groups
#   # Treats a missing groups claim as no groups (Keycloak). Otherwise a refresh keeps the stored
#   # groups.
#   omits_empty_groups: false
#   roles:
#     # The email addresses and groups that may do everything. Write a group with an @ in its name
#     # as group:NAME.
#     admin: []
#     # The email addresses and groups that may view everything, and change the policy, DNS, routes
#     # and addresses.
#     network_admin: []
#     # The email addresses and groups that may view everything, but change nothing.
#     auditor: []
#   # How often users with a refresh token are checked with the provider. 0 disables the checks.
#   # Default: 1h if the scope has offline_access, otherwise never.
#   refresh_interval: 1h
#   # How long a user has to log in again when their token is refused after an outage, a leader
#   # change or a restore.
#   refresh_grace_period: 24h
#   # Additional providers: a map from a name to the keys of the oidc section.
#   providers: {}

logtail:
  # Lets clients send their logs to Tailscale. A client that has stopped sending them must be
  # restarted.
  enabled: false

taildrop:
  # Lets clients send files to each other (Taildrop).
  enabled: true

auto_update:
  # Turns on automatic updates in clients whose owner has not chosen.
  enabled: false

tuning:
  # How long the link is valid that "tailscale up" prints, at most an hour.
  register_cache_expiration: 15m

# How commands on this machine reach a server.
# cli:
#   # One URL, or several with commas between them: the next is tried when one fails.
#   # Default: none, the socket.
#   address: https://headscale.example.com
#   # What "apikeys create" printed. Default: none.
#   api_key: hskey-api-...
#   # How long one server has for its answer.
#   timeout: 5s
#   # true: certificates are not checked.
#   insecure: false
#   # For scripts that read "-o json" of Headscale 0.29: given_name for givenName,
#   # numbers for ids and times. Any other release is 0.30.
#   json_as_of: 0.30
