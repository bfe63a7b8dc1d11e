//! Tests for file lookup and environment overrides.

use super::*;
use crate::{LoadedConfig, PolicySource, RelayListener, load_client};
use std::time::Duration;

#[test]
fn reports_defaults_without_a_file() {
    let loaded = load(None, &empty_environment()).unwrap();
    let config = &loaded.config;
    assert_eq!(config.server_url.as_str(), "http://127.0.0.1:8080");
    assert_eq!(config.listen_addr.to_string(), "127.0.0.1:8080");
    assert!(config.data_dir.ends_with("quorumscale-data") && config.data_dir.is_absolute());
    assert!(config.unix_socket.ends_with("quorumscale-data/quorumscale.sock"));
    assert_eq!(config.prefixes.v4.unwrap().to_string(), "100.64.0.0/10");
    assert_eq!(config.prefixes.v6.unwrap().to_string(), "fd7a:115c:a1e0::/48");
    assert_eq!(config.dns.base_domain, "tailnet.internal");
    assert_eq!(config.derp.server.as_ref().unwrap().listener, RelayListener::Own("127.0.0.1:8443".parse().unwrap()));
    let output: String = loaded.notes.iter().map(|note| format!("{note}\n")).collect();
    for value in ["quorumscale-data", "http://127.0.0.1:8080", "100.64.0.0/10", "tailnet.internal", "8443", "secret"] {
        assert!(output.contains(value), "{value} is not in:\n{output}");
    }
}

#[test]
fn root_defaults_to_headscale_paths() {
    let config = load(None, &Environment { root: true, ..empty_environment() }).unwrap().config;
    assert_eq!(config.data_dir, Path::new("/var/lib/headscale"));
    assert_eq!(config.unix_socket, Path::new("/var/run/headscale/headscale.sock"));
}

#[test]
fn headscale_config_keeps_its_data_dir() {
    let config = loaded("noise: {private_key_path: /var/lib/headscale/noise_private.key}");
    assert_eq!(config.data_dir, Path::new("/var/lib/headscale"));
}

#[test]
fn packaged_service_remaps_headscale_paths() {
    let text = "noise: {private_key_path: /var/lib/headscale/noise_private.key}\n\
                unix_socket: /var/run/headscale/headscale.sock\n\
                derp: {server: {private_key_path: /var/lib/headscale/derp_server_private.key}}\n\
                policy: {path: /etc/headscale/policy.hujson}";
    for (text, has_warning) in [(text, true), ("", false)] {
        let file = file(text);
        for root in [true, false] {
            let environment = Environment { package: Some(file.dir.path().into()), root, ..empty_environment() };
            let LoadedConfig { config, notes } = load(Some(&file.path), &environment).unwrap();
            assert_eq!(config.data_dir, Path::new("/var/lib/quorumscale"));
            assert_eq!(config.unix_socket, Path::new("/run/quorumscale/quorumscale.sock"));
            let client = load_client(Some(&file.path), &environment).unwrap();
            assert_eq!(client.unix_socket, config.unix_socket, "the CLI should use the server's socket");
            let relay = config.derp.server.unwrap().private_key_path;
            assert_eq!(relay, Path::new("/var/lib/quorumscale/derp_server_private.key"));
            if has_warning {
                assert_eq!(config.policy, PolicySource::File(Some("/etc/headscale/policy.hujson".into())));
            }
            let expected = "they are replaced with /var/lib/quorumscale and /run/quorumscale (in \
                        derp.server.private_key_path, noise.private_key_path, unix_socket)";
            let warned = notes.iter().any(|note| matches!(note, Notice::Warning(text) if text.ends_with(expected)));
            assert_eq!(warned, has_warning, "{notes:?}");
        }
    }
}

#[test]
fn config_file_search_order() {
    let (first, second) = (file("cluster: {id: 11}"), file("cluster: {id: 12}"));
    let empty = tempfile::tempdir().unwrap();
    let directories = [empty.path(), first.dir.path(), second.dir.path()].map(PathBuf::from).to_vec();
    let mut environment = Environment { directories, ..empty_environment() };
    assert_eq!(load(None, &environment).unwrap().config.cluster.id, 11);
    environment.env.insert("HEADSCALE_CONFIG".into(), second.path.display().to_string());
    assert_eq!(load(None, &environment).unwrap().config.cluster.id, 12);
    assert_eq!(load(Some(&first.path), &environment).unwrap().config.cluster.id, 11);
    environment.env.insert("QUORUMSCALE_CONFIG".into(), first.path.display().to_string());
    assert_eq!(load(None, &environment).unwrap().config.cluster.id, 11);
}

