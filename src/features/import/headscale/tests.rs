//! Tests the importer against databases that use Headscale's schema.

use super::*;
use quorumscale_config::load_headscale;
use quorumscale_state::{NodeId, Owner, RegisterMethod, Time, UserId};
use std::path::Path;

/// The schema of 0.28 and 0.29. The parts in `{…}` only exist in later releases.
const SCHEMA: &str = "
    CREATE TABLE migrations(id text, PRIMARY KEY(id));
    CREATE TABLE users(id integer PRIMARY KEY AUTOINCREMENT, name text, display_name text, email text,
        provider_identifier text, provider text, profile_pic_url text, created_at datetime, updated_at datetime,
        deleted_at datetime);
    CREATE TABLE pre_auth_keys(id integer PRIMARY KEY AUTOINCREMENT, key text, prefix text, hash blob, user_id integer,
        {description text,} reusable numeric, ephemeral numeric DEFAULT false, used numeric DEFAULT false, tags text,
        expiration datetime, {revoked datetime,} created_at datetime);
    CREATE TABLE api_keys(id integer PRIMARY KEY AUTOINCREMENT, prefix text, hash blob, {user_id integer,}
        expiration datetime, last_seen datetime, created_at datetime);
    CREATE TABLE nodes(id integer PRIMARY KEY AUTOINCREMENT, machine_key text, node_key text, disco_key text,
        endpoints text, host_info text, ipv4 text, ipv6 text, hostname text, given_name varchar(63), user_id integer,
        register_method text, tags text, auth_key_id integer, last_seen datetime, expiry datetime, approved_routes text,
        created_at datetime, updated_at datetime, deleted_at datetime);
    CREATE TABLE policies(id integer PRIMARY KEY AUTOINCREMENT, data text, created_at datetime, updated_at datetime,
        deleted_at datetime);";

const HEAD_ONLY: &str = "
    CREATE TABLE oauth_clients(id integer PRIMARY KEY AUTOINCREMENT, client_id text, secret_hash blob, scopes text,
        tags text, description text, user_id integer, created_at datetime, revoked datetime);
    CREATE TABLE oauth_access_tokens(id integer PRIMARY KEY AUTOINCREMENT, prefix text, hash blob);
    CREATE TABLE database_versions(id integer PRIMARY KEY, version text NOT NULL, updated_at datetime);
    INSERT INTO database_versions VALUES (1, 'v0.30.0', '2026-07-01 00:00:00+00:00');";

const HEAD_ROWS: &str = r#"
    INSERT INTO oauth_clients(client_id, secret_hash, scopes, tags, description, user_id, created_at) VALUES
        ('0123456789ab', 'ARGON2ID', '["auth_keys"]', '["tag:ci"]', 'CI', 3, '2026-06-01 00:00:00+00:00');
    INSERT INTO oauth_clients(client_id) VALUES ('ba9876543210');
    INSERT INTO oauth_access_tokens(prefix) VALUES ('0123456789ab');
    UPDATE pre_auth_keys SET description = 'runners', revoked = '2026-06-01 00:00:00+00:00' WHERE id = 2;"#;

const ARGON2ID: &str =
    "$argon2id$v=19$m=19456,t=2,p=1$MDEyMzQ1Njc4OWFiY2RlZg$lJBBYBKi91BlOyc9ZMxM+a83YdemBVvkvwQU1CzgHvk";
const BCRYPT: &str = "$2a$10$ANE4LqDU7qKsMKftXDET0OIdED8ND.COVp.St65SCpEeW8rKM1pfG";

