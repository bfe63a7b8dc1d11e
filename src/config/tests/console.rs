//! Tests for the `console` section.

use super::*;
use crate::key;

const PROVIDER: &str = "oidc: {issuer: https://id.example.com, client_id: qs, client_secret: hunter2}\n";

#[test]
fn console_defaults_and_role_lists() {
    assert!(loaded("{}").get(key::CONSOLE_ENABLED));
    let listed = "console: {enabled: yes, admins: [alice@example.com, /ops], viewers: [auditors]}\n";
    let provider = &loaded(&format!("{listed}{PROVIDER}")).oidc[0];
    let roles: Vec<_> = provider.roles.iter().map(|(role, entry)| (role.name(), entry.as_str())).collect();
    assert_eq!(roles, [("admin", "alice@example.com"), ("admin", "/ops"), ("auditor", "auditors")]);
}

#[test]
fn roles_need_a_provider() {
    let error = refused("console: {viewers: [auditors]}\n");
    assert!(error.contains("console.viewers \"auditors\": requires an identity provider"), "{error}");
}
