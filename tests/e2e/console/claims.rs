//! Compares the console's previews, confirmations and messages of success with the real state.

use super::{PAGE_TIMEOUT, open_page, signed_in};
use crate::support::smtp::MailServer;
use crate::support::{Chromium, Cluster, Settings, Tailscaled, eventually};

const POLICY: &str = r#"{"groups": {"group:dev": ["alice@"]},
  "grants": [{"src": ["group:dev"], "dst": ["bob@"], "ip": ["5432"]}]}"#;

struct Console {
    cluster: Cluster,
    browser: Chromium,
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_match_the_real_state() {
    let config = "dns: {base_domain: net.example.com}\n".into();
    let cluster = Cluster::start_with(1, Settings { config, ..Default::default() }).await;
    let db = Tailscaled::start().await;
    db.join(&cluster.url(1), "db", &cluster.key_of_new_user("bob"), &[]);
    let console = Console { browser: signed_in(&cluster, 1, "admin").await, cluster };
    console.exports_an_access_review().await;
    console.previews_policy_warnings().await;
    console.confirms_a_rename_that_breaks_records().await;
    console.replaces_a_machine(&db).await;
    console.sends_a_test_email().await;
    console.backs_up_now().await;
    console.purges_only_the_items_shown().await;
}

impl Console {
    fn cli(&self, line: &str) -> String {
        self.cluster.cli(1, line)
    }

    /// Presses a button, and waits for a text.
    async fn press(&self, button: &str, result: &str) {
        self.browser.press(button).await;
        self.browser.shows(result, PAGE_TIMEOUT).await;
    }

    /// Presses a button, and waits until all dialogs are closed.
    async fn close(&self, button: &str) {
        self.browser.press(button).await;
        self.browser.until("!document.querySelector('dialog')", PAGE_TIMEOUT).await;
    }

    async fn exports_an_access_review(&self) {
        self.cli("users create alice --email =cmd@example.com");
        self.cli("users create carol");
        self.cluster.set_policy(1, POLICY);
        open_page(&self.browser, "#/diagnose").await;
        self.browser.fill("#diagnose-to", "db:5432").await;
        self.browser.click(".diagnose-form button").await;
        self.browser.press("Export CSV").await;
        let file = String::from_utf8(self.browser.downloaded(".csv").await).expect("UTF-8");
        let expected = [
            r#""Destination","Protocol","User","Email","Machine","Machine ID","Tags","Reaches""#,
            r#""db:5432","tcp","alice","'=cmd@example.com","","","","db""#,
        ];
        assert_eq!(Vec::from_iter(file.trim_start_matches('\u{feff}').lines()), expected);
    }

