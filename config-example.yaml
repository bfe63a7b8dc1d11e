# An example Quorumscale configuration, as printed by "quorumscale generate config". The keys are
# compatible with Headscale's, with additions such as data_dir and cluster. All keys are optional.
# Each is shown with its default value, unless its comment gives a different default. To set a key,
# remove the "#" in front of it and of its sections.
#
# Relative paths are resolved against this file's directory. The environment variables
# QUORUMSCALE_KEY and HEADSCALE_KEY override a key: uppercase the key, replace dots with "_", and
# separate list items with spaces. Run "quorumscale configtest" to validate a file.
#
# To read a secret from a file, write file:PATH as its value.
#
# Tailnet-wide settings can also be stored in the cluster, where they override this file and take
# effect without a restart. See "quorumscale settings list".

# The URL in login links. With plain HTTP and a name or a public address, clients also need port 443
# to reconnect. Nodes keep the URL that they logged in with. Default: the address in listen_addr.
server_url: http://127.0.0.1:8080

# The address of the main listener, which serves clients, the API and the console.
listen_addr: 127.0.0.1:8080

# The address for metrics, /livez, /readyz and debug pages. Metrics are served without
# authentication. Default: none.
metrics_listen_addr: 127.0.0.1:9090

# The directory for this replica's data. Default: the directory of noise.private_key_path if set,
# otherwise /var/lib/quorumscale for a configuration file in /etc/quorumscale, /var/lib/headscale
# when running as root, or quorumscale-data next to the configuration file.
data_dir: quorumscale-data

# The admin socket, through which the CLI reaches the local server. Default:
# /run/quorumscale/quorumscale.sock for a configuration file in /etc/quorumscale,
# /var/run/headscale/headscale.sock when running as root, otherwise data_dir/quorumscale.sock.
unix_socket: quorumscale-data/quorumscale.sock

# The address for clients that reconnect with TLS on port 443. It is only opened if the port is
# free, and clients use plain HTTP with a host name or a public address. An empty string turns it
# off. Default: port 443 on the IP address of listen_addr.
#fallback_listen_addr: ":443"

# The networks of proxies that are trusted to report a client's address, through X-Forwarded-For or
# the PROXY protocol.
#trusted_proxies: []

# Additional host names that browsers may use to view pages and metrics or make changes. The hosts
# of server_url, this server, the relays and the other replicas are always allowed.
#trusted_hosts: []

# The host name or IP address for which the cluster obtains and renews a certificate from Let's
# Encrypt or another ACME CA. The certificate is served on listen_addr. Default: none.
#tls_letsencrypt_hostname: vpn.example.com

# The ACME challenge type. For HTTP-01, port 80 must reach tls_letsencrypt_listen on any replica.
# For TLS-ALPN-01, port 443 must reach listen_addr. DNS-01 needs no open port, and uses
# dns.challenge.provider.
#tls_letsencrypt_challenge_type: HTTP-01

# The address for HTTP-01 challenges. Other requests are redirected to server_url.
#tls_letsencrypt_listen: ":http"

# Headscale's certificate cache, from which an existing certificate is imported.
#tls_letsencrypt_cache_dir: /var/www/.cache

# The URL of the CA's ACME directory.
#acme_url: https://acme-v02.api.letsencrypt.org/directory

# The contact email address for the ACME account. Some CAs require one. Default: none.
#acme_email: admin@example.com

# The CA's certificate profile. Default: shortlived for an IP address at Let's Encrypt, otherwise
# none.
#acme_profile: tlsserver

# The key ID for a CA that requires external account binding. Default: none.
#acme_eab_kid: kid-1

# The base64url-encoded HMAC key for external account binding. Default: none.
#acme_eab_hmac_key: zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W

# A PEM file with the certificate chain for listen_addr. It is reloaded when it changes. Without a
# certificate, clients use plain HTTP, and the console uses the cluster's own certificate. Default:
# none.
#tls_cert_path: tls/cert.pem

# A PEM file with the private key for tls_cert_path. Default: none.
#tls_key_path: tls/key.pem

