//! Tests for the handling of known and unknown keys.

use super::*;
use crate::keys::{KEYS, Status};

#[test]
fn shipped_config_files_load() {
    for name in ["config-example.yaml", "cluster/node1.yaml", "cluster/node2.yaml", "cluster/node3.yaml"] {
        let loaded = load(Some(&project().join(name)), &empty_environment()).unwrap_or_else(|error| panic!("{error}"));
        let notes: Vec<_> = loaded.notes.iter().filter(|note| matches!(note, Notice::Warning(_))).collect();
        assert!(notes.is_empty(), "{name}: {notes:?}");
    }
}

#[test]
fn example_matches_defaults() {
    let example = load(Some(&project().join("config-example.yaml")), &empty_environment()).unwrap().config;
    let text = "data_dir: quorumscale-data\nmetrics_listen_addr: 127.0.0.1:9090\n";
    let beside = project().join("config-example.yaml");
    let mut default = loaded(text);
    // The two files are in different directories.
    let data = beside.parent().unwrap().join("quorumscale-data");
    default.file = Some(beside);
    default.unix_socket = data.join("quorumscale.sock");
    default.cluster.secret_path = data.join("secret");
    let backup = default.cluster.backup.as_mut().unwrap();
    backup.key = quorumscale_cluster_types::backup::KeySource::ClusterSecret(data.join("secret"));
    backup.directory = Some(data.join("backups"));
    default.derp.server.as_mut().unwrap().private_key_path = data.join("derp_server_private.key");
    default.data_dir = data;
    assert_eq!(example, default);
}

#[test]
fn example_replicas_are_distinct() {
    let replicas: Vec<Config> = (1..=3)
        .map(|n| load(Some(&project().join(format!("cluster/node{n}.yaml"))), &empty_environment()).unwrap().config)
        .collect();
    for (n, config) in (1..).zip(&replicas) {
        let ip = format!("127.0.0.{n}");
        let config = config.source.with_identity(n, &format!("{ip}:7946")).config;
        assert_eq!(config.cluster.servers.as_ref().unwrap().entries.len(), 3);
        assert_eq!(config.cluster.servers, replicas[0].cluster.servers);
        assert_eq!(config.server_url.as_str(), "http://127.0.0.100:8080");
        assert_eq!(config.listen_addr.to_string(), format!("{ip}:8080"));
        assert_eq!(config.cluster.listen_addr.unwrap().to_string(), format!("{ip}:7946"));
        assert_eq!(config.metrics_listen_addr.unwrap().to_string(), format!("{ip}:9090"));
        let relay = config.derp.server.as_ref().unwrap();
        assert_eq!(u64::from(relay.region_id), 900 + n);
        assert_eq!(relay.host_name, ip);
        assert_eq!(relay.stun_listen_addr.unwrap().to_string(), format!("{ip}:3478"));
        let run = project().join(format!("run/node{n}"));
        assert_eq!(config.data_dir, run);
        assert_eq!(config.cluster.secret_path, run.join("secret"));
        assert_eq!(config.unix_socket, run.join("quorumscale.sock"));
    }
}

#[test]
fn accepts_headscale_example_values() {
    let text = include_str!("../../../tests/fixtures/headscale-config.yaml");
    assert_eq!(warnings(text), Vec::<String>::new());
    let config = loaded(text);
    assert_eq!(config.derp.server, None);
    assert_eq!(config.policy, crate::PolicySource::File(None));
}

#[test]
fn ignored_keys_are_grouped_by_reason() {
    let text = "database: {type: postgres, postgres: {host: db, pass: hunter2}}\ntuning: {batch_change_delay: 1s}\n";
    let notes: Vec<String> = notes(text).iter().map(Notice::to_string).collect();
    assert_eq!(notes.len(), 2, "{notes:?}");
    assert!(notes.iter().any(|note| note.contains("database.type, database.postgres.host, database.postgres.pass")));
    assert!(notes.iter().any(|note| note.contains("tuning.batch_change_delay")));
    assert!(!notes.concat().contains("hunter2"));
}

