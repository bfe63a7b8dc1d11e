//! Tests that a list has the same items wherever it is written.

use super::*;
use crate::settings::Setting;
use serde_json::{Value, json};

const PROVIDER: &str = "oidc: {issuer: 'https://id.example.com', client_id: qs, client_secret: hunter2}\n";

/// Returns the items that the file, the environment and the API read from a value.
fn readings(key: &str, value: &Value) -> [Result<Value, String>; 3] {
    let read = |text: &str, environment: &Environment| {
        let loaded = load(Some(&file(text).path), environment).map_err(|error| error.to_string());
        loaded.map(|loaded| json!(loaded.config.source.reader().clone().list(key)))
    };
    let variable = format!("HEADSCALE_{}", crate::reader::variable(key));
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    [
        read(&format!("{PROVIDER}{key}: {value}"), &empty_environment()),
        read(PROVIDER, &with_env([(variable.as_str(), text.as_str())])),
        Setting::find(key).unwrap().parse(value).map_err(|error| error.to_string()),
    ]
}

#[test]
fn every_source_reads_the_same_items() {
    let (domains, people) = (json!(["example.com", "example.org"]), json!(["a@example.com", "b@example.com"]));
    let (group, ldap) = (json!(["Domain Admins"]), json!(["cn=admins,ou=groups"]));
    for (key, value, expected) in [
        ("oidc.allowed_domains", json!("example.com example.org"), &domains),
        ("oidc.allowed_domains", json!("example.com,example.org"), &domains),
        ("oidc.allowed_domains", json!(["example.com, example.org"]), &domains),
        ("oidc.allowed_domains", json!(["example.com example.org"]), &domains),
        ("oidc.roles.admin", json!("a@example.com b@example.com"), &people),
        ("oidc.roles.admin", json!(["a@example.com, b@example.com"]), &people),
        ("oidc.roles.admin", json!("dev,ops"), &json!(["dev", "ops"])),
        ("oidc.roles.admin", group.clone(), &group),
        ("oidc.roles.admin", ldap.clone(), &ldap),
    ] {
        for items in readings(key, &value) {
            assert_eq!(items.as_ref(), Ok(expected), "{key}: {value}");
        }
    }
}

#[test]
fn every_source_refuses_ambiguous_groups() {
    for key in ["oidc.roles.admin", "oidc.roles.network_admin", "oidc.roles.auditor", "oidc.allowed_groups"] {
        for text in ["Domain Admins", "Sales, EMEA", "cn=admins,ou=groups", "a@example.com Domain Admins"] {
            for items in readings(key, &json!(text)) {
                let error = items.expect_err(text);
                assert!(error.contains(key) && error.contains(r#"write ["Domain Admins"]"#), "{error}");
            }
        }
    }
    assert!(refused(&format!("{PROVIDER}console.admins: Domain Admins")).contains("is ambiguous"));
}

#[test]
fn stored_provider_with_an_ambiguous_group_still_applies() {
    let mut provider = json!({"issuer": "https://id.example.org", "client_id": "qs", "client_secret": "hunter2"});
    provider["allowed_groups"] = "Domain Admins".into();
    let stored = [("oidc.providers", json!({"corp": provider}))].into();
    let resolved = loaded("{}").source.resolve(&stored);
    assert!(resolved.problems.is_empty(), "{:?}", resolved.problems);
    assert!(resolved.ignored.iter().any(|problem| problem.contains("is ambiguous")));
    assert_eq!(resolved.config.oidc[0].allowed_groups, ["Domain Admins"]);
}
