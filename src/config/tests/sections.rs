//! Tests for the parsing and validation of each section.

use super::*;
use crate::{LogLevel, PolicySource, RelayListener, Tls, TlsFiles};
use quorumscale_cluster_types::InitialState;
use quorumscale_state::Allocation;
use std::time::Duration;

#[test]
fn reports_all_problems_together() {
    let error = refused("server_url: example.com\nlisten_addr: nowhere\nnode: {expiry: soon}\n");
    assert!(error.contains(": 3 problems:"), "{error}");
    for line in [
        "\n  - listen_addr \"nowhere\": must be IP:PORT, such as 0.0.0.0:8080 or [::]:8080",
        "\n  - server_url \"example.com\": must start with http:// or https://",
        "\n  - node.expiry \"soon\": not a valid duration string: \"soon\": use a value such as 90d, or 0 to disable \
         expiry",
    ] {
        assert!(error.contains(line), "{error}");
    }
}

#[test]
fn errors_include_key_value_and_fix() {
    let cases = [
        ("listen_addr: 0.0.0.0:8080", "server_url: must be set"),
        ("listen_addr: 127.0.0.1:0", "server_url: must be set"),
        ("trusted_proxies: [10.0.0.0/8, ten]", "trusted_proxies \"ten\": entry 1 must be a network"),
        ("trusted_proxies: [0.0.0.0/0]", "trusted_proxies \"0.0.0.0/0\": entry 0 would trust every address"),
        ("tls_cert_path: a.pem", "tls_key_path: must be set together"),
        ("tls_key_path: a.pem", "tls_cert_path: must be set together"),
        ("unix_socket_permission: rwx", "unix_socket_permission \"rwx\": must be a quoted octal mode"),
        ("prefixes: {v4: '', v6: ''}", "no IPv4 or IPv6 prefix configured, minimum one prefix is required"),
        ("prefixes: {v4: ten}", "prefixes.v4 \"ten\": must be an IPv4 network"),
        ("prefixes: {allocation: best}", "invalid prefix allocation strategy, allowed options: sequential, random"),
        ("node: {ephemeral: {inactivity_timeout: 65s}}", "must be more than 1m5s"),
        ("node: {ephemeral: {inactivity_timeout: 120}}", "has no unit: use a value such as \"120s\""),
        ("node: {routes: {ha: {probe_interval: 1s}}}", "probe_interval \"1s\": must be at least 2s, or 0 to disable"),
        (
            "node: {routes: {ha: {probe_timeout: 10s}}}",
            "must be at least 1s, and less than node.routes.ha.probe_interval",
        ),
        ("offline_grace: 10m", "offline_grace \"10m0s\": must be from 1s to 2m0s"),
        ("policy: {mode: cloud}", "policy.mode \"cloud\": must be database or file"),
        ("outbound: {allowed_networks: [localhost]}", "outbound.allowed_networks \"localhost\": must be a network"),
        ("logtail: {enabled: perhaps}", "logtail.enabled \"perhaps\": must be true or false"),
        ("cli: {timeout: 0}", "cli.timeout \"0\": must be greater than zero"),
        ("listen_addr: [a, b]", "listen_addr \"a b\": must be a single value"),
        ("trusted_proxies: {a: b}", "trusted_proxies \"a: b\": must be a list"),
        ("dns: {base_domain: ''}", "dns.base_domain: must be set when dns.magic_dns is true"),
        ("dns: {base_domain: a b}", "dns.base_domain \"a b\": must be a domain name"),
        ("dns: {extra_records: [], extra_records_path: a}", "must not be set together with dns.extra_records"),
        ("dns: {nameservers: {split: [a]}}", "must be a map from domains"),
        (
            "dns: {authoritative: {listen_addr: ':53'}}",
            "public CAs do not issue certificates for names under \"internal\"",
        ),
        ("dns: {challenge_command: a}", "or remove dns.challenge_command"),
        (
            "dns: {base_domain: net.example.com, challenge_command: a, authoritative: {listen_addr: ':53', name_servers: [a.b]}}",
            "cannot be combined with dns.authoritative.listen_addr",
        ),
        (
            "dns: {base_domain: net, authoritative: {listen_addr: ':53'}}",
            "requires a subdomain of a domain that you own",
        ),
        (
            "dns: {base_domain: net.example.com, authoritative: {listen_addr: ':53'}}",
            "dns.authoritative.name_servers: must list the replicas' host names, such as [vpn.example.com]",
        ),
        (
            "dns: {base_domain: net.example.com, authoritative: {listen_addr: ':53', name_servers: [ns.net.example.com]}}",
            "dns.authoritative.name_servers \"ns.net.example.com\": must be outside dns.base_domain",
        ),
        (
            "dns: {base_domain: net.example.com, authoritative: {listen_addr: ':53', name_servers: [198.51.100.1]}}",
            "dns.authoritative.name_servers \"198.51.100.1\": must be a domain name",
        ),
        ("derp: {server: {listen_addr: ''}}", "derp.server.listen_addr: must be set, because a relay needs TLS"),
        ("derp: {server: {listen_addr: 127.0.0.1:8080}}", "must differ from listen_addr: choose another port"),
        ("derp: {server: {hostname: 'a:8443'}}", "without a port"),
        ("derp: {server: {ipv4: '::1'}}", "derp.server.ipv4 \"::1\": must be an IPv4 address"),
        ("derp: {server: {automatically_add_embedded_derp_region: false}}", "requires a file in derp.paths"),
        (
            "noise: {private_key_path: k}\nderp: {server: {private_key_path: k}}",
            "must differ from noise.private_key_path",
        ),
        ("cluster: {id: 0}", "cluster.id \"0\": must be a positive integer"),
        ("cluster: {id: one}", "cluster.id \"one\": must be a positive integer"),
        ("cluster: {listen_addr: 0.0.0.0:7946}", "cluster.advertise_addr: must be set to HOST:PORT"),
        ("cluster: {advertise_addr: here}", "cluster.advertise_addr \"here\": must be HOST:PORT"),
        ("cluster: {peers: {1: a}}", "cluster.peers \"a\": the address must be HOST:PORT"),
        ("cluster: {peers: {one: 'a:1'}}", "cluster.peers \"one\": the ID must be a positive integer"),
        ("cluster: {peers: [{id: 1}]}", "each entry must have an id and an address"),
        ("cluster: {peers: ['1=a:1', '1=b:1']}", "IDs and addresses must be unique"),
        ("cluster: {peers: ['1=a:1'], advertise_addr: 'b:1'}", "must match this replica's address in cluster.peers"),
        ("cluster: {client_addresses: [name]}", "cluster.client_addresses \"name\": must be an IP address"),
        (
            "cluster: {backup: {directory: b}}",
            "must be set when cluster.backup.directory is set, unless the file sets cluster.backup.key_path",
        ),
        ("cluster: {backup: {directory: b, key_path: k, interval: 10s}}", "must be at least 1m, such as 24h"),
        (
            "cluster: {backup: {directory: b, key_path: k, keep: 0}}",
            "cluster.backup.keep \"0\": must be a positive integer",
        ),
        ("cluster: {heartbeat_interval: 1ms}", "must be at least 10ms"),
        ("cluster: {election_timeout_min: 150ms}", "must be more than cluster.heartbeat_interval"),
        ("cluster: {election_timeout_max: 100ms}", "must be more than cluster.election_timeout_min"),
    ];
    for (text, expected) in cases {
        let error = refused(text);
        assert!(error.contains(expected), "{text}\ngot: {error}\nexpected: {expected}");
    }
}

