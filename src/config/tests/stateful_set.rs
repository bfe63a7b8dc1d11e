//! Tests of the `cluster.stateful_set` section.

use super::*;

fn pod(changes: &[(&str, &str)]) -> Result<crate::ClusterConfig, String> {
    let required = [
        ("STATEFUL_SET_POD_NAME", "my-qs-2"),
        ("STATEFUL_SET_PEER_ADDRESS", "my-qs-{ordinal}.peers:7000"),
        ("STATEFUL_SET_REPLICAS_PATH", "replicas"),
        ("SECRET_PATH", "secret"),
    ];
    let mut environment = empty_environment();
    for (key, value) in required.iter().chain(changes) {
        environment.env.insert(format!("QUORUMSCALE_CLUSTER_{key}"), (*value).into());
    }
    let file = file("server_url: https://hs.example.com\n");
    load(Some(&file.path), &environment).map(|loaded| loaded.config.cluster).map_err(|error| error.to_string())
}

#[test]
fn pod_name_determines_id_and_addresses() {
    let cluster = pod(&[("STATEFUL_SET_BOOTSTRAP_UNTIL", "1970-01-01T00:00:01Z")]).unwrap();
    assert_eq!((cluster.id, cluster.advertise_addr.as_str()), (3, "my-qs-2.peers:7000"));
    assert_eq!(cluster.listen_addr, Some("0.0.0.0:7000".parse().unwrap()));
    assert_eq!(cluster.stateful_set.unwrap().bootstrap_until, Some(quorumscale_state::Time(1000)));
    assert_eq!(pod(&[("STATEFUL_SET_BOOTSTRAP_UNTIL", "")]).unwrap().stateful_set.unwrap().bootstrap_until, None);
}

#[test]
fn invalid_or_conflicting_keys_are_rejected() {
    for (key, value, expected) in [
        ("STATEFUL_SET_POD_NAME", "qs", "must end in an ordinal from 0 to 8"),
        ("STATEFUL_SET_POD_NAME", "qs-9", "must end in an ordinal from 0 to 8"),
        ("STATEFUL_SET_POD_NAME", "", "must be set for a pod"),
        ("STATEFUL_SET_PEER_ADDRESS", "qs.peers:7946", "contain {ordinal}"),
        ("STATEFUL_SET_PEER_ADDRESS", "qs-{ordinal}", "must be HOST:PORT"),
        ("STATEFUL_SET_BOOTSTRAP_UNTIL", "tomorrow", "must be a time"),
        ("SECRET_PATH", "", "must be set for a pod"),
        ("ID", "3", "must not be set together"),
        ("INITIAL_STATE", "new", "must not be set together"),
        ("AUTOPILOT_CLEANUP_DEAD_SERVERS", "true", "must be false"),
    ] {
        let error = pod(&[(key, value)]).unwrap_err();
        assert!(error.contains(expected), "{key}={value}: {error}");
    }
}
