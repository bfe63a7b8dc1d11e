//! SSH session recording, with OpenSSH and stock clients.

mod limits;
pub mod reports;
pub mod tailnet;

use crate::support::minio::{ACCESS_KEY_ID, BUCKET, Minio, SECRET_ACCESS_KEY};
use crate::support::{Cluster, eventually, eventually_some};
use std::process::Command;
use tailnet::{TIMEOUT, Tailnet, exits, policy, reaches, stored};

const NO_RECORDER: &str = "the tailnet has no recorder";
const UNAVAILABLE: &str = "no recorder is available";
const CLOSED: &str = "its recording failed";
/// `tailscaled` omits our message if writing the output fails before it notices that the upload has ended.
const CUT_OFF: &str = "closed";
const DEVICE: Option<&str> = Some("tailscale0");

#[test]
fn command_errors_name_the_next_step() {
    let dir = tempfile::tempdir().expect("a directory");
    for (line, step) in [
        ("recorder --socket missing", "start tailscaled"),
        ("recorder status --socket missing", "use \"recordings status\""),
        ("recorder --listen 80 --socket missing", "such as 127.0.0.1:80"),
        ("recordings list --until yesterday", "such as 2026-01-31"),
        ("recordings get ../secret", "must be an ID"),
        ("recordings get 20260102T150405Z-web-1a2b3c4d", "check --dir or --s3"),
    ] {
        let mut command = Command::new(tailnet::BINARY);
        let output = command.args(line.split(' ')).arg("--dir=.").current_dir(&dir).output().expect("the CLI runs");
        assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains(step), "{output:?}");
    }
}