#[test]
fn backups_default_to_daily() {
    let backup = |text: &str| loaded(&format!("cluster: {{backup: {{{text}}}}}")).cluster.backup;
    let default = backup("directory: b, key_path: /k").unwrap();
    assert_eq!((default.interval, default.keep), (Duration::from_secs(86_400), 7));
    assert!(default.directory.is_some_and(|path| path.ends_with("b") && path.is_absolute()));
    let own = backup("directory: /b, key_path: /k, interval: 90m, keep: 100").unwrap();
    assert_eq!((own.interval, own.keep), (Duration::from_secs(5400), 100));
    let Config { data_dir, cluster, .. } = loaded("");
    let unconfigured = cluster.backup.unwrap();
    assert_eq!(unconfigured.directory, Some(data_dir.join("backups")));
    assert_eq!(unconfigured.key, quorumscale_cluster_types::backup::KeySource::ClusterSecret(cluster.secret_path));
    assert_eq!(backup("enabled: false"), None);
    let warned = |text: &str| warnings(&format!("cluster: {{backup: {{{text}}}}}")).join("\n");
    assert!(warned("directory: /b, key_path: /no/such/key").contains("does not exist, so backups cannot be saved"));
}

#[test]
fn rejects_server_url_inside_base_domain() {
    let within = |host: &str| format!("server_url: https://{host}\ndns: {{base_domain: ts.example.com}}\n");
    for host in ["ts.example.com", "head.ts.example.com"] {
        assert!(refused(&within(host)).contains("contains the host of server_url"), "{host}");
    }
    for host in ["example.com", "headts.example.com"] {
        loaded(&within(host));
    }
    // Headscale misses this case, so it is only a warning.
    assert!(warnings(&within("head.ts.example.com:443"))[0].contains("contains the host of server_url"));
    assert!(refused(&within("ts.example.com:443")).contains("contains the host of server_url"));
}

