//! Every secret can come from a file.

use super::*;
use crate::settings::{Kind, Setting, SettingValues};
use crate::{ClientSecret, key, load_client};
use serde_json::json;

/// A value that is valid as hex and as base64.
const SECRET: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/// Returns a file with the keys that a secret requires, next to a file that contains the secret.
fn file_for(key: &str, rest: &str) -> File {
    let required = match key {
        "smtp.password" => "smtp.username: vpn",
        "smtp.oauth.client_secret" => "smtp: {username: vpn, oauth: {token_url: 'https://a.example', client_id: id}}",
        "oidc.client_secret" => "oidc: {issuer: 'https://id.example.com', client_id: id}",
        "acme_eab_hmac_key" => "acme_eab_kid: id",
        _ => "",
    };
    let file = file(&format!("{required}\n{rest}\n"));
    std::fs::write(file.dir.path().join("s"), format!("{SECRET}\n")).unwrap();
    file
}

#[test]
fn every_secret_can_come_from_a_file() {
    for setting in Setting::declared().filter(|setting| setting.kind == Kind::Secret) {
        let key = setting.key;
        let (in_file, in_environment) = (file_for(key, &format!("{key}: file:s")), file_for(key, ""));
        let variable = format!("QUORUMSCALE_{}", crate::reader::variable(key));
        let directory = in_environment.dir.path().to_str().unwrap();
        let environment = with_env([(variable.as_str(), "file:${SECRETS}/s"), ("SECRETS", directory)]);
        for (file, environment) in [(&in_file, &empty_environment()), (&in_environment, &environment)] {
            let loaded = load(Some(&file.path), environment).unwrap_or_else(|error| panic!("{key}: {error}"));
            assert!(!format!("{loaded:?}").contains(SECRET), "{key} is printed");
            let config = loaded.config;
            if key == "oidc.client_secret" {
                assert_eq!(config.oidc[0].client_secret, ClientSecret::File(file.dir.path().join("s")));
            } else {
                assert_eq!(config.source.value(setting).unwrap().0, SECRET, "{key}");
            }
            if crate::is_tailnet_wide(key) {
                assert_eq!(config.importable_settings().values[key], SECRET, "{key}");
            }
        }
    }
}

#[test]
fn every_key_that_is_named_like_a_secret_is_declared_as_one() {
    for Setting { key, kind, .. } in Setting::declared() {
        let last = key.rsplit(['.', '_']).next().unwrap();
        let is_secret = ["secret", "password", "passphrase", "token", "key"].contains(&last);
        assert!(!is_secret || *kind != Kind::Text, "{key} should be a Secret");
    }
}

#[test]
fn dns_providers_token_can_come_from_a_file() {
    let provider = |path: &str| format!("dns.challenge.provider: {{name: cloudflare, api_token: 'file:{path}'}}");
    let file = file_for("", &provider("${SECRETS}/s"));
    let environment = with_env([("SECRETS", file.dir.path().to_str().unwrap())]);
    let values = load(Some(&file.path), &environment).unwrap().config.importable_settings().values;
    assert_eq!(values["dns.challenge.provider"]["api_token"], SECRET);
    assert!(warnings(&provider("gone")).iter().any(|text| text.contains("gone: No such file")));
}

#[test]
fn missing_file_is_reported_to_the_server_only() {
    let file = file("cluster.backup.key: file:gone\ninitial_api_key: file:gone\ncli.api_key: file:s");
    std::fs::write(file.dir.path().join("s"), SECRET).unwrap();
    let config = load(Some(&file.path), &empty_environment()).unwrap().config;
    let [(key, reason)] = config.source.unreadable_secrets() else { panic!("expected one unreadable secret") };
    assert!(*key == "cluster.backup.key" && reason.contains("gone: No such file"), "{key}: {reason}");
    assert!(config.get(key::INITIAL_API_KEY).is_empty());
    assert_eq!(*load_client(Some(&file.path), &empty_environment()).unwrap().cli.api_key, SECRET);
}

#[test]
fn stored_setting_is_never_read_from_a_file() {
    let file = file_for("smtp.password", "smtp.password: inline");
    let source = load(Some(&file.path), &empty_environment()).unwrap().config.source;
    let stored = SettingValues::from([("smtp.password", json!("file:s"))]);
    assert_eq!(*source.resolve(&stored).config.get(key::SMTP_PASSWORD), "file:s");
}
