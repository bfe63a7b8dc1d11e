//! Drives Chromium through the W3C WebDriver protocol.

use super::http::{request, request_within};
use super::process::Process;
use super::tunnel::Tunnel;
use super::wait::{Polling, eventually_some};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

/// Debian's build of Chromium without the browser's own interface, which needs a quarter less CPU time.
const HEADLESS_SHELL: &str = "/usr/lib/chromium/chromium-headless-shell";
const START_TIMEOUT: Duration = Duration::from_secs(60);
const ELEMENT_TIMEOUT: Duration = Duration::from_secs(30);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// `location.hash` changes at once, but the old page stays visible until `hashchange` fires, and after a key press
/// Chromium may run our scripts first. `hashChanged` resolves after the page has handled that event.
const TRACK_HASH_CHANGES: &str = "navigation.addEventListener('navigate', ({hashChange, destination}) => {
      if (hashChange) window.hashChanged = new Promise((done) =>
        addEventListener('hashchange', ({newURL}) => newURL === destination.url && done()));
    })";

/// A browser window. The browser and its driver exit on drop.
pub struct Chromium {
    session: String,
    process: Process,
    _tunnel: Option<Tunnel>,
    dir: TempDir,
}

impl Chromium {
    pub async fn start() -> Chromium {
        Self::spawn(Command::new("chromedriver"), None).await
    }

    /// Starts the browser on another host. `runner` returns a command that runs its arguments there.
    pub async fn start_through(runner: impl Fn() -> Command) -> Chromium {
        let mut command = runner();
        command.arg("chromedriver");
        Self::spawn(command, Some(runner())).await
    }

    async fn spawn(mut command: Command, remote: Option<Command>) -> Chromium {
        let dir = tempfile::Builder::new().prefix("quorumscale-chromium-").tempdir().expect("a directory");
        let port = std::net::TcpListener::bind("127.0.0.1:0").and_then(|l| l.local_addr()).expect("a port").port();
        command.arg(format!("--port={port}"));
        command.env("LD_PRELOAD", super::preload::compile("stable_network"));
        let process = Process::start(&mut command, &dir.path().join("log"));
        let tunnel = match remote {
            Some(runner) => Some(Tunnel::open(runner, ([127, 0, 0, 1], port).into()).await),
            None => None,
        };
        let driver = tunnel.as_ref().map_or(format!("http://127.0.0.1:{port}"), |tunnel| tunnel.url.clone());
        let polling = Polling::within(START_TIMEOUT);
        while !request("GET", &format!("{driver}/status"), &[], b"").await.is_ok_and(|reply| reply.status == 200) {
            assert!(polling.pause().await, "chromedriver did not start: {}", process.output());
        }
        let arguments = [
            "--headless=new",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--window-size=390,844",
            // These are not part of any page, but take more than half of the browser's startup time.
            "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,SpareRendererForSitePerProcess",
            "--disable-component-update",
            "--disable-extensions",
            // Only pages get their own processes, which saves the messages between the browser's other parts.
            "--enable-features=NetworkServiceInProcess2",
            "--in-process-gpu",
            "--disable-software-rasterizer",
            "--no-zygote",
            &format!("--user-data-dir={}", dir.path().join("profile").display()),
        ];
        let mut wanted = if Path::new(HEADLESS_SHELL).exists() {
            let options = json!({ "args": arguments, "binary": HEADLESS_SHELL });
            json!({ "browserName": "chrome-headless-shell", "goog:chromeOptions": options })
        } else {
            json!({ "browserName": "chrome", "goog:chromeOptions": { "args": arguments } })
        };
        // Away from loopback, the console redirects to HTTPS with the cluster's own certificate, which an admin accepts.
        wanted["acceptInsecureCerts"] = true.into();
        let capabilities = json!({ "capabilities": { "alwaysMatch": wanted } });
        let mut browser = Chromium { session: format!("{driver}/session"), process, _tunnel: tunnel, dir };
        let created = browser.command("POST", "", capabilities).await;
        let id =
            created["sessionId"].as_str().unwrap_or_else(|| panic!("failed to create a WebDriver session: {created}"));
        browser.session = format!("{driver}/session/{id}");
        let clipboard = json!({ "permissions": ["clipboardReadWrite", "clipboardSanitizedWrite"] });
        browser.devtools("Browser.grantPermissions", clipboard).await;
        let downloads = json!({ "behavior": "allow", "downloadPath": browser.dir.path().join("downloads") });
        browser.devtools("Browser.setDownloadBehavior", downloads).await;
        browser.devtools("Emulation.setFocusEmulationEnabled", json!({ "enabled": true })).await;
        browser.devtools("Page.addScriptToEvaluateOnNewDocument", json!({ "source": TRACK_HASH_CHANGES })).await;
        browser
    }

