use super::*;
use quorumscale_cluster::WriteContext;
use quorumscale_config::key;
use quorumscale_state::testing::replica;
use quorumscale_state::{Command, ReplicaId};
use serde_json::json;

/// A replica with its own file, in an in-memory cluster.
struct World {
    directory: tempfile::TempDir,
    settings: TailnetSettings,
}

impl World {
    fn new(yaml: &str) -> Self {
        Self::with_files(yaml, &[], None)
    }

    fn with_files(yaml: &str, files: &[(&str, &str)], cluster: Option<&Cluster>) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let yaml = format!("data_dir: .\n{yaml}");
        for (name, text) in files.iter().chain(&[("config.yaml", yaml.as_str())]) {
            std::fs::write(directory.path().join(name), text).unwrap();
        }
        let file = Config::of_file(&directory.path().join("config.yaml"));
        let cluster = cluster.cloned().unwrap_or_else(|| Cluster::in_memory(core_settings(&file)));
        Self {
            directory,
            settings: TailnetSettings::new(cluster, file)
                .with_provider_check(|_, _| Box::pin(async { Some("connection refused".into()) })),
        }
    }

    fn view(&self) -> Arc<State> {
        self.settings.cluster.view()
    }

    fn config(&self) -> Config {
        self.settings.resolve(&self.settings.stored(&self.view())).config
    }

    async fn set(&self, values: Value) -> Result<Vec<String>, ChangeError> {
        let changes = Changes::parse(values.as_object().unwrap().clone())?;
        self.settings.change(&WriteContext::default(), &changes).await
    }

    async fn import(&self) -> Imported {
        self.settings.import(&WriteContext::default(), false).await.unwrap()
    }

    fn current(&self, key: &str) -> (Option<Value>, ValueSource) {
        let (_, current) =
            self.settings.list(&self.view()).into_iter().find(|(setting, _)| setting.key == key).unwrap();
        (current.value, current.source)
    }

    fn report_as(&self, id: u64) {
        let cluster = &self.settings.cluster;
        cluster.write_now(Command::ReplicaUp(replica(id, 1))).unwrap();
        let report = Command::ReportFileSettings { replica: ReplicaId(id), values: self.settings.summarize_file() };
        cluster.write_now(report).unwrap();
    }
}

const PROVIDER: &str = "oidc: {issuer: 'http://127.0.0.1:1', client_id: id, client_secret: hunter2}\n";
const RECORDS: &str = r#"[{"name": "wiki.tailnet.internal", "type": "A", "value": "100.64.0.7"}]"#;
const RELAYS: &str =
    "regions:\n  7: {regionid: 7, regioncode: x, nodes: [{name: 7a, regionid: 7, hostname: relay.test}]}\n";

#[tokio::test]
async fn narrowing_a_list_ends_access_after_a_preview() {
    let world = World::new(PROVIDER);
    for email in ["ann@example.com", "bob@example.org"] {
        let (name, display_name, profile_pic_url, shares_name) = Default::default();
        let (provider_id, email) = (format!("http://127.0.0.1:1/{email}"), Some(email.into()));
        let login =
            quorumscale_state::ProviderUser { provider_id, name, display_name, email, profile_pic_url, shares_name };
        world.settings.cluster.write_now(Command::PutProviderUser(login)).unwrap();
    }
    let disabled = || world.view().users().map(|user| user.is_disabled()).collect::<Vec<_>>();
    let values = json!({"oidc.allowed_domains": ["Example.com"]});
    let changes = Changes::parse(values.as_object().unwrap().clone()).unwrap();
    let preview = world.settings.consequences(&world.view(), &changes).unwrap().losing_access;
    assert_eq!((preview.len(), &*preview[0].name, disabled()), (1, "bob@example.org", vec![false, false]));

    assert!(world.set(values).await.unwrap().concat().contains("bob@example.org"));
    assert_eq!(disabled(), [false, true]);
    world.set(json!({"oidc.allowed_domains": null})).await.unwrap();
    assert_eq!(disabled(), [false, false]);

    let edited = PROVIDER.replace('}', ", allowed_users: [bob@example.org]}");
    let restarted = World::with_files(&edited, &[], Some(&world.settings.cluster));
    restarted.settings.apply_allow_lists(&WriteContext::default()).await.unwrap();
    assert_eq!(disabled(), [true, false]);
}

