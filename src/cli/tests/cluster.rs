//! Tests for the `cluster` commands.

use super::*;
use quorumscale_api::types::ClusterAnswer;
use quorumscale_cluster::{
    BackupStatus, ClusterStatus, LastBackup, MemberStatus, Problem, ProblemKind, RoundTrip, Verification,
    VerifiedReplica,
};

fn member(id: u64, role: &str, healthy: bool) -> MemberStatus {
    let known = |number| healthy.then_some(number);
    MemberStatus {
        id,
        address: format!("127.0.0.{id}:7946"),
        role: role.into(),
        term: known(4),
        applied: known(1200 - id),
        lag: known(id - 1),
        clients: known(10),
        version: if healthy { "0.1.0".into() } else { String::new() },
        secret: if healthy { "0a1b2c3d".into() } else { String::new() },
        healthy,
        ..MemberStatus::default()
    }
}

fn status(leader: Option<u64>, failures_tolerated: usize, members: Vec<MemberStatus>) -> ClusterStatus {
    ClusterStatus {
        cluster_id: "c".into(),
        answered_by: 1,
        leader,
        has_quorum: leader.is_some(),
        failures_tolerated,
        members,
        ..ClusterStatus::default()
    }
}

fn serving(status: &ClusterStatus) -> Fake {
    let body = serde_json::to_string(&ClusterAnswer { status: status.clone(), ..Default::default() }).unwrap();
    Fake::new(move |received| match received.line.as_str() {
        "GET /api/v1/cluster" => (200, body.clone()),
        "POST /api/v1/cluster/leader" => (200, r#"{"leader":2}"#.into()),
        _ => (200, "{}".into()),
    })
}

fn three(third_is_healthy: bool) -> ClusterStatus {
    let members = vec![member(1, "leader", true), member(2, "follower", true), member(3, "follower", third_is_healthy)];
    status(Some(1), usize::from(third_is_healthy), members)
}

#[test]
fn status_leads_with_healthy_headline() {
    let expected = "\
healthy: 3 of 3 replicas, leader 1, tolerates 1 failure

ID | ADDRESS        | ROLE     | HEALTH  | TERM | APPLIED | LAG | CLIENTS | VERSION | SECRET  
1  | 127.0.0.1:7946 | leader   | healthy | 4    | 1199    | 0   | 10      | 0.1.0   | 0a1b2c3d
2  | 127.0.0.2:7946 | follower | healthy | 4    | 1198    | 1   | 10      | 0.1.0   | 0a1b2c3d
3  | 127.0.0.3:7946 | follower | healthy | 4    | 1197    | 2   | 10      | 0.1.0   | 0a1b2c3d
";
    assert_eq!(call("cluster status").at(&serving(&three(true))), prints(expected));
}

#[test]
fn status_shows_round_trips_and_preferred_leader() {
    let mut status = ClusterStatus { preferred_leader: Some(2), ..three(true) };
    let trip = |to, microseconds| RoundTrip { to, microseconds };
    status.members[0].round_trips = vec![trip(2, 420), trip(3, 158_200)];
    status.members[2].round_trips = vec![trip(1, 161_900), trip(2, 160_000)];
    let out = call("cluster status").at(&serving(&status)).out;
    let expected =
        "\nRound trips between replicas 1-2: 0.4 ms, 1-3: 161 ms, 2-3: 160 ms\n\nPreferred leader: replica 2\n";
    assert!(out.contains(expected), "{out}");
}

#[test]
fn unstable_cluster_is_not_reported_as_healthy() {
    let status = ClusterStatus { unstable: Some("There were 4 leader elections.".into()), ..three(true) };
    let out = call("cluster status").at(&serving(&status)).out;
    let expected = "UNSTABLE: 3 of 3 replicas, leader 1, tolerates 1 failure\nThere were 4 leader elections.\n";
    assert!(out.starts_with(expected), "{out}");
}

#[test]
fn status_shows_last_backup_age() {
    let mut status = three(true);
    let last = LastBackup {
        replica: 2,
        time: "2026-12-23T02:00:00Z".into(),
        age_seconds: 3 * 3600 + 25 * 60 + 7,
        index: 1200,
        size: 4711,
        path: "/var/lib/quorumscale/backups/a.snapshot".into(),
    };
    let none = BackupStatus {
        interval_seconds: 86_400,
        last: None,
        failures: Vec::new(),
        uses_cluster_secret: false,
        is_local_only: false,
    };
    status.backup = Some(BackupStatus { last: Some(last), ..none.clone() });
    let shown = |status: &ClusterStatus| call("cluster status").at(&serving(status)).out;
    let expected = "\nLast backup: 3h25m ago, on replica 2 in /var/lib/quorumscale/backups/a.snapshot\n";
    assert!(shown(&status).ends_with(expected), "{}", shown(&status));
    status.backup = Some(BackupStatus { is_local_only: true, ..none.clone() });
    assert!(shown(&status).contains("\nBackups are only on the replicas"));
    status.backup = Some(BackupStatus { uses_cluster_secret: true, is_local_only: true, ..none.clone() });
    assert!(shown(&status).contains("\nBackup key: not saved yet"));
    status.backup = Some(none);
    assert!(shown(&status).ends_with("\nLast backup: none found on the replicas that respond\n"));
}

#[test]
fn degraded_status_explains_and_succeeds() {
    let mut degraded = three(false);
    degraded.warnings.push("replica 2 runs on another base domain".into());
    let output = call("cluster status").at(&serving(&degraded));
    assert_eq!(output.code, 0);
    let lines: Vec<&str> = output.out.lines().collect();
    assert_eq!(lines[0], "DEGRADED: 2 of 3 replicas, leader 1, tolerates no failure");
    assert_eq!(lines[1], "Next: start or reconnect replica 3 (127.0.0.3:7946) and check the logs.");
    assert_eq!(
        lines[6],
        "3  | 127.0.0.3:7946 | follower | unhealthy | -    | -       | -   | -       | -       | -       "
    );
    assert_eq!(lines[8], "Warning: replica 2 runs on another base domain");
}

#[test]
fn status_shows_problems_per_replica() {
    let mut unhealthy = three(true);
    let text = "only 12 MiB of disk space is left, less than cluster.disk_reserve (256 MiB)";
    unhealthy.members[1].problems = vec![Problem { kind: ProblemKind::DiskLow, text: text.into() }];
    unhealthy.members[2].problems = vec![Problem { kind: ProblemKind::ClockOff, text: "its clock is off".into() }];
    unhealthy.warnings.push(format!("replica 2: {text}"));
    let output = call("cluster status").at(&serving(&unhealthy));
    assert_eq!(output.code, 0, "a degraded cluster still accepts writes");
    let lines: Vec<&str> = output.out.lines().collect();
    assert_eq!(lines[0], "DEGRADED: 1 of 3 replicas, leader 1, tolerates 1 failure");
    assert!(lines[4].contains("| disk-low"), "{}", output.out);
    assert!(lines[5].contains("| clock-off"), "{}", output.out);
    assert_eq!(lines[7], format!("Warning: replica 2: {text}"));
    let json: serde_json::Value =
        serde_json::from_str(&call("cluster status -o json").at(&serving(&unhealthy)).out).unwrap();
    assert_eq!(json["members"][1]["problems"][0], serde_json::json!({ "kind": "disk-low", "text": text }));
}

#[test]
fn cut_off_replicas_count_toward_quorum() {
    let mut cut_off = three(true);
    for member in &mut cut_off.members[1..] {
        member.healthy = false;
        member.problems =
            vec![Problem { kind: ProblemKind::LeaderUnreachable, text: "the leader is unreachable".into() }];
    }
    cut_off.failures_tolerated = 0;
    let output = call("cluster status").at(&serving(&cut_off));
    assert_eq!(output.code, 0, "the leader can write: {}", output.out);
    let expected = "DEGRADED: 1 of 3 replicas, leader 1, tolerates no failure\nNext: allow replicas 2 \
                    (127.0.0.2:7946), 3 (127.0.0.3:7946) to reach the other replicas. The warnings below name the \
                    blocked port.\n";
    assert!(output.out.starts_with(expected), "{}", output.out);
    assert!(output.out.contains("| unhealthy, leader-unreachable |"), "{}", output.out);
}

#[test]
fn status_fails_if_leader_rejects_writes() {
    let mut halted = three(true);
    halted.writes_refused = Some("the replicas differ, and no majority has the same data".into());
    let output = call("cluster status").at(&serving(&halted));
    assert_eq!(output.code, 1);
    let expected = "NO WRITES: leader 1 is read-only, 3 of 3 replicas healthy\nNext: the replicas differ, and no \
                    majority has the same data\n";
    assert!(output.out.starts_with(expected), "{}", output.out);
}

#[test]
fn status_shows_that_a_low_disk_leaves_room_for_revocations() {
    let writes_refused = Some("free up disk space".to_owned());
    let low = ClusterStatus { writes_refused, revocations_accepted: true, ..three(true) };
    let output = call("cluster status").at(&serving(&low));
    assert_eq!(output.code, 1);
    let expected = "LOW DISK: leader 1 accepts only essential writes, such as revocations, 3 of 3 replicas healthy\n\
                    Next: free up disk space\n";
    assert!(output.out.starts_with(expected), "{}", output.out);
}

#[test]
fn status_does_not_suggest_recovery_during_an_election() {
    let members = vec![member(1, "candidate", true), member(2, "follower", true), member(3, "follower", false)];
    let output = call("cluster status").at(&serving(&status(None, 0, members)));
    assert!(output.out.contains("Next: start or reconnect replica 3"), "{}", output.out);
    assert!(!output.out.contains("recover"), "{}", output.out);
}

#[test]
fn status_fails_without_quorum() {
    let members = vec![member(1, "follower", true), member(2, "follower", false), member(3, "follower", false)];
    let fake = serving(&status(None, 0, members));
    let output = call("cluster status").at(&fake);
    assert_eq!((output.code, output.err.as_str()), (1, ""));
    let expected = "NO QUORUM: 1 of 3 replicas healthy, nothing can be written\nNext: start or reconnect replicas 2 \
                    (127.0.0.2:7946), 3 (127.0.0.3:7946) and check the logs.\nIf they are lost permanently, recover";
    assert!(output.out.starts_with(expected), "{}", output.out);
    assert!(call("cluster status").in_color().at(&fake).out.starts_with("\x1b[91mNO QUORUM"));
    assert_eq!(call("cluster status -o json").at(&fake).code, 1);
}

#[test]
fn lag_is_unknown_without_a_quorum() {
    let lag = |has_quorum| {
        let output = call("cluster status").at(&serving(&ClusterStatus { has_quorum, ..three(true) })).out;
        let cells = output.split([' ', '|']).filter(|cell| !cell.is_empty());
        cells.skip_while(|cell| *cell != "1198").nth(1).unwrap_or_else(|| panic!("{output}")).to_owned()
    };
    assert_eq!([true, false].map(lag), ["1", "-"]);
}

#[test]
fn wait_names_the_obstacle_after_its_timeout() {
    let (healthy, degraded) = (three(true), three(false));
    let (single, leaderless) =
        (status(Some(1), 0, vec![member(1, "leader", true)]), status(None, 0, three(true).members));
    let cases = [
        (&healthy, "--for healthy", Ok("All replicas are healthy")),
        (&healthy, "--for caught-up", Ok("Replica 1 has caught up")),
        (&healthy, "--for safe-to-stop", Ok("Replica 1 can stop")),
        (&degraded, "--for caught-up", Ok("Replica 1 has caught up")),
        (&degraded, "--for safe-to-stop --replica 3", Ok("Replica 3 can stop")),
        (&healthy, "--voters 5", Err("the cluster has 3 of 5 voters")),
        (&healthy, "--for caught-up --replica 2", Err("replica 2 has not applied log entry 1199 yet")),
        (&healthy, "--for safe-to-stop --replica 4", Err("replica 4 is not a member")),
        (&healthy, "--for ready", Err("use healthy, caught-up or safe-to-stop")),
        (&degraded, "--for healthy", Err("not healthy after 0s: replica 3 is not responding")),
        (&degraded, "--for safe-to-stop", Err("depends on replica 1, because replica 3 is not responding")),
        (&single, "--for safe-to-stop", Err("fewer than three voters")),
        (&leaderless, "--for caught-up", Err("the cluster has no quorum")),
    ];
    for (status, flags, expected) in cases {
        let Output { code, out, err } = call(&format!("cluster wait --timeout 0s {flags}")).at(&serving(status));
        match expected {
            Ok(text) => assert!(code == 0 && out.contains(text), "{flags}: {out}{err}"),
            Err(text) => assert!(code == 1 && err.contains(text), "{flags}: {out}{err}"),
        }
    }
}

#[test]
fn wait_outlasts_a_starting_server_but_not_a_refusal() {
    let ready = serde_json::to_string(&ClusterAnswer { status: three(true), ..Default::default() }).unwrap();
    let requests = std::sync::atomic::AtomicU32::new(0);
    let starting = Fake::new(move |_| match requests.fetch_add(1, std::sync::atomic::Ordering::Relaxed) {
        0 | 1 => (503, "{}".into()),
        _ => (200, ready.clone()),
    });
    assert_eq!(call("cluster wait --timeout 1m").at(&starting).out, "All replicas are healthy\n");

    let refusing = Fake::rejecting(403, "not allowed");
    assert_eq!(call("cluster wait --timeout 1m").at(&refusing).code, 1);
    assert_eq!(refusing.requests().len(), 1);
}

#[test]
fn status_json_matches_api() {
    let json: serde_json::Value =
        serde_json::from_str(&call("cluster status -o json").at(&serving(&three(true))).out).unwrap();
    assert_eq!((&json["leader"], &json["failures_tolerated"]), (&1.into(), &1.into()));
    let expected = serde_json::json!({
        "id": 2, "address": "127.0.0.2:7946", "role": "follower", "term": 4, "applied": 1198, "lag": 1, "clients": 10,
        "version": "0.1.0", "secret": "0a1b2c3d", "healthy": true, "problems": [], "round_trips": []
    });
    assert_eq!(json["members"][1], expected);
}

#[test]
fn status_suggests_promoting_healthy_learner() {
    let mut with_learner = three(true);
    with_learner.members.push(member(4, "learner", true));
    let output = call("cluster status").at(&serving(&with_learner));
    assert!(
        output.out.contains("\nNext: run \"headscale cluster promote 4\" to make replica 4 a voter.\n"),
        "{}",
        output.out
    );
}

#[test]
fn add_promote_and_transfer_leadership() {
    let cases = [
        ("cluster add 4 127.0.0.4:7946", "POST /api/v1/cluster/member {\"address\":\"127.0.0.4:7946\",\"id\":4}"),
        ("cluster promote 4", "POST /api/v1/cluster/member/4/promote {}"),
        ("cluster transfer-leader 2", "POST /api/v1/cluster/leader {\"id\":2}"),
        ("cluster transfer-leader", "POST /api/v1/cluster/leader {\"id\":null}"),
    ];
    for (line, request) in cases {
        let fake = serving(&three(true));
        assert_eq!(call(line).at(&fake).code, 0, "{line}");
        let received = &fake.requests()[0];
        assert_eq!(format!("{} {}", received.line, received.body), request);
    }
    assert_eq!(call("cluster transfer-leader").at(&serving(&three(true))), prints("Replica 2 leads\n"));
    assert_eq!(call("cluster promote").run(), fails("missing replica ID; run \"cluster members\" to see all replicas"));
    assert!(call("cluster add 4").run().err.contains("missing arguments"));
    assert!(
        call("cluster add four x").run().err.contains("invalid value \"four\" for ID: expected a non-negative integer")
    );
}

#[test]
fn remove_shows_outcome_and_confirms() {
    let fake = serving(&three(true));
    let output = call("cluster remove 3").with_input("n\n").at(&fake);
    let stderr = "Removing replica 3 leaves 2 voters, 2 of them healthy: the cluster tolerates no failure.\nDo you \
                want to remove replica 3? [y/n] ";
    assert_eq!(output, Output { code: 0, out: "Replica not removed\n".into(), err: stderr.into() });
    assert_eq!(fake.requests().len(), 1);
    let output = call("cluster remove 3 --force").at(&fake);
    assert_eq!((output.code, output.out.as_str()), (0, "Replica 3 removed\n"));
    assert_eq!(fake.requests()[2].line, "DELETE /api/v1/cluster/member/3");
    let output = call("cluster remove 9 --force").at(&fake);
    assert_eq!(output, fails("replica 9 not found; run \"cluster members\" to see all replicas"));
    let output = call("cluster remove 9").at(&serving(&ClusterStatus { removed: vec![9], ..three(true) }));
    assert_eq!((output.code, output.out.as_str()), (0, "Replica 9 was already removed\n"));
    let output = call("cluster remove 2").at(&serving(&three(false)));
    assert!(output.err.contains("2 voters, 1 of them healthy: the cluster would have NO QUORUM"), "{}", output.err);
}

#[test]
fn unreachable_majority_means_lost_quorum() {
    // The responding replica keeps reporting its leader for a few seconds.
    let members = vec![member(1, "follower", true), member(2, "leader", false), member(3, "follower", false)];
    let shown = call("cluster status").at(&serving(&status(Some(2), 0, members)));
    assert_eq!(shown.code, 1);
    assert!(shown.out.starts_with("NO QUORUM: 1 of 3 replicas healthy"), "{}", shown.out);
}

#[test]
fn status_explains_non_member_replica() {
    let reason = "replica 4 is waiting to be added to the cluster: run \"cluster add 4 127.0.0.4:7946\" on a member";
    let mut waiting = status(None, 0, Vec::new());
    waiting.outside = Some(reason.into());
    let output = call("cluster status").at(&serving(&waiting));
    assert_eq!((output.code, output.out), (1, format!("OUTSIDE: {reason}\n")));

    let mut removed = status(None, 0, three(true).members);
    removed.outside = Some("replica 3 was removed".into());
    let shown = call("cluster status").at(&serving(&removed)).out;
    assert!(shown.starts_with("OUTSIDE: replica 3 was removed\n\nID | ADDRESS"), "{shown}");
}

#[test]
fn recover_requires_stopping_the_survivor() {
    let dir = tempfile::tempdir().unwrap();
    let recover = |status: &ClusterStatus| {
        call("cluster recover").env("QUORUMSCALE_DATA_DIR", dir.path().display()).at(&serving(status)).err
    };
    // The replica keeps reporting its leader for a few seconds.
    let members = vec![member(1, "follower", true), member(2, "leader", false), member(3, "follower", false)];
    let refused = recover(&status(Some(2), 0, members));
    assert!(
        refused.contains("replica 1 is running without a quorum") && refused.contains("stop it first"),
        "{refused}"
    );
    let refused = recover(&three(false));
    assert!(refused.contains("the cluster has a quorum (replicas 1, 2): there is nothing to recover"), "{refused}");
}

#[test]
fn member_list_comes_from_status() {
    let members = call("cluster members").at(&serving(&three(false)));
    assert_eq!(members.code, 0);
    assert!(members.out.starts_with("ID | ADDRESS        | ROLE     | HEALTH"), "{}", members.out);
    assert_eq!(members.out.lines().count(), 4);
    let json = call("cluster members -o json").at(&serving(&three(true))).out;
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json.as_array().map(Vec::len), Some(3));
}