/// Returns a YAML document that sets a single nested key.
fn document(path: &str, value: &str) -> String {
    let parts: Vec<&str> = path.split('.').collect();
    let sections: String = (0..parts.len() - 1).map(|i| format!("{}{}:\n", "  ".repeat(i), parts[i])).collect();
    format!("{sections}{}{}: {value}\n", "  ".repeat(parts.len() - 1), parts[parts.len() - 1])
}

#[test]
fn warns_about_unsupported_features() {
    let mut count = 0;
    for key in KEYS.iter() {
        let Status::Unsupported { defaults, reason } = key.status else { continue };
        count += 1;
        let warnings_of = |value: &str| warnings(&document(key.path, value));
        assert_eq!(warnings_of("something-else"), [format!("{} \"something-else\" has no effect: {reason}", key.path)]);
        for default in defaults {
            assert_eq!(warnings_of(&format!("{default:?}")), Vec::<String>::new());
        }
    }
    assert!(count > 0, "expected at least one unsupported key");
}

#[test]
fn rejects_removed_keys_with_advice() {
    for key in KEYS.iter() {
        let hint = match key.status {
            Status::Renamed(new) => new,
            Status::Removed(advice) => advice,
            _ => continue,
        };
        let error = refused(&document(key.path, "x"));
        assert!(error.contains(key.path) && error.contains(hint), "{error}");
    }
}

#[test]
fn warns_about_disabled_removed_key() {
    let warnings = warnings("randomize_client_port: false\n");
    assert_eq!(warnings, ["randomize_client_port is no longer supported: delete it"]);
}

#[test]
fn warns_if_old_and_new_key_are_set() {
    let warnings = warnings("dns_config: {base_domain: old.example}\ndns: {base_domain: new.example}\n");
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(warnings[0].contains("dns_config.base_domain has no effect: dns.base_domain is also set"), "{warnings:?}");
}

#[test]
fn accepts_legacy_ephemeral_timeout_key() {
    let text = "ephemeral_node_inactivity_timeout: 10m\n";
    assert_eq!(loaded(text).node.ephemeral_inactivity_timeout.as_secs(), 600);
    assert!(warnings(text)[0].contains("was renamed to node.ephemeral.inactivity_timeout"));
    let both = "ephemeral_node_inactivity_timeout: 10m\nnode: {ephemeral: {inactivity_timeout: 5m}}\n";
    assert_eq!(loaded(both).node.ephemeral_inactivity_timeout.as_secs(), 300);
}

#[test]
fn unknown_key_warns_with_suggestion() {
    let cases = [
        ("sever_url: x", "unknown key sever_url has no effect: did you mean server_url?"),
        ("derp: {sever: {enabled: true}}", "unknown key derp.sever has no effect: did you mean derp.server?"),
        ("dns: {magicdns: true}", "unknown key dns.magicdns has no effect: did you mean dns.magic_dns?"),
        ("colour: blue", "unknown key colour has no effect"),
    ];
    for (text, warning) in cases {
        assert_eq!(warnings(text), [warning]);
    }
}

#[test]
fn keys_are_case_insensitive() {
    assert_eq!(loaded("DNS: {Base_Domain: a.example}").dns.base_domain, "a.example");
}

#[test]
fn rejects_scalar_in_place_of_section() {
    assert!(refused("dns: yes please").contains("dns: is a section"));
}

#[test]
fn messages_do_not_quote_secrets() {
    for text in ["oidc:\n  client_secret:hunter2\n", "acme_eab_hmac_key: [hunter2]\n"] {
        assert!(!refused(text).contains("hunter2"), "{text}");
    }
    let warnings = warnings("oidc:\n  client_secret=hunter2: x\n").join("\n");
    assert!(warnings.contains("unknown key oidc.client_secret=") && !warnings.contains("hunter2"), "{warnings}");
}