#[test]
fn skips_unsupported_extra_records() {
    let text = "dns: {extra_records: [{name: a, type: TXT, value: x}, {name: b, type: A, value: '::1'}]}";
    assert!(warnings(text).iter().any(|warning| warning.contains("ignoring a record")));
    assert_eq!(loaded(text).dns.extra_records.iter().map(|record| &*record.name).collect::<Vec<_>>(), ["b"]);
}

#[test]
fn public_plain_http_needs_the_fallback_port() {
    for host in ["head.example.com", "203.0.113.1:8080"] {
        assert!(warnings(&format!("server_url: http://{host}")).is_empty());
        let warnings = warnings(&format!("server_url: http://{host}\nfallback_listen_addr: ''"));
        assert!(warnings[0].contains("Remove the key, or use https://"), "{warnings:?}");
    }
    assert!(warnings("server_url: http://192.168.1.2:8080\nfallback_listen_addr: ''").is_empty());
}

#[test]
fn paths_are_relative_to_the_file() {
    let text = "data_dir: d\nunix_socket: ./s/x.sock\nnoise: {private_key_path: n}\ntls_cert_path: c\ntls_key_path: k\n\
                policy: {path: p}\ndns: {extra_records_path: ../e}\nderp: {paths: [m]}\ncluster: {secret_path: z}\n";
    let file = file(text);
    let config = load(Some(&file.path), &empty_environment()).unwrap().config;
    let dir = file.dir.path();
    assert_eq!(config.data_dir, dir.join("d"));
    assert_eq!(config.unix_socket, dir.join("s/x.sock"));
    assert_eq!(config.noise_private_key_path.unwrap(), dir.join("n"));
    assert_eq!(config.tls, Some(Tls::Files(TlsFiles { cert: dir.join("c"), key: dir.join("k") })));
    assert_eq!(config.policy, PolicySource::File(Some(dir.join("p"))));
    assert_eq!(config.dns.extra_records_path.unwrap(), dir.parent().unwrap().join("e"));
    assert_eq!(config.derp.paths, [dir.join("m")]);
    assert_eq!(config.cluster.secret_path, dir.join("z"));
}

#[test]
fn policy_defaults_to_database() {
    assert_eq!(loaded("").policy, PolicySource::Database);
    assert!(matches!(loaded("policy: {path: p}").policy, PolicySource::File(Some(_))));
    assert_eq!(loaded("policy: {mode: database, path: p}").policy, PolicySource::Database);
    assert_eq!(loaded("policy: {mode: file}").policy, PolicySource::File(None));
}

#[test]
fn socket_mode_may_be_unquoted() {
    for text in ["\"0700\"", "0700", "700", "\"0o700\"", "0o700"] {
        assert_eq!(loaded(&format!("unix_socket_permission: {text}")).unix_socket_permission, 0o700, "{text}");
    }
}

#[test]
fn accepts_headscale_log_levels() {
    assert_eq!(loaded("log: {level: trace, format: json}").log.level, LogLevel::Trace);
    assert_eq!(loaded("log: {level: disabled}").log.level, LogLevel::Off);
    assert_eq!(loaded("log: {level: loud}").log.level, LogLevel::Debug);
    assert_eq!(warnings("log: {level: loud}").len(), 1);
}

#[test]
fn accepts_single_or_unusual_prefix() {
    let config = loaded("prefixes: {v4: 100.64.1.7/16, allocation: random}");
    assert_eq!(config.prefixes.v4.unwrap().to_string(), "100.64.0.0/16");
    assert_eq!((config.prefixes.v6, config.prefixes.allocation), (None, Allocation::Random));
    assert!(warnings("prefixes: {v4: 10.0.0.0/8}")[0].contains("not within 100.64.0.0/10"));
}