#[test]
fn rejects_missing_explicit_file() {
    let error = load(Some(Path::new("no/such.yaml")), &empty_environment()).unwrap_err().to_string();
    assert!(error.starts_with("reading no/such.yaml: No such file"), "{error}");
}

#[test]
fn rejects_toml_by_extension() {
    let error = load(Some(Path::new("config.toml")), &empty_environment()).unwrap_err().to_string();
    assert!(error.contains("not TOML"), "{error}");
}

#[test]
fn yaml_error_includes_position() {
    let error = refused("server_url: http://127.0.0.1\n  x: [\n");
    assert!(error.contains("parsing ") && error.contains("line 2"), "{error}");
    assert!(refused("- a list").contains("not a map"));
}

#[test]
fn environment_variable_precedence() {
    let text = "listen_addr: 127.0.0.1:1\nmetrics_listen_addr: 127.0.0.1:2\n";
    let env = [
        ("HEADSCALE_LISTEN_ADDR", "127.0.0.1:3"),
        ("QUORUMSCALE_LISTEN_ADDR", "127.0.0.1:4"),
        ("HEADSCALE_METRICS_LISTEN_ADDR", ""),
    ];
    let config = loaded_with(text, &with_env(env));
    assert_eq!(config.listen_addr.port(), 4);
    assert_eq!(config.metrics_listen_addr.unwrap().port(), 2, "an empty variable should count as unset");
}