fn verifying(verification: &Verification) -> Fake {
    let body = serde_json::to_string(verification).unwrap();
    Fake::new(move |received| match received.line.as_str() {
        "GET /api/v1/cluster/verify" => (200, body.clone()),
        _ => (404, "{}".into()),
    })
}

fn verified(id: u64) -> VerifiedReplica {
    VerifiedReplica { id, records: Some(20), hash: "0123456789abcdef0123".into(), ..VerifiedReplica::default() }
}

#[test]
fn verify_requires_all_replicas_to_match() {
    let all = vec![verified(1), verified(2), verified(3)];
    let mut verification = Verification { index: 99, equal: true, majority: true, replicas: all };
    let expected = "\
equal: 3 of 3 replicas, at log entry 99

ID | RECORDS | HASH             | MEMORY | DISK        
1  | 20      | 0123456789abcdef | equal  | as in memory
2  | 20      | 0123456789abcdef | equal  | as in memory
3  | 20      | 0123456789abcdef | equal  | as in memory
";
    assert_eq!(call("cluster verify").at(&verifying(&verification)), prints(expected));

    verification.equal = false;
    verification.replicas[1].differs = vec!["nodes".into(), "users".into()];
    verification.replicas[2].differs_on_disk = vec!["users".into()];
    let output = call("cluster verify").at(&verifying(&verification));
    assert_eq!((output.code, output.err.as_str()), (1, ""));
    assert!(output.out.starts_with("DIFFERENT: 2 of 3 replicas, at log entry 99\n"), "{}", output.out);
    assert!(output.out.contains("| differs: nodes, users | as in memory"), "{}", output.out);
    assert!(output.out.contains("| equal                 | differs: users"), "{}", output.out);
    assert_eq!(call("cluster verify -o json").at(&verifying(&verification)).code, 1);

    let gone = VerifiedReplica { id: 2, problem: Some("it is not running".into()), ..VerifiedReplica::default() };
    let replicas = vec![verified(1), gone, verified(3)];
    let verification = Verification { index: 99, equal: false, majority: true, replicas };
    let output = call("cluster verify").at(&verifying(&verification));
    assert_eq!(output.code, 1);
    assert!(output.out.starts_with("INCOMPLETE: 2 of 3 replicas could be compared, and are equal"), "{}", output.out);
    assert!(output.out.ends_with("\nWarning: replica 2: it is not running\n"), "{}", output.out);
}

