//! Tests DNS, addresses and WireGuard peers.

use super::{PAGE_TIMEOUT, capture, signed_in, submit};
use crate::support::{Chromium, Cluster, Fleet, Up};

#[tokio::test(flavor = "multi_thread")]
async fn admin_manages_network_resources() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "alice");
    let browser = signed_in(&cluster, 1, "admin").await;
    add_and_remove_entries(&cluster, &browser).await;
    edit_tailnet_dns(&cluster, &browser).await;

    let fleet = Fleet::start(&[]);
    let laptop = fleet.up("laptop", Up::at(cluster.url(1)).key(&cluster.cli(1, "preauthkeys create -u alice"))).await;
    let address = laptop.running().await[0];
    let grant = serde_json::json!({"src": ["alice@"], "dst": [address], "ip": ["udp:5353"]});
    cluster.set_policy(1, &serde_json::json!({"tagOwners": {"tag:vpn": []}, "grants": [grant]}).to_string());
    let key = "V2lyZUd1YXJkIHBlZXIgaW4gdGhlIGV4YW1wbGVzIDE=";
    let peer = [("name", "office"), ("publicKey", key), ("endpoints", "127.0.0.1:51820")];
    submit(&browser, "add", "Add a WireGuard peer", &peer).await;
    browser.shows(&format!("AllowedIPs = {address}/32"), PAGE_TIMEOUT).await;
    // The policy allows nothing toward the peer, which has no packet filter.
    browser.press("all ports").await;
    browser.shows("has no packet filter", PAGE_TIMEOUT).await;
    browser.press("Close").await;
    browser.press("udp 5353").await;
    browser.shows("Can office reach laptop?", PAGE_TIMEOUT).await;
    browser.shows("Line 1 allows it", PAGE_TIMEOUT).await;
    browser.press("Close").await;

    super::open_page(&browser, "#/add").await;
    browser.press("Add a WireGuard peer").await;
    browser.click("#field-kind [value=tags]").await;
    let exit_node = [("tags", "tag:vpn"), ("exitNode", "true"), ("countryCode", "SE"), ("replace", "true")];
    for (name, value) in peer.into_iter().chain(exit_node) {
        browser.fill(&format!("#field-{name}"), value).await;
    }
    browser.press("Add peer").await;
    browser.shows("WireGuard configuration", PAGE_TIMEOUT).await;
    let office = cluster.nodes(1)[1].to_string();
    assert!(office.contains("0.0.0.0/0") && office.contains("tag:vpn"), "{office}");
}

async fn add_and_remove_entries(cluster: &Cluster, browser: &Chromium) {
    let record = [("name", "wiki.example"), ("value", "192.0.2.1"), ("anyDomain", "true")];
    let split = [("address", "192.0.2.53"), ("split", "true"), ("domain", "corp.example")];
    for (button, fields, result) in [
        ("Add a record", &record[..], "192.0.2.1"),
        ("Add a name server", &split, "corp.example"),
        ("Reserve addresses", &[("prefix", "100.64.9.0/24"), ("comment", "<b>db</b>")], "<b>db</b>"),
    ] {
        submit(browser, "network", button, fields).await;
        browser.shows(result, PAGE_TIMEOUT).await;
    }
    assert_eq!(cluster.json(1, &["dns", "records", "list"])[0]["public"], false);
    capture(browser, "network-entries").await;
    browser.choose("Actions for wiki.example", "Copy").await;
    browser.shows("Copied", PAGE_TIMEOUT).await;
    assert_eq!(browser.clipboard().await, "wiki.example");
    submit(browser, "network", "Add a name server", &[("address", "192.0.2.54")]).await;
    browser.shows("On, because a global name server was added", PAGE_TIMEOUT).await;
    for (name, text) in [
        ("wiki.example", "192.0.2.1"),
        ("192.0.2.53", "corp.example"),
        ("192.0.2.54", "On, because"),
        ("100.64.9.0/24", "<b>db"),
    ] {
        browser.choose(&format!("Actions for {name}"), "Remove").await;
        browser.press("Remove").await;
        browser.hides(text, PAGE_TIMEOUT).await;
    }
}

async fn edit_tailnet_dns(cluster: &Cluster, browser: &Chromium) {
    submit(browser, "network", "Rename tailnet", &[("domain", "vpn.example")]).await;
    browser.shows("laptop.vpn.example", PAGE_TIMEOUT).await;
    submit(browser, "network", "Edit options", &[("magic_dns", "false"), ("domains", "a.example b.example")]).await;
    browser.shows("a.example, b.example", PAGE_TIMEOUT).await;
    // The option that was not edited still follows the configuration file.
    assert_eq!(cluster.json(1, &["audit", "list"])[0]["subject"], "dns.magic_dns, dns.search_domains");
}

