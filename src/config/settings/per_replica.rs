//! The declaration of every key that only a replica's file or environment can set.
//!
//! `config-example.yaml` and the reference page are derived from this table. The options after a description are the
//! methods in `declaration.rs`.

use super::DefaultValue::{Derived, Unset, Value};
use super::declaration::declare;
use quorumscale_state::{LOGINS_BOUND, LOGINS_PER_SOURCE_BOUND};
use quorumscale_util::address::is_host;

/// The kernel's length limit for network interface names.
const MAX_INTERFACE_NAME: usize = 15;
const PORT: &str = "must be a port between 1 and 65535";

declare! {
    LISTEN_ADDR: ListenAddr = "listen_addr", Value("127.0.0.1:8080"),
        "The address of the main listener, which serves clients, the API and the console.",
        in_headscale();
    FALLBACK_LISTEN_ADDR: ListenAddr = "fallback_listen_addr", Derived("port 443 on the IP address of listen_addr"),
        "The address for clients that reconnect with TLS on port 443. It is only opened if the port is free, and \
         clients use plain HTTP with a host name or a public address. An empty string turns it off.",
        example(":443");
    METRICS_LISTEN_ADDR: ListenAddr = "metrics_listen_addr", Unset,
        "The address for metrics, /livez, /readyz and debug pages. Metrics are served without authentication.",
        example("127.0.0.1:9090"), in_headscale();
    TRUSTED_PROXIES: List = "trusted_proxies", Unset,
        "The networks of proxies that are trusted to report a client's address, through X-Forwarded-For or the PROXY \
         protocol.",
        in_headscale();
    TRUSTED_HOSTS: List = "trusted_hosts", Unset,
        "Additional host names that browsers may use to view pages and metrics or make changes. The hosts of \
         server_url, this server, the relays and the other replicas are always allowed.",
        check(is_host, "must be a host name or an IP address without a port or wildcard, such as vpn.example.com");
    TLS_LETSENCRYPT_HOSTNAME: Text = "tls_letsencrypt_hostname", Unset,
        "The host name or IP address for which the cluster obtains and renews a certificate from Let's Encrypt or \
         another ACME CA. The certificate is served on listen_addr.",
        example("vpn.example.com"), in_headscale();
    TLS_LETSENCRYPT_CHALLENGE_TYPE: Text = "tls_letsencrypt_challenge_type", Value("HTTP-01"),
        "The ACME challenge type. For HTTP-01, port 80 must reach tls_letsencrypt_listen on any replica. For \
         TLS-ALPN-01, port 443 must reach listen_addr. DNS-01 needs no open port, and uses dns.challenge.provider.",
        in_headscale();
    TLS_LETSENCRYPT_LISTEN: ListenAddr = "tls_letsencrypt_listen", Value(":http"),
        "The address for HTTP-01 challenges. Other requests are redirected to server_url.",
        in_headscale();
    TLS_LETSENCRYPT_CACHE_DIR: Path = "tls_letsencrypt_cache_dir", Value("/var/www/.cache"),
        "Headscale's certificate cache, from which an existing certificate is imported.",
        in_headscale();
    ACME_URL: Text = "acme_url", Value("https://acme-v02.api.letsencrypt.org/directory"),
        "The URL of the CA's ACME directory.",
        in_headscale();
    ACME_EMAIL: Text = "acme_email", Unset,
        "The contact email address for the ACME account. Some CAs require one.",
        check(quorumscale_util::email::is_address, "must be a single email address, such as admin@example.com"), example("admin@example.com"),
        in_headscale();
    ACME_PROFILE: Text = "acme_profile", Derived("shortlived for an IP address at Let's Encrypt, otherwise none"),
        "The CA's certificate profile.",
        example("tlsserver");
    ACME_EAB_KID: Text = "acme_eab_kid", Unset,
        "The key ID for a CA that requires external account binding.",
        example("kid-1");
    ACME_EAB_HMAC_KEY: Secret = "acme_eab_hmac_key", Unset,
        "The base64url-encoded HMAC key for external account binding.",
        example("zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W");
    TLS_CERT_PATH: Path = "tls_cert_path", Unset,
        "A PEM file with the certificate chain for listen_addr. It is reloaded when it changes. Without a \
         certificate, clients use plain HTTP, and the console uses the cluster's own certificate.",
        example("tls/cert.pem"), in_headscale();
    TLS_KEY_PATH: Path = "tls_key_path", Unset,
        "A PEM file with the private key for tls_cert_path.",
        example("tls/key.pem"), in_headscale();
    DATA_DIR: Path = "data_dir",
        Derived("the directory of noise.private_key_path if set, otherwise /var/lib/quorumscale for a configuration \
                 file in /etc/quorumscale, /var/lib/headscale when running as root, or quorumscale-data next to the \
                 configuration file"),
        "The directory for this replica's data.",
        example("quorumscale-data");
    IMPORT_ON_START: Boolean = "import_on_start", Value("true"),
        "Imports the Headscale database that this configuration names when a single server starts without users or \
         nodes.";
    INITIAL_API_KEY: Secret = "initial_api_key", Unset,
        "An admin's API key from \"quorumscale generate api-key\", which is valid for 90 days. It is added only if the \
         tailnet has never had an API key.",
        optional_file(), example("file:initial-api-key");
    UNIX_SOCKET: Path = "unix_socket",
        Derived("/run/quorumscale/quorumscale.sock for a configuration file in /etc/quorumscale, \
                 /var/run/headscale/headscale.sock when running as root, otherwise data_dir/quorumscale.sock"),
        "The admin socket, through which the CLI reaches the local server.",
        example("quorumscale-data/quorumscale.sock"), in_headscale();
    UNIX_SOCKET_PERMISSION: Text = "unix_socket_permission", Value("0770"),
        "The admin socket's file mode, in octal. Anyone who can connect has full admin access.",
        in_headscale();
    // An unresponsive replica's sessions expire after 130 s, so a longer grace period would have no effect.
    OFFLINE_GRACE: Duration = "offline_grace", Value("15s"),
        "How long a node still counts as online after its connection closes.",
        range(1, 120), remedy("must be from 1s to 2m0s");

    CONSOLE_ENABLED: Boolean = "console.enabled", Value("true"),
        "Serves the web console at /console/. Run \"quorumscale console\" to get a sign-in link.";
    CONSOLE_ADMINS: List = "console.admins", Unset,
        "The email addresses and groups that get the admin role when they sign in through the identity provider. \
         Equivalent to oidc.roles.admin.",
        items_with_spaces();
    CONSOLE_VIEWERS: List = "console.viewers", Unset,
        "The email addresses and groups that get the read-only auditor role. Equivalent to oidc.roles.auditor.",
        items_with_spaces();

    LIMITS_CONNECTIONS: Number = "limits.connections", Value("16384"),
        "The maximum number of unauthenticated connections per listener. At the limit, the oldest connection from \
         the busiest address is closed.",
        range(16, 1_000_000);
    LIMITS_STRANGERS: Number = "limits.strangers", Value("16384"),
        "The maximum number of Noise connections from clients that are not registered as nodes. At the limit, the \
         oldest connection from the busiest address is closed.",
        range(16, 1_000_000);
    LIMITS_HANDSHAKES: Number = "limits.handshakes", Value("512"),
        "The maximum number of concurrent handshakes, counted separately for TLS and Noise. Additional handshakes \
         are queued and served round-robin by address.",
        range(1, 100_000);
    LIMITS_HANDSHAKES_PER_ADDRESS: Number = "limits.handshakes_per_address", Value("128"),
        "The maximum number of concurrent handshakes per address. It cannot exceed limits.handshakes.",
        range(1, 100_000);
    LIMITS_FAILED_KEYS_PER_MINUTE: Number = "limits.failed_keys_per_minute", Value("60"),
        "The number of invalid, expired or used keys that an address may present per minute before it is \
         rate-limited. Auth keys and API keys are counted separately.",
        range(1, 60_000);
    LIMITS_LOOKUPS_PER_MINUTE: Number = "limits.lookups_per_minute", Value("600"),
        "The number of unknown node keys and login links per address and minute that this replica checks with the \
         leader. Map requests, registrations, SSH sessions and login pages are counted separately.",
        range(1, 60_000);
    LIMITS_RELAY_HANDSHAKES: Number = "limits.relay_handshakes", Value("1024"),
        "The maximum number of concurrent handshakes with the relay. At the limit, the oldest one from the busiest \
         address is closed.",
        range(16, 1_000_000);
    LIMITS_PEER_HANDSHAKES: Number = "limits.peer_handshakes", Value("256"),
        "The maximum number of concurrent handshakes on the peer port. At the limit, the oldest one from the busiest \
         address is closed.",
        range(16, 100_000);
    LIMITS_PENDING_LOGINS_PER_ADDRESS: Number = "limits.pending_logins_per_address", Value("64"),
        "The maximum number of pending logins per address. Further clients are asked to retry later.",
        range(1, LOGINS_PER_SOURCE_BOUND as u64);
    LIMITS_PENDING_LOGINS: Number = "limits.pending_logins", Value("10000"),
        "The maximum number of stored logins across all addresses, including completed ones that have not expired. \
         The highest value can use a few hundred megabytes of memory.",
        range(1, LOGINS_BOUND as u64);

    FUNNEL_LISTEN_ADDR_443: ListenAddr = "funnel.listen_addr_443",
        Derived("the TLS listener that clients already reach on port 443, or else port 443 on the IP address of \
                 listen_addr (on all addresses if that one is loopback or in a different family from a public \
                 address)"),
        "The address that receives the connections to public port 443. An empty string turns the port off. Funnel \
         can share the main TLS listener or the relay's listener.",
        example(":443");
    FUNNEL_LISTEN_ADDR_8443: ListenAddr = "funnel.listen_addr_8443", Derived("chosen in the same way as for port 443"),
        "The address for public port 8443.",
        example(":8443");
    FUNNEL_LISTEN_ADDR_10000: ListenAddr = "funnel.listen_addr_10000",
        Derived("chosen in the same way as for port 443"),
        "The address for public port 10000.",
        example(":10000");
    FUNNEL_PUBLIC_ADDRESSES: List = "funnel.public_addresses", Derived("cluster.client_addresses"),
        "The IP addresses at which the internet reaches this replica. The name server returns them for published \
         nodes.",
        example("203.0.113.10");
    FUNNEL_TAILSCALED_PATH: Path = "funnel.tailscaled_path",
        Derived("the first one in PATH, /usr/sbin, /usr/local/bin, /usr/local/sbin or /usr/bin"),
        "The tailscaled program that the replica runs to reach nodes.",
        example("/usr/sbin/tailscaled");
    FUNNEL_WIREGUARD_PORT: Number = "funnel.wireguard_port", Value("0"),
        "The UDP port for WireGuard traffic between the ingress and nodes. 0 selects a free port. Behind a firewall, \
         choose a port and open it, so that traffic doesn't have to go through a relay.",
        range(0, 65_535);
    FUNNEL_MAX_CONNECTIONS: Number = "funnel.max_connections", Value("4096"),
        "The maximum number of connections that this replica forwards. It is capped at one sixteenth of the open \
         file limit. At this limit and at the limit per node, a new connection is only accepted if it can displace \
         one from a busier address.",
        range(1, 1_000_000);
    FUNNEL_MAX_CONNECTIONS_PER_NODE: Number = "funnel.max_connections_per_node", Value("1024"),
        "The maximum number of connections that this replica forwards to one node or application.",
        range(1, 1_000_000);
    FUNNEL_MAX_CONNECTIONS_PER_ADDRESS: Number = "funnel.max_connections_per_address", Value("128"),
        "The maximum number of connections that this replica forwards from one IPv4 address or IPv6 /64.",
        range(1, 1_000_000);
    FUNNEL_IDLE_TIMEOUT: Duration = "funnel.idle_timeout", Value("10m"),
        "How long a connection may have no traffic in either direction before it is closed.",
        range(1, 24 * 60 * 60);

    NOISE_PRIVATE_KEY_PATH: Path = "noise.private_key_path", Derived("a newly generated key"),
        "An existing Noise private key, such as Headscale's, to import when the cluster is created.",
        example("noise_private.key"), in_headscale();

    CLUSTER_SERVERS: List = "cluster.servers", Unset,
        "The HOST or HOST:PORT of every server, or a single DNS name that has an address for each. The servers then \
         form a cluster, join it and replace their predecessors automatically, in place of id and peers. The default \
         port is 7946.",
        example("192.0.2.1");
    CLUSTER_BOOTSTRAP_EXPECT: Number = "cluster.bootstrap_expect",
        Derived("3 for a DNS name, otherwise the length of cluster.servers"),
        "How many servers cluster.servers must have before they form a new cluster.",
        at_least(1), example("3");
    CLUSTER_ID: Number = "cluster.id", Derived("1, unless cluster.servers or cluster.stateful_set is set"),
        "This replica's ID, which must be unique in the cluster.",
        at_least(1), example("1");
    CLUSTER_LISTEN_ADDR: ListenAddr = "cluster.listen_addr",
        Derived("this replica's address in cluster.peers, or the wildcard address with cluster.servers"),
        "The address on which this replica listens for other replicas.",
        example("192.0.2.1:7946");
    CLUSTER_ADVERTISE_ADDR: Text = "cluster.advertise_addr",
        Derived("this replica's address in cluster.servers or cluster.peers, otherwise cluster.listen_addr"),
        "The HOST:PORT at which other replicas reach this one.",
        example("192.0.2.1:7946");
    CLUSTER_PEERS: Structure = "cluster.peers", Unset,
        "The initial members of the cluster. Use the same list on each of them. A replica that joins later with \
         \"cluster add\" is not listed.",
        example("- { id: 1, address: \"192.0.2.1:7946\" }\n\
                 - { id: 2, address: \"192.0.2.2:7946\" }\n\
                 - { id: 3, address: \"192.0.2.3:7946\" }");
    CLUSTER_INITIAL_STATE: Text = "cluster.initial_state", Value("new"),
        "How the replica starts if data_dir is empty. With \"new\", it creates a cluster. With \"existing\", it \
         assumes that its data was lost, and exits with recovery instructions. Set \"existing\" after the first \
         start, as \"setup\" does. With cluster.servers, \"existing\" only prevents a new cluster.";
    CLUSTER_STATEFUL_SET_POD_NAME: Text = "cluster.stateful_set.pod_name", Unset,
        "The name of this pod, which ends in its ordinal. Enables automatic membership for the pods of a \
         StatefulSet, in place of id, peers, advertise_addr and initial_state.",
        example("quorumscale-0");
    CLUSTER_STATEFUL_SET_PEER_ADDRESS: Text = "cluster.stateful_set.peer_address", Unset,
        "The HOST:PORT at which the pods reach each other, with a placeholder for the ordinal.",
        example("quorumscale-{ordinal}.quorumscale-peers:7946");
    CLUSTER_STATEFUL_SET_REPLICAS_PATH: Path = "cluster.stateful_set.replicas_path", Unset,
        "The file with the number of replicas, from 1 to 9. Changes take effect without a restart.",
        example("replicas");
    CLUSTER_STATEFUL_SET_BOOTSTRAP_UNTIL: Text = "cluster.stateful_set.bootstrap_until", Unset,
        "The time, such as 2030-01-02T03:04:05Z, until which pod 0 creates a new cluster if all pods are empty. \
         Afterward, it waits for a backup or for \"cluster bootstrap\".",
        example("2030-01-02T03:04:05Z");
    CLUSTER_SECRET_PATH: Path = "cluster.secret_path", Derived("data_dir/secret"),
        "The file with the shared secret that replicas use to authenticate each other. Create it with \"quorumscale \
         generate secret\".",
        example("secret");
    CLUSTER_PREVIOUS_SECRET_PATH: Path = "cluster.previous_secret_path", Unset,
        "The file with the previous secret, which is also accepted during a rotation.",
        example("secret.previous");
    CLUSTER_CLIENT_ADDRESSES: List = "cluster.client_addresses",
        Derived("the IP address in server_url or listen_addr, or this server's entry in cluster.servers"),
        "The IP addresses at which clients reach this replica.",
        example("192.0.2.1");
    CLUSTER_WITNESS: Boolean = "cluster.witness", Value("false"),
        "Makes this replica a witness, which stores the data and votes, but serves no clients and doesn't keep the \
         leadership. It has no client port, relay, virtual IP or Funnel ingress.";
    CLUSTER_VIRTUAL_IP_INTERFACE: Text = "cluster.virtual_ip_interface",
        Derived("the interface on the virtual IP's subnet"),
        "The network interface for the virtual IP.",
        check(is_interface, "must be the name of a network interface, such as eth0"), example("eth0");
    CLUSTER_HEARTBEAT_INTERVAL: Duration = "cluster.heartbeat_interval", Derived("200ms"),
        "How often the leader sends heartbeats. The default election timeouts scale with it.",
        example("200ms");
    CLUSTER_ELECTION_TIMEOUT_MIN: Duration = "cluster.election_timeout_min",
        Derived("300ms plus two measured round trips"),
        "The lower bound of the random delay before a follower starts an election. Setting either bound disables the \
         automatic adjustment for network latency.",
        example("300ms");
    CLUSTER_ELECTION_TIMEOUT_MAX: Duration = "cluster.election_timeout_max",
        Derived("450ms plus two measured round trips"),
        "The upper bound of the random election delay. A follower also waits this long for the leader's lease to \
         expire before the delay starts.",
        example("450ms");
    CLUSTER_BACKUP_KEY_PATH: Path = "cluster.backup.key_path", Unset,
        "A file that contains the backup encryption key, as an alternative to cluster.backup.key.",
        example("backup.key");
    CLUSTER_SNAPSHOT_EVERY: Number = "cluster.snapshot_every", Value("50000"),
        "The number of log entries between Raft snapshots.",
        at_least(1);
    CLUSTER_KEEP_LOG: Number = "cluster.keep_log", Value("10000"),
        "The number of log entries to retain before a snapshot, so that a lagging replica can catch up from the log.",
        at_least(1);
    CLUSTER_SCRUB_INTERVAL: Duration = "cluster.scrub_interval", Value("10m"),
        "How often the records on disk are compared with those in memory to detect silent corruption. 0 disables the \
         check.";
    CLUSTER_DISK_RESERVE: Text = "cluster.disk_reserve", Value("64MiB"),
        "The minimum free space on the disk of data_dir. Below it, the replica transfers leadership, or else \
         accepts only essential writes, such as revocations. 0 disables the check.";
    CLUSTER_SLOW_SYNC: Duration = "cluster.slow_sync", Value("500ms"),
        "The disk sync time above which a leader transfers leadership to another replica. 0 disables the check.";

    DERP_SERVER_ENABLED: Boolean = "derp.server.enabled",
        Derived("true unless derp.urls, derp.paths or derp.map is set"),
        "Runs a relay (DERP server) in this replica. Clients need at least one relay.",
        in_headscale();
    DERP_SERVER_LISTEN_ADDR: ListenAddr = "derp.server.listen_addr",
        Derived("empty if server_url uses HTTPS, otherwise port 8443"),
        "The address of a dedicated TLS listener for the relay, whose certificate clients pin. If empty, the relay \
         is served on the main listener.",
        example("127.0.0.1:8443");
    DERP_SERVER_HOSTNAME: Text = "derp.server.hostname",
        Derived("the relay's IP address if it has a dedicated listener, otherwise the host of server_url"),
        "The host name or IP address that clients use to reach the relay.",
        example("127.0.0.1");
    DERP_SERVER_IPV4: Text = "derp.server.ipv4",
        Derived("derp.server.hostname if it is an IPv4 address, or the one in cluster.client_addresses"),
        "The relay's IPv4 address, which lets clients skip a DNS lookup.",
        example("127.0.0.1"), in_headscale();
    DERP_SERVER_IPV6: Text = "derp.server.ipv6",
        Derived("derp.server.hostname if it is an IPv6 address, or the one in cluster.client_addresses"),
        "The relay's IPv6 address, which lets clients skip a DNS lookup.",
        example("2001:db8::1"), in_headscale();
    DERP_SERVER_STUN_LISTEN_ADDR: ListenAddr = "derp.server.stun_listen_addr",
        Derived("port 3478 on the relay's address"),
        "The UDP address for STUN, which clients use to discover their public address. An empty value disables STUN.",
        example("127.0.0.1:3478"), in_headscale();
    DERP_SERVER_ADVERTISE_PORT: Number = "derp.server.advertise_port",
        Derived("the port of derp.server.listen_addr, otherwise the port of server_url"),
        "The relay port that clients dial, if port forwarding or a load balancer changes it.",
        range(1, 65_535), remedy(PORT), example("443");
    DERP_SERVER_ADVERTISE_STUN_PORT: Number = "derp.server.advertise_stun_port",
        Derived("the port of derp.server.stun_listen_addr"),
        "The STUN port that clients use, if port forwarding or a load balancer changes it.",
        range(1, 65_535), remedy(PORT), example("3478");
    DERP_SERVER_REGION_ID: Number = "derp.server.region_id", Derived("900 plus cluster.id"),
        "The ID of the relay's region, which should be unique for each replica.",
        example("901"), in_headscale();
    DERP_SERVER_REGION_CODE: Text = "derp.server.region_code", Derived("\"replica-\" followed by cluster.id"),
        "The short region code that clients display.",
        example("replica-1"), in_headscale();
    DERP_SERVER_REGION_NAME: Text = "derp.server.region_name", Derived("\"Replica\" followed by cluster.id"),
        "The full region name that clients display.",
        example("Replica 1"), in_headscale();
    DERP_SERVER_VERIFY_CLIENTS: Boolean = "derp.server.verify_clients", Value("true"),
        "Restricts the relay to nodes in this tailnet.",
        in_headscale();
    DERP_SERVER_PRIVATE_KEY_PATH: Path = "derp.server.private_key_path", Derived("data_dir/derp_server_private.key"),
        "The file with the relay's private key. It is created if it is missing.",
        example("derp_server_private.key"), in_headscale();
    DERP_SERVER_AUTOMATICALLY_ADD_EMBEDDED_DERP_REGION: Boolean = "derp.server.automatically_add_embedded_derp_region",
        Value("true"),
        "Adds this relay to the map that clients receive. If false, define the relay's region in derp.paths or \
         derp.map.",
        in_headscale();
    DERP_PATHS: List = "derp.paths", Unset,
        "Files with additional relay maps, in YAML or HuJSON.",
        items_with_spaces(), in_headscale();

    DNS_EXTRA_RECORDS_PATH: Path = "dns.extra_records_path", Unset,
        "A JSON or YAML file of DNS records, as an alternative to dns.extra_records. It is reloaded when it changes.",
        example("extra-records.json"), in_headscale();
    DNS_AUTHORITATIVE_LISTEN_ADDR: List = "dns.authoritative.listen_addr", Unset,
        "The IP:PORT on which this replica serves the base domain as an authoritative name server over UDP and TCP, or \
         a list of them.",
        example("198.51.100.1:53");
    DNS_AUTHORITATIVE_RESOLVERS: List = "dns.authoritative.resolvers", Derived("the system's resolvers"),
        "The resolvers used to check the delegation of the base domain.",
        example("192.0.2.53");
    DNS_CHALLENGE_COMMAND: Path = "dns.challenge_command", Unset,
        "A program that publishes TXT records for ACME challenges, if the base domain is hosted elsewhere. It \
         receives the record name and all values as arguments.",
        example("/etc/quorumscale/set-txt");

    POLICY_MODE: Text = "policy.mode", Derived("file if policy.path is set, otherwise database"),
        "The source of the policy: \"database\" to manage it with \"policy set\", or \"file\" to read it from \
         policy.path.",
        example("database"), in_headscale();
    POLICY_PATH: Path = "policy.path", Unset,
        "The policy file. It is reloaded when it changes.",
        example("policy.hujson"), in_headscale();

    LOG_LEVEL: Text = "log.level", Value("info"),
        "The log level: trace, debug, info, warn, error or disabled.",
        in_headscale();
    LOG_FORMAT: Text = "log.format", Value("text"),
        "The log format: text or json.",
        in_headscale();

    OIDC_ONLY_START_IF_OIDC_IS_AVAILABLE: Boolean = "oidc.only_start_if_oidc_is_available", Value("false"),
        "Prevents startup while the identity provider is unreachable.",
        in_headscale();
    OIDC_CLIENT_SECRET_PATH: Path = "oidc.client_secret_path", Unset,
        "A file that contains the client secret. The path can refer to environment variables as ${NAME}.",
        example("${CREDENTIALS_DIRECTORY}/oidc_client_secret"), in_headscale();

    TUNING_REGISTER_CACHE_EXPIRATION: Duration = "tuning.register_cache_expiration", Value("15m"),
        "How long the login link from \"tailscale up\" stays valid. The maximum is 1h.",
        in_headscale();

    CLI_ADDRESS: Text = "cli.address", Derived("the local admin socket"),
        "The URL of a server, or a comma-separated list of URLs to try in order.",
        example("https://headscale.example.com"), in_headscale();
    CLI_API_KEY: Secret = "cli.api_key", Unset,
        "The API key for cli.address, from \"quorumscale apikeys create\".",
        optional_file(), example("hskey-api-..."), in_headscale();
    CLI_TIMEOUT: Duration = "cli.timeout", Value("5s"),
        "How long to wait for each server to respond.",
        in_headscale();
    CLI_INSECURE: Boolean = "cli.insecure", Value("false"),
        "Skips TLS certificate verification.",
        in_headscale();
    CLI_JSON_AS_OF: Text = "cli.json_as_of", Value("0.30"),
        "The Headscale version whose \"-o json\" format to use: 0.29 or 0.30. The 0.29 format has snake_case field \
         names, and numeric IDs and timestamps.";
}

fn is_interface(name: &str) -> bool {
    name.len() <= MAX_INTERFACE_NAME && !name.contains(|c: char| c.is_whitespace() || c == '/' || c == ':')
}