    async fn command(&self, method: &str, path: &str, body: Value) -> Value {
        let url = format!("{}{path}", self.session);
        let body = if method == "GET" { String::new() } else { body.to_string() };
        let headers = [("content-type", "application/json")];
        let reply = request_within(START_TIMEOUT, method, &url, &headers, body.as_bytes()).await;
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
    pub async fn until(&self, condition: &str, timeout: Duration) {
        let polling = Polling::within(timeout);
        while self.run(&format!("return Boolean({condition})")).await != true {
            assert!(polling.pause().await, "timed out waiting for {condition}: {}", self.text().await);
        }
    }

    /// Runs a function body in the page that the URL names, and returns its result.
    pub async fn run(&self, script: &str) -> Value {
        let script = format!("await window.hashChanged;\n{script}");
        self.command("POST", "/execute/sync", json!({ "script": script, "args": [] })).await
    }

    /// Returns the page's title and visible text.
    pub async fn text(&self) -> String {
        let text = self.run("return document.title + '\\n' + (document.body ? document.body.innerText : '')").await;
        text.as_str().unwrap_or_default().to_owned()
    }

    /// Repeats a script until it returns true.
    async fn retry(&self, script: &str, target: &str) {
        let polling = Polling::within(ELEMENT_TIMEOUT);
        while self.run(script).await != true {
            assert!(polling.pause().await, "found no usable {target:?}: {}", self.text().await);
        }
    }

    /// Waits for a button or link whose text or label starts with this text, and clicks it. An open menu or dialog
    /// takes precedence over the page, and an exact match over a prefix.
    pub async fn press(&self, text: &str) {
        let script = format!(
            "const find = (scope, test) => [...scope?.querySelectorAll('button, a') ?? []].find((e) =>
               !e.closest('[hidden]') && !e.disabled && [e.textContent.trim(), e.ariaLabel ?? ''].some(test));
             const exact = (name) => name === {text:?}, prefix = (name) => name.startsWith({text:?});
             const top = [...document.querySelectorAll('dialog[open], [role=menu]')].at(-1);
             const one = find(top, exact) ?? find(top, prefix) ?? find(document.querySelector('main'), exact)
               ?? find(document, prefix);
             if (!one || one.ariaBusy) return false;
             one.click(); return true"
        );
        self.retry(&script, text).await;
    }

    /// Waits for an enabled element that matches the selector, and clicks it.
    pub async fn click(&self, selector: &str) {
        let script = format!(
            "const one = document.querySelector({selector:?});
             if (!one || one.disabled || one.ariaBusy) return false;
             one.dispatchEvent(new MouseEvent('click', {{bubbles: true, cancelable: true}})); return true"
        );
        self.retry(&script, selector).await;
    }

    /// Opens the menu with this label, and clicks one of its items.
    pub async fn choose(&self, menu: &str, item: &str) {
        self.click(&format!("[aria-haspopup][aria-label={menu:?}]")).await;
        self.press(item).await;
    }

    /// Waits for a field, sets its value and fires the events that typing would. A checkbox takes `true` or `false`.
    pub async fn fill(&self, selector: &str, text: &str) {
        let script = format!(
            "const field = document.querySelector({selector:?}), text = {};
             if (!field) return false;
             if (field.type === 'checkbox') field.checked = text === 'true'; else field.value = text;
             for (const type of ['input', 'change']) field.dispatchEvent(new Event(type, {{bubbles: true}}));
             return true",
            json!(text)
        );
        self.retry(&script, selector).await;
    }

    /// Waits for an element that matches the selector, and focuses it.
    pub async fn focus(&self, selector: &str) {
        let script = format!("const one = document.querySelector({selector:?}); one?.focus(); return Boolean(one)");
        self.retry(&script, selector).await;
    }

    /// Types into the focused element.
    pub async fn type_text(&self, text: &str) {
        self.send_keys(text.chars().flat_map(|key| [("keyDown", key), ("keyUp", key)]).collect()).await;
    }

    /// Presses a key or a combination, such as `Enter` or `Control+k`.
    pub async fn key(&self, combination: &str) {
        let keys: Vec<_> = combination.split('+').map(key_code).collect();
        let releases = keys.iter().rev().map(|key| ("keyUp", *key));
        self.send_keys(keys.iter().map(|key| ("keyDown", *key)).chain(releases).collect()).await;
    }

