//! Importing from PostgreSQL gives the same result as importing from SQLite.

use crate::support::{Cluster, Postgres, postgres};
use quorumscale_tailcfg::PrivateKey;
use std::path::{Path, PathBuf};

/// The tables that Headscale's migrations create on PostgreSQL.
const TABLES: &str = "
    CREATE TABLE users(id bigserial PRIMARY KEY, created_at timestamptz, updated_at timestamptz, deleted_at timestamptz,
        name text, display_name text, email text, provider_identifier text, provider text, profile_pic_url text);
    CREATE TABLE pre_auth_keys(id bigserial PRIMARY KEY, key text, prefix text, hash bytea, user_id bigint REFERENCES users(id),
        reusable boolean, ephemeral boolean DEFAULT false, used boolean DEFAULT false, tags text, created_at timestamptz,
        expiration timestamptz);
    CREATE TABLE api_keys(id bigserial PRIMARY KEY, prefix text, hash bytea, created_at timestamptz, expiration timestamptz,
        last_seen timestamptz);
    CREATE TABLE nodes(id bigserial PRIMARY KEY, machine_key text, node_key text, disco_key text, endpoints text,
        host_info text, ipv4 text, ipv6 text, hostname text, given_name varchar(63), user_id bigint REFERENCES users(id),
        register_method text, tags text, auth_key_id bigint REFERENCES pre_auth_keys(id), expiry timestamptz,
        last_seen timestamptz, approved_routes text, created_at timestamptz, updated_at timestamptz, deleted_at timestamptz);
    CREATE TABLE policies(id bigserial PRIMARY KEY, created_at timestamptz, updated_at timestamptz, deleted_at timestamptz,
        data text);
    CREATE TABLE database_versions(id bigserial PRIMARY KEY, version text NOT NULL, updated_at timestamptz);";

/// Covers every type with a database-specific encoding: times, booleans, bytes, numbers, JSON and null.
const ROWS: &str = r#"
    INSERT INTO database_versions(id, version) VALUES (1, 'v0.29.2');
    INSERT INTO users(name, provider_identifier, created_at) VALUES ('alice', NULL, '2025-01-02 03:04:05.678901+00:00'),
        ('bob', 'https://id.example.com/b', '2025-06-02 03:04:05+02:00'), ('gone', NULL, NULL);
    UPDATE users SET deleted_at = '2025-05-05 00:00:00+00:00' WHERE name = 'gone';
    INSERT INTO pre_auth_keys(prefix, hash, user_id, reusable, ephemeral, used, tags, expiration, created_at) VALUES
        ('0123456789ab', BYTES, 1, true, false, true, 'null', '2030-01-02 03:04:05+00:00', '2025-01-02 03:04:05+00:00'),
        ('ba9876543210', BYTES, NULL, false, true, false, '["tag:ci"]', NULL, '2025-01-02 03:04:05+00:00');
    INSERT INTO api_keys(prefix, hash, created_at) VALUES ('abcdefg', BYTES, '2025-01-02 03:04:05+00:00');
    INSERT INTO nodes(machine_key, node_key, disco_key, endpoints, host_info, ipv4, ipv6, hostname, given_name, user_id,
        register_method, tags, auth_key_id, last_seen, expiry, approved_routes, created_at) VALUES
        ('mkey:KEY1', 'nodekey:KEY1', 'discokey:KEY1', '["192.0.2.1:41641"]',
         '{"Hostname":"Bücher \u0026 \\ mehr","OS":"linux","NetInfo":{"PreferredDERP":999}}', '100.64.0.1', 'fd7a:115c:a1e0::1',
         'laptop', 'laptop', 1, 'cli', '[]', NULL, '2026-01-02 03:04:05.678+00:00', '0001-01-01 00:00:00+00:00',
         '["10.1.0.0/16"]', '2025-01-02 03:04:05+00:00'),
        ('mkey:KEY2', 'nodekey:KEY2', '', 'null', 'null', '100.64.0.2', NULL, 'runner', 'runner', NULL, 'authkey',
         '["tag:ci"]', 2, NULL, '2030-03-04 05:06:07+00:00', NULL, '2025-01-02 03:04:05+00:00');
    INSERT INTO policies(data, created_at) VALUES ('{"tagOwners": {"tag:ci": ["alice@"]}}', '2025-01-01 00:00:00+00:00');"#;

const HASH: &str = "$2a$10$ANE4LqDU7qKsMKftXDET0OIdED8ND.COVp.St65SCpEeW8rKM1pfG";