#[test]
fn skips_invalid_name_servers() {
    let text = "dns: {nameservers: {global: [1.1.1.1, one, 'https://dns.nextdns.io/abc123'], split: {a.example.: [x, 10.0.0.1]}}}";
    let dns = loaded(text).dns;
    assert_eq!(dns.nameservers, ["1.1.1.1", "https://dns.nextdns.io/abc123"]);
    assert_eq!(dns.split, [("a.example".to_string(), vec!["10.0.0.1".to_string()])]);
    assert_eq!(warnings(text).len(), 2);
}

/// The file still loads, because clients can use the other servers.
#[test]
fn warns_about_unsupported_doh_servers() {
    let text = "dns: {nameservers: {global: [9.9.9.9, 'https://doh.example.com/dns-query', 'https://dns.google/dns-query'], \
                split: {corp.example: ['https://dns.nextdns.io/office']}}}";
    assert_eq!(loaded(text).dns.nameservers.len(), 3);
    let warnings = warnings(text);
    assert_eq!(warnings.len(), 2, "{warnings:?}");
    assert!(warnings[0].starts_with("dns.nameservers.global \"https://doh.example.com/dns-query\": "), "{warnings:?}");
    assert!(warnings[0].contains("https://dns.quad9.net/dns-query"), "{warnings:?}");
    assert!(warnings[1].contains("hexadecimal"), "{warnings:?}");
}

/// An invalid domain makes Linux clients panic on every start.
#[test]
fn skips_invalid_search_and_split_domains() {
    let text = "dns: {search_domains: [corp..example, Corp.example., 'a b', .lab.example, '*.web.example'], \
                nameservers: {split: {b..example: [10.0.0.1], .c.example: [10.0.0.2], _tcp.d.example: [10.0.0.3]}}}";
    let dns = loaded(text).dns;
    assert_eq!(dns.search_domains, ["corp.example", "lab.example"]);
    let split: Vec<&str> = dns.split.iter().map(|(domain, _)| &**domain).collect();
    assert_eq!(split, ["c.example", "_tcp.d.example"]);
    let warnings = warnings(text);
    assert_eq!(warnings.len(), 4, "{warnings:?}");
    assert!(warnings.iter().any(|it| it.contains("use web.example")), "{warnings:?}");
    assert!(warnings[0].starts_with("dns.search_domains \"corp..example\" is not a domain"), "{warnings:?}");
}

#[test]
fn extra_records_are_read() {
    let dns =
        loaded("dns: {extra_records: [{name: A.Example, type: aaaa, value: '::1'}, {Name: b, Value: 10.0.0.1}]}").dns;
    let read: Vec<_> = dns.extra_records.iter().map(|r| (r.name.as_str(), r.kind.as_str(), r.value.as_str())).collect();
    assert_eq!(read, [("a.example", "AAAA", "::1"), ("b", "", "10.0.0.1")]);
}

#[test]
fn relay_listener_depends_on_tls() {
    let listener = |text: &str| loaded(text).derp.server.map(|relay| (relay.listener, relay.host_name));
    let own = |addr: &str| RelayListener::Own(addr.parse().unwrap());
    let main = |host: &str| Some((RelayListener::Main, host.to_string()));
    assert_eq!(listener(""), Some((own("127.0.0.1:8443"), "127.0.0.1".into())));
    assert_eq!(listener("server_url: https://a.example"), main("a.example"));
    assert_eq!(listener("server_url: https://a.example\ntls_cert_path: c\ntls_key_path: k"), main("a.example"));
    let text = "server_url: https://a.example\nderp: {server: {listen_addr: 0.0.0.0:8443, ipv4: 192.0.2.1}}";
    assert_eq!(listener(text), Some((own("0.0.0.0:8443"), "192.0.2.1".into())));
}

#[test]
fn relay_is_on_unless_others_are_set() {
    assert!(loaded("derp: {urls: [https://a.example/derpmap]}").derp.server.is_none());
    assert!(loaded("derp: {urls: [https://a.example/derpmap], server: {enabled: true}}").derp.server.is_some());
    assert!(warnings("derp: {server: {enabled: false}}")[0].contains("clients cannot connect without a relay"));
    assert!(warnings("derp: {urls: [a.example]}")[0].contains("is not a URL"));
}