    async fn send_keys(&self, events: Vec<(&str, char)>) {
        let actions: Vec<_> = events.iter().map(|(kind, key)| json!({ "type": kind, "value": key })).collect();
        let keyboard = json!({ "type": "key", "id": "keyboard", "actions": actions });
        self.command("POST", "/actions", json!({ "actions": [keyboard] })).await;
    }

    /// Waits for a download whose name has this ending, removes the file and returns its contents.
    pub async fn downloaded(&self, ending: &str) -> Vec<u8> {
        eventually_some(&format!("a download named *{ending}"), ELEMENT_TIMEOUT, || {
            let mut files = std::fs::read_dir(self.dir.path().join("downloads")).ok()?.flatten();
            let path = files.find(|file| file.file_name().to_string_lossy().ends_with(ending))?.path();
            // Chromium reserves the name with an empty file.
            let bytes = std::fs::read(&path).ok().filter(|bytes| !bytes.is_empty())?;
            std::fs::remove_file(path).ok().map(|()| bytes)
        })
        .await
    }

    pub async fn clipboard(&self) -> String {
        self.run("return navigator.clipboard.readText()").await.as_str().expect("text").to_owned()
    }

    /// Fails all requests whose URL matches a pattern with `*` wildcards.
    pub async fn block(&self, pattern: &str) {
        self.devtools("Network.enable", json!({})).await;
        self.devtools("Network.setBlockedURLs", json!({ "urls": [pattern] })).await;
    }

    pub async fn devtools(&self, command: &str, parameters: Value) {
        self.command("POST", "/goog/cdp/execute", json!({ "cmd": command, "params": parameters })).await;
    }

    /// Waits until the page no longer contains this text.
    pub async fn hides(&self, text: &str, timeout: Duration) {
        self.until(&format!("!document.body.innerText.includes({})", json!(text)), timeout).await;
    }

    pub async fn resize(&self, width: u32, height: u32) {
        // A window cannot be as narrow as a phone, so this emulates the size.
        let screen = json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
        self.devtools("Emulation.setDeviceMetricsOverride", screen).await;
    }

    /// Emulates a system color scheme of `light` or `dark`.
    pub async fn color_scheme(&self, scheme: &str) {
        let media = json!({ "features": [{ "name": "prefers-color-scheme", "value": scheme }] });
        self.devtools("Emulation.setEmulatedMedia", media).await;
    }

    /// Returns a PNG screenshot of the window.
    pub async fn screenshot(&self) -> Vec<u8> {
        use base64::Engine;
        let image = self.command("GET", "/screenshot", Value::Null).await;
        let text = image.as_str().expect("an image");
        base64::engine::general_purpose::STANDARD.decode(text).expect("base64")
    }

    pub async fn shows(&self, text: &str, timeout: Duration) {
        let polling = Polling::within(timeout);
        loop {
            let shown = self.text().await;
            if shown.contains(text) {
                return;
            }
            assert!(polling.pause().await, "expected the page to contain {text:?}, got: {shown}");
        }
    }
}

impl Chromium {
    /// Deletes the session and waits for the browser to exit. This is synchronous so that `drop` can call it.
    fn close(&self) -> std::io::Result<()> {
        let rest = self.session.trim_start_matches("http://");
        let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
        let mut stream = TcpStream::connect(host)?;
        stream.set_read_timeout(Some(CLOSE_TIMEOUT))?;
        write!(stream, "DELETE /{path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n")?;
        // The driver responds after the browser has exited, but keeps the connection open.
        stream.read_exact(&mut [0])
    }
}

impl Drop for Chromium {
    fn drop(&mut self) {
        // Killing the driver would leave the browser running.
        if let Err(error) = self.close() {
            eprintln!("failed to close Chromium, which may still be running: {error}");
        }
    }
}

/// Returns the character that WebDriver uses for a key.
fn key_code(name: &str) -> char {
    match name {
        "Backspace" => '\u{e003}',
        "Tab" => '\u{e004}',
        "Enter" => '\u{e006}',
        "Shift" => '\u{e008}',
        "Control" => '\u{e009}',
        "Escape" => '\u{e00c}',
        "Space" => '\u{e00d}',
        "End" => '\u{e010}',
        "Home" => '\u{e011}',
        "ArrowLeft" => '\u{e012}',
        "ArrowUp" => '\u{e013}',
        "ArrowRight" => '\u{e014}',
        "ArrowDown" => '\u{e015}',
        _ => name.parse().unwrap_or_else(|_| panic!("unknown key {name:?}")),
    }
}