#[tokio::test]
async fn lists_from_an_old_image_do_not_replace_the_stored_ones() {
    let file = |users: &str| PROVIDER.replace('}', &format!(", allowed_users: [{users}]}}"));
    let current = World::new(&file("ann@example.com"));
    let start = |users: &str| World::with_files(&file(users), &[], Some(&current.settings.cluster));
    let is_stored = |world: &World| !allow_lists::of(&world.config()).are_new(&world.view());
    assert!(current.settings.apply_unless_outdated().await.unwrap());
    current.report_as(2);

    for _ in 0..2 {
        let old = start("ann@example.com, contractor@example.org");
        assert!(!old.settings.apply_unless_outdated().await.unwrap() && is_stored(&current));
        old.report_as(1);
    }
    let edited = start("bob@example.com");
    assert!(edited.settings.apply_unless_outdated().await.unwrap() && is_stored(&edited));
}

#[tokio::test]
async fn restored_lists_apply_until_they_are_edited_or_stored() {
    use quorumscale_state::generation;
    let file = |users: &str| PROVIDER.replace('}', &format!(", allowed_users: [{users}]}}"));
    let current = World::new(&file("ann@example.com, bob@example.com"));
    current.settings.apply_allow_lists(&WriteContext::default()).await.unwrap();
    let start = |yaml: &str| World::with_files(yaml, &[], Some(&current.settings.cluster));
    let copy = || {
        let view = current.view();
        let rows = view.rows().chain([generation::pending_row(&view, view.clock())]);
        State::load(rows.map(|row| (row.key, row.value.unwrap_or_default()))).unwrap()
    };
    // Returns the list for logins, and the one for the state.
    let users = |yaml: &str, stored: &SettingValues| {
        let (world, copy) = (start(yaml), copy());
        let for_state = world.settings.lists_for_state(stored, &copy).0.0.remove("http://127.0.0.1:1").unwrap().users;
        let for_logins = world.settings.resolve_over(stored, &copy).config.oidc[0].allowed_users.join(" ");
        [for_logins, Vec::from_iter(for_state).join(" ")].map(|list| list.replace("@example.com", ""))
    };
    let none = SettingValues::new();
    assert_eq!(current.settings.restored_lists_warning(&copy()), None);

    // The first start has no provider, like the file that `setup` writes.
    start("").report_as(1);
    for (yaml, for_logins) in [
        (file("ann@example.com, bob@example.com, contractor@example.com"), "ann bob"),
        (file("bob@example.com, contractor@example.com"), "bob"),
        (file("contractor@example.com"), "ann bob"),
        (PROVIDER.to_owned(), "ann bob"),
    ] {
        assert_eq!(users(&yaml, &none), [for_logins, "ann bob"]);
        assert!(start(&yaml).settings.restored_lists_warning(&copy()).unwrap().starts_with("oidc.allowed_users: "));
    }
    start(PROVIDER).report_as(1);
    assert_eq!(users(PROVIDER, &none), ["ann bob"; 2], "a restart is not an edit");
    assert_eq!(users(&file("eve@example.com"), &none), ["eve"; 2]);
    let with_domain = start(&PROVIDER.replace('}', ", allowed_domains: [example.com]}"));
    with_domain.report_as(1);
    let restarted =
        TailnetSettings::new(with_domain.settings.cluster.clone(), Config::clone(&with_domain.settings.file));
    assert_eq!(restarted.resolve_over(&none, &copy()).config.oidc[0].allowed_domains, ["example.com"]);

    let stored = SettingValues::from([("oidc.allowed_users", json!(["eve@example.com"]))]);
    assert_eq!(users(PROVIDER, &stored), ["eve"; 2]);
    current.set(json!({"oidc.allowed_users": ["eve@example.com"]})).await.unwrap();
    assert_eq!(users(PROVIDER, &none), [""; 2], "unsetting a list should fall back to the file");
}

