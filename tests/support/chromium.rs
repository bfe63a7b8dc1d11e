//! Chromium, driven as the W3C's WebDriver says.

use super::http::{request, request_within};
use super::process::Process;
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;
use tokio::time::Instant;

const STARTED: Duration = Duration::from_secs(60);
const CLOSED: Duration = Duration::from_secs(10);

/// One window. Browser and driver end with the test.
pub struct Chromium {
    session: String,
    process: Process,
    _dir: TempDir,
}

impl Chromium {
    pub async fn start() -> Chromium {
        let dir = tempfile::Builder::new().prefix("quorumscale-chromium-").tempdir().expect("a directory");
        let port = std::net::TcpListener::bind("127.0.0.1:0").and_then(|l| l.local_addr()).expect("a port").port();
        let mut command = Command::new("chromedriver");
        command.arg(format!("--port={port}"));
        let process = Process::start(&mut command, &dir.path().join("log"));
        let driver = format!("http://127.0.0.1:{port}");
        let deadline = Instant::now() + STARTED;
        while !request("GET", &format!("{driver}/status"), &[], b"").await.is_ok_and(|reply| reply.status == 200) {
            assert!(Instant::now() < deadline, "chromedriver starts: {}", process.output());
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        let arguments = [
            "--headless=new",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--window-size=390,844",
            &format!("--user-data-dir={}", dir.path().join("profile").display()),
        ];
        let wanted = json!({ "capabilities": { "alwaysMatch": {
            "browserName": "chrome", "goog:chromeOptions": { "args": arguments },
        } } });
        let mut browser = Chromium { session: format!("{driver}/session"), process, _dir: dir };
        let made = browser.command("POST", "", wanted).await;
        let id = made["sessionId"].as_str().unwrap_or_else(|| panic!("a session: {made}"));
        browser.session = format!("{driver}/session/{id}");
        browser
    }

    async fn command(&self, method: &str, path: &str, body: Value) -> Value {
        let url = format!("{}{path}", self.session);
        let body = if method == "GET" { String::new() } else { body.to_string() };
        let headers = [("content-type", "application/json")];
        let reply = request_within(STARTED, method, &url, &headers, body.as_bytes()).await;
        let reply = reply.unwrap_or_else(|e| panic!("{e}\n{}", self.process.output()));
        assert_eq!(reply.status, 200, "{method} {path}: {}", reply.body);
        reply.json()["value"].clone()
    }

    pub async fn visit(&self, url: &str) {
        self.command("POST", "/url", json!({ "url": url })).await;
    }

    pub async fn reload(&self) {
        self.command("POST", "/refresh", json!({})).await;
    }

    /// Waits until a JavaScript expression is true.
    pub async fn until(&self, condition: &str, within: Duration) {
        let deadline = Instant::now() + within;
        while self.run(&format!("return Boolean({condition})")).await != true {
            assert!(Instant::now() < deadline, "{condition} stays false: {}", self.text().await);
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Runs a function's body in the page, and gives what it returns.
    pub async fn run(&self, script: &str) -> Value {
        self.command("POST", "/execute/sync", json!({ "script": script, "args": [] })).await
    }

    /// What a person reads.
    pub async fn text(&self) -> String {
        let text = self.run("return document.title + '\\n' + (document.body ? document.body.innerText : '')").await;
        text.as_str().unwrap_or_default().to_owned()
    }

    /// Presses the first button or link with this text, once it is there.
    pub async fn press(&self, text: &str) {
        let script = format!(
            "const all = [...document.querySelectorAll('dialog[open] button, dialog[open] a')]
             .concat([...document.querySelectorAll('button, a')]);
             const one = all.find((e) => e.textContent.trim().startsWith({text:?}));
             one?.click(); return Boolean(one)"
        );
        let deadline = Instant::now() + Duration::from_secs(20);
        while self.run(&script).await != true {
            assert!(Instant::now() < deadline, "there is no {text:?} to press: {}", self.text().await);
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Types into the first field that fits, as a person does: the page is told of it.
    pub async fn fill(&self, selector: &str, text: &str) {
        let script = format!(
            "const field = document.querySelector({selector:?}); field.value = {};
             field.dispatchEvent(new Event('input', {{bubbles: true}}))",
            json!(text)
        );
        self.run(&script).await;
    }

    pub async fn resize(&self, width: u32, height: u32) {
        self.command("POST", "/window/rect", json!({ "width": width, "height": height })).await;
    }

    /// `light` or `dark`, as the system would ask for it.
    pub async fn color_scheme(&self, scheme: &str) {
        let media = json!({ "features": [{ "name": "prefers-color-scheme", "value": scheme }] });
        let command = json!({ "cmd": "Emulation.setEmulatedMedia", "params": media });
        self.command("POST", "/goog/cdp/execute", command).await;
    }

    /// What is in the window, as a PNG file.
    pub async fn screenshot(&self) -> Vec<u8> {
        use base64::Engine;
        let image = self.command("GET", "/screenshot", Value::Null).await;
        let text = image.as_str().expect("an image");
        base64::engine::general_purpose::STANDARD.decode(text).expect("base64")
    }

    pub async fn shows(&self, text: &str, within: Duration) {
        let deadline = Instant::now() + within;
        loop {
            let shown = self.text().await;
            if shown.contains(text) {
                return;
            }
            assert!(Instant::now() < deadline, "the browser shows {text:?}, not: {shown}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}

impl Chromium {
    /// Ends the session; answered when the browser is gone. Not async: it is for `drop`.
    fn close(&self) -> std::io::Result<()> {
        let rest = self.session.trim_start_matches("http://");
        let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
        let mut stream = TcpStream::connect(host)?;
        stream.set_read_timeout(Some(CLOSED))?;
        write!(stream, "DELETE /{path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n")?;
        stream.read_to_end(&mut Vec::new()).map(drop)
    }
}

impl Drop for Chromium {
    fn drop(&mut self) {
        // The driver ends its browser when it is asked to, and not when it is killed.
        if let Err(error) = self.close() {
            eprintln!("Chromium may still run: {error}");
        }
    }
}
