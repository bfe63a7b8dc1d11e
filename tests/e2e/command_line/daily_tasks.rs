//! An admin manages nodes by name, in scripts and on a terminal.

use crate::support::{Cluster, Machine, Session, server_key, without_settings};
use serde_json::{Value, json};
use std::process::{Command, Stdio};
use unicode_width::UnicodeWidthStr;

const LONG_NAME: &str = "build-runner-in-the-second-rack-of-the-tokyo-office";
const UNSAFE_TEXT: &str = "\u{1b}[2J東京東京東京東京東京東京東京東京";

#[tokio::test(flavor = "multi_thread")]
async fn admin_works_by_name() {
    let cluster = Cluster::start(3).await;
    cluster.create_user(1, "alice");
    cluster.cli(1, "users create bob --email bob@example.com");
    let key = cluster.cli(1, "preauthkeys create --user alice --reusable --description office");
    let routes = ["192.168.100.0/24", "10.2.0.0/16", "0.0.0.0/0", "::/0"];
    register(&cluster, &key, json!({"Hostname": "router", "OS": "linux", "RoutableIPs": routes})).await;
    register(&cluster, &key, json!({"Hostname": LONG_NAME, "OS": UNSAFE_TEXT})).await;
    register(&cluster, &key, json!({"Hostname": "1", "OS": "windows"})).await;
    let auth_id = register(&cluster, "", json!({"Hostname": "phone", "OS": UNSAFE_TEXT})).await;

    names_match_exactly(&cluster);
    output_fits_terminals(&cluster, &auth_id);
    routes_are_decided(&cluster);
    nodes_are_moved_and_rejected(&cluster);
    lists_are_filtered(&cluster);
    mistakes_get_help(&cluster);
}

/// Registers a client, and returns its auth ID if it has to log in.
async fn register(cluster: &Cluster, key: &str, hostinfo: Value) -> String {
    let machine = Machine::new("");
    let mut body = machine.registration();
    body["Auth"] = json!({ "AuthKey": key });
    body["Hostinfo"] = hostinfo;
    body["Hostinfo"]["IPNVersion"] = "1.102.5-t0123-g4567".into();
    let session = Session::open(cluster.address(1), &server_key(&cluster.url(1)).await, &machine).await;
    let registered = session.expect("a session").register(&body).await.expect("a response");
    assert_eq!(registered.error(), "");
    registered.auth_url().rsplit('/').next().unwrap_or_default().into()
}

/// Returns one field of every item that a command lists.
fn listed(cluster: &Cluster, line: &str, field: &str) -> Vec<Value> {
    let items = cluster.json(3, &line.split(' ').collect::<Vec<_>>());
    items.as_array().expect("a list").iter().map(|item| item[field].clone()).collect()
}

/// Runs a command on a pseudoterminal, and returns both of its output streams.
fn on_terminal(cluster: &Cluster, columns: usize, line: &str) -> String {
    let mut script = Command::new("script");
    without_settings(&mut script);
    script.args(["-qec", &format!("stty cols {columns} && \"$PROGRAM\" -c config.yaml {line}"), "/dev/null"]);
    script.envs([("PROGRAM", crate::support::BINARY), ("SHELL", "/bin/sh"), ("NO_COLOR", "1")]);
    script.env("HEADSCALE_CLI_TIMEOUT", "30s").current_dir(cluster.replica_dir(2)).stdin(Stdio::null());
    let output = script.output().expect("util-linux's script is installed");
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8(output.stdout).expect("UTF-8").replace("\r\n", "\n")
}

fn names_match_exactly(cluster: &Cluster) {
    let router = cluster.json(2, &["nodes", "get", "-i", "1", "--details"]);
    assert_eq!(router["givenName"], "router", "a number is an ID, although another node has it as its name");
    for name in [&json!("Router"), &router["dnsName"], &router["ipAddresses"][0], &router["ipAddresses"][1]] {
        assert_eq!(cluster.json(3, &["nodes", "get", "-i", name.as_str().expect("a name")])["id"], "1");
    }
    cluster.refuses(2, "nodes delete --force -i route", "ID 1: router");
    for name in ["10.2.0.1", "router.example.org"] {
        cluster.refuses(2, &format!("nodes delete --force -i {name}"), "node not found");
    }
    assert_eq!(cluster.nodes(1).len(), 3);
}