#[test]
fn last_voter_cannot_be_removed() {
    let fake = serving(&status(Some(1), 0, vec![member(1, "leader", true), member(2, "learner", true)]));
    let output = call("cluster remove 1 --force").at(&fake);
    assert_eq!(output, fails("replica 1 is the only voter and cannot be removed: add another voter first"));
    assert_eq!(fake.requests().len(), 1, "only the status should be requested");
    assert_eq!(call("cluster remove 2 --force").at(&fake).code, 0, "--force should remove a learner without a prompt");
}

#[test]
fn secret_rotation_prints_next_step() {
    let fake = Fake::new(|_| (200, r#"{"secret":"0a1b2c3d","pending":[]}"#.into()));
    let output = call("cluster rotate-secret").at(&fake);
    assert!(output.out.contains("The secret 0a1b2c3d is in use. Next: on each replica, remove"), "{}", output.out);
    assert_eq!(fake.only_request().line, "POST /api/v1/cluster/secret");
    let fake = Fake::new(|_| (200, r#"{"secret":"0a1b2c3d","pending":[2,3]}"#.into()));
    assert!(call("cluster rotate-secret").at(&fake).out.contains("Replicas 2, 3 do not use it yet"));
}

#[test]
fn snapshot_requires_file_and_passphrase() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    assert_eq!(call("cluster snapshot save").run(), fails("missing argument FILE: specify the path of the backup"));
    std::fs::write(path("short"), "secret\n").unwrap();
    let line = format!("cluster snapshot save {} --passphrase-file {}", path("new"), path("short"));
    assert_eq!(call(&line).run(), fails("the passphrase must be at least 8 characters long, but has 6"));
    let line = format!("cluster snapshot save {} --key-file {}", path("new"), path("short"));
    assert!(call(&line).run().err.contains("not a key (expected 64 hex digits, got 6 characters)"));
    std::fs::write(path("key"), "5".repeat(64)).unwrap();
    let line = format!("cluster snapshot inspect {} --key-file {}", path("short"), path("key"));
    assert!(call(&line).run().err.contains("short is not a backup file"));
    let line = format!("cluster snapshot save {} --key-file {}", path("short"), path("key"));
    assert!(call(&line).run().err.contains("already exists and is not a backup file"));
    let server = "--server http://192.0.2.1:1 --api-key x";
    let line = format!("{server} cluster snapshot save {} --key-file {}", path("new"), path("key"));
    assert!(call(&line).run().err.contains("over the unencrypted connection"));
    assert_eq!(std::fs::read_to_string(path("short")).unwrap(), "secret\n");
    assert!(!dir.path().join("new").exists());
}

#[test]
#[ignore = "needs root"]
fn data_dir_writes_require_its_owner() {
    const NOBODY: u32 = 65534;
    let (ours, theirs) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    std::os::unix::fs::chown(theirs.path(), Some(NOBODY), None).unwrap();
    for line in ["cluster recover", "cluster snapshot restore no-such-file"] {
        let run = |dir: &tempfile::TempDir| call(line).env("QUORUMSCALE_DATA_DIR", dir.path().display()).run();
        let refused = run(&theirs);
        let reason = format!("Error: {} belongs to another user", theirs.path().display());
        assert!(refused.code == 1 && refused.err.starts_with(&reason), "{line}: {}", refused.err);
        assert!(refused.err.contains("run it as that user"), "{line}: {}", refused.err);
        let own = run(&ours);
        assert!(
            own.code == 1 && !own.err.contains("another user"),
            "{line} should fail for a different reason: {}",
            own.err
        );
    }
    assert_eq!(std::fs::read_dir(theirs.path()).unwrap().count(), 0, "nothing should be written");
}

#[test]
fn invite_prints_only_command_to_stdout() {
    let body = r#"{"id": "7", "token": "qsjoin-x", "expiration": "2027-01-02T03:04:05Z", "replaces": 3}"#;
    let fake = Fake::responding(200, body);
    let output = call("cluster invite").at(&fake);
    assert_eq!((output.code, output.out.as_str()), (0, "quorumscale join qsjoin-x\n"));
    assert!(output.err.starts_with("Replica 3 is unreachable, so the new replica will replace it"), "{}", output.err);
    assert!(output.err.contains("It works once"), "{}", output.err);
    assert_eq!(fake.requests()[0].body, r#"{"oneMore":false,"replaces":null}"#);
}

#[test]
fn failed_setup_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let config = dir.path().join("config.yaml");
    let run = |line: &str| call(line).arg("-c").arg(&config.display().to_string()).run();
    let stderr = |line: &str| {
        let output = run(line);
        assert_eq!((output.code, output.out.as_str()), (1, ""), "{line}: {}", output.err);
        output.err
    };
    assert!(stderr("setup --address nowhere").contains("--address \"nowhere\": must be one of this machine's IP"));
    assert!(stderr("setup --address 127.0.0.1 --server-url vpn").contains("must start with http:// or https://"));
    assert!(stderr("setup --address 127.0.0.1 --server-url https://10.0.2.1").contains("HTTPS requires a DNS name"));
    assert!(stderr("setup --address 198.51.100.7").contains("is a public address"));
    assert!(stderr("join").contains("missing argument TOKEN"));
    assert!(stderr("join qsjoin-x").contains("the token is incomplete or invalid"));
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0, "nothing should be written");

    let text = "\u{feff}server_url: http://127.0.0.1:8080\n";
    for bytes in [text[3..].into(), text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>()] {
        std::fs::write(&config, bytes).unwrap();
        let occupied = stderr("setup --address 127.0.0.1");
        assert!(occupied.contains("already set up") && occupied.contains("config.yaml (configuration)"), "{occupied}");
    }
}