/// A key that affects the whole cluster belongs in the catalog, where the CLI, the API and the console can change it.
#[test]
fn only_local_keys_are_outside_the_catalog() {
    use crate::settings::Setting;
    /// The prefixes of the file-only keys.
    const LOCAL: [&str; 6] = [
        // Listeners and their certificates.
        "listen_addr fallback_listen_addr metrics_listen_addr unix_socket trusted_ tls_ acme_ console.enabled \
         derp.server. dns.authoritative.listen_addr dns.authoritative.resolvers",
        // Local files and programs, which callers of the API must not choose.
        "data_dir import_on_start initial_api_key noise.private_key_path policy.mode policy.path \
         dns.challenge_command log. cli.",
        // Needed before the replica can read the cluster's settings.
        "cluster.id cluster.listen_addr cluster.advertise_addr cluster.peers cluster.initial_state \
         cluster.servers cluster.bootstrap_expect \
         cluster.stateful_set. cluster.secret_path cluster.previous_secret_path cluster.heartbeat_interval \
         cluster.election_timeout_ oidc.only_start_if_oidc_is_available",
        // The host's network.
        "cluster.client_addresses cluster.witness cluster.virtual_ip_interface funnel.",
        // The host's capacity.
        "limits. cluster.snapshot_every cluster.keep_log cluster.scrub_interval cluster.disk_reserve cluster.slow_sync",
        // Timeouts for the connections and logins that the replica handles.
        "offline_grace tuning.register_cache_expiration",
    ];
    let has_local_prefix = |path: &str| LOCAL.iter().flat_map(|group| group.split(' ')).any(|it| path.starts_with(it));
    // This setting lists the addresses of all replicas.
    let is_local = |path: &str| has_local_prefix(path) && path != "funnel.addresses";
    for key in KEYS.iter().filter(|key| matches!(key.status, Status::Supported | Status::SupportedMap)) {
        let is_setting = Setting::all().any(|setting| setting.key == key.path || setting.replaces == Some(key.path));
        assert_ne!(is_setting, is_local(key.path), "{} must be either in the catalog or local", key.path);
    }
}

#[test]
fn values_that_an_earlier_release_stored_load_but_cannot_be_stored_again() {
    let smtp = "smtp: {host: a.example, from: a@a.example, username: vpn, \
                oauth: {token_url: 'https://a.example', client_id: id, client_secret: s}}";
    let source = loaded(smtp).source;
    for (key, value) in [
        ("derp.map", "regions: {70000: {nodes: [{hostname: a.example}]}}"),
        ("derp.map", "regions: {900: {nodes: [{hostname: 'a.example:443'}]}}"),
        ("smtp.oauth.token_url", "https://a.example:0/token"),
        ("upgrade.release_url", "https://a.example:99999/latest"),
        ("upgrade.release_url", "https://bob:hunter2@a.example/latest"),
        ("upgrade.release_url", "https://a.example/latest?key=hunter2"),
    ] {
        let resolved = source.resolve(&[(key, serde_json::Value::from(value))].into());
        assert!(resolved.problems.is_empty(), "{:?}", resolved.problems);
        let reported = resolved.ignored.join("; ");
        assert!(reported.contains(key) && !reported.contains("hunter2"), "{value}: {reported}");
    }
    assert!(warnings("acme_url: https://a.example:0/dir").iter().any(|text| text.starts_with("acme_url")));
}

#[test]
fn large_region_id_loads_with_a_warning() {
    for (id, count) in [(65_535, 0), (70_000, 1)] {
        let warnings = warnings(&format!("derp: {{server: {{region_id: {id}}}}}"));
        assert_eq!(warnings.iter().filter(|text| text.starts_with("derp.server.region_id")).count(), count, "{id}");
    }
}
