//! Checks the flags whose effect needs a particular file or response.

use crate::cli::tests::hostile::response;
use crate::cli::tests::{Fake, call};
use serde_json::json;

/// Runs a command line, in which `DIR` is a directory with the files that the commands read. Returns its requests.
fn requests(line: &str) -> String {
    let fake = Fake::rejecting(409, "no");
    for name in ["secret", quorumscale_release::CHECKSUMS, quorumscale_release::SIGNATURE] {
        std::fs::write(fake.path().join(name), "plinth-gazebo-walrus").unwrap();
    }
    call(&line.replace("DIR", &fake.path().display().to_string())).at(&fake);
    fake.requests().iter().map(|request| format!("{} {}\n", request.line, request.body)).collect()
}

#[test]
fn flags_reach_the_server() {
    for (line, parts) in [
        (
            "audit stream set-splunk --token-file DIR/secret --url https://logs.example.com --user ann \
             --period-minutes 5 --compression gzip",
            r#""url":"https://logs.example.com" "user":"ann" "uploadPeriodMinutes":5 "compressionFormat":"gzip""#,
        ),
        (
            "audit stream set-s3 --secret-file DIR/secret --bucket logs --prefix p/ --region eu-west-1 \
             --endpoint https://s3.example.com --access-key-id id --period-minutes 6 --compression zstd",
            r#""s3Bucket":"logs" "s3KeyPrefix":"p/" "s3Region":"eu-west-1" "url":"https://s3.example.com"
               "s3AccessKeyId":"id" "uploadPeriodMinutes":6 "compressionFormat":"zstd""#,
        ),
        ("tailnets usage --since 2027-01-02 --until 2027-01-03", "since=2027-01-02T00 until=2027-01-03T23"),
        ("cluster upgrade start DIR --wait 2m --skip-backup", r#""waitSeconds":120 "skipBackup":true"#),
        ("backup save DIR/backup --passphrase-file DIR/secret --stale", "stale=true"),
    ] {
        let sent = requests(line);
        assert!(parts.split_whitespace().all(|part| sent.contains(part)), "{line}: {sent}");
    }
}

#[test]
fn bypass_flags_warn_that_the_server_is_used() {
    let fake = Fake::responding(200, r#"{"policy": "{}"}"#);
    let file = fake.path().join("policy.hujson");
    std::fs::write(&file, "{}").unwrap();
    let file = file.display();
    for line in ["policy get".into(), format!("policy set -f {file}"), format!("policy check -f {file}")] {
        for flag in ["--bypass-server-and-access-database-directly", "--bypass-grpc-and-access-database-directly"] {
            let output = call(&format!("{line} {flag}")).at(&fake);
            assert!(output.code == 0 && output.err.contains(&format!("{flag} has no effect")), "{line}: {output:?}");
        }
    }
}

#[test]
fn wait_decides_whether_an_applications_status_is_read() {
    for verb in ["create wiki --domain wiki.example.com --target web:80", "update wiki --title Wiki"] {
        for (wait, is_read) in [("0", false), ("1ms", true)] {
            let fake = Fake::new(|request| (200, response(&request.line).unwrap_or_default().to_string()));
            call(&format!("--force apps {verb} --wait {wait}")).at(&fake);
            assert_eq!(
                fake.lines().iter().any(|line| line.ends_with("/status")),
                is_read,
                "{verb}: {:?}",
                fake.lines()
            );
        }
    }
}

#[test]
fn provider_and_port_select_from_a_server_list() {
    let key = "V2lyZUd1YXJkIHBlZXIgaW4gdGhlIGV4YW1wbGVzIDE=";
    let list = |ip: &str| json!({"servers": [{"vpn": "wireguard", "hostname": "x", "wgpubkey": key, "ips": [ip]}]});
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, json!({"one": list("192.0.2.1"), "two": list("192.0.2.2")}).to_string()).unwrap();
    let output =
        call(&format!("nodes add-wireguard --dry-run --file {} --provider two --port 53", file.path().display())).run();
    assert!(output.out.contains("192.0.2.2:53") && !output.out.contains("192.0.2.1"), "{output:?}");
}

#[test]
fn flags_select_recordings() {
    let dir = tempfile::tempdir().unwrap();
    for (day, node) in [("01", "web"), ("02", "db"), ("03", "web")] {
        let directory = dir.path().join(format!("2026-01-{day}"));
        std::fs::create_dir(&directory).unwrap();
        let name = format!("202601{day}T150405Z-{node}-1a2b3c4d.cast");
        std::fs::write(directory.join(name), "{\"version\":2}\n").unwrap();
    }
    for (flags, days) in [("", "01 02 03"), ("--days 2", "02 03"), ("--limit 1", "03"), ("--node web", "01 03")] {
        let output = call(&format!("recordings list --dir {} --until 2026-01-03 {flags}", dir.path().display())).run();
        let listed: Vec<_> =
            ["01", "02", "03"].into_iter().filter(|day| output.out.contains(&format!("202601{day}T"))).collect();
        assert_eq!(listed.join(" "), days, "{flags}: {output:?}");
    }
}

#[test]
fn welcome_asks_the_server_for_its_status() {
    for (line, is_asked) in [("serve", false), ("serve --welcome", true)] {
        let fake = Fake::responding(200, "{}");
        let output = call(line).env("HEADSCALE_UNIX_SOCKET", fake.socket().display()).run_with(|_| {
            Box::pin(async {
                tokio::time::sleep(std::time::Duration::from_secs(2)).await;
                Ok(())
            })
        });
        assert_eq!(!fake.requests().is_empty(), is_asked, "{line}: {output:?}");
    }
}