#[tokio::test(flavor = "multi_thread")]
async fn postgres_import_matches_sqlite() {
    let server = Postgres::start().await;
    server.psql(&format!("{TABLES}{}", rows("bytea"))).expect("Headscale's tables");
    let cluster = Cluster::start(1).await;
    let dir = cluster.dir();
    std::fs::write(dir.join("noise_private.key"), PrivateKey::generate().reveal()).expect("a key");
    let postgres_config = config(
        dir,
        "server.yaml",
        &format!(
            "{{ type: postgres, postgres: {{ host: {:?}, port: {}, name: {}, user: {}, pass: {} }} }}",
            server.socket(),
            server.port,
            postgres::DATABASE,
            postgres::USER,
            postgres::PASSWORD
        ),
    );
    let import = |config: &Path, extra: &[&str]| {
        let config = config.to_str().expect("a UTF-8 path").to_owned();
        [&["import", "headscale", "--force", "--headscale-config", &config][..], extra]
            .concat()
            .iter()
            .map(|s| s.to_string())
            .collect::<Vec<_>>()
    };
    let done = cluster.json(1, &refs(&import(&postgres_config, &[])));
    assert_eq!((&done["result"], &done["source"]), (&"Imported".into(), &"Headscale 0.29.2".into()), "{done}");
    assert_eq!((&done["counts"]["nodes"], &done["counts"]["preAuthKeys"]), (&2.into(), &2.into()), "{done}");

    // The same rows in SQLite are recognized as an identical import.
    let file = rusqlite::Connection::open(dir.join("db.sqlite")).expect("a database");
    let tables = TABLES.replace("bigserial PRIMARY KEY", "integer PRIMARY KEY AUTOINCREMENT");
    file.execute_batch(&format!("{tables}{}", rows("blob"))).expect("the same tables");
    let sqlite_config = config(dir, "file.yaml", "{ type: sqlite, sqlite: { path: db.sqlite } }");
    let same = "Nothing to do: the same was imported before";
    assert_eq!(cluster.json(1, &refs(&import(&sqlite_config, &[])))["result"], same);

    // Connect by URL, then with verified TLS.
    let url = |password: &str, extra: &str| {
        format!("postgres://{}:{password}@localhost:{}/{}{extra}", postgres::USER, server.port, postgres::DATABASE)
    };
    assert_eq!(
        cluster.json(1, &refs(&import(&sqlite_config, &["--db", &url(postgres::PASSWORD, "")])))["result"],
        same
    );
    let with_tls = import(&sqlite_config, &["--db", &url(postgres::PASSWORD, "?sslmode=require")]);
    let refused = cluster.fails(1, &refs(&with_tls));
    assert!(refused.contains("certificate") && refused.contains("SSL_CERT_FILE"), "{refused}");
    let replica = cluster.replica_dir(1).join("config.yaml");
    let known = [&["-c", replica.to_str().expect("a UTF-8 path")][..], &refs(&with_tls)].concat();
    let known = cluster.run_without_config(&[("SSL_CERT_FILE", server.ca().to_str().expect("a UTF-8 path"))], &known);
    assert!(known.status.success(), "{}", String::from_utf8_lossy(&known.stderr));

    let refused = cluster.fails(1, &refs(&import(&sqlite_config, &["--db", &url("hunter2", "")])));
    assert!(refused.contains("password") && !refused.contains("hunter2"), "{refused}");

    // Optional TLS adapts to a server that requires or refuses it.
    for kind in ["hostssl", "hostnossl"] {
        let rules = format!("local all all scram-sha-256\n{kind} all all all scram-sha-256\n");
        std::fs::write(server.socket().join("pg_hba.conf"), rules).expect("a file");
        server.psql("SELECT pg_reload_conf(), pg_sleep(0.5)").expect("a reload");
        for mode in ["", "?sslmode=allow", "?sslmode=prefer"] {
            let command = import(&sqlite_config, &["--db", &url(postgres::PASSWORD, mode)]);
            assert_eq!(cluster.json(1, &refs(&command))["result"], same, "{kind} {mode}");
        }
    }
}

fn refs(words: &[String]) -> Vec<&str> {
    words.iter().map(String::as_str).collect()
}

fn rows(bytes: &str) -> String {
    let key = |byte: u8| hex::encode([byte; 32]);
    ROWS.replace("BYTES", &format!("cast('{HASH}' AS {bytes})")).replace("KEY1", &key(1)).replace("KEY2", &key(2))
}

/// Writes a Headscale configuration with this `database` section, and returns its path.
fn config(dir: &Path, name: &str, database: &str) -> PathBuf {
    let text = format!(
        "server_url: https://hs.example.com\n\
         prefixes: {{ v4: 100.64.0.0/10, v6: fd7a:115c:a1e0::/48 }}\n\
         dns: {{ base_domain: tail.example.com }}\n\
         noise: {{ private_key_path: noise_private.key }}\n\
         policy: {{ mode: database }}\n\
         database: {database}\n"
    );
    std::fs::write(dir.join(name), text).expect("a configuration");
    dir.join(name)
}