# Imports the Headscale database that this configuration names when a single server starts without
# users or nodes.
#import_on_start: true

# An admin's API key from "quorumscale generate api-key", which is valid for 90 days. It is added
# only if the tailnet has never had an API key. Default: none.
#initial_api_key: file:initial-api-key

# The admin socket's file mode, in octal. Anyone who can connect has full admin access.
#unix_socket_permission: "0770"

# How long a node still counts as online after its connection closes.
#offline_grace: 15s

#console:
  # Serves the web console at /console/. Run "quorumscale console" to get a sign-in link.
  #enabled: true
  # The email addresses and groups that get the admin role when they sign in through the identity
  # provider. Equivalent to oidc.roles.admin.
  #admins: []
  # The email addresses and groups that get the read-only auditor role. Equivalent to
  # oidc.roles.auditor.
  #viewers: []
  # Accepts passwords and console sessions over plain HTTP from other machines. Anyone on the
  # network can then read them.
  #allow_http: false

# Limits for unauthenticated clients. An address is an IPv4 address or an IPv6 /64. Behind
# trusted_proxies, the client's own address is used. Authenticated nodes are never limited by
# address.
#limits:
  # The maximum number of unauthenticated connections per listener. At the limit, the oldest
  # connection from the busiest address is closed.
  #connections: 16384
  # The maximum number of Noise connections from clients that are not registered as nodes. At the
  # limit, the oldest connection from the busiest address is closed.
  #strangers: 16384
  # The maximum number of concurrent handshakes, counted separately for TLS and Noise. Additional
  # handshakes are queued and served round-robin by address.
  #handshakes: 512
  # The maximum number of concurrent handshakes per address. It cannot exceed limits.handshakes.
  #handshakes_per_address: 128
  # The number of invalid, expired or used keys that an address may present per minute before it is
  # rate-limited. Auth keys and API keys are counted separately.
  #failed_keys_per_minute: 60
  # The number of unknown node keys and login links per address and minute that this replica checks
  # with the leader. Map requests, registrations, SSH sessions and login pages are counted
  # separately.
  #lookups_per_minute: 600
  # The maximum number of concurrent handshakes with the relay. At the limit, the oldest one from
  # the busiest address is closed.
  #relay_handshakes: 1024
  # The maximum number of concurrent handshakes on the peer port. At the limit, the oldest one from
  # the busiest address is closed.
  #peer_handshakes: 256
  # The maximum number of pending logins per address. Further clients are asked to retry later.
  #pending_logins_per_address: 64
  # The maximum number of stored logins across all addresses, including completed ones that have not
  # expired. The highest value can use a few hundred megabytes of memory.
  #pending_logins: 10000

# This replica's Funnel ingress, which only runs after "quorumscale funnel enable".
#funnel:
  # The address that receives the connections to public port 443. An empty string turns the port
  # off. Funnel can share the main TLS listener or the relay's listener. Default: the TLS listener
  # that clients already reach on port 443, or else port 443 on the IP address of listen_addr (on
  # all addresses if that one is loopback or in a different family from a public address).
  #listen_addr_443: ":443"
  # The address for public port 8443. Default: chosen in the same way as for port 443.
  #listen_addr_8443: ":8443"
  # The address for public port 10000. Default: chosen in the same way as for port 443.
  #listen_addr_10000: ":10000"
  # The IP addresses at which the internet reaches this replica. The name server returns them for
  # published nodes. Default: cluster.client_addresses.
  #public_addresses: [203.0.113.10]
  # The tailscaled program that the replica runs to reach nodes. Default: the first one in PATH,
  # /usr/sbin, /usr/local/bin, /usr/local/sbin or /usr/bin.
  #tailscaled_path: /usr/sbin/tailscaled
  # The UDP port for WireGuard traffic between the ingress and nodes. 0 selects a free port. Behind
  # a firewall, choose a port and open it, so that traffic doesn't have to go through a relay.
  #wireguard_port: 0
  # The maximum number of connections that this replica forwards. It is capped at one sixteenth of
  # the open file limit. At this limit and at the limit per node, a new connection is only accepted
  # if it can displace one from a busier address.
  #max_connections: 4096
  # The maximum number of connections that this replica forwards to one node or application.
  #max_connections_per_node: 1024
  # The maximum number of connections that this replica forwards from one IPv4 address or IPv6 /64.
  #max_connections_per_address: 128
  # How long a connection may have no traffic in either direction before it is closed.
  #idle_timeout: 10m
  # The addresses at which the internet reaches the ingresses: REPLICA=IP for one replica, or IP for
  # all. They override funnel.public_addresses. Default: none.
  #addresses: [1=203.0.113.10, 2=203.0.113.20]