#[test]
fn commands_report_a_damaged_recording() {
    const ID: &str = "20260102T150405Z-web-1a2b3c4d";
    const INTACT: &str = "{\"version\":2}\n[0.1,\"o\",\"hello\"]\n";
    let dir = tempfile::tempdir().expect("a directory");
    std::fs::create_dir(dir.path().join("2026-01-02")).expect("a directory");
    let run = |line: &str| {
        let mut command = Command::new(tailnet::BINARY);
        command.args(line.split(' ')).arg("--dir=.").current_dir(&dir).output().expect("the CLI runs")
    };
    for (cast, state) in [(INTACT.to_owned(), "complete"), (format!("{INTACT}text\n[0.2,"), "damaged")] {
        std::fs::write(dir.path().join(format!("2026-01-02/{ID}.cast")), &cast).expect("a file");
        let list = run("recordings list --until 2026-01-02");
        assert!(String::from_utf8_lossy(&list.stdout).contains(state), "{list:?}");
        let get = run(&format!("recordings get {ID}"));
        let is_reported = String::from_utf8_lossy(&get.stderr).contains("is damaged: 2 lines cannot be read");
        assert_eq!((get.status.success(), is_reported), (state == "complete", state == "damaged"), "{get:?}");
        assert_eq!(get.stdout, cast.as_bytes());
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for a TUN device"]
async fn enforced_sessions_are_recorded_or_refused() {
    let net = Tailnet::start(&policy("accept", true)).await;
    net.refuses(NO_RECORDER).await;
    net.audits(1, "recording.reject", "as \"root\": no active node").await;

    let mut node = net.add_recorder(13, DEVICE).await;
    net.uses(&node).await;
    net.refuses(UNAVAILABLE).await;
    net.audits(2, "recording.reject", "recorder 100.64.0.3").await;

    let mut recorder = node.start().await;
    net.echo("hello").await;
    let entry = node.stores("complete", "hello").await;
    assert!(entry["srcNodeUser"] == "alice" && entry["localUser"] == "root", "{entry}");
    assert!(entry["dstNode"].as_str().is_some_and(|name| name.starts_with("web")), "{entry}");
    assert!(recorder.output().contains("address=100.64.0.3:80"), "{}", recorder.output());
    net.laptop.omits(&["status"], "recorder13").await;

    let ssh = net.hold("crash").await;
    node.stores("active", "crash").await;
    recorder.kill();
    net.resume_output();
    exits(ssh, false, CUT_OFF).await;
    net.audits(3, "recording.terminate", "recorder 100.64.0.3").await;
    let _recorder = node.start().await;
    node.stores("partial", "crash").await;

    net.cluster.cli(1, "nodes expire --identifier 3 --force");
    net.has_rule(NO_RECORDER).await;
    net.refuses(NO_RECORDER).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: tests/e2e/run-slow"]
async fn unenforced_sessions_fail_open() {
    let net = Tailnet::start(&policy("accept", false)).await;
    net.echo("no-node").await;
    net.audits(1, "recording.fail", "no active node").await;
    let mut node = net.add_recorder(13, None).await;
    net.uses(&node).await;
    net.echo("no-process").await;
    net.audits(1, "recording.fail", "recorder 100.64.0.3").await;

    let recorder = node.start().await;
    let ssh = net.hold("stop").await;
    node.stores("active", "stop").await;
    recorder.signal("TERM");
    exits(recorder, true, "recording interrupted").await;
    net.audits(1, "recording.fail", "the recorder was stopped").await;
    net.release(ssh, "stop").await;
    node.stores("partial", "stop").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: tests/e2e/run-slow"]
async fn second_recorder_takes_new_sessions() {
    let net = Tailnet::start(&policy("accept", true)).await;
    let mut older = net.add_recorder(13, DEVICE).await;
    let recorder = older.start().await;
    net.uses(&older).await;
    // This session stays quiet for longer than the client waits for an acknowledgment.
    let quiet = net.hold("quiet").await;

    let mut newer = net.add_recorder(14, None).await;
    let _recorder = newer.start().await;
    net.uses(&newer).await;
    let ssh = net.hold("vanish").await;
    newer.stores("active", "vanish").await;
    newer.daemon.freeze();
    net.echo("fallback").await;
    older.stores("complete", "fallback").await;
    exits(ssh, false, CLOSED).await;
    net.release(quiet, "quiet").await;
    older.stores("complete", "after-quiet").await;

    net.cluster.cli(1, "nodes delete --identifier 4 --force");
    net.cluster.cli(1, "nodes set-ip --identifier 3 100.64.0.77");
    eventually("the recorder follows its address", TIMEOUT, || recorder.output().contains("address=100.64.0.77:80"))
        .await;
    net.has_rule("100.64.0.77:80").await;
    net.echo("moved").await;
    older.stores("complete", "moved").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: tests/e2e/run-slow"]
async fn checked_sessions_are_recorded() {
    let net = Tailnet::start(&policy("check", true)).await;
    net.refuses(NO_RECORDER).await;
    net.audits(1, "recording.reject", "as \"root\": no active node").await;
    let mut node = net.add_recorder(13, None).await;
    let mut recorder = node.start().await;
    net.uses(&node).await;

    let ssh = net.start_ssh(&[], "echo approved; sleep 0.3");
    let find_id = || ssh.output().split_whitespace().find_map(|word| Some(word.split_once("/auth/")?.1.to_owned()));
    let id = eventually_some("ssh prints the link", TIMEOUT, find_id).await;
    net.cluster.cli(2, &format!("auth approve --auth-id {id}"));
    exits(ssh, true, "approved").await;
    node.stores("complete", "approved").await;

    // The approval is still valid, but it does not waive recording.
    recorder.kill();
    net.refuses(UNAVAILABLE).await;
    net.cluster.cli(1, "nodes tag --identifier 3 --tags tag:server");
    net.refuses(NO_RECORDER).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: tests/e2e/run-slow"]
async fn recording_survives_outages_and_restore() {
    let mut net = Tailnet::start(&policy("accept", true)).await;
    let mut node = net.add_recorder(13, DEVICE).await;
    net.uses(&node).await;
    net.refuses(UNAVAILABLE).await;
    net.audits(1, "recording.reject", "recorder 100.64.0.3").await;
    let passphrase = net.cluster.file("passphrase", "correct horse battery");
    let backup = format!("{} --passphrase-file {passphrase}", net.cluster.dir().join("backup").display());
    net.cluster.cli(1, &format!("cluster snapshot save {backup}"));

    let mut recorder = node.start().await;
    let ssh = net.hold("outage").await;
    let survivor = net.cluster.kill_leader().await;
    net.echo("new-leader").await;
    net.cluster.kill(survivor);
    let last = survivor % 3 + 1;
    eventually("the quorum is lost", TIMEOUT, || !net.cluster.run(last, &["health"]).status.success()).await;
    net.echo("no-quorum").await;
    net.release(ssh, "outage").await;
    for word in ["new-leader", "no-quorum", "after-outage"] {
        node.stores("complete", word).await;
    }
    recorder.kill();
    net.refuses(UNAVAILABLE).await;

    net.cluster.kill(last);
    std::fs::remove_dir_all(net.cluster.replica_dir(1).join("data")).expect("the data can be removed");
    net.cluster.cli(1, &format!("cluster snapshot restore {backup} --production --force"));
    net.cluster.start_replica(1);
    net.cluster.healthy().await;
    net.audits(1, "recording.reject", "recorder 100.64.0.3").await;
    let _recorder = node.start().await;
    for daemon in [&mut node.daemon, &mut net.web, &mut net.laptop] {
        daemon.restart().await;
        eventually("the client reconnects", TIMEOUT, || daemon.is_connected()).await;
    }
    net.uses(&node).await;
    reaches(&net.laptop, "100.64.0.2").await;
    net.echo("restored").await;
    node.stores("complete", "restored").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs MinIO: tests/e2e/run-minio"]
async fn minio_outage_and_crash_lose_nothing() {
    let net = Tailnet::start(&policy("accept", true)).await;
    let mut node = net.add_recorder(13, None).await;
    // MinIO listens on the test's end of the link to the recorder's namespace.
    net.cluster.network().shell(13, "ip link set clients up");
    let mut minio = Minio::start(net.cluster.network().client_address(113)).await;
    let endpoint = minio.endpoint();
    let bucket = |command: &mut Command| {
        command.args(["--s3", &format!("s3://{BUCKET}/ssh"), "--s3-endpoint", &endpoint]);
        command.env("AWS_ACCESS_KEY_ID", ACCESS_KEY_ID).env("AWS_SECRET_ACCESS_KEY", SECRET_ACCESS_KEY);
        command.env_remove("AWS_SESSION_TOKEN");
    };
    bucket(&mut node.command);
    let mut recorder = node.start().await;
    net.uses(&node).await;
    net.echo("first").await;
    assert_eq!(stored(bucket, "complete", "first").await["srcNodeUser"], "alice");

    minio.kill();
    net.echo("spooled").await;
    let spooled = node.stores("complete", "spooled").await;
    let ssh = net.hold("crash").await;
    node.stores("active", "crash").await;
    recorder.kill();
    net.resume_output();
    exits(ssh, false, CUT_OFF).await;
    let recorder = node.start().await;
    eventually("the recorder logs the outage", TIMEOUT, || recorder.output().contains("Recordings stay in")).await;

    minio.restart();
    assert_eq!(stored(bucket, "complete", "spooled").await, spooled);
    stored(bucket, "partial", "crash").await;
    let file = node.dir.join(spooled["path"].as_str().expect("a path"));
    eventually("the local copy is deleted", TIMEOUT, || !file.exists()).await;
    assert!(!recorder.output().contains(SECRET_ACCESS_KEY));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs MinIO: tests/e2e/run-minio"]
async fn minio_recordings_are_served_by_every_replica() {
    const ID: &str = "20260102T150405Z-web-1a2b3c4d";
    let cluster = Cluster::start(3).await;
    let minio = Minio::start(cluster.address_of(40)).await;
    let cast = format!("{{\"version\":2,\"srcNodeUser\":\"alice\"}}\n{}", "[1,\"o\",\"hello\"]\n".repeat(50_000));
    minio.put(&format!("ssh/2026-01-02/{ID}.cast"), cast.as_bytes()).await;
    let settings = format!(
        "settings set recordings.s3.url s3://{BUCKET}/ssh recordings.s3.endpoint {} recordings.s3.access_key_id \
         {ACCESS_KEY_ID} recordings.s3.secret_access_key {SECRET_ACCESS_KEY}",
        minio.endpoint()
    );
    cluster.cli(1, &settings);
    let authorization = format!("Authorization: Bearer {}", cluster.cli(1, "apikeys create").trim());
    let get = |replica, suffix: &str| {
        let url = format!("{}/api/v1/session-recording/recordings{suffix}", cluster.url(replica));
        let output = Command::new("curl").args(["-sS", "--noproxy", "*", "-H", &authorization, &url]).output();
        String::from_utf8(output.expect("curl runs").stdout).expect("text")
    };
    for replica in 1..=3 {
        let list = get(replica, "?until=2026-01-02");
        assert!(list.contains(ID) && list.contains("alice"), "{list}");
        assert!(get(replica, &format!("/{ID}")) == cast);
    }
    assert_eq!(cluster.cli(1, "audit list").matches("playback.start").count(), 3);
    cluster.cli(1, "settings set recordings.s3.secret_access_key wrong-secret");
    let error = get(1, "");
    assert!(error.contains("check the recordings.s3 settings") && !error.contains("wrong-secret"), "{error}");
}
