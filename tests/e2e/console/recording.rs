//! The Session recording page.

use super::{PAGE_TIMEOUT, capture, inspect, open_page, signed_in};
use crate::recording::{reports::Reporter, tailnet::policy};
use crate::support::Cluster;
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn auditor_sees_recorders_and_failures() {
    let cluster = Cluster::start(1).await;
    let browser = signed_in(&cluster, 1, "auditor").await;
    open_page(&browser, "#/recording").await;
    browser.shows("No sessions are recorded", PAGE_TIMEOUT).await;

    cluster.set_policy(1, &policy("accept", true));
    let mut web = Reporter::join(&cluster, "web", "tag:server").await;
    Reporter::join(&cluster, "vault", "tag:recorder").await;
    assert_eq!(web.report("LocalUser", "<b>root</b>").await, 201);
    let failure = "refused an unrecorded SSH session from vault to web as <b>root</b>";
    for text in ["No recorder is online for 1 rule", "Offline", "Enforced", failure] {
        browser.shows(text, PAGE_TIMEOUT).await;
    }
    inspect(&browser, "recording-failures", "light").await;
    capture(&browser, "recording-failures").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_plays_a_recording() {
    let cluster = Cluster::start(1).await;
    let now = jiff::Timestamp::now();
    let (directory, id) =
        (cluster.dir().join("recordings"), format!("{}-web-1a2b3c4d", now.strftime("%Y%m%dT%H%M%SZ")));
    let day = directory.join(now.strftime("%Y-%m-%d").to_string());
    let header = json!({
        "version": 2, "width": 60, "height": 8, "dstNode": "web.example.com", "localUser": "root",
        "srcNode": "laptop.example.com", "srcNodeUser": "alice",
    });
    let output = [
        "\x1b]0;title\x07\x1b[1;32mroot@web\x1b[0m:~# lx\x08\x1b[Ks\r\n\x1b[38;5;",
        "33m<b>notes</b>\x1b[m\tbackup\r\n",
        "\x1b[?1049h\x1b[2J\x1b[3;5H\x1b[7mEDITOR\x1b[m",
        "\x1b[?1049lgoodbye",
    ];
    let events = output.iter().zip([0, 1, 2, 600]).map(|(text, time)| format!("{}\n", json!([time, "o", text])));
    std::fs::create_dir_all(&day).expect("a directory");
    std::fs::write(day.join(format!("{id}.cast")), format!("{header}\n{}", events.collect::<String>()))
        .expect("a file");

    let browser = signed_in(&cluster, 1, "admin").await;
    open_page(&browser, "#/recording").await;
    browser.shows("To play recordings here", PAGE_TIMEOUT).await;
    cluster.refuses(1, "settings set recordings.s3.url s3://audit/ssh", "recordings.s3.access_key_id: must be set");
    cluster.cli(1, &format!("settings set recordings.directory {}", directory.display()));
    browser.reload().await;
    browser.shows("from laptop", PAGE_TIMEOUT).await;
    capture(&browser, "recording-list").await;
    browser.press("Play").await;
    browser.shows("goodbye", PAGE_TIMEOUT).await;
    let screen = "return document.querySelector('.recording-screen').textContent.replace(/ +$/gm, '').trimEnd()";
    assert_eq!(browser.run(screen).await, "root@web:~# ls\n<b>notes</b>    backup\ngoodbye");
    inspect(&browser, "recording-player", "light").await;
    capture(&browser, "recording-player").await;
    let seek = "const slider = document.querySelector('[type=range]'); slider.value = 3;
                slider.dispatchEvent(new Event('input'))";
    browser.run(seek).await;
    assert_eq!(browser.run(screen).await, "\n\n    EDITOR");
    open_page(&browser, "#/audit").await;
    browser.shows(&format!("opened the SSH recording {id}"), PAGE_TIMEOUT).await;
    drop(browser);

    let auditor = signed_in(&cluster, 1, "auditor").await;
    open_page(&auditor, &format!("#/recording/{id}")).await;
    auditor.shows("Only admins can play recordings", PAGE_TIMEOUT).await;
    assert_eq!(cluster.cli(1, "audit list").matches("playback.start").count(), 1);
    drop(auditor);

    let browser = signed_in(&cluster, 1, "admin").await;
    for (content, lines) in
        [(format!("{header}\n[0, \"o\", \"cut o"), "1 line"), ("x\ny\n[0, \"o\", \"z\", 1]\n".into(), "3 lines")]
    {
        std::fs::write(day.join(format!("{id}.cast")), content).expect("a file");
        open_page(&browser, "#/recording").await;
        browser.shows("Damaged", PAGE_TIMEOUT).await;
        open_page(&browser, &format!("#/recording/{id}")).await;
        browser.shows(&format!("{lines} cannot be read"), PAGE_TIMEOUT).await;
    }
}