#[tokio::test]
async fn public_issuer_is_stored_only_with_a_list_or_approval() {
    let world = World::new(PROVIDER);
    let error = world.set(json!({"oidc.issuer": "https://accounts.google.com"})).await.unwrap_err().to_string();
    assert!(error.contains("anyone can have an account"), "{error}");
    world.set(json!({"oidc.issuer": "https://accounts.google.com", "users.approval": true})).await.unwrap();
    world.set(json!({"users.approval": false})).await.unwrap_err();
}

#[tokio::test]
async fn cluster_overrides_file_and_default() {
    let world = World::new("taildrop: {enabled: false}\n");
    assert_eq!(world.current("taildrop.enabled"), (Some(json!(false)), ValueSource::File));
    assert_eq!(world.current("devices.messages"), (Some(json!(true)), ValueSource::Default));
    world.set(json!({"taildrop.enabled": "yes", "devices.messages": false})).await.unwrap();
    assert_eq!(world.current("taildrop.enabled"), (Some(json!(true)), ValueSource::Cluster));
    assert!(world.config().get(key::TAILDROP_ENABLED) && !world.config().messages.enabled);
    world.set(json!({"taildrop.enabled": null, "devices.messages": null})).await.unwrap();
    assert_eq!(world.config(), *world.settings.file);
}

#[tokio::test]
async fn storing_the_defaults_changes_nothing() {
    let world = World::new(PROVIDER);
    let defaults: Value = Setting::all().filter_map(|setting| Some((setting.key, setting.default_value()?))).collect();
    world.set(defaults).await.unwrap();
    assert_eq!(world.config(), *world.settings.file);
}

#[tokio::test]
async fn invalid_values_change_nothing() {
    let world = World::new("server_url: https://vpn.example.com\n");
    for (key, value, expected) in [
        ("devices.aproval", json!(true), "did you mean devices.approval?"),
        ("listen_addr", json!(":80"), "specific to each replica"),
        ("dns.extra_records_path", json!("/etc/hosts"), "use dns.extra_records"),
        ("devices.approval", json!("maybe"), "\"maybe\": must be true or false"),
        ("node.expiry", json!("90"), "such as 30s"),
        ("node.ephemeral.inactivity_timeout", json!("5s"), "must be more than"),
        ("dns.nameservers.global", json!("1.1.1.1,one"), "\"one\" is not a name server address"),
        ("dns.search_domains", json!(["a b"]), "is not a domain"),
        ("dns.extra_records", json!([{"name": "a.b", "value": "c"}]), "IP address"),
        ("dns.base_domain", json!("example.com"), "contains the host of server_url"),
        ("dns.base_domain", json!(""), "cannot be removed"),
        ("prefixes.v4", json!("100.64.0.1/32"), "no room for nodes"),
        ("prefixes.allocation", json!("any"), "one of sequential, random"),
        ("derp.urls", json!("ftp://x"), "is not a URL"),
        ("derp.map", json!("nonsense: 1"), "regions"),
        ("oidc.issuer", json!("https://id.example.com"), "oidc.client_id: is missing"),
        ("oidc.client_secret", json!("file:/etc/shadow"), "cannot refer to a file"),
        ("oidc.providers", json!({"a": {"Client_Secret_Path": "/etc/shadow"}}), "cannot refer to a file"),
        (
            "oidc.providers",
            json!("a: {issuer: 'https://a.test', client_id: a, client_secret: b, alowed_users: [c]}"),
            "unknown key",
        ),
        ("oidc.client_id", json!("a\u{1b}[2J"), "control characters"),
        ("oidc.allowed_users", json!("a".repeat(300_000)), "256 KiB"),
        ("cluster.backup.directory", json!("backups"), "absolute path"),
    ] {
        let error = world.set(json!({key: value, "taildrop.enabled": false})).await.unwrap_err().to_string();
        assert!(error.contains(expected), "{key}: {error}");
        assert_eq!(world.view().settings_version(), 0, "{key}");
    }
}