#[test]
fn relay_uses_replica_client_addresses() {
    let several = |server_url: &str, more: &str| {
        format!(
            "server_url: {server_url}\nlisten_addr: 0.0.0.0:8080\ntrusted_proxies: [10.0.0.1/32]\n\
             cluster: {{peers: ['1=a:1', '2=b:1', '3=c:1']{more}}}\n"
        )
    };
    let relay = |text: &str| {
        let relay = loaded(text).derp.server.expect("a relay");
        (relay.host_name, relay.ipv4.map(|ip| ip.to_string()), relay.ipv6.map(|ip| ip.to_string()))
    };
    let ip = |text: &str| Some(text.to_owned());
    let addresses = ", client_addresses: [192.0.2.1, '2001:db8::1']";
    let named = several("https://a.example", addresses);
    assert_eq!(relay(&named), ("a.example".into(), ip("192.0.2.1"), ip("2001:db8::1")));
    assert_eq!(warnings(&named), Vec::<String>::new());
    let own = several("http://localhost:8080", addresses);
    assert_eq!(relay(&own), ("192.0.2.1".into(), ip("192.0.2.1"), ip("2001:db8::1")));

    let warned = |text: &str, of: &str| assert!(warnings(text).iter().any(|w| w.contains(of)), "{:?}", warnings(text));
    warned(&several("http://localhost:8080", ""), "Set derp.server.ipv4 to this replica's own address");
    // Behind a proxy, clients can't address individual replicas.
    warned(&several("https://a.example", ", client_addresses: []"), "clients may reach the wrong relay");
    let copied = format!("{named}derp: {{server: {{ipv4: 198.51.100.1}}}}");
    warned(&copied, "derp.server.ipv4 198.51.100.1 is not in cluster.client_addresses");
}

#[test]
fn warns_about_missing_trusted_proxies() {
    let proxied = "server_url: https://a.example\nlisten_addr: 127.0.0.1:8080\n";
    let warned = |text: &str| warnings(text).iter().any(|warning| warning.starts_with("trusted_proxies is empty"));
    assert!(warned(proxied), "{:?}", warnings(proxied));
    for valid in ["trusted_proxies: [127.0.0.1/32]\n", "tls_cert_path: c\ntls_key_path: k\n"] {
        assert!(!warned(&format!("{proxied}{valid}")), "{valid}");
    }
    assert!(!warned("server_url: http://127.0.0.1:8080\n"));
}

#[test]
fn initial_state_is_new_or_existing() {
    let state = |text: &str| loaded(&format!("data_dir: d\ncluster: {{initial_state: {text}}}")).cluster.initial_state;
    assert_eq!(
        [state(""), state("new"), state("Existing")].map(|state| state == InitialState::New),
        [true, true, false]
    );
    let error = refused("cluster: {initial_state: old}");
    assert!(error.contains("cluster.initial_state \"old\": must be new or existing"), "{error}");
}

#[test]
fn defaults_to_single_replica() {
    let cluster = loaded("data_dir: d").cluster;
    assert_eq!((cluster.id, cluster.listen_addr, cluster.peers.len()), (1, None, 0));
    assert!(cluster.secret_path.ends_with("d/secret"));
    assert_eq!(cluster.heartbeat_interval, Duration::from_millis(200));
    assert_eq!(cluster.election_timeout, Duration::from_millis(300)..Duration::from_millis(450));
}

#[test]
fn late_joiner_need_not_be_in_peers() {
    let text = "cluster: {id: 4, listen_addr: 192.0.2.4:7946, peers: {1: a:1, 2: b:1, 3: c:1}}";
    let cluster = loaded(text).cluster;
    assert_eq!(cluster.advertise_addr, "192.0.2.4:7946");
    assert!(cluster.peers.iter().all(|peer| peer.id != 4));
}

#[test]
fn warns_about_even_peer_count() {
    let warnings = warnings("cluster: {peers: ['1=127.0.0.1:1', '2=127.0.0.1:2']}");
    assert!(warnings[0].contains("has 2 replicas, which tolerate no more failures than 1"), "{warnings:?}");
}

#[test]
fn rejects_overlong_socket_path() {
    assert!(refused(&format!("unix_socket: /{}", "x".repeat(120))).contains("choose a shorter one"));
}