/// Converts a development version of the 0.30 database to its final form: all keys are in one table, and most use a
/// different hash.
const ALL_KEYS_IN_ONE: &str = r#"
    CREATE TABLE credentials(id integer PRIMARY KEY AUTOINCREMENT, kind text NOT NULL, identifier text, hash blob,
        user_id integer, description text, scopes text, tags text, reusable numeric, ephemeral numeric, used numeric,
        last_seen datetime, client_id text, created_at datetime, expiration datetime, revoked datetime);
    INSERT INTO credentials(id, kind, identifier, hash, user_id, description, tags, reusable, ephemeral, used, expiration,
        revoked, created_at) SELECT id, 'authkey', prefix, '$sha256$SUM', user_id, description, tags, reusable, ephemeral,
        used, expiration, revoked, created_at FROM pre_auth_keys WHERE length(prefix) = 12;
    INSERT INTO credentials(id, kind, identifier, hash, user_id, revoked) VALUES
        (1, 'authkey', 'legacy-LEGACY', '$sha256$SUM', 1, NULL), (6, 'authkey', 'legacy-id-6', NULL, 1, '2026-09-23 13:00:00+00:00');
    INSERT INTO credentials(kind, identifier, hash, created_at) SELECT 'api', prefix, hash, created_at FROM api_keys;
    INSERT INTO credentials(kind, identifier, hash, revoked) VALUES ('api', 'zyxwvut', '$sha256$SUM', '2026-09-23 13:00:00+00:00');
    INSERT INTO credentials(kind, identifier, hash, scopes, tags, description, user_id, created_at)
        SELECT 'oauth_client', client_id, secret_hash, scopes, tags, description, user_id, created_at FROM oauth_clients;
    INSERT INTO credentials(kind, identifier, client_id) VALUES ('oauth_token', '0123456789ab', '0123456789ab');
    DROP TABLE pre_auth_keys; DROP TABLE api_keys; DROP TABLE oauth_clients; DROP TABLE oauth_access_tokens;
    ALTER TABLE nodes ADD COLUMN ephemeral numeric DEFAULT false;
    ALTER TABLE nodes ADD COLUMN key_expiry_disabled numeric DEFAULT false;
    ALTER TABLE nodes ADD COLUMN auto_approved_routes text;
    UPDATE nodes SET ephemeral = true, key_expiry_disabled = true, expiry = '2026-03-04 05:06:07+00:00' WHERE id = 7;"#;

#[derive(Clone, Copy, PartialEq)]
enum Release {
    V28,
    Head,
}

/// Creates a directory containing a configuration file, a Noise key and a database populated with `rows`.
fn installation(release: Release, rows: &str, policy: &str) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let config = format!(
        "server_url: https://hs.example.com\n\
         prefixes: {{ v4: 100.64.0.0/10, v6: fd7a:115c:a1e0::/48, allocation: sequential }}\n\
         dns: {{ magic_dns: true, base_domain: tail.example.com }}\n\
         noise: {{ private_key_path: noise_private.key }}\n\
         node: {{ expiry: 90d }}\n\
         oidc: {{ issuer: \"https://id.example.com\" }}\n\
         database: {{ type: sqlite, sqlite: {{ path: db.sqlite }} }}\n{policy}"
    );
    std::fs::write(dir.path().join("config.yaml"), config).unwrap();
    std::fs::write(dir.path().join("noise_private.key"), PrivateKey::generate().reveal()).unwrap();
    let connection = rusqlite::Connection::open(dir.path().join("db.sqlite")).unwrap();
    let schema = match release {
        Release::Head => SCHEMA.replace(['{', '}'], "") + HEAD_ONLY,
        Release::V28 => SCHEMA.split('{').map(|part| part.split_once('}').map_or(part, |(_, rest)| rest)).collect(),
    };
    connection.execute_batch(&schema).unwrap();
    connection.execute_batch(&rows.replace("BCRYPT", BCRYPT)).unwrap();
    if release == Release::Head {
        connection.execute_batch(&HEAD_ROWS.replace("ARGON2ID", ARGON2ID)).unwrap();
    }
    dir
}

fn sources(dir: &Path) -> Sources {
    let config = load_headscale(&dir.join("config.yaml")).unwrap();
    let config_file = dir.join("config.yaml");
    Sources { config, config_file, database: None, noise_key: None, policy: None, without_policy: false }
}

fn read(dir: &Path) -> Result<HeadscaleData, ReadError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(super::read(&sources(dir)))
}

fn found(dir: &tempfile::TempDir) -> HeadscaleData {
    read(dir.path()).unwrap()
}

fn key(byte: u8) -> String {
    hex::encode([byte; 32])
}