#noise:
  # An existing Noise private key, such as Headscale's, to import when the cluster is created.
  # Default: a newly generated key.
  #private_key_path: noise_private.key

# Replication settings. Without this section, the server runs as a single replica.
#cluster:
  # The HOST or HOST:PORT of every server, or a single DNS name that has an address for each. The
  # servers then form a cluster, join it and replace their predecessors automatically, in place of
  # id and peers. The default port is 7946. Default: none.
  #servers: [192.0.2.1]
  # How many servers cluster.servers must have before they form a new cluster. Default: 3 for a DNS
  # name, otherwise the length of cluster.servers.
  #bootstrap_expect: 3
  # This replica's ID, which must be unique in the cluster. Default: 1, unless cluster.servers or
  # cluster.stateful_set is set.
  #id: 1
  # The address on which this replica listens for other replicas. Default: this replica's address in
  # cluster.peers, or the wildcard address with cluster.servers.
  #listen_addr: 192.0.2.1:7946
  # The HOST:PORT at which other replicas reach this one. Default: this replica's address in
  # cluster.servers or cluster.peers, otherwise cluster.listen_addr.
  #advertise_addr: 192.0.2.1:7946
  # The initial members of the cluster. Use the same list on each of them. A replica that joins
  # later with "cluster add" is not listed. Default: none.
  #peers:
  #  - { id: 1, address: "192.0.2.1:7946" }
  #  - { id: 2, address: "192.0.2.2:7946" }
  #  - { id: 3, address: "192.0.2.3:7946" }
  # How the replica starts if data_dir is empty. With "new", it creates a cluster. With "existing",
  # it assumes that its data was lost, and exits with recovery instructions. Set "existing" after
  # the first start, as "setup" does. With cluster.servers, "existing" only prevents a new cluster.
  #initial_state: new
  #stateful_set:
    # The name of this pod, which ends in its ordinal. Enables automatic membership for the pods of
    # a StatefulSet, in place of id, peers, advertise_addr and initial_state. Default: none.
    #pod_name: quorumscale-0
    # The HOST:PORT at which the pods reach each other, with a placeholder for the ordinal. Default:
    # none.
    #peer_address: quorumscale-{ordinal}.quorumscale-peers:7946
    # The file with the number of replicas, from 1 to 9. Changes take effect without a restart.
    # Default: none.
    #replicas_path: replicas
    # The time, such as 2030-01-02T03:04:05Z, until which pod 0 creates a new cluster if all pods
    # are empty. Afterward, it waits for a backup or for "cluster bootstrap". Default: none.
    #bootstrap_until: 2030-01-02T03:04:05Z
  # The file with the shared secret that replicas use to authenticate each other. Create it with
  # "quorumscale generate secret". Default: data_dir/secret.
  #secret_path: secret
  # The file with the previous secret, which is also accepted during a rotation. Default: none.
  #previous_secret_path: secret.previous
  # The IP addresses at which clients reach this replica. Default: the IP address in server_url or
  # listen_addr, or this server's entry in cluster.servers.
  #client_addresses: [192.0.2.1]
  # Makes this replica a witness, which stores the data and votes, but serves no clients and doesn't
  # keep the leadership. It has no client port, relay, virtual IP or Funnel ingress.
  #witness: false
  # The network interface for the virtual IP. Default: the interface on the virtual IP's subnet.
  #virtual_ip_interface: eth0
  # How often the leader sends heartbeats. The default election timeouts scale with it. Default:
  # 200ms.
  #heartbeat_interval: 200ms
  # The lower bound of the random delay before a follower starts an election. Setting either bound
  # disables the automatic adjustment for network latency. Default: 300ms plus two measured round
  # trips.
  #election_timeout_min: 300ms
  # The upper bound of the random election delay. A follower also waits this long for the leader's
  # lease to expire before the delay starts. Default: 450ms plus two measured round trips.
  #election_timeout_max: 450ms
  #backup:
    # A file that contains the backup encryption key, as an alternative to cluster.backup.key.
    # Default: none.
    #key_path: backup.key
    # Saves backups on a schedule. Without a directory or bucket, they go to the backups directory
    # in data_dir.
    #enabled: true
    # The directory for scheduled backups. One replica at a time saves them, and another takes over
    # if it is lost. Default: none.
    #directory: /var/lib/quorumscale/backups
    # The key that encrypts backups, from "quorumscale generate secret". Keep a copy elsewhere: a
    # restore needs it. Until it is set, backups stay in data_dir, and the cluster secret is their
    # key. Default: none.
    #key: 64 hex digits
    # The interval between scheduled backups.
    #interval: 24h
    # The number of backups to keep.
    #keep: 7
    # Also archives the changes between scheduled backups, for point-in-time recovery.
    #continuous: true
    #s3:
      # The bucket and prefix for backups in S3-compatible storage, such as s3://backups/tailnet.
      # Default: none.
      #url: s3://backups/tailnet
      # The URL of the storage service, such as https://minio.example.com. Default: Amazon's
      # endpoint for the region.
      #endpoint: https://minio.example.com
      # The region of the bucket. Default: us-east-1.
      #region: us-east-1
      # Whether requests name the bucket in the path or in the host name (virtual).
      #addressing_style: auto
      # Uses the IAM role of each replica's pod, container or instance instead of an access key.
      #use_role: false
      # The access key ID for the bucket. Default: none.
      #access_key_id: quorumscale
      # The secret access key for the bucket. Default: none.
      #secret_access_key: a-secret
  # The number of log entries between Raft snapshots.
  #snapshot_every: 50000
  # The number of log entries to retain before a snapshot, so that a lagging replica can catch up
  # from the log.
  #keep_log: 10000
  # How often the records on disk are compared with those in memory to detect silent corruption. 0
  # disables the check.
  #scrub_interval: 10m
  # The minimum free space on the disk of data_dir. Below it, the replica transfers leadership, or
  # else accepts only essential writes, such as revocations. 0 disables the check.
  #disk_reserve: 64MiB
  # The disk sync time above which a leader transfers leadership to another replica. 0 disables the
  # check.
  #slow_sync: 500ms
  # An unused address on the replicas' subnet that one healthy replica holds at a time. Default:
  # none.
  #virtual_ip: 192.0.2.100
  # The number of nodes above which clients use the replicas' own addresses instead of the virtual
  # IP. That shares the load, but clients take two minutes to leave a dead host.
  #spread_clients_above: 10000
  # Declares that a load balancer in front of all replicas serves server_url, which silences the
  # warning about a single point of failure.
  #load_balancer: false
  # Keeps the address records of server_url equal to the healthy replicas, through the DNS provider.
  #manage_dns_records: false
  # The ID of the replica that leads whenever it is healthy. Default: none.
  #preferred_leader: 1
  #autopilot:
    # Lets the leader remove dead replicas automatically, as long as a majority of the remaining
    # voters is healthy.
    #cleanup_dead_servers: false
    # How long a replica must be unreachable before it is considered dead. The minimum is 1m.
    #dead_server_last_contact_threshold: 24h
    # The minimum number of voters that must remain after a dead voter is removed.
    #min_quorum: 3