/// Each case lists the expected warning, if any.
#[test]
fn tolerates_values_headscale_accepts() {
    for (text, warning) in [
        ("derp: {update_frequency: 10s}", ""),
        ("derp: {update_frequency: 0, auto_update_enabled: true}", ""),
        ("derp: {server: {ipv4: none, ipv6: '::1'}}", ""),
        ("dns: {override_local_dns: true}", "dns.override_local_dns has no effect: dns.nameservers.global is empty"),
        ("dns: {extra_records: [{name: a}]}", "ignoring a record: \"name: a\" needs both a name and a value"),
        ("log: {format: xml}", "log.format \"xml\" is neither text nor json: using text"),
        ("log: {format: JSON}", ""),
        ("unix_socket_permission: 0o770", ""),
        ("trusted_proxies: [192.0.2.1, '::1']", ""),
        ("tuning: {register_cache_expiration: 90s}", ""),
        ("tuning: {register_cache_expiration: 0}", ""),
        ("tuning: {register_cache_expiration: 24h}", "\"24h0m0s\" exceeds the maximum: using 1h0m0s"),
    ] {
        let warnings = warnings(text);
        match warning {
            "" => assert_eq!(warnings, Vec::<String>::new(), "{text}"),
            warning => assert!(warnings.len() == 1 && warnings[0].contains(warning), "{text}: {warnings:?}"),
        }
    }
    let with_frequency =
        |text: &str| loaded(&format!("derp: {{auto_update_enabled: true, update_frequency: {text}}}")).derp;
    assert_eq!(with_frequency("10s").update_every, Some(Duration::from_secs(10)));
    assert_eq!(with_frequency("1ms").update_every, Some(Duration::from_secs(1)));
    assert_eq!(with_frequency("0").update_every, None);
    assert_eq!(loaded("trusted_proxies: [192.0.2.1]").trusted_proxies, ["192.0.2.1/32".parse().unwrap()]);
    let lifetime = |text: &str| loaded(&format!("tuning: {{register_cache_expiration: {text}}}")).limits.login_lifetime;
    assert_eq!(["90s", "0", "24h"].map(|text| lifetime(text).as_secs()), [90, 900, 3600]);
}

#[test]
fn accepts_headscale_0_30_key_names() {
    let text = "server_url: https://a.example\ntls: {cert_path: c, key_path: k, acme: {email: a@a.example}}\n";
    let (old, new) = (file("tls_cert_path: c\ntls_key_path: k\n"), file(text));
    let tls = |file: &File| load(Some(&file.path), &empty_environment()).unwrap().config.tls;
    let named =
        |file: &File| Some(Tls::Files(TlsFiles { cert: file.dir.path().join("c"), key: file.dir.path().join("k") }));
    assert_eq!((tls(&old), tls(&new)), (named(&old), named(&new)));
    let acme = loaded("server_url: https://a.example\ntls: {acme: {hostname: a.example, http_listen: ':http'}}\n").tls;
    assert!(matches!(acme, Some(Tls::Acme(acme)) if acme.host_name == "a.example"));
    let refused = refused("tls: {acme: {challenge_type: DNS-02}}");
    assert!(refused.contains("tls_letsencrypt_challenge_type (from tls.acme.challenge_type) \"DNS-02\""), "{refused}");
    let twice = "server_url: https://a.example\ntls_cert_path: c\ntls_key_path: k\ntls: {cert_path: d}\n";
    assert!(warnings(twice)[0].starts_with("tls.cert_path has no effect: tls_cert_path is also set"));
    let environment =
        with_env([("HEADSCALE_TLS_ACME_HOSTNAME", "a.example"), ("QUORUMSCALE_TLS_ACME_EMAIL", "a@a.example")]);
    let config = loaded_with("server_url: https://a.example", &environment);
    assert!(matches!(config.tls, Some(Tls::Acme(acme)) if acme.email.as_deref() == Some("a@a.example")));
}

#[test]
fn reads_files_saved_on_windows() {
    let config = loaded("\u{feff}server_url: http://192.168.1.2:8080\r\nlog:\r\n  level: debug\r\n");
    assert_eq!((config.server_url.as_str(), config.log.level), ("http://192.168.1.2:8080", LogLevel::Debug));
}

#[test]
fn dead_replica_removal_is_opt_in() {
    let autopilot = loaded("data_dir: d").cluster.autopilot;
    assert!(!autopilot.cleanup_dead_servers);
    let text =
        "cluster: {autopilot: {cleanup_dead_servers: true, dead_server_last_contact_threshold: 48h, min_quorum: 5}}";
    let autopilot = loaded(text).cluster.autopilot;
    assert!(autopilot.cleanup_dead_servers && autopilot.min_quorum == 5);
    assert_eq!(autopilot.dead_server_last_contact_threshold, Duration::from_secs(48 * 3600));
    assert!(refused("cluster: {autopilot: {dead_server_last_contact_threshold: 10s}}").contains("at least 1m"));
    assert!(refused("cluster: {autopilot: {min_quorum: 1}}").contains("at least 3"));
}