/// Returns SQL that populates every table with typical data.
fn usual() -> String {
    format!(
        r#"
        INSERT INTO users(id, name, display_name, email, provider_identifier, provider, created_at) VALUES
            (1, 'alice', 'Alice', '', NULL, '', '2025-01-02 03:04:05.678901234+00:00'),
            (3, 'bob', 'Bob', 'bob@example.com', 'https://id.example.com/bob', 'oidc', '2025-01-02 03:04:05+00:00');
        INSERT INTO users(id, name, deleted_at) VALUES (4, 'gone', '2025-05-05 00:00:00+00:00');
        DELETE FROM users WHERE id = 9;
        INSERT INTO pre_auth_keys(id, prefix, hash, user_id, reusable, ephemeral, used, tags, expiration, created_at)
            VALUES (2, '0123456789ab', 'BCRYPT', 1, 1, 0, 1, 'null', '2030-01-02 03:04:05+00:00', '2025-01-02 03:04:05+00:00'),
                   (5, 'ba9876543210', 'BCRYPT', NULL, 0, 1, 0, '["tag:ci"]', NULL, '2025-01-02 03:04:05+00:00');
        INSERT INTO pre_auth_keys(id, key, user_id, reusable, tags) VALUES
            (1, '{old}', 1, false, '[]'), (6, '', NULL, 0, '');
        INSERT INTO api_keys(id, prefix, hash, created_at) VALUES (1, 'abcdefg', x'{hash}', '2025-01-02 03:04:05+00:00');
        INSERT INTO nodes(id, machine_key, node_key, disco_key, endpoints, host_info, ipv4, ipv6, hostname, given_name,
            user_id, register_method, tags, auth_key_id, last_seen, expiry, approved_routes, created_at) VALUES
            (4, 'mkey:{one}', 'nodekey:{one}', 'discokey:{one}', '["192.0.2.1:41641","[2001:db8::1]:41641"]',
             '{{"Hostname":"Laptop","OS":"linux","IPNVersion":"1.80.0","NetInfo":{{"PreferredDERP":999}},
               "RoutableIPs":["10.1.0.0/16","0.0.0.0/0","::/0"]}}', '100.64.0.1', 'fd7a:115c:a1e0::1', 'Laptop',
             'work-laptop', 3, 'oidc', '[]', NULL, '2026-01-02 03:04:05+00:00', '2026-03-04 05:06:07+00:00',
             '["10.1.0.0/16","0.0.0.0/0"]', '2025-01-02 03:04:05+00:00'),
            (7, 'mkey:{two}', 'nodekey:{two}', 'discokey:{zero}', 'null', 'null', '100.64.0.9', NULL, 'runner', 'runner-1',
             1, 'authkey', '["tag:ci"]', 5, NULL, '0001-01-01 00:00:00+00:00', NULL, '2025-01-02 03:04:05+00:00');
        INSERT INTO nodes(id, machine_key, node_key, hostname, given_name, user_id, deleted_at) VALUES
            (8, 'mkey:{one}', 'nodekey:{one}', 'old', 'old', 1, '2025-05-05 00:00:00+00:00');
        INSERT INTO policies(data, created_at) VALUES ('{{}}', '2025-01-01 00:00:00+00:00'),
            ('{{"acls":[]}}', '2025-02-01 00:00:00+00:00');
        "#,
        old = "0f".repeat(24),
        hash = hex::encode(BCRYPT),
        one = key(1),
        two = key(2),
        zero = key(0),
    )
}

#[test]
fn keys_do_not_expire_unless_they_did_in_headscale() {
    let dir = installation(Release::Head, &usual(), "");
    let path = dir.path().join("config.yaml");
    let config = std::fs::read_to_string(&path).unwrap().replace("node: { expiry: 90d }\n", "");
    std::fs::write(path, config).unwrap();
    assert!(found(&dir).import.settings.node_expiry.is_zero());
}