    async fn previews_policy_warnings(&self) {
        open_page(&self.browser, "#/policy/edit").await;
        self.browser.fill("#policy-editor", &POLICY.replace("alice@", r#"carol@", "alice@exmaple.com"#)).await;
        open_page(&self.browser, "#/diagnose?version=draft").await;
        self.browser.fill("#diagnose-to", "db:5432").await;
        self.browser.click(".diagnose-form button").await;
        self.browser.shows("This checks your draft, not the active policy.", PAGE_TIMEOUT).await;
        self.browser.press("Export CSV").await;
        let file = String::from_utf8(self.browser.downloaded("-draft.csv").await).expect("UTF-8");
        assert!(file.contains("carol") && !file.contains("alice"), "{file}");

        open_page(&self.browser, "#/policy/edit").await;
        self.press("Review and save", "Who gains or loses access").await;
        let warning = self.browser.run("return document.querySelector('dialog .callout').innerText").await.to_string();
        assert!(["1 warning", "Line 1: ", "alice@exmaple.com"].iter().all(|it| warning.contains(it)), "{warning}");
        assert!(!self.cli("policy get").contains("exmaple"));
        self.press("Save", "The policy was saved").await;
        assert!(self.cli("policy get").contains("exmaple"));
    }

    async fn confirms_a_rename_that_breaks_records(&self) {
        const BROKEN: &str = "These DNS records no longer lead anywhere: alias.net.example.com";
        self.cli("dns records add alias --type CNAME --value db.net.example.com");
        open_page(&self.browser, "#/machines/1").await;
        self.browser.press("Rename").await;
        self.browser.fill("#field-name", "pg").await;
        self.press("Rename", BROKEN).await;
        // Declining returns to the form, which keeps its input.
        self.browser.press("Cancel").await;
        self.browser.until("!document.querySelector('dialog [aria-busy]')", PAGE_TIMEOUT).await;
        assert_eq!(self.cluster.nodes(1)[0]["givenName"], "db");
        self.press("Rename", BROKEN).await;
        self.press("Rename anyway", "The machine is now named pg.").await;
        assert_eq!(self.cluster.nodes(1)[0]["givenName"], "pg");
    }

    async fn replaces_a_machine(&self, old: &Tailscaled) {
        let identity = || {
            let nodes = self.cluster.nodes(1);
            Vec::from_iter(nodes.iter().map(|it| [&it["givenName"], &it["user"]["name"]].map(Clone::clone)))
        };
        let (before, addresses) = (identity(), old.status()["TailscaleIPs"].clone());
        self.browser.choose("Actions for pg", "Replace machine").await;
        self.press("Create auth key", "Auth key that replaces pg").await;
        let key = self.browser.run("return document.querySelector('dialog .command code').textContent").await;
        self.close("Done").await;
        assert_eq!(old.status()["BackendState"], "Running", "the machine stays connected until the key is used");

        let new = Tailscaled::start().await;
        new.join(&self.cluster.url(1), "rebuilt", key.as_str().expect("a key"), &[]);
        assert_eq!(identity(), before);
        assert_eq!(new.status()["TailscaleIPs"], addresses);
        eventually("the old machine is logged out", PAGE_TIMEOUT, || old.status()["BackendState"] != "Running").await;
    }

    async fn sends_a_test_email(&self) {
        let server = MailServer::start().await;
        open_page(&self.browser, "#/settings/smtp.host").await;
        self.browser.press("Send a test email").await;
        self.browser.fill("#field-to", "nobody@example.com").await;
        self.press("Send", "email is not set up").await;
        self.cli(&server.setup);
        self.press("Send", "No such user").await;
        self.browser.fill("#field-to", "erin@example.com").await;
        self.press("Send", "The mail server accepted the test email to erin@example.com.").await;
        assert_eq!([server.count("RCPT TO"), server.count("RCPT TO:<erin@example.com>")], [1, 1]);
    }

    async fn backs_up_now(&self) {
        let key = "ab".repeat(32);
        self.cli(&format!("settings set cluster.backup.enabled true cluster.backup.key {key}"));
        let key = self.cluster.file("backup.key", &key);
        let users_in_backup = || {
            let status = self.cluster.status(1)?;
            let path = status["backup"]["last"]["path"].as_str()?;
            let output = self.cluster.run(1, &["backup", "inspect", path, "--key-file", &key, "-o", "json"]);
            let summary: serde_json::Value = serde_json::from_slice(&output.stdout).ok()?;
            summary["kinds"].as_array()?.iter().find(|kind| kind["name"] == "users")?["records"].as_u64()
        };
        eventually("the scheduled backup is saved", 3 * PAGE_TIMEOUT, || users_in_backup() == Some(3)).await;
        // Only a new backup can contain this user.
        self.cli("users create dave");
        open_page(&self.browser, "#/cluster").await;
        self.press("Back up now", "The backup was saved and verified.").await;
        assert_eq!(users_in_backup(), Some(4));
    }

    async fn purges_only_the_items_shown(&self) {
        let in_trash = || {
            let list = self.cli("trash list");
            Vec::from_iter(["bob", "carol"].into_iter().filter(|name| list.contains(name)))
        };
        self.cli("users destroy --name bob --with-nodes --force");
        open_page(&self.browser, "#/trash").await;
        self.press("and 1 machine", "Deleted together").await;
        self.close("Close").await;
        self.press("Purge", "Purge the user bob and 1 machine?").await;
        self.close("Cancel").await;

        self.press("Empty trash", "Purge everything in the trash?").await;
        self.cli("users destroy --name carol --force");
        self.press("Purge", "Nothing was purged").await;
        assert_eq!(in_trash(), ["bob", "carol"]);

        self.browser.shows("carol", PAGE_TIMEOUT).await;
        self.press("Purge", "Purge the user carol?").await;
        self.close("Purge").await;
        self.browser.hides("carol", PAGE_TIMEOUT).await;
        assert_eq!(in_trash(), ["bob"]);
        self.browser.press("Empty trash").await;
        self.press("Purge", "The trash is empty").await;
        assert!(self.cli("trash list").contains("is empty"));
    }
}
