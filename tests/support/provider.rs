//! A third-party identity provider: npm's `oidc-provider` (`tests/oidc-provider`).

use super::browser::{Browser, Visited};
use super::process::Process;
use super::programs::program;
use super::wait::eventually_some;
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

/// Node.js starts within seconds, even on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// A provider process that is killed on drop.
pub struct Provider {
    pub issuer: String,
    _process: Process,
    _dir: TempDir,
}

impl Provider {
    pub async fn start() -> Provider {
        Self::start_at(0).await
    }

    /// Starts the provider on this port of 127.0.0.1.
    pub async fn start_at(port: u16) -> Provider {
        let dir = tempfile::Builder::new().prefix("quorumscale-provider-").tempdir().expect("a directory");
        let mut command = Command::new("node");
        // Most of the provider's CPU time goes into loading modules, which is faster with fewer garbage collections.
        command.args(["--single-threaded", "--min-semi-space-size=32", "--max-semi-space-size=64"]);
        command.arg(program("oidc-provider/provider.mjs")).arg(port.to_string());
        let process = Process::start(&mut command, &dir.path().join("log"));
        let find = || process.output().lines().find(|line| line.starts_with("http://")).map(String::from);
        let issuer = eventually_some("the identity provider prints its issuer URL", START_TIMEOUT, find).await;
        Provider { issuer, _process: process, _dir: dir }
    }

    /// Returns the `oidc:` configuration section for this provider.
    pub fn config(&self, extra: &str) -> String {
        config(&self.issuer, extra)
    }

    /// Changes an account with `groups=a,b` or `disabled`. Disabling the account `all` disables every account.
    pub async fn change(&self, account: &str, change: &str) {
        super::request("POST", &format!("{}/people/{account}?{change}", self.issuer), &[], b"")
            .await
            .expect("the provider responds");
    }

    /// Follows `location` and logs in. Returns the callback URL that the provider redirects to, without visiting it.
    pub async fn log_in(&self, browser: &mut Browser, location: &str, account: &str) -> String {
        let is_callback = |url: &str| url.split('?').next().is_some_and(|start| start.contains("/oidc/callback"));
        let page = browser.follow(location, is_callback).await;
        if is_callback(&page.url) {
            // The browser already has a session with the provider.
            return page.url;
        }
        assert!(page.reply.body.contains("name=\"login\""), "expected the provider's login page: {page:?}");
        let callback: Visited = browser.submit(&page, &format!("login={account}"), is_callback).await;
        assert!(is_callback(&callback.url), "expected a redirect to the callback: {callback:?}");
        callback.url
    }
}

/// Returns the `oidc:` configuration section for an issuer, which need not be running.
pub fn config(issuer: &str, extra: &str) -> String {
    format!(
        "oidc:\n  issuer: {issuer}\n  client_id: quorumscale\n  client_secret: \"a secret: with + signs\"\n  \
         pkce: {{ enabled: true }}\n{extra}"
    )
}