fn mistakes_get_help(cluster: &Cluster) {
    for typo in ["rotuer", "oruter", "routre", "ruter"] {
        cluster.refuses(2, &format!("nodes delete --force -i {typo}"), "node not found; did you mean \"router\"?");
    }
    for command in ["users disable -i", "users disable --name", "preauthkeys create -u", "nodes list --stale -u"] {
        cluster.refuses(2, &format!("{command} alcie"), "user not found; did you mean \"alice\"?");
    }
    cluster.set_policy(1, r#"{"tagOwners": {"tag:web": []}}"#);
    for command in ["preauthkeys create --tags tag:web,tag:wbe", "oauth create -s auth_keys -t tag:web -t tag:wbe"] {
        let text = on_terminal(cluster, 80, command);
        assert!(text.contains("Warning: tag:wbe is not defined") && !text.contains("tag:web"), "{text}");
    }
    cluster.ok(1, &["settings", "set", "node.expiry", "90 days"]);
    assert_eq!(cluster.cli(2, "settings get node.expiry"), "90d");
}

fn output_fits_terminals(cluster: &Cluster, auth_id: &str) {
    let cases: [(&str, &[&str]); 12] = [
        ("audit list", &["ACTION", "user.create"]),
        ("users list", &["USERNAME", "bob@example.com"]),
        ("settings list", &["KEY  ", "cluster.autopilot.dead_server_last_contact_threshold"]),
        ("nodes list-routes", &["192.168.100.0/24"]),
        ("cluster members", &["leader"]),
        ("nodes list", &["linux", "1.102.5", "*192.168.100.0/24", "*exit node", "build-runner"]),
        ("nodes get -i router", &["1.102.5-t0123-g4567", "exit node (waiting for approval)", "nodekey:"]),
        ("nodes get -i 2", &[LONG_NAME, "東京"]),
        ("nodes pending", &["phone", "10.2.0.0/16"]),
        ("auth list", &[auth_id, "phone"]),
        ("preauthkeys list", &["office", "USES"]),
        ("cluster activity", &["Write latency"]),
    ];
    for (line, parts) in cases {
        for columns in [80, 120] {
            let text = on_terminal(cluster, columns, line);
            println!("$ {line}\n{text}");
            assert!(parts.iter().all(|part| text.contains(part)) && !text.contains('\u{1b}'), "{parts:?}");
            assert!(text.lines().all(|line| line.width() <= columns), "wider than {columns} columns");
            assert!(columns == 80 || !text.contains("Hidden"), "all columns should fit");
        }
    }
    assert!(cluster.cli(2, "nodes list").starts_with("ID | Hostname"));
    assert_eq!(on_terminal(cluster, 80, "nodes list -o json").trim_end(), cluster.cli(2, "nodes list -o json"));
}

fn routes_are_decided(cluster: &Cluster) {
    let key = cluster.cli(1, "apikeys create --role network-admin");
    let command = format!("--server {} --api-key {key} nodes approve-routes -i router", cluster.url(3));
    for (flags, report) in [
        ("-r 10.2.0.0/16", "Approved:  10.2.0.0/16"),
        ("--add -r ::/0", "Approved:  0.0.0.0/0, ::/0\n  Unchanged: 10.2.0.0/16"),
        ("-r 10.3.0.0/16", "Warning: router does not advertise 10.3.0.0/16"),
        ("-r ''", "Warning: every approved route of router was withdrawn"),
    ] {
        let text = on_terminal(cluster, 80, &format!("{command} {flags}"));
        assert!(text.contains(report), "{flags}: {text}");
    }
    cluster.cli(1, "nodes reject-routes -i router -r 10.2.0.0/16");
    assert_eq!(listed(cluster, "nodes pending --kind route", "route"), ["192.168.100.0/24"]);
    assert_eq!(listed(cluster, "nodes pending --rejected", "route"), ["10.2.0.0/16"]);
}

fn nodes_are_moved_and_rejected(cluster: &Cluster) {
    assert_eq!(cluster.cli(2, "nodes set-owner -i router -u bob@example.com"), "Node router now belongs to bob");
    cluster.cli(2, &format!("nodes approve --revoke -i {LONG_NAME}"));
    assert_eq!(listed(cluster, "nodes list --pending", "id"), ["2"]);
    cluster.cli(2, &format!("nodes reject -i {LONG_NAME}"));
    assert_eq!(listed(cluster, "nodes pending --rejected --kind device", "name"), [LONG_NAME]);
}

fn lists_are_filtered(cluster: &Cluster) {
    cluster.cli(1, "users set-role -i bob auditor");
    for (line, field, expected) in [
        ("nodes list --os windows", "id", json!(["3"])),
        ("nodes list --search 1.102 --user alice", "id", json!(["2", "3"])),
        ("nodes list --property exit-node --status offline --stale", "id", json!(["1"])),
        ("nodes list --tag tag:none", "id", json!([])),
        ("nodes list --pending", "id", json!([])),
        ("users list --role auditor --search example", "name", json!(["bob"])),
        ("users list --role auditor --name alice", "name", json!([])),
        ("preauthkeys list --search office --details", "uses", json!([3])),
        ("preauthkeys list --status inactive", "id", json!([])),
        ("audit list --node router --limit 1", "action", json!(["node.owner"])),
        ("audit list --user bob --search user.create", "action", json!(["user.create"])),
    ] {
        assert_eq!(json!(listed(cluster, line, field)), expected, "{line}");
    }
    cluster.refuses(1, "nodes list --os linux --user alcie", "user not found");
}