#derp:
  #server:
    # Runs a relay (DERP server) in this replica. Clients need at least one relay. Default: true
    # unless derp.urls, derp.paths or derp.map is set.
    #enabled: true
    # The address of a dedicated TLS listener for the relay, whose certificate clients pin. If
    # empty, the relay is served on the main listener. Default: empty if server_url uses HTTPS,
    # otherwise port 8443.
    #listen_addr: 127.0.0.1:8443
    # The host name or IP address that clients use to reach the relay. Default: the relay's IP
    # address if it has a dedicated listener, otherwise the host of server_url.
    #hostname: 127.0.0.1
    # The relay's IPv4 address, which lets clients skip a DNS lookup. Default: derp.server.hostname
    # if it is an IPv4 address, or the one in cluster.client_addresses.
    #ipv4: 127.0.0.1
    # The relay's IPv6 address, which lets clients skip a DNS lookup. Default: derp.server.hostname
    # if it is an IPv6 address, or the one in cluster.client_addresses.
    #ipv6: 2001:db8::1
    # The UDP address for STUN, which clients use to discover their public address. An empty value
    # disables STUN. Default: port 3478 on the relay's address.
    #stun_listen_addr: 127.0.0.1:3478
    # The relay port that clients dial, if port forwarding or a load balancer changes it. Default:
    # the port of derp.server.listen_addr, otherwise the port of server_url.
    #advertise_port: 443
    # The STUN port that clients use, if port forwarding or a load balancer changes it. Default: the
    # port of derp.server.stun_listen_addr.
    #advertise_stun_port: 3478
    # The ID of the relay's region, which should be unique for each replica. Default: 900 plus
    # cluster.id.
    #region_id: 901
    # The short region code that clients display. Default: "replica-" followed by cluster.id.
    #region_code: replica-1
    # The full region name that clients display. Default: "Replica" followed by cluster.id.
    #region_name: Replica 1
    # Restricts the relay to nodes in this tailnet.
    #verify_clients: true
    # The file with the relay's private key. It is created if it is missing. Default:
    # data_dir/derp_server_private.key.
    #private_key_path: derp_server_private.key
    # Adds this relay to the map that clients receive. If false, define the relay's region in
    # derp.paths or derp.map.
    #automatically_add_embedded_derp_region: true
  # Files with additional relay maps, in YAML or HuJSON.
  #paths: []
  # The URLs of additional relay (DERP) maps. If a URL is unreachable, its last response is used.
  #urls: []
  # An additional relay map, as YAML text in the format of the files in derp.paths. Default: none.
  #map: "regions: {1: null}"
  # Reloads the relay maps periodically.
  #auto_update_enabled: false
  # How often the relay maps are reloaded.
  #update_frequency: 3h