#[test]
fn limits_can_be_raised_within_bounds() {
    let config = loaded("limits: {pending_logins: 100000, pending_logins_per_address: 1000, relay_handshakes: 4096}");
    let limits = config.limits;
    assert_eq!(
        (limits.pending_logins, limits.pending_logins_per_address, limits.relay_handshakes),
        (100_000, 1000, 4096)
    );
    for (key, value, wanted) in [
        ("pending_logins", 100_001, "from 1 to 100000"),
        ("pending_logins_per_address", 0, "from 1 to 1000"),
        ("peer_handshakes", 1, "from 16 to 100000"),
        ("lookups_per_minute", 0, "from 1 to 60000"),
    ] {
        let text = refused(&format!("limits: {{{key}: {value}}}"));
        assert!(text.contains(&format!("limits.{key}")) && text.contains(wanted), "{text}");
    }
}

#[test]
fn authoritative_name_server_defaults() {
    let of = |more: &str| {
        let text = format!(
            "server_url: https://VPN.example.com\ndns: {{base_domain: net.example.com, authoritative: {{listen_addr: ':53'{more}}}}}\n"
        );
        loaded(&text).dns.authoritative.expect("a name server")
    };
    let default = of("");
    assert_eq!(default.listen_addr.to_string(), "[::]:53");
    assert_eq!(default.zone.name_servers, ["vpn.example.com"]);
    assert_eq!(default.zone.certificate_authorities, ["letsencrypt.org"]);
    let other = of(", name_servers: [ns1.example.com., NS2.example.com], certificate_authorities: []");
    assert_eq!(other.zone.name_servers, ["ns1.example.com", "ns2.example.com"]);
    assert!(other.zone.certificate_authorities.is_empty());
    assert!(loaded("").dns.authoritative.is_none());
}

#[test]
fn exit_node_resolvers_must_be_configured() {
    let text = "dns: {nameservers: {split: {corp.example: [10.0.0.53]}, use_with_exit_node: [10.0.0.53, 10.0.0.54]}}";
    assert_eq!(loaded(text).dns.settings().used_with_exit_node, ["10.0.0.53"]);
    let warnings = warnings(text);
    assert!(warnings.iter().any(|warning| warning.contains("\"10.0.0.54\" has no effect")), "{warnings:?}");
}

#[test]
fn virtual_ip_is_not_the_replicas_own_address() {
    let config = Config::of_text(
        "server_url: http://10.0.0.100:8080\nlisten_addr: 0.0.0.0:8080\n\
         cluster: {virtual_ip: 10.0.0.100, listen_addr: '10.0.0.1:7946'}\n",
    );
    assert_eq!(config.cluster.client_addresses, [std::net::IpAddr::from([10, 0, 0, 1])]);
    assert_eq!(config.derp.server.unwrap().host_name, "10.0.0.1");
}

#[test]
fn advertised_relay_ports_are_validated() {
    let relay = loaded("derp: {server: {advertise_port: 443, advertise_stun_port: 30478}}").derp.server.unwrap();
    assert_eq!([relay.advertise_port, relay.advertise_stun_port].map(|port| port.unwrap().get()), [443, 30478]);
    for port in ["0", "65536", "https"] {
        let error = refused(&format!("derp: {{server: {{advertise_port: {port}}}}}"));
        assert!(error.ends_with(&format!("advertise_port \"{port}\": must be a port between 1 and 65535")), "{error}");
    }
    let without_stun = "derp: {server: {stun_listen_addr: '', advertise_stun_port: 30478}}";
    assert_eq!(loaded(without_stun).derp.server.unwrap().advertise_stun_port, None);
    assert!(warnings(without_stun)[0].starts_with("derp.server.advertise_stun_port has no effect"));
}

#[test]
fn json_version_may_be_unquoted() {
    let is_older = |version: &str| loaded(&format!("cli: {{json_as_of: {version}}}")).cli.older_json;
    assert_eq!(["0.29", "0.30", "'0.30'"].map(is_older), [true, false, false]);
}
