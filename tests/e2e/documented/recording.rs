//! Follows the guide to session recording, with real `ssh` and `asciinema`.

use super::page::Page;
use crate::recording::tailnet::{BINARY, TAGS, Tailnet, client, exits, listens, reaches, stored};
use crate::support::Process;

/// Provides the default paths in a private mount namespace. Takes the binary, the socket and the directory.
const MOUNTS: &str = r#"
    mount -t tmpfs none /run; mount -t tmpfs none /var/lib
    mkdir -p /run/tailscale /var/lib/quorumscale-recorder "$2"
    touch /run/quorumscale /run/tailscale/tailscaled.sock
    mount --bind "$0" /run/quorumscale
    mount --bind "$1" /run/tailscale/tailscaled.sock
    mount --bind "$2" /var/lib/quorumscale-recorder
"#;
/// Drops all privileges other than those of the guide's unit.
const AS_SERVICE: &str = r#"chown -R 64999 "$2"; exec setpriv --reuid=64999 --regid=64999 --clear-groups \
    --inh-caps=+net_bind_service --ambient-caps=+net_bind_service"#;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs asciinema: tests/e2e/run-slow"]
async fn session_recording_guide() {
    let net = Tailnet::start(TAGS).await;
    let mut page = Page::open("docs/guides/session-recording.md").with(&net.cluster);
    let daemon = client(&net.cluster, 13, Some("tailscale0")).await;
    let ((tailscale, socket), dir) = (daemon.client(), net.cluster.dir().join("recordings"));
    let tailscale = format!("{} --socket={}", tailscale.display(), socket.display());
    page.fill("tailscale up", &format!("{tailscale} up --accept-dns=false --hostname=recorder"));
    page.fill("https://vpn.example.com", &net.cluster.url(1));
    page.run_until("sudo quorumscale recorder").await;
    reaches(&net.web, "100.64.0.3").await;

    let start = |log: &str, script: String| {
        let mut command = net.cluster.network().command(13);
        command.args(["unshare", "--mount", "sh", "-ec", &format!("{MOUNTS}{script}"), BINARY]).args([&socket, &dir]);
        listens(Process::start(&mut command, &net.cluster.dir().join(log)))
    };
    page.skip_mention("sudo quorumscale recorder").await;
    let manual = start("manual.log", page.block("sudo quorumscale recorder").replace("sudo ", "exec /run/")).await;
    manual.signal("INT");
    exits(manual, true, "100.64.0.3:80").await;

    let unit = page.block("[Service]");
    page.write("recorder.service", &unit.replace("/usr/bin/quorumscale", BINARY));
    let problems = page.run_extra("systemd-analyze verify ./recorder.service").await;
    assert!(!problems.contains("recorder.service"), "{problems}");
    let command = unit.lines().find_map(|line| line.strip_prefix("ExecStart=/usr/bin/")).expect("a command");
    let _service = start("service.log", format!("{AS_SERVICE} /run/{command}")).await;
    page.fill("ExecStart=/usr/bin/quorumscale", "quorumscale");
    page.skip_mention("ExecStart=/usr/bin/quorumscale recorder").await;

    page.write("policy.hujson", &page.block("enforceRecorder"));
    page.run_until("sudo quorumscale recordings list").await;
    net.has_rule("100.64.0.3:80").await;
    net.echo("hello").await;
    let entry = stored(|command| _ = command.arg("--dir").arg(&dir), "complete", "hello").await;
    page.fill("RECORDING_ID", entry["id"].as_str().expect("an ID"));
    for command in ["recordings list", "recordings get"] {
        page.fill(command, &format!("{command} --dir {}", dir.display()));
    }
    page.run_until("quorumscale audit").await;
    // asciinema needs a terminal.
    let block = page.block("asciinema play");
    let play = block.lines().last().expect("a command").trim();
    page.wait_for_output(&format!("HOME=. LC_ALL='C.utf8' script -qec '{play}' /dev/null"), "hello").await;
    page.finish().await;
}