#[tokio::test]
async fn errors_are_short_and_quote_no_files() {
    let world = World::new("");
    let servers: Vec<_> = (0..500).map(|n| format!("server{n}")).collect();
    let error = world.set(json!({"dns.nameservers.global": servers})).await.unwrap_err().to_string();
    assert!(error.contains("\"server4\"") && error.ends_with("; and 495 more"), "{error}");
    let error = world.set(json!({"dns.extra_records": "hunter2"})).await.unwrap_err().to_string();
    assert_eq!(error, "dns.extra_records: must be a list or a map, in YAML or JSON");
}

#[tokio::test]
async fn likely_mistakes_are_pointed_out() {
    let world = World::new("");
    let values = json!({"cluster.virtual_ip": "10.251.252.253", "server_url": "http://10.251.252.253", "cluster.preferred_leader": 9, "node.expiry": "90m"});
    let warnings = world.set(values).await.unwrap().join("\n");
    for expected in ["listens on port 8080", "there is no replica 9", "every 1h30m"] {
        assert!(warnings.contains(expected), "{warnings}");
    }
}

#[test]
fn common_spellings_are_accepted() {
    let parsed = |key: &str, value: &str| Setting::find(key).unwrap().parse(&value.into()).unwrap();
    for list in ["[a, 'b c']", "a\r\nb c\r\n", "a\rb c", "- a\n- b c", r#"["a", "b c"]"#] {
        assert_eq!(parsed("oidc.roles.admin", list), json!(["a", "b c"]), "{list:?}");
    }
    for list in ["a,b", "a,b,"] {
        assert_eq!(parsed("oidc.roles.admin", list), json!(["a", "b"]), "{list:?}");
    }
    assert_eq!(parsed("dns.search_domains", ""), json!([]));
    assert_eq!(parsed("cluster.backup.interval", "7d"), "168h");
    assert_eq!(parsed("cluster.backup.interval", "90m"), "1h30m");
    assert_eq!(parsed("node.expiry", "48h"), "2d");
    assert_eq!(parsed("oidc.client_secret", "\u{feff}secret\r\n"), "secret");
}

#[tokio::test]
async fn secrets_are_encrypted_and_survive_an_edit() {
    let world = World::new("");
    let provider = json!({"issuer": "http://127.0.0.1:1", "client_id": "id", "client_secret": "hunter2"});
    let warnings = world.set(json!({"oidc.providers": {"corp": provider}})).await.unwrap();
    assert!(warnings.iter().any(|warning| warning.contains("will fail: connection refused")), "{warnings:?}");
    assert!(!format!("{:?}", world.view().stored_settings().collect::<Vec<_>>()).contains("hunter2"));

    let mut shown = Setting::find("oidc.providers").unwrap().redact(&world.current("oidc.providers").0.unwrap());
    assert!(!shown.to_string().contains("hunter2"));
    shown["corp"]["client_id"] = "other".into();
    world.set(json!({"oidc.providers": shown})).await.unwrap();
    let rules = &world.config().oidc[0];
    assert_eq!(rules.client_id, "other");
    assert!(
        matches!(&rules.client_secret, quorumscale_config::ClientSecret::Text(secret) if secret.as_str() == "hunter2")
    );
}

#[tokio::test]
async fn stored_roles_replace_the_older_keys() {
    let world = World::new(&format!("{PROVIDER}console: {{admins: [ann@example.com]}}\n"));
    assert_eq!(world.current("oidc.roles.admin"), (Some(json!(["ann@example.com"])), ValueSource::File));
    world.set(json!({"oidc.roles.admin": "bob@example.com"})).await.unwrap();
    assert_eq!(world.config().oidc[0].roles, [(quorumscale_state::Role::Admin, "bob@example.com".to_owned())]);
}

