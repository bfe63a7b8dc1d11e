//! A new user's tasks, without the manual or the text editor. A step is a page, a form with its review, or a command.

use super::{PAGE_TIMEOUT, capture, signed_in, wait_until_loaded};
use crate::certificates::{cert, machine_with_key};
use crate::support::powerdns::{PowerDns, TOKEN};
use crate::support::{Chromium, Cluster, Pebble, Tailscaled, eventually_some};
use std::cell::Cell;

const PASSWORD: [(&str, &str); 2] = [("password", "a long enough phrase"), ("repeated", "a long enough phrase")];

struct Visitor<'a> {
    browser: Chromium,
    steps: &'a Cell<u32>,
}

impl Visitor<'_> {
    fn count(&self) {
        self.steps.update(|steps| steps + 1);
    }

    async fn open(&self, link: &str) {
        self.count();
        self.browser.press(link).await;
        wait_until_loaded(&self.browser).await;
    }

    async fn submit(&self, button: &str, fields: &[(&str, &str)], then: &[&str]) {
        self.count();
        self.browser.press(button).await;
        for (name, value) in fields {
            match *name {
                "kind" => self.browser.click(&format!("#field-kind [value={value}]")).await,
                _ => self.browser.fill(&format!("dialog #field-{name}"), value).await,
            }
        }
        capture(&self.browser, &format!("form-{}", button.replace([' ', ':'], "-"))).await;
        for label in then {
            self.browser.press(label).await;
        }
    }

    async fn sees(&self, text: &str) {
        self.browser.shows(text, PAGE_TIMEOUT).await;
    }

    /// Returns the word on the page that contains a text.
    async fn copy(&self, text: &str) -> String {
        self.sees(text).await;
        self.browser.text().await.split_whitespace().find(|word| word.contains(text)).unwrap().into()
    }

    /// Logs a client in by opening its link.
    async fn log_in(&self, cluster: &Cluster, name: &str, approval: &str) -> Tailscaled {
        let client = Tailscaled::start().await;
        let up = client.start_up(&cluster.url(1), &["--hostname", name]);
        self.count();
        let link = eventually_some("the link is shown", PAGE_TIMEOUT, || {
            up.output().split_whitespace().find(|word| word.starts_with("http")).map(String::from)
        })
        .await;
        self.browser.visit(&link).await;
        self.browser.press("Sign in to the console").await;
        self.sees("to the tailnet?").await;
        self.submit(approval, &[], &[]).await;
        client.prints(&["status"], name).await;
        client
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn home_lab_takes_25_steps() {
    let (cluster, dns) = (Cluster::start(1).await, PowerDns::start().await);
    let pebble = Pebble::with_resolver(dns.address).await;
    // The test's zone is not on the internet.
    cluster.cli(1, &format!("settings set dns.challenge.resolvers {}", dns.address));
    // The first step is `setup`, which prints the link to the console.
    let steps = &Cell::new(1);
    let owner = Visitor { browser: signed_in(&cluster, 1, "admin").await, steps };
    let fits = "const links = [...document.querySelectorAll('#menu a')];
        return links.length <= 10 && menu.scrollHeight <= menu.clientHeight";
    assert_eq!(owner.browser.run(fits).await, true);
    owner.submit("Create my account", &[("name", "alice")], &["Continue"]).await;
    owner.submit("Set a password", &PASSWORD, &["Save"]).await;
    owner.sees("Machines and people").await;
    let laptop = owner.log_in(&cluster, "laptop", "Approve").await;

    owner.open("Machines").await;
    owner.open("Add a machine").await;
    owner
        .submit(
            "Create an auth key",
            &[("kind", "tags"), ("tags", "server"), ("reusable", "true")],
            &["Create", "Save"],
        )
        .await;
    let key = owner.copy("hskey-auth-").await;
    let (nas, router) = (machine_with_key(&pebble, &cluster, 1, "nas", &key).await, Tailscaled::start().await);
    router.join(&cluster.url(1), "router", &key, &["--advertise-routes=10.1.0.0/24"]);
    steps.update(|steps| steps + 2);
    owner.open("Approve").await;
    owner.submit("Approve the route", &[], &[]).await;
    laptop.prints(&["status", "--json"], "10.1.0.0/24").await;

    owner.open("Users").await;
    owner.submit("Invite a user", &[("name", "bob")], &["Create link"]).await;
    let guest = Visitor { browser: Chromium::start().await, steps };
    guest.browser.resize(390, 844).await;
    guest.browser.visit(&owner.copy("#invite=").await).await;
    owner.browser.press("Done").await;
    guest.submit("Set a password", &PASSWORD, &["Save"]).await;
    guest.sees("My machines").await;
    let phone = guest.log_in(&cluster, "phone", "Approve my machine").await;
    phone.prints(&["status"], "laptop").await;
    owner.open("bob").await;
    owner.submit("Give access", &[("dst", "nas"), ("ip", "8096"), ("restrict", "true")], &["Review", "Save"]).await;
    owner.sees("Gained bob@ → nas, nas-ipv6 (8096)").await;
    phone.omits(&["status", "--json"], "10.1.0.0/24").await;
    for (connection, is_allowed) in [("phone nas:8096", true), ("phone nas:22", false), ("laptop nas:22", true)] {
        let arguments: Vec<_> = ["policy", "explain"].into_iter().chain(connection.split(' ')).collect();
        assert_eq!(String::from_utf8_lossy(&cluster.run(1, &arguments).stdout).contains("ALLOWED"), is_allowed);
    }

    owner.open("DNS and relays").await;
    let fields = [
        ("domain", "net.example.com"),
        ("method", "powerdns"),
        ("powerdns-server_url", &dns.url()),
        ("powerdns-api_token", TOKEN),
    ];
    owner.submit("Turn on HTTPS", &fields, &["Check and turn on"]).await;
    crate::support::eventually("HTTPS is on", PAGE_TIMEOUT, || nas.status()["CertDomains"][0] == "nas.net.example.com")
        .await;
    owner.count();
    assert!(cert(&nas, cluster.dir(), "nas.net.example.com").status.success());

    owner.open("Machines").await;
    owner.submit("Actions for laptop", &[], &["Delete", "Delete machine"]).await;
    owner.submit("Undo", &[], &[]).await;
    crate::support::eventually("it is back", PAGE_TIMEOUT, || cluster.nodes(1).len() == 4).await;
    assert!(steps.get() <= 25, "{steps:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn company_takes_15_steps() {
    let (cluster, steps) = (Cluster::start(1).await, &Cell::new(0));
    cluster.set_policy(
        1,
        r#"{"groups": {"group:it": []}, "tagOwners": {"tag:prod": []},
            "grants": [{"src": ["group:it"], "dst": ["*"], "ip": ["*"]}]}"#,
    );
    let (db, laptop) = (Tailscaled::start().await, Tailscaled::start().await);
    db.join(&cluster.url(1), "db", &cluster.cli(1, "preauthkeys create --tags tag:prod"), &[]);
    laptop.join(&cluster.url(1), "laptop", &cluster.key_of_new_user("carol"), &[]);
    let people: Vec<_> = (1..200).map(|n| format!("user{n}@example.com")).collect();
    let admin = Visitor { browser: signed_in(&cluster, 1, "admin").await, steps };
    admin.open("Users").await;
    admin.submit("Invite many", &[("emails", &people.join("\n"))], &["Invite"]).await;
    admin.browser.shows("Invited 199 of 199", 4 * PAGE_TIMEOUT).await;
    admin.browser.press("Done").await;

    admin.open("Access policy").await;
    let fields = [("src", "group:oncall"), ("members", &people[..25].join(", ")), ("dst", "prod"), ("ip", "5432")];
    admin.submit("Add a rule", &fields, &["Review", "Save"]).await;
    admin.sees("2 rules").await;
    admin.open("Diagnose").await;
    admin.browser.fill("#diagnose-from", "carol").await;
    admin.browser.fill("#diagnose-to", "db:5432").await;
    admin.browser.click(".diagnose-form button").await;
    admin.count();
    admin.sees("Add carol@ to group:oncall").await;
    capture(&admin.browser, "access-fix").await;
    let page = admin.browser.text().await;
    let rule = page.find("Add a rule that allows it");
    assert!(rule.is_some() && rule < page.find("Add carol@ to group:oncall"), "the narrowest fix is first: {page}");
    assert!(!page.contains("group:it") && !page.contains("quorumscale "), "{page}");
    admin.submit("Add carol@ to group:oncall", &[], &["Save"]).await;
    laptop.prints(&["status"], " db ").await;
    admin.open("carol").await;
    admin.sees("Gained membership in group:oncall").await;
    admin.submit("Offboard", &[], &["Offboard user"]).await;
    db.omits(&["status"], "laptop").await;
    assert!(steps.get() <= 15, "{steps:?}");
}