#[test]
fn imports_all_essential_data() {
    for release in [Release::V28, Release::Head] {
        let dir = installation(release, &usual(), "policy: { mode: database }\n");
        let found = found(&dir);
        assert_eq!(found.report.problems, [""; 0]);
        let import = &found.import;
        assert_eq!(import.source, if release == Release::V28 { "Headscale 0.28" } else { "Headscale 0.30.0" });
        assert_eq!(import.settings.base_domain, "tail.example.com");
        assert_eq!(import.settings.node_expiry.as_secs(), 90 * 86400);
        assert_eq!(import.noise_public, MachineKey(found.noise.public()));

        let names: Vec<_> = import.users.iter().map(|user| (user.id.0, user.name.as_str())).collect();
        assert_eq!(names, [(1, "alice"), (3, "bob")]);
        assert_eq!(import.users[1].provider_id, "https://id.example.com/bob");
        assert_eq!(import.users[0].created, Time(1_735_787_045_678));

        let laptop = &import.nodes[0];
        assert_eq!((laptop.id, &laptop.owner), (NodeId(4), &Owner::User(UserId(3))));
        assert_eq!((laptop.given_name.as_str(), laptop.renamed), ("work-laptop", true));
        assert_eq!(laptop.ipv4.unwrap().to_string(), "100.64.0.1");
        assert_eq!(laptop.ipv6.unwrap().to_string(), "fd7a:115c:a1e0::1");
        assert_eq!(laptop.node_key.to_string(), format!("nodekey:{}", key(1)));
        assert_eq!((laptop.hostinfo.hostname.as_str(), laptop.hostinfo.preferred_derp), ("Laptop", Some(999)));
        assert_eq!(laptop.endpoints.len(), 2);
        assert_eq!(laptop.approved_routes.len(), 3, "expected both exit routes and the subnet");
        assert!(laptop.expiry.is_some() && laptop.last_seen.is_some());
        assert_eq!(laptop.register_method, RegisterMethod::Oidc);

        let runner = &import.nodes[1];
        assert_eq!(
            runner.owner,
            Owner::Tags(["tag:ci".parse().unwrap()].into()),
            "tags should take precedence over the creator"
        );
        assert_eq!((runner.given_name.as_str(), runner.renamed), ("runner-1", false));
        assert_eq!((runner.ephemeral, runner.disco_key, runner.expiry), (true, None, None));
        assert_eq!(runner.hostinfo.hostname, "runner");

        let keys: Vec<_> = import.pre_auth_keys.iter().map(|key| (key.id.0, key.prefix.as_str(), key.used)).collect();
        assert_eq!(keys, [(1, "0f0f0f0f0f0f", false), (2, "0123456789ab", false), (5, "ba9876543210", false)]);
        assert!(import.pre_auth_keys[0].hash.is(&quorumscale_state::SecretHash::of(&"0f".repeat(18))));
        assert!(import.pre_auth_keys[1].hash.slow().is_some());
        assert_eq!((import.api_keys[0].prefix.as_str(), import.api_keys[0].hash.slow().is_some()), ("abcdefg", true));
        assert_eq!(import.policy.as_deref(), Some("{\"acls\":[]}"), "the newest policy should be imported");
        assert_eq!((import.last.users, import.last.nodes, import.last.pre_auth_keys), (4, 8, 6));

        let notes = found.report.notes.join("\n");
        for expected in ["skipping 1 deleted user", "skipping 1 deleted node", "skipping auth key 6", "OpenID Connect"]
        {
            assert!(notes.contains(expected), "{expected}: {notes}");
        }
        let is_head = release == Release::Head;
        assert_eq!(notes.contains("skipping OAuth client ba9876543210"), is_head, "{notes}");
        assert_eq!(notes.contains("skipping 1 OAuth access token:"), is_head, "{notes}");
        let clients: Vec<_> = import.oauth_clients.iter().map(ToString::to_string).collect();
        assert_eq!(clients, if is_head { vec!["OAuth client 0123456789ab (CI)"] } else { Vec::new() });
        let revoked = &import.pre_auth_keys[1];
        assert_eq!((revoked.revoked.is_some(), revoked.note.description == "runners"), (is_head, is_head));
    }
}

#[test]
fn reads_combined_credentials_table() {
    let dir = installation(Release::Head, &usual(), "policy: { mode: database }\n");
    let before = found(&dir).import;
    let (sum, legacy) = ("5e".repeat(32), "0123456789ab");
    let connection = rusqlite::Connection::open(dir.path().join("db.sqlite")).unwrap();
    connection.execute_batch(&ALL_KEYS_IN_ONE.replace("SUM", &sum).replace("LEGACY", legacy)).unwrap();
    drop(connection);
    let found = found(&dir);
    let import = &found.import;
    assert_eq!(found.report.problems, [""; 0]);
    assert_eq!((&import.users, &import.nodes, &import.policy), (&before.users, &before.nodes, &before.policy));
    let ephemeral_timeout = std::time::Duration::from_secs(1800);
    assert_eq!(
        import.settings,
        Settings { ephemeral_timeout, ..before.settings.clone() },
        "the other settings should come from the file"
    );

    let prefixes = |import: &Import| import.pre_auth_keys.iter().map(|key| key.prefix.clone()).collect::<Vec<_>>();
    assert_eq!(prefixes(import), [&format!("legacy-{legacy}"), "0123456789ab", "ba9876543210"]);
    let without_hash = |import: &Import, index: usize| {
        let hash = quorumscale_state::SecretHash::of("").into();
        quorumscale_state::PreAuthKey { hash, ..import.pre_auth_keys[index].clone() }
    };
    for index in [1, 2] {
        assert_eq!(without_hash(import, index), without_hash(&before, index));
        assert_eq!(import.pre_auth_keys[index].hash.slow().unwrap().sha256(), Some([0x5e; 32]));
    }
    let api_keys: Vec<_> = import.api_keys.iter().map(|key| (key.id.0, &*key.prefix)).collect();
    assert_eq!(api_keys, [(7, "abcdefg")], "keys should keep their Headscale IDs");
    assert_eq!(import.oauth_clients, before.oauth_clients);
    assert_eq!((import.last.pre_auth_keys, import.last.api_keys), (11, 11));
    let notes = found.report.notes.join("\n");
    for expected in ["skipping API key 8: it has been revoked", "skipping auth key 6", "skipping 1 OAuth access token:"]
    {
        assert!(notes.contains(expected), "{expected}: {notes}");
    }
}