#[tokio::test]
async fn only_a_new_cluster_gets_the_default_key_expiry() {
    let expiry = |world: &World| world.view().settings().unwrap().node_expiry;
    assert_eq!(expiry(&World::new("")), quorumscale_state::Settings::DEFAULT_NODE_EXPIRY);

    let existing = World::new("node: {expiry: 0}\n");
    let upgraded = World::with_files("", &[], Some(&existing.settings.cluster));
    upgraded.set(json!({"prefixes.allocation": "random"})).await.unwrap();
    assert!(expiry(&upgraded).is_zero());
    assert_eq!(upgraded.settings.ignored_file_values(&upgraded.view()), [""; 0]);
}

#[tokio::test]
async fn core_record_follows_the_settings() {
    let world = World::new("node: {expiry: 30d}\n");
    let values = json!({"node.expiry": "90d", "prefixes.v4": "100.80.0.0/16", "prefixes.v6": "", "dns.base_domain": "Corp.Test."});
    world.set(values).await.unwrap();
    let record = world.view().settings().cloned().unwrap();
    assert_eq!((record.prefix_v4, record.prefix_v6), ("100.80.0.0/16".parse().ok(), None));
    assert_eq!((record.node_expiry.as_secs() / 86_400, record.base_domain.as_str()), (90, "corp.test"));
    assert_eq!(world.settings.ignored_file_values(&world.view()), [""; 0]);
    assert!(world.set(json!({"prefixes.v4": ""})).await.unwrap_err().to_string().contains("minimum one prefix"));

    assert!(world.set(json!({"node.expiry": null})).await.unwrap()[0].contains("30d on all replicas"));
    assert_eq!(world.current("node.expiry").0, Some(json!("30d")));
    let other = World::with_files("node: {expiry: 1d}\n", &[], Some(&world.settings.cluster));
    assert!(other.settings.ignored_file_values(&world.view())[0].starts_with("node.expiry: here 1d, cluster 30d"));
}

