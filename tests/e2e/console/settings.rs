//! Tests the Settings page.

use super::{PAGE_TIMEOUT, capture, open_page, signed_in};
use crate::support::{Chromium, Cluster, Settings, eventually};
use quorumscale_config::settings::Setting;
use serde_json::json;

struct Page {
    cluster: Cluster,
    browser: Chromium,
}

fn control(key: &str) -> String {
    format!("document.getElementById('setting-{key}')")
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_are_found_saved_and_reset() {
    let settings = Settings { config: "taildrop: {enabled: false}\n".into(), ..Default::default() };
    let cluster = Cluster::start_with(1, settings).await;
    let page = Page { browser: signed_in(&cluster, 1, "admin").await, cluster };
    open_page(&page.browser, "#/settings").await;
    page.matches_the_catalog().await;
    page.search().await;
    page.keeps_unsaved_input().await;
    page.saves_each_type().await;
    page.reset_and_import().await;
    page.backups().await;
    page.current_tab_stays_in_view().await;

    page.browser.press("Sign out").await;
    page.browser.shows("API key", PAGE_TIMEOUT).await;
    page.browser.visit(page.cluster.cli(1, "console --role network-admin").lines().next().expect("a link")).await;
    page.browser.until("document.querySelector('#menu a')", PAGE_TIMEOUT).await;
    open_page(&page.browser, "#/settings").await;
    let (network, other) = (control("dns.search_domains"), control("devices.approval"));
    page.browser.until(&format!("{other}?.disabled"), PAGE_TIMEOUT).await;
    open_page(&page.browser, "#/network/advanced/dns.search_domains").await;
    page.browser.until(&format!("{network}?.disabled === false"), PAGE_TIMEOUT).await;
}

impl Page {
    async fn fill(&self, key: &str, text: &str) {
        self.browser.fill(&format!("[id='setting-{key}']"), text).await;
    }

    async fn submit(&self) {
        self.browser.click(".settings-section:not([hidden]) .actions:not([hidden]) .main:not([aria-busy])").await;
    }

    async fn save(&self) {
        self.submit().await;
        self.browser.hides("unsaved change", PAGE_TIMEOUT).await;
    }

    async fn is_stored(&self, key: &str, text: &str) {
        let is_stored = || self.cluster.cli(1, &format!("settings get {key}")).contains(text);
        eventually(&format!("{key} contains {text}"), PAGE_TIMEOUT, is_stored).await;
    }

    async fn matches_the_catalog(&self) {
        let rows = "return [...document.querySelectorAll('.setting')].filter((row) => {
              const label = row.querySelector('label');
              return label.control && label.textContent !== row.dataset.key && row.querySelector('.help .manual-link');
            }).map((row) => row.dataset.key)";
        for (page, is_dns) in [("#/network/advanced", true), ("#/settings", false)] {
            let keys =
                json!(Vec::from_iter(Setting::all().map(|it| it.key).filter(|key| key.starts_with("dns.") == is_dns)));
            open_page(&self.browser, page).await;
            assert_eq!(self.browser.run(rows).await, keys, "every setting needs a row with its label and manual link");
        }
    }

    async fn search(&self) {
        let browser = &self.browser;
        browser.fill(".settings [type=search]", "EXPIRY key").await;
        browser.until("location.hash === '#/settings?q=EXPIRY+key'", PAGE_TIMEOUT).await;
        browser.reload().await;
        browser.shows("Key expiry from token", PAGE_TIMEOUT).await;
        let text = browser.text().await;
        assert!(text.contains("node.expiry") && !text.contains("Taildrop"), "{text}");
        browser.fill(".settings [type=search]", "data_directory").await;
        browser.shows("No matching settings", PAGE_TIMEOUT).await;
    }

    async fn keeps_unsaved_input(&self) {
        let Self { browser, cluster } = self;
        open_page(browser, "#/network/advanced").await;
        self.fill("dns.search_domains", "corp.example\nlab.example").await;
        self.fill("dns.nameservers.split", "corp.example: [not an address]").await;
        self.submit().await;
        browser.until(&format!("{}.ariaInvalid === 'true'", control("dns.nameservers.split")), PAGE_TIMEOUT).await;
        capture(browser, "settings-error").await;
        assert!(!cluster.cli(1, "settings get dns.search_domains").contains("corp.example"));

        // The examples are valid as they are shown.
        for key in ["dns.nameservers.split", "dns.extra_records"] {
            let example = browser.run(&format!("return {}.placeholder", control(key))).await;
            self.fill(key, example.as_str().expect("an example")).await;
        }
        self.save().await;
        self.is_stored("dns.search_domains", "lab.example").await;
        self.is_stored("dns.extra_records", "wiki.example.com").await;

        open_page(browser, "#/settings/devices.approval").await;
        self.fill("devices.approval", "true").await;
        browser.press("Cluster").await;
        cluster.cli(1, "settings set node.expiry 4w2d");
        browser.until(&format!("{}.value === '30'", control("node.expiry")), PAGE_TIMEOUT).await;
        browser.press("Machines").await;
        self.save().await;
        self.is_stored("devices.approval", "true").await;
    }

    async fn saves_each_type(&self) {
        let browser = &self.browser;
        self.fill("node.expiry", "0").await;
        self.save().await;
        assert_eq!(self.cluster.cli(1, "settings get node.expiry"), "0");

        browser.press("Cluster").await;
        self.fill("cluster.load_balancer", "true").await;
        browser.press("Discard").await;
        let values = [
            ("cluster.preferred_leader", "1", "1"),
            ("cluster.autopilot.min_quorum", "5", "5"),
            ("cluster.autopilot.dead_server_last_contact_threshold", "1.5", "36h"),
        ];
        for (key, typed, stored) in values {
            self.fill(key, typed).await;
            self.save().await;
            self.is_stored(key, stored).await;
        }
        self.is_stored("cluster.load_balancer", "false").await;

        open_page(browser, "#/network/advanced?section=DNS").await;
        self.fill("dns.override_local_dns", "false").await;
        self.fill("dns.base_domain", "renamed.internal").await;
        self.submit().await;
        browser.press("Change").await;
        self.is_stored("dns.base_domain", "renamed.internal").await;
        self.is_stored("dns.override_local_dns", "false").await;
    }

    async fn reset_and_import(&self) {
        let browser = &self.browser;
        open_page(browser, "#/settings/devices.approval").await;
        browser.click(".target [aria-label='Reset Device approval']").await;
        browser.click("dialog .main").await;
        self.is_stored("devices.approval", "false").await;
        browser.shows("From the configuration file", PAGE_TIMEOUT).await;
        browser.press("Import from the file").await;
        browser.click("dialog .main").await;
        browser.hides("From the configuration file", PAGE_TIMEOUT).await;
        browser.press("Reset Taildrop").await;
        browser.click("dialog .main").await;
        browser.shows("taildrop.enabled uses the value from this replica's file", PAGE_TIMEOUT).await;
    }

    async fn current_tab_stays_in_view(&self) {
        let browser = &self.browser;
        let is_in_view = "[...document.querySelectorAll('main nav :is([aria-current=true], [aria-current=page])')]
            .map((tab) => tab.getBoundingClientRect()).some(({left, right}) => left >= 0 && right <= 390)";
        browser.resize(390, 844).await;
        browser.until(is_in_view, PAGE_TIMEOUT).await;
        browser.press("DNS").await;
        browser.until(is_in_view, PAGE_TIMEOUT).await;
        for fragment in ["#/keys/sessions", "#/settings/cluster.preferred_leader"] {
            open_page(browser, fragment).await;
            browser.until(is_in_view, PAGE_TIMEOUT).await;
        }
        browser.resize(1280, 800).await;
    }

    async fn backups(&self) {
        let Self { browser, cluster } = self;
        browser.press("Backups").await;
        self.fill("cluster.backup.directory", &cluster.dir().join("elsewhere").display().to_string()).await;
        self.fill("cluster.backup.interval", "6").await;
        browser.fill("[aria-label='Backup interval: unit']", "h").await;
        self.submit().await;
        browser.click("#field-saved").await;
        browser.press("Use this key").await;
        browser.shows("Copy or download this key first", PAGE_TIMEOUT).await;
        browser.press("Download backup.key").await;
        cluster.cli(1, &format!("settings set cluster.backup.key {}", "ab".repeat(32)));
        browser.press("Use this key").await;
        browser.shows("A backup key was set while this dialog was open", PAGE_TIMEOUT).await;
        browser.press("Cancel").await;
        self.save().await;
        self.is_stored("cluster.backup.interval", "6h").await;

        browser.press("Generate a key").await;
        browser.click("#field-saved").await;
        let key = browser.run("return document.querySelector('dialog code').textContent").await;
        let key = cluster.file("backup.key", key.as_str().expect("a key"));
        browser.press("Use this key").await;
        let uses_key = || {
            let status = cluster.status(1).unwrap_or_default();
            let inspect = |path| cluster.run(1, &["cluster", "snapshot", "inspect", path, "--key-file", &key]);
            status["backup"]["last"]["path"].as_str().is_some_and(|path| inspect(path).status.success())
        };
        eventually("a backup uses the new key", 3 * PAGE_TIMEOUT, uses_key).await;
        capture(browser, "settings-backups").await;
    }
}