#[test]
fn config_from_0_30_uses_its_defaults() {
    let dir = installation(Release::Head, &usual(), "policy: { mode: database }\n");
    let text = "server_url: https://hs.example.com\nprefixes: { v4: 100.64.0.0/16 }\n\
                noise: { private_key_path: noise_private.key }\ndatabase: { sqlite: { path: db.sqlite } }\n";
    std::fs::write(dir.path().join("config.yaml"), text).unwrap();
    let before = found(&dir).import.settings;
    assert_eq!((before.prefix_v6, &*before.base_domain, before.ephemeral_timeout.as_secs()), (None, "", 120));
    let connection = rusqlite::Connection::open(dir.path().join("db.sqlite")).unwrap();
    connection.execute_batch(&ALL_KEYS_IN_ONE.replace("SUM", &"5e".repeat(32))).unwrap();
    let after = found(&dir).import.settings;
    assert_eq!(after.prefix_v6.unwrap().to_string(), "fd7a:115c:a1e0::/48");
    assert_eq!((&*after.base_domain, after.ephemeral_timeout.as_secs()), ("tailnet.internal", 1800));
}

#[test]
fn descriptions_are_flattened_and_truncated() {
    let dir = installation(Release::Head, &usual(), "");
    let text = format!("CI\u{1b}[2J\n{}", "x".repeat(99));
    let connection = rusqlite::Connection::open(dir.path().join("db.sqlite")).unwrap();
    connection.execute("UPDATE oauth_clients SET description = ?1", [&text]).unwrap();
    drop(connection);
    let import = found(&dir).import;
    assert_eq!(import.oauth_clients[0].note.description, format!("CI [2J {}", "x".repeat(43)));
}

#[test]
fn import_is_deterministic() {
    let dir = installation(Release::Head, &usual(), "");
    assert_eq!(found(&dir).import.fingerprint(), found(&dir).import.fingerprint());
}

#[test]
fn reading_does_not_modify_files() {
    let dir = installation(Release::V28, &usual(), "");
    let path = dir.path().join("db.sqlite");
    let names = || std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect::<Vec<_>>();
    let before = (std::fs::read(&path).unwrap(), names());
    found(&dir);
    assert_eq!((std::fs::read(&path).unwrap(), names()), before);
}

#[test]
fn reads_changes_in_write_ahead_log() {
    let dir = installation(Release::V28, &usual(), "");
    let writer = rusqlite::Connection::open(dir.path().join("db.sqlite")).unwrap();
    writer.query_row("PRAGMA journal_mode = wal", [], |_| Ok(())).unwrap();
    writer.execute_batch("INSERT INTO users(id, name) VALUES (5, 'late')").unwrap();
    let found = found(&dir);
    assert!(found.import.users.iter().any(|user| user.name == "late"));
    assert!(found.report.notes.iter().any(|note| note.contains("If Headscale is still running, stop it")));
}