#dns:
  # A JSON or YAML file of DNS records, as an alternative to dns.extra_records. It is reloaded when
  # it changes. Default: none.
  #extra_records_path: extra-records.json
  #authoritative:
    # The IP:PORT on which this replica serves the base domain as an authoritative name server over
    # UDP and TCP, or a list of them. Default: none.
    #listen_addr: [198.51.100.1:53]
    # The resolvers used to check the delegation of the base domain. Default: the system's
    # resolvers.
    #resolvers: [192.0.2.53]
    # Makes each replica a name server of the base domain on port 53, unless its file sets
    # dns.authoritative.listen_addr.
    #automatic: false
    # The names in the NS records of the base domain. Default: the host of server_url.
    #name_servers: [vpn.example.com]
    # The CAs that may issue certificates for node names. An empty list allows all.
    #certificate_authorities: [letsencrypt.org]
  # A program that publishes TXT records for ACME challenges, if the base domain is hosted
  # elsewhere. It receives the record name and all values as arguments. Default: none.
  #challenge_command: /etc/quorumscale/set-txt
  # Lets nodes reach each other by name (MagicDNS).
  #magic_dns: true
  # The domain under which nodes get their MagicDNS names. It must not contain the host of
  # server_url.
  #base_domain: tailnet.internal
  #nameservers:
    # Name servers for all domains: IP, IP:PORT or DNS-over-HTTPS URLs.
    #global: []
    # Name servers for individual domains, such as {corp.example.com: [10.0.0.53]}. Default: none.
    #split:
    #  corp.example.com: [10.0.0.53]
    # The name servers that clients keep using while they use an exit node.
    #use_with_exit_node: []
  # Makes clients use the global name servers instead of their own. Default: true if there are
  # global name servers.
  #override_local_dns: true
  # The domains in which clients look up short names, after the base domain.
  #search_domains: []
  # Records that clients resolve locally, such as [{name: wiki.example.com, type: A, value:
  # 100.64.0.3}]. Default: none.
  #extra_records:
  #  - name: wiki.example.com
  #    type: A
  #    value: 100.64.0.3
  #certificates:
    # Lets nodes and services get certificates through the DNS provider.
    #enabled: false
    # The provider's zone that contains the base domain. Default: the provider's closest zone.
    #zone: example.com
  #challenge:
    # The DNS provider and its credentials, such as {name: cloudflare, api_token: TOKEN}. Default:
    # none.
    #provider:
    #  name: cloudflare
    #  api_token: TOKEN
    # How long to wait for a record to reach the provider's name servers. 0 skips the check.
    #propagation_timeout: 2m
    # The servers that this check queries, as IP or IP:PORT. Default: the zone's name servers.
    #resolvers: [192.0.2.53]
  #rfc2136:
    # The primary name server that accepts dynamic updates over TCP, if the domain is hosted
    # elsewhere. Default: none.
    #server: ns1.example.com:53
    # The zone that contains the base domain. Default: the base domain.
    #zone: example.com
    # The name of the TSIG key. Default: none.
    #key_name: quorumscale
    # The TSIG key, in base64. Default: none.
    #secret: c2VjcmV0
    # The algorithm of the TSIG key.
    #algorithm: hmac-sha256
    # How long the secondary name servers need to receive a change.
    #propagation_delay: 5s