#[test]
fn list_variables_accept_json_and_spaces() {
    let setting = crate::settings::Setting::find("dns.nameservers.global").unwrap();
    let with = |text| load(None, &with_env([("HEADSCALE_DNS_NAMESERVERS_GLOBAL", text)]));
    for text in [r#"["[fd00::1]:53","10.0.0.1"]"#, " [ '[fd00::1]:53', 10.0.0.1 ]\n", "[fd00::1]:53  10.0.0.1"] {
        let config = with(text).unwrap().config;
        assert_eq!(config.dns.nameservers, ["[fd00::1]:53", "10.0.0.1"], "{text}");
        assert_eq!(config.source.value(setting).unwrap().0, serde_json::json!(config.dns.nameservers), "{text}");
    }
    assert!(with("[]").unwrap().config.dns.nameservers.is_empty());
    let error = with(r#"["10.0.0.1""#).unwrap_err().to_string();
    assert!(error.contains("HEADSCALE_DNS_NAMESERVERS_GLOBAL") && error.contains("not a valid list"), "{error}");
}

#[test]
fn reads_lists_and_maps_from_environment() {
    let env = with_env([
        ("HEADSCALE_DNS_NAMESERVERS_GLOBAL", "127.0.0.11 1.1.1.1"),
        ("HEADSCALE_DNS_NAMESERVERS_SPLIT", r#"{"corp.example": ["10.0.0.1"]}"#),
        ("HEADSCALE_NODE_EPHEMERAL_INACTIVITY_TIMEOUT", "30m"),
        ("QUORUMSCALE_CLUSTER_ID", "2"),
        ("QUORUMSCALE_CLUSTER_PEERS", "1=10.0.0.1:7946 2=10.0.0.2:7946 3=10.0.0.3:7946"),
    ]);
    let config = load(None, &env).unwrap().config;
    assert_eq!(config.dns.nameservers, ["127.0.0.11", "1.1.1.1"]);
    assert!(config.dns.override_local_dns);
    assert_eq!(config.dns.split, [("corp.example".to_string(), vec!["10.0.0.1".to_string()])]);
    assert_eq!(config.node.ephemeral_inactivity_timeout, Duration::from_secs(1800));
    assert_eq!(config.cluster.peers.len(), 3);
    assert_eq!(config.cluster.advertise_addr, "10.0.0.2:7946");
}

#[test]
fn all_keys_can_be_set_in_environment() {
    const ROLE: (&str, &str) = ("HEADSCALE_RECORDINGS_S3_USE_ROLE", "true");
    let mut ignored = Vec::new();
    for key in crate::keys::KEYS.iter() {
        let variable = format!("HEADSCALE_{}", key.path.to_uppercase().replace('.', "_"));
        // These keys are not part of `Config`, so only an invalid value or a conflict with the role shows their effect.
        let (environment, baseline) = match key.path.starts_with("recordings.s3.") && !key.path.ends_with("use_role") {
            true => (with_env([(&variable, "bogus!"), ROLE]), with_env([ROLE])),
            false if ["node.offline_alerts.nodes", "node.cleanup.owners"].contains(&key.path) => {
                (with_env([(&variable, &"tag:a ".repeat(201))]), with_env([]))
            }
            false if key.path == "dns.certificates.zone" => (with_env([(&variable, "bogus!")]), with_env([])),
            false => (with_env([(&variable, "bogus")]), with_env([])),
        };
        let baseline = load(None, &baseline).unwrap();
        let changed = match load(None, &environment) {
            Err(_) => true,
            // Comparing configurations doesn't cover these keys.
            Ok(loaded) if key.path == "initial_api_key" => *loaded.config.get(crate::key::INITIAL_API_KEY) == *"bogus",
            Ok(loaded) if key.path == "trusted_hosts" => loaded.config.get(crate::key::TRUSTED_HOSTS) == ["bogus"],
            Ok(loaded) if key.path == "acme_profile" => loaded.config.get(crate::key::ACME_PROFILE) == "bogus",
            Ok(loaded) => loaded.config != baseline.config || loaded.notes != baseline.notes,
        };
        ignored.extend((!changed).then_some(variable));
    }
    assert!(ignored.is_empty(), "{ignored:?} changed nothing");
}

#[test]
fn error_names_the_source_variable() {
    let error = load(None, &with_env([("HEADSCALE_LISTEN_ADDR", "bogus")])).unwrap_err().to_string();
    assert!(error.contains("listen_addr (from HEADSCALE_LISTEN_ADDR) \"bogus\": must be IP:PORT"), "{error}");
}

#[test]
fn warns_only_about_misspelled_variables() {
    let env =
        with_env([("HEADSCALE_LISTEN_ADR", "x"), ("HEADSCALE_SERVICE_HOST", "10.0.0.1"), ("HEADSCALE_CONFIG", "")]);
    let notes = load(None, &env).unwrap().notes;
    let warnings: Vec<_> = notes.iter().filter(|note| matches!(note, Notice::Warning(_))).collect();
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(warnings[0].to_string().contains("did you mean HEADSCALE_LISTEN_ADDR?"), "{warnings:?}");
}

#[test]
fn load_client_ignores_server_keys() {
    let text = "oidc: {issuer: https://x}\nlisten_addr: bogus\nunix_socket: here.sock\ncli: {address: a, api_key: k, timeout: 7s, insecure: true}\n";
    let file = file(text);
    let client = load_client(Some(&file.path), &empty_environment()).unwrap();
    assert_eq!(client.unix_socket, file.dir.path().join("here.sock"));
    assert_eq!((client.cli.address.as_str(), client.cli.api_key.as_str()), ("a", "k"));
    assert_eq!((client.cli.timeout, client.cli.insecure), (Duration::from_secs(7), true));
    assert!(!format!("{:?}", client.cli).contains("\"k\""), "the key should be redacted");
}

#[test]
fn summary_describes_membership() {
    let peers = "1=qs-1.qs:7946 2=qs-2.qs:7946 3=qs-3.qs:7946";
    let cases = [
        ("1", "", "", "cluster: one replica, id 1,"),
        ("2", peers, "", "cluster: replica 2 of 3 in cluster.peers,"),
        ("4", peers, "qs-4.qs:7946", "cluster: replica 4, which joins the 3 in cluster.peers,"),
    ];
    for (id, peers, address, expected) in cases {
        let env = with_env([
            ("QUORUMSCALE_CLUSTER_ID", id),
            ("QUORUMSCALE_CLUSTER_PEERS", peers),
            ("QUORUMSCALE_CLUSTER_ADVERTISE_ADDR", address),
        ]);
        let notes = load(None, &env).unwrap().notes;
        assert!(notes.iter().any(|note| note.to_string().starts_with(expected)), "{notes:?}");
    }
}

#[test]
fn container_needs_only_a_server_url() {
    let container = ("QUORUMSCALE_IN_CONTAINER", "true");
    let error = load(None, &with_env([container])).unwrap_err().to_string();
    assert!(error.contains("set QUORUMSCALE_SERVER_URL, or mount a configuration file"), "{error}");

    let env = with_env([container, ("QUORUMSCALE_SERVER_URL", "http://192.168.1.5:8080")]);
    let LoadedConfig { config, notes } = load(None, &env).unwrap();
    assert!(!notes.iter().any(|note| matches!(note, Notice::Warning(_))), "{notes:?}");
    assert_eq!(config.listen_addr.to_string(), "[::]:8080");
    assert_eq!(config.data_dir, Path::new("/var/lib/quorumscale"));
    assert_eq!(load_client(None, &env).unwrap().unix_socket, config.unix_socket);
    let relay = config.derp.server.unwrap();
    assert_eq!(relay.listener, RelayListener::Own("[::]:8443".parse().unwrap()));
    assert_eq!(relay.host_name, "192.168.1.5");
}

#[test]
fn container_defaults_do_not_affect_a_file() {
    let file = file("log: {level: warn}");
    let config = |env: &Environment| load(Some(&file.path), env).unwrap().config;
    assert_eq!(config(&with_env([("QUORUMSCALE_IN_CONTAINER", "true")])), config(&empty_environment()));
}