#[test]
fn invalid_names_are_replaced_and_reported() {
    let rows = format!(
        "INSERT INTO users(id, name, email, provider_identifier) VALUES (1, 'Ann Smith', '', NULL), (2, '', 'b@x.de', 'i/2'),
            (3, 'b@x.de', '', 'i/3');
         INSERT INTO nodes(id, machine_key, node_key, hostname, given_name, user_id) VALUES
            (1, 'mkey:{0}', 'nodekey:{0}', 'box', 'box', 1), (2, 'mkey:{1}', 'nodekey:{1}', 'box', 'box', 1),
            (3, 'mkey:{2}', 'nodekey:{2}', 'Wrong Name', 'Wrong Name', 1);",
        key(1),
        key(2),
        key(3)
    );
    let found = found(&installation(Release::V28, &rows, ""));
    let users: Vec<_> = found.import.users.iter().map(|user| user.name.as_str()).collect();
    assert_eq!(users, ["Ann-Smith", "b@x.de", "b@x.de-3"]);
    let nodes: Vec<_> = found.import.nodes.iter().map(|node| node.given_name.as_str()).collect();
    assert_eq!(nodes, ["box", "box-1", "wrong-name"]);
    assert_eq!(found.report.notes.iter().filter(|note| note.starts_with("renaming ")).count(), 5, "{:?}", found.report);
}

#[test]
fn conflicts_block_the_import() {
    let rows = format!(
        "INSERT INTO users(id, name) VALUES (1, 'a');
         INSERT INTO nodes(id, machine_key, node_key, hostname, given_name, user_id, ipv4, tags) VALUES
            (1, 'mkey:{0}', 'nodekey:{0}', 'x', 'x', 1, '100.64.0.1', ''),
            (2, 'mkey:{1}', 'nodekey:{1}', 'y', 'y', 1, '100.64.0.1', ''),
            (3, 'mkey:{2}', 'nodekey:{2}', 'z', 'z', 1, NULL, '[\"tag:Ünsinn\",\"tag:location:sgp1\",\"tag:1a\"]'),
            (4, 'mkey:', '', 'w', 'w', 1, NULL, '');",
        key(1),
        key(2),
        key(3)
    );
    // The error for an invalid key names the table and the row.
    let dir = installation(Release::V28, &rows, "");
    let error = read(dir.path()).unwrap_err().to_string();
    assert!(error.contains("table nodes, row 4: machine_key"), "{error}");
    rusqlite::Connection::open(dir.path().join("db.sqlite"))
        .unwrap()
        .execute_batch("DELETE FROM nodes WHERE id = 4")
        .unwrap();
    let problems = found(&dir).report.problems.join("\n");
    assert!(problems.contains("nodes 1 and 2 have the same address 100.64.0.1"), "{problems}");
    for tag in ["tag:Ünsinn", "tag:1a"] {
        assert!(problems.contains(&format!("node 3 (\"z\") has an invalid tag {tag:?}")), "{problems}");
    }
    assert!(!problems.contains("tag:location:sgp1"), "{problems}");
}

#[test]
fn settings_specific_to_0_28_are_reported() {
    let report = |release: Release, expiry: &str, more: &str| {
        let dir = installation(release, &usual(), "");
        let path = dir.path().join("config.yaml");
        let config = std::fs::read_to_string(&path).unwrap().replace("node: { expiry: 90d }\n", "");
        let config = config.replace("id.example.com\" }", &format!("id.example.com\"{expiry} }}"));
        std::fs::write(&path, config + more).unwrap();
        found(&dir).report
    };
    for (expiry, shown) in [("", "expiry: 180d"), (", expiry: 30d", "expiry: 30d")] {
        let problems = report(Release::V28, expiry, "").problems.join("\n");
        assert!(problems.contains(&format!("add node: {{ {shown} }} to ")), "{problems}");
        assert_eq!(report(Release::V28, expiry, "node: { expiry: 0 }\n").problems, [""; 0]);
    }
    for never in [", expiry: 0", ", use_expiry_from_token: true"] {
        assert_eq!(report(Release::V28, never, "").problems, [""; 0], "{never}");
    }
    assert_eq!(report(Release::Head, "", "").problems, [""; 0], "newer releases already use node.expiry");
    let notes = report(Release::V28, ", expiry: 0", "randomize_client_port: true\n").notes.join("\n");
    assert!(notes.contains("add \"randomizeClientPort\": true"), "{notes}");
}