#policy:
  # The source of the policy: "database" to manage it with "policy set", or "file" to read it from
  # policy.path. Default: file if policy.path is set, otherwise database.
  #mode: database
  # The policy file. It is reloaded when it changes. Default: none.
  #path: policy.hujson
  # Declares that another tool, such as Terraform, manages the policy. The console's editor shows a
  # warning, and commands that edit a part of the policy are refused.
  #managed_externally: false
  # The URL of the policy's source, which that warning links to. Default: none.
  #external_link: https://git.example.com/infra/tailnet

#log:
  # The log level: trace, debug, info, warn, error or disabled.
  #level: info
  # The log format: text or json.
  #format: text

# Login through an OpenID Connect identity provider (docs/guides/oidc.md).
#oidc:
  # Prevents startup while the identity provider is unreachable.
  #only_start_if_oidc_is_available: false
  # A file that contains the client secret. The path can refer to environment variables as ${NAME}.
  # Default: none.
  #client_secret_path: ${CREDENTIALS_DIRECTORY}/oidc_client_secret
  # The issuer URL of the OpenID Connect provider. Without a provider, an admin registers each node.
  # Default: none.
  #issuer: https://id.example.com
  # The client ID that the provider assigned to this server. Default: none.
  #client_id: quorumscale
  # The client secret that the provider assigned to this server. Default: none.
  #client_secret: a-secret
  # The scopes to request. offline_access is added if the provider offers it.
  #scope: [openid, profile, email]
  # Additional parameters for the provider's login page, such as {prompt: select_account}. Default:
  # none.
  #extra_params:
  #  prompt: select_account
  #pkce:
    # Binds each authorization code to the login that requested it (PKCE). Default: true if the
    # provider offers S256.
    #enabled: true
    # The PKCE method.
    #method: S256
  # Uses an email address only if the provider has verified it.
  #email_verified_required: true
  # Treats a user name like ann@example.com as that address. Turn it on only if the provider assigns
  # names, as with Entra ID's UPN. Default: only names that are already stored are trusted.
  #trust_usernames: true
  # Expires a node's key when the token from its login expires.
  #use_expiry_from_token: false
  # The claim that lists a user's groups, such as groups_direct or realm_access.roles.
  #groups_claim: groups
  # Treats a missing groups claim as no groups. Otherwise a refresh keeps the stored groups, and
  # does not confirm the user. Default: true if the refresh returns an ID token and the user's
  # profile.
  #omits_empty_groups: true
  # How often users with a refresh token are checked with the provider. 0 disables the checks.
  # Default: 1h if the provider grants offline access.
  #refresh_interval: 1h
  # How long a user has to log in again when their token is refused and the reason is in doubt.
  #refresh_grace_period: 24h
  # Additional identity providers, by name. Each accepts the same keys as the oidc section. Default:
  # none.
  #providers:
  #  partner:
  #    issuer: https://id.example.com
  #    client_id: ID
  #    client_secret: SECRET
  # The email domains that may log in. A user must match each allowed_* list that is not empty.
  #allowed_domains: []
  # The email addresses that may log in.
  #allowed_users: []
  # The groups that may log in.
  #allowed_groups: []
  #roles:
    # The email addresses and groups that get the admin role, with full access. Write a group with
    # an @ in its name as group:NAME.
    #admin: []
    # The email addresses and groups that get the network admin role, which can view everything and
    # change the policy, DNS, routes and addresses.
    #network_admin: []
    # The email addresses and groups that get the auditor role, with read-only access.
    #auditor: []