#[tokio::test]
async fn import_makes_the_file_unnecessary() {
    let yaml = "dns: {search_domains: [corp.test], extra_records_path: records.json}\nderp: {paths: [relays.yaml]}\n\
                oidc: {issuer: 'http://127.0.0.1:1', client_id: id, client_secret_path: secret.txt}\nlog: {level: debug}\n";
    let world = World::with_files(
        yaml,
        &[("records.json", RECORDS), ("secret.txt", "hunter2\n"), ("relays.yaml", RELAYS)],
        None,
    );
    world.settings.import(&WriteContext::default(), true).await.unwrap();
    assert_eq!(world.view().settings_version(), 0);
    let imported = world.import().await;
    assert_eq!(imported.keys.len(), 6, "{imported:?}");
    assert!(imported.redundant.contains(&"oidc.client_secret_path"), "{imported:?}");
    assert!(world.import().await.keys.is_empty());

    let shared = world.settings.for_joining_replica();
    assert_eq!(*shared, r#"{"log":{"level":"debug"},"derp":{"server":{"enabled":"false"}}}"#);
    let joined = World::with_files("derp: {server: {enabled: false}}\n", &[], Some(&world.settings.cluster)).config();
    assert_eq!(
        (&joined.dns, &joined.oidc, &joined.derp),
        (&world.config().dns, &world.config().oidc, &world.config().derp)
    );
    assert_eq!(joined.dns.extra_records[0].value, "100.64.0.7");
}

#[tokio::test]
async fn import_reads_records_file_with_comments() {
    let records = format!("// Services\n{RECORDS}");
    let world = World::with_files("dns: {extra_records_path: records.json}\n", &[("records.json", &records)], None);
    assert_eq!(world.import().await.keys, ["dns.extra_records"]);
    assert_eq!(world.config().dns.extra_records[0].value, "100.64.0.7");
}

#[tokio::test]
async fn import_keeps_the_clusters_values() {
    let world = World::new("server_url: http://10.0.0.1:8080\ntaildrop: {enabled: false}\n");
    world.set(json!({"taildrop.enabled": true})).await.unwrap();
    let imported = world.import().await;
    assert!(imported.keys.is_empty() && imported.notes[0].starts_with("Skipped taildrop.enabled"), "{imported:?}");
    assert!(world.config().get(key::TAILDROP_ENABLED));
}

#[tokio::test]
async fn joiner_keeps_keys_that_its_file_needs() {
    let yaml = "server_url: https://vpn.example.com\ndns: {base_domain: net.example.com, authoritative: {listen_addr: '127.0.0.1:53'}}\n\
                node: {expiry: 1d}\ntaildrop: {enabled: false}\n";
    let shared = World::new(yaml).settings.for_joining_replica();
    assert!(shared.contains("base_domain") && shared.contains("taildrop") && !shared.contains("expiry"), "{}", *shared);
}

#[tokio::test]
async fn differences_between_files_are_reported() {
    let yaml = "dns: {extra_records_path: records.json}\ndevices: {messages: true}\n";
    let first = World::with_files(&format!("{yaml}{PROVIDER}"), &[("records.json", RECORDS)], None);
    let cluster = Some(&first.settings.cluster);
    let other_secret = PROVIDER.replace("hunter2", "hunter3");
    let second = World::with_files(
        &format!("dns: {{extra_records_path: r.json}}\ntaildrop: {{enabled: no}}\n{other_secret}"),
        &[],
        cluster,
    );
    first.report_as(1);
    second.report_as(2);
    let warnings = first.view().settings_warnings();
    let keys: Vec<_> = warnings.iter().filter_map(|warning| warning.split(' ').next()).collect();
    assert_eq!(keys, ["dns.extra_records_path", "oidc.client_secret", "taildrop.enabled"]);
    assert!(warnings[0].contains("replica 2: the file is missing") && !warnings[1].contains("hunter"), "{warnings:?}");
    assert!(warnings[2].contains("(replica 1: default; replica 2: false)"), "{warnings:?}");

    std::fs::write(second.directory.path().join("r.json"), format!("{RECORDS}\r\n")).unwrap();
    second.report_as(2);
    assert_eq!(first.view().settings_warnings().len(), 2);
    first.import().await;
    first.set(json!({"taildrop.enabled": true})).await.unwrap();
    assert_eq!(first.view().settings_warnings(), [""; 0]);
}

#[tokio::test]
async fn changes_are_published() {
    let world = World::new("");
    let (mut config, task) = world.settings.follow();
    tokio::spawn(task);
    world.set(json!({"dns.search_domains": "corp.test"})).await.unwrap();
    config.wait_for(|config| config.dns.search_domains == ["corp.test"]).await.unwrap();
}

#[tokio::test]
async fn status_reports_a_file_that_conflicts_with_the_clusters_domain() {
    for (key, section) in [
        ("dns.rfc2136.zone", "rfc2136: {server: 127.0.0.1, zone: example.com, key_name: key, secret: c2VjcmV0}"),
        (
            "dns.authoritative.name_servers",
            "authoritative: {listen_addr: '127.0.0.1:5353', name_servers: [ns.net.example.org]}",
        ),
    ] {
        let first = World::new("dns: {base_domain: net.example.org}");
        let cluster = &first.settings.cluster;
        let file = format!("dns: {{base_domain: net.example.com, {section}}}");
        let second = World::with_files(&file, &[], Some(cluster));
        let (config, _task) = second.settings.follow();
        assert_eq!(config.borrow().dns.base_domain, "net.example.org");
        let note = cluster.reported(quorumscale_cluster::Concern::Settings).unwrap();
        assert!(note.contains(key) && note.contains("dns set-domain"), "{note}");

        first.set(json!({"dns.base_domain": "net.example.com"})).await.unwrap();
        let _restarted = second.settings.follow();
        assert_eq!(cluster.reported(quorumscale_cluster::Concern::Settings), None);
    }
}

#[tokio::test]
async fn initial_settings_are_stored_once() {
    let world = World::new("");
    let path = world.directory.path().join(INITIAL_SETTINGS);
    std::fs::write(&path, r#"{"devices.approval": true, "server_url": null}"#).unwrap();
    world.settings.clone().store_initial().await;
    assert!(world.view().requires_approval() && !path.exists());
}

#[tokio::test]
async fn rejected_initial_settings_do_not_undo_later_changes() {
    let world = World::new("");
    let path = world.directory.path().join(INITIAL_SETTINGS);
    // A public issuer is rejected until users need approval.
    let provider = r#""oidc.issuer": "https://accounts.google.com", "oidc.client_id": "id", "oidc.client_secret": "x""#;
    std::fs::write(&path, format!(r#"{{{provider}, "node.expiry": "9d"}}"#)).unwrap();
    world.settings.clone().store_initial().await;
    world.set(json!({"users.approval": true, "node.expiry": "1d"})).await.unwrap();
    world.settings.clone().store_initial().await;
    assert_eq!(world.current("node.expiry").0, Some(json!("1d")));
    let warning = world.settings.cluster.reported(quorumscale_cluster::Concern::InitialSettings).unwrap();
    assert!(warning.contains("have changed since the first attempt"), "{warning}");
}

#[tokio::test]
async fn concurrent_changes_are_all_applied() {
    let world = World::new("");
    let (a, b) =
        tokio::join!(world.set(json!({"node.expiry": "1d"})), world.set(json!({"prefixes.allocation": "random"})));
    assert_eq!((a.unwrap(), b.unwrap()), (Vec::new(), Vec::new()));
    assert_eq!(
        (world.current("node.expiry").0, world.current("prefixes.allocation").0),
        (Some(json!("1d")), Some(json!("random")))
    );
}

#[tokio::test]
async fn backup_switch_overrides_the_file() {
    let world = World::new("cluster: {backup: {directory: /backups, key_path: /key}}");
    assert!(world.set(json!({"cluster.backup.enabled": false})).await.unwrap().is_empty());
    assert_eq!(world.config().cluster.backup, None);
    let warnings = world.set(json!({"cluster.backup.keep": 3})).await.unwrap();
    assert!(warnings[0].contains("scheduled backups are off"), "{warnings:?}");
    world.set(json!({"cluster.backup.enabled": true})).await.unwrap();
    assert_eq!(world.config().cluster.backup.unwrap().directory, Some("/backups".into()));
}

#[tokio::test]
async fn list_over_the_limit_can_move_from_the_file_and_shrink() {
    let domains = |count| (0..count).map(|n| format!("d{n}.test")).collect::<Vec<_>>();
    let world = World::new(&format!("dns: {{search_domains: {}}}\n", json!(domains(120))));
    world.report_as(1);
    assert_eq!(world.import().await.keys, ["dns.search_domains"]);
    world.set(json!({"dns.search_domains": domains(119)})).await.unwrap();
    let error = world.set(json!({"dns.search_domains": domains(120)})).await.unwrap_err();
    assert!(error.to_string().contains("120 search domains exceed the limit"), "{error}");
}

#[tokio::test]
async fn secrets_in_urls_are_not_stored_in_plain_text() {
    let world = World::new("");
    let stored = || String::from_utf8(world.view().rows().filter_map(|row| row.value).flatten().collect()).unwrap();
    let url = "https://maps.example.org/hunter2/map?t=hunter2";
    world.set(json!({"derp.urls": url, "policy.external_link": "https://hunter2@git.example.org"})).await.unwrap();
    assert!(!stored().contains("hunter2"));

    let values = [("derp.urls".into(), Some(StoredValue::Json(json!([url]).to_string())))].into();
    let version = world.view().settings_version();
    let edit = quorumscale_state::SettingsEdit {
        version,
        values,
        core: None,
        removed_nameservers: Vec::new(),
        omitted_admins: None,
    };
    world.settings.cluster.write(Command::EditSettings { edit }).await.unwrap();
    world.settings.reseal(&world.view()).await.unwrap();
    assert!(!stored().contains("hunter2"));
    assert_eq!(world.config().derp.urls, [url]);
}

#[test]
fn providers_are_bounded() {
    let providers: Value = (0..51).map(|number| (format!("p{number}"), json!({}))).collect();
    let error = Changes::parse([("oidc.providers".into(), providers)]).unwrap_err().to_string();
    assert!(error.contains("has 51 providers, but the limit is 50"), "{error}");
}