#[tokio::test(flavor = "multi_thread")]
async fn private_keys_stay_in_the_browser() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "alice");
    let browser = signed_in(&cluster, 1, "admin").await;
    let record = "const send = fetch; window.sent = '';
                  window.fetch = (url, init) => { window.sent += init?.body ?? ''; return send(url, init) }";
    browser.run(record).await;
    let choose = async |text: &str, countries: &str| {
        browser.run("location.hash = '#/add'").await;
        browser.shows("Add peers from a file", PAGE_TIMEOUT).await;
        browser.press("Add peers from a file").await;
        browser.shows("Read the file", PAGE_TIMEOUT).await;
        let name = if countries.is_empty() { "Office.conf" } else { "relays.json" };
        let script = format!(
            "const data = new DataTransfer(); data.items.add(new File([{}], '{name}'));
             const field = document.querySelector('#field-file');
             field.files = data.files; field.dispatchEvent(new Event('change', {{bubbles: true}}))",
            serde_json::json!(text)
        );
        browser.run(&script).await;
        assert_eq!(browser.text().await.contains("Countries"), !countries.is_empty());
        if !countries.is_empty() {
            browser.fill("#field-countries", countries).await;
        }
        browser.press("Read the file").await;
    };
    let key = |n| format!("V2lyZUd1YXJkIHBlZXIgaW4gdGhlIGV4YW1wbGVzID{n}=");
    let private = "hunter2".repeat(6) + "A=";
    let wg_quick = format!(
        "\u{feff}[Interface]\r\nPrivateKey = {private}\r\n# old: {private}\r\nPostUp = login hunter2\r\nAddress = 10.64.0.2/32\r\n\
         [Peer]\r\nPublicKey = {}\r\nPresharedKey = {private}\r\nEndpoint = vpn.example:51820 # hunter2\r\n",
        key('E')
    );
    for (text, error) in [
        (private.clone(), "Nothing was sent"),
        (wg_quick.replace("10.64.0.2/32", &private), "line 5: Address has an invalid value"),
        (wg_quick.replace(&key('E'), &private), "line 7: PublicKey has an invalid value"),
    ] {
        choose(&text, "").await;
        browser.shows(error, PAGE_TIMEOUT).await;
        browser.press("Cancel").await;
    }
    let relay = |name, n, country| serde_json::json!({"hostname": name, "pubkey": key(n), "ipv4_addr_in": "127.0.0.1", "country_code": country, "token": "hunter2"});
    let list = serde_json::json!([relay("se1", 'I', "se"), relay("no1", 'M', "no")]).to_string();
    for (text, countries, note) in [(&wg_quick, "", "do not support PresharedKey"), (&list, "Sweden", "se1")] {
        choose(text, countries).await;
        browser.shows(note, PAGE_TIMEOUT).await;
        browser.press("Continue").await;
        if countries.is_empty() {
            browser.fill("#field-endpoint-0", "127.0.0.1:51820").await;
        }
        browser.press("Add 1 peer").await;
        browser.shows("WireGuard configuration", PAGE_TIMEOUT).await;
    }
    let names: Vec<_> = cluster.nodes(1).iter().map(|node| node["name"].clone()).collect();
    assert_eq!(names, ["office", "se1"]);
    submit(
        &browser,
        "add",
        "Add a WireGuard peer",
        &[("name", "a"), ("endpoints", "a"), ("publicKey", "PrivateKey = hunter2")],
    )
    .await;
    browser.shows("so it was not sent", PAGE_TIMEOUT).await;
    let sent = browser.run("return window.sent").await.to_string();
    assert!(sent.contains("10.64.0.2") && !sent.contains("hunter2"), "{sent}");
}

#[tokio::test(flavor = "multi_thread")]
async fn group_gets_its_own_name_servers() {
    let cluster = Cluster::start(1).await;
    cluster.set_policy(1, r#"{"groups": {"group:kids": []}}"#);
    let browser = signed_in(&cluster, 1, "admin").await;
    super::open_page(&browser, "#/network").await;
    browser.press("Add a profile").await;
    browser.fill("#field-nameservers", "192.0.2.3, 192.0.2.1").await;
    browser.focus("#field-targets").await;
    browser.type_text("group:kids").await;
    browser.key("Enter").await;
    browser.press("Review").await;
    browser.press("Save").await;
    browser.shows("The policy was saved", PAGE_TIMEOUT).await;
    browser.shows("dns[0]", PAGE_TIMEOUT).await;
    let policy: serde_json::Value = serde_json::from_str(&cluster.cli(1, "policy get")).expect("JSON");
    let profile = serde_json::json!({"groups": ["group:kids"], "nameservers": ["192.0.2.3", "192.0.2.1"], "overrideLocalDNS": true});
    assert_eq!(policy["dns"][0], profile);
}