#tuning:
  # How long the login link from "tailscale up" stays valid. The maximum is 1h.
  #register_cache_expiration: 15m

# How the CLI connects to a server.
#cli:
  # The URL of a server, or a comma-separated list of URLs to try in order. Default: the local admin
  # socket.
  #address: https://headscale.example.com
  # The API key for cli.address, from "quorumscale apikeys create". Default: none.
  #api_key: hskey-api-...
  # How long to wait for each server to respond.
  #timeout: 5s
  # Skips TLS certificate verification.
  #insecure: false
  # The Headscale version whose "-o json" format to use: 0.29 or 0.30. The 0.29 format has
  # snake_case field names, and numeric IDs and timestamps.
  #json_as_of: "0.30"

#devices:
  # Requires an admin to approve each new node before it has access.
  #approval: false
  # Shows warnings in clients: approval pending, no access, unapproved routes and key expiry.
  #messages: true
  # Clients older than this version, such as 1.102.5, report that an update is available. Default:
  # none.
  #latest_version: 1.102.5

#users:
  # Requires an admin to approve each new user from an identity provider.
  #approval: false
  # How long a user of an identity provider keeps access after the provider last confirmed them with
  # a login or a refresh.
  #reauthenticate_after: 30d
  # Requires an authenticator app for everyone who signs in with a password.
  #require_second_factor: false

#node:
  # How long the key of a personal node is valid after a login, such as 90d. 0 disables expiry.
  #expiry: 180d
  #ephemeral:
    # How long an ephemeral node can be offline before it is deleted.
    #inactivity_timeout: 2m
  #routes:
    # Sends each client's subnet traffic through a healthy router in its home relay region, if there
    # is one.
    #regional: false
    #ha:
      # How often redundant subnet routers are probed. A router that does not respond loses its
      # routes to another. 0 disables probing. Default: 3s, or 10s if the timeout is 3s or more.
      #probe_interval: 3s
      # How long a subnet router has to respond to a probe.
      #probe_timeout: 2s
  #offline_alerts:
    # The tags and names of the nodes that cause an alert when they go offline. Default: none.
    #nodes: [tag:server]
    # How long a node must be offline before the alert.
    #delay: 5m
    # The addresses that receive these alerts, in addition to webhooks. Default: none.
    #emails: [oncall@example.com]
  #cleanup:
    # The tags and users whose absent nodes are moved to the trash. autogroup:member means all
    # users. In a file, add each user's ID, as in alice#7. Default: none.
    #owners: [tag:ci]
    # How long such a node must be absent. Only time during which the cleanup was on counts.
    #after: 90d

#auto_update:
  # Turns on automatic updates by default. Each client can override this.
  #enabled: false

#taildrop:
  # Lets clients send files to each other (Taildrop).
  #enabled: true