#[test]
fn unsupported_databases_fail_with_hint() {
    let dir = installation(Release::V28, "ALTER TABLE nodes DROP COLUMN approved_routes", "");
    let error = |dir: &Path| read(dir).unwrap_err().to_string();
    assert!(error(dir.path()).contains("no column nodes.approved_routes"), "{}", error(dir.path()));
    assert!(error(dir.path()).contains("upgrade older versions first"));
    std::fs::write(dir.path().join("db.sqlite"), "this is a text file, not a SQLite database").unwrap();
    assert!(error(dir.path()).contains("db.sqlite"), "{}", error(dir.path()));
    std::fs::remove_file(dir.path().join("db.sqlite")).unwrap();
    assert!(error(dir.path()).contains("No such file"));
    let dir = installation(Release::V28, "", "");
    std::fs::remove_file(dir.path().join("noise_private.key")).unwrap();
    assert!(error(dir.path()).contains("specify the file with --noise-key"));
}

#[test]
fn clients_that_are_too_old_are_named() {
    for (version, is_named) in [("1.78.3-t0123", true), ("1.80.0", false), ("0.3.1", false), ("", false)] {
        let update = format!(r#"UPDATE nodes SET host_info = '{{"IPNVersion": "{version}"}}' WHERE id = 7"#);
        let notes = found(&installation(Release::V28, &format!("{};{update}", usual()), "")).report.notes;
        let is_warning = |note: &String| note.starts_with("node 7") && note.contains("updated to 1.80.0");
        assert_eq!(notes.iter().any(is_warning), is_named, "{version}: {notes:?}");
    }
}

#[test]
fn unfinished_transaction_is_never_read() {
    let (running, crashed) = (installation(Release::V28, &usual(), ""), installation(Release::V28, "", ""));
    let writer = rusqlite::Connection::open(running.path().join("db.sqlite")).unwrap();
    writer.execute_batch("BEGIN; DELETE FROM nodes").unwrap();
    writer.cache_flush().unwrap();
    for name in ["db.sqlite", "db.sqlite-journal"] {
        std::fs::copy(running.path().join(name), crashed.path().join(name)).unwrap();
    }
    assert!(read(crashed.path()).unwrap_err().to_string().contains("unfinished transaction"));
}

#[test]
fn every_holder_of_the_database_is_found() {
    let locks = "1: POSIX  ADVISORY  READ 700 fe:01:42 1073741826 1073742335
        2: FLOCK  ADVISORY  WRITE 701 fe:01:42 0 EOF
        3: POSIX  ADVISORY  READ 702 fe:01:142 128 128
        4: POSIX  ADVISORY  READ 703 fe:01:42 1073741826 1073742335";
    assert_eq!(super::sqlite::lock_holders(locks, 42), [700, 703]);
}

/// Runs a shell script in the directory of an installation, and surveys the result.
fn survey_after(rows: &str, script: &str) -> (tempfile::TempDir, Result<Found, ReadError>) {
    let dir = installation(Release::V28, rows, "");
    assert!(std::process::Command::new("sh").args(["-ec", script]).current_dir(dir.path()).status().unwrap().success());
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let found = runtime.block_on(survey(&sources(dir.path())));
    (dir, found)
}

#[test]
fn placeholders_are_not_data() {
    let litestream =
        "PRAGMA journal_mode = wal; CREATE TABLE _litestream_seq(seq); INSERT INTO _litestream_seq VALUES (1)";
    let other_program = "DROP TABLE nodes; DROP TABLE pre_auth_keys; INSERT INTO users(name) VALUES ('admin')";
    for (rows, script) in [
        ("", "rm db.sqlite"),
        ("", "rm db.sqlite; touch db.sqlite db.sqlite-wal db.sqlite-shm db.sqlite.lock .gitkeep"),
        ("", "rm db.sqlite; mkdir db.sqlite lost+found cache .db.sqlite-litestream"),
        ("", "rm db.sqlite; mkdir -p db.sqlite/lost+found; echo key >derp_server_private.key; mkfifo pipe"),
        ("", "rm db.sqlite; ln -s /dev/null db.sqlite"),
        ("", "rm db.sqlite; echo 42 | tee db.sqlite.lock db.sqlite-lock db.sqlite.pid >db.sqlite.lck"),
        ("", "rm db.sqlite; touch db.sqlite; echo program >headscale; tar czf headscale.tar.gz headscale db.sqlite"),
        ("", "rm db.sqlite; echo line | gzip >headscale.log.gz; mkfifo backup.tar; mkdir a; ln -s .. a/loop"),
        ("", "mv db.sqlite db.sqlite3; python3 -m zipfile -c wiki.zip db.sqlite3; rm db.sqlite3"),
        ("", ": >db.sqlite; python3 -m zipfile -c headscale.zip db.sqlite"),
        (other_program, "mkdir -p var/lib/other; mv db.sqlite var/lib/other"),
        ("", "true"),
        ("ALTER TABLE nodes DROP COLUMN approved_routes", "true"),
        (litestream, "mkdir -p .db.sqlite-litestream/ltx"),
        (other_program, "mv db.sqlite hp_persist.db"),
    ] {
        assert_eq!(survey_after(rows, script).1.unwrap(), Found::Nothing, "{rows}: {script}");
    }
}

#[test]
fn missing_database_leaves_traces() {
    for (script, trace) in [
        ("mv db.sqlite db.sqlite-wal", "db.sqlite-wal"),
        (": >db.sqlite; echo frames >db.sqlite-wal", "db.sqlite-wal"),
        ("rm db.sqlite; mkdir -p .db.sqlite-litestream/ltx", ".db.sqlite-litestream"),
        ("gzip db.sqlite", "db.sqlite.gz"),
        ("gzip -S _backup.gz db.sqlite", "db.sqlite_backup.gz"),
        ("mv db.sqlite db-20270101.sqlite; gzip db-20270101.sqlite", "db-20270101.sqlite.gz"),
        ("mkdir backups; mv db.sqlite backups/monday.db", "backups/monday.db"),
        ("mkdir data; mv db.sqlite data", "data/db.sqlite"),
        ("mkdir -p var/lib/headscale; mv db.sqlite var/lib/headscale", "var/lib/headscale/db.sqlite"),
        ("tar cf old.tar config.yaml db.sqlite; rm db.sqlite", "old.tar"),
        ("mkdir -p var/lib; mv db.sqlite var/lib; tar czf monday.tgz var; rm -r var", "monday.tgz"),
        ("mkdir backup; tar czf backup/1.tar.gz ./db.sqlite; rm db.sqlite", "backup/1.tar.gz"),
        ("mkdir var; mv db.sqlite var; python3 -m zipfile -c old.zip config.yaml var; rm -r var", "old.zip"),
        ("rm db.sqlite; echo encrypted >headscale.tar.age", "headscale.tar.age"),
        ("(echo frames; cat db.sqlite) >headscale.db-wal; rm db.sqlite; touch headscale.db", "headscale.db"),
        ("mv db.sqlite headscale.sqlite3; touch db.sqlite", "headscale.sqlite3"),
        ("mv db.sqlite moved; mkdir db.sqlite; mv moved db.sqlite/db.sqlite", "db.sqlite/db.sqlite"),
    ] {
        let (dir, found) = survey_after(&usual(), script);
        assert_eq!(found.unwrap(), Found::Trace(dir.path().join(trace)), "{script}");
        assert!(dir.path().join(trace).exists(), "{script}");
    }
}

#[test]
fn unreadable_database_is_not_a_placeholder() {
    for (rows, script) in [
        ("", "echo 'this is a text file, not a SQLite database' >db.sqlite"),
        ("", "rm db.sqlite; ln -s unmounted/db.sqlite db.sqlite"),
        ("DROP TABLE nodes; CREATE TABLE machines(id); INSERT INTO machines VALUES (1)", "true"),
    ] {
        assert!(survey_after(rows, script).1.is_err(), "{rows}: {script}");
    }
}

#[test]
fn digest_covers_only_records() {
    let digest = |change: &str| match survey_after(&format!("{};{change}", usual()), "true").1 {
        Ok(Found::Database(summary)) => summary.digest,
        other => panic!("{other:?}"),
    };
    assert_eq!(digest(""), digest("CREATE TABLE _litestream_seq(seq); INSERT INTO _litestream_seq VALUES (1); VACUUM"));
    for change in ["DELETE FROM nodes WHERE id = 7", "UPDATE users SET name = 'carol' WHERE id = 1"] {
        assert_ne!(digest(""), digest(change), "{change}");
    }
}

#[test]
fn policy_is_read_from_configured_source() {
    let policy = |section: &str| {
        let dir = installation(Release::V28, &usual(), section);
        std::fs::write(dir.path().join("acl.hujson"), "{ /* file */ }").unwrap();
        found(&dir).import.policy
    };
    assert_eq!(policy(""), None, "there should be no policy without policy.path");
    assert_eq!(policy("policy: { path: acl.hujson }\n").as_deref(), Some("{ /* file */ }"));
    assert_eq!(policy("policy: { mode: database, path: acl.hujson }\n").as_deref(), Some("{\"acls\":[]}"));
}