#prefixes:
  # The range of IPv4 addresses for new nodes. Existing nodes keep their addresses. If a file sets
  # only one range, the other is disabled.
  #v4: 100.64.0.0/10
  # The range of IPv6 addresses for new nodes. Existing nodes keep their addresses.
  #v6: fd7a:115c:a1e0::/48
  # The order in which addresses are assigned.
  #allocation: sequential

#access_requests:
  # The groups in the policy that users can ask to join. Default: none.
  #groups: [group:oncall]
  # The longest membership that a user can request.
  #max_duration: 1d

#smtp:
  # The mail server for invitations and notifications. Default: none.
  #host: smtp.example.com
  # The port of the mail server, which depends on smtp.security. Default: 587, 465 or 25.
  #port: 587
  # How the connection to the mail server is encrypted.
  #security: starttls
  # The user name at the mail server. Default: none.
  #username: quorumscale
  # The password at the mail server. Default: none.
  #password: a-secret
  # The address that email is sent from. Default: none.
  #from: vpn@example.com
  #oauth:
    # The token endpoint of a mail service that requires OAuth instead of a password, such as
    # Microsoft 365. Default: none.
    #token_url: https://login.microsoftonline.com/TENANT/oauth2/v2.0/token
    # The ID of the application that may send email. Default: none.
    #client_id: an-application
    # The secret of that application. Default: none.
    #client_secret: a-secret
    # The scope of its tokens.
    #scope: https://outlook.office365.com/.default

#logtail:
  # Lets clients send their logs to Tailscale. A client that has stopped sending them must be
  # restarted.
  #enabled: false

#metrics:
  # Serves each node's name, status and traffic at /metrics/nodes on the metrics port. Requests need
  # an auditor's API key.
  #per_node: false

#outbound:
  # The loopback and link-local networks that webhooks, log streams and federated identities may
  # send requests to, such as 127.0.0.1/32. Public addresses are always allowed, and so are private
  # ones except in a hosted tailnet.
  #allowed_networks: []

#id_tokens:
  # The subject of a node's ID tokens: its DNS name, or an ID that no other node ever gets. Default:
  # unique_id, or name if the tailnet had a signing key before 0.6.0.
  #subject: unique_id

#recordings:
  # A directory that contains the recorders' files and that every replica can read. Default: none.
  #directory: /mnt/recordings
  #s3:
    # The bucket and prefix that the recorders upload to, such as s3://audit/ssh. Default: none.
    #url: s3://audit/ssh
    # The URL of the storage service that has the recordings. Default: Amazon's endpoint for the
    # region.
    #endpoint: https://minio.example.com
    # The region of the recordings' bucket. Default: us-east-1.
    #region: us-east-1
    # Whether requests name the recordings' bucket in the path or in the host name (virtual).
    #addressing_style: auto
    # Reads recordings with each replica's IAM role instead of an access key.
    #use_role: false
    # The ID of an access key that can list and read the recordings. Default: none.
    #access_key_id: viewer
    # The secret access key for the recordings' bucket. Default: none.
    #secret_access_key: a-secret

#trash:
  # How long deleted nodes, users and services can be restored. 0 empties and disables the trash.
  #retention: 30d
  # The size of the trash in MiB, at most 1024. Beyond it, the oldest items are purged early.
  #max_size_mib: 32

#upgrade:
  # Keeps the current data format during an upgrade, so that all replicas can go back to the
  # previous release.
  #hold_format: false
  # The URL of a directory that always has the latest release. If set, each replica checks it daily,
  # and the cluster's status reports a newer release. Default: none.
  #release_url: https://example.com/quorumscale/latest

#quotas:
  # The number of nodes that a new hosted tailnet may have.
  #nodes: 1000
  # The data that a new hosted tailnet may store, in MiB.
  #storage_mib: 64
  # The writes per second of a new hosted tailnet, on each replica.
  #writes_per_second: 20
  # The seconds of policy checks per minute of a new hosted tailnet, on each replica.
  #policy_seconds_per_minute: 10
  # The relayed traffic of a new hosted tailnet in Mbit/s, on each replica.
  #relay_mbit_per_second: 100
