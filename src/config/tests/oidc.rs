//! Tests for the `oidc` section.

use super::*;
use crate::{ClientSecret, Pkce, Usernames, WhenUnavailable};

fn oidc(more: &str) -> String {
    format!("oidc:\n  issuer: https://id.example.com\n  client_id: qs\n  client_secret: hunter2\n{more}")
}

#[test]
fn minimal_provider_uses_defaults() {
    let oidc = loaded(&oidc("")).oidc[0].clone();
    assert_eq!((&*oidc.issuer, &*oidc.client_id), ("https://id.example.com", "qs"));
    assert_eq!(oidc.client_secret, ClientSecret::Text("hunter2".parse().unwrap()));
    assert_eq!(oidc.scope, ["openid", "profile", "email"]);
    assert!(oidc.extra_params.is_empty() && oidc.allowed_domains.is_empty() && oidc.allowed_groups.is_empty());
    assert_eq!((oidc.email_verified_required, oidc.use_expiry_from_token, oidc.pkce), (true, false, None));
    assert_eq!(oidc.when_unavailable, WhenUnavailable::Serve);
    assert!(!format!("{oidc:?}").contains("hunter2"));
    assert_eq!(loaded("{}").oidc, []);
}

#[test]
fn reads_all_headscale_oidc_keys() {
    let all = "  only_start_if_oidc_is_available: true\n  scope: [openid, custom]\n  \
               extra_params: {domain_hint: example.com, Prompt: login}\n  allowed_domains: [example.com]\n  \
               allowed_users: [alice@example.com]\n  allowed_groups: [/admins]\n  email_verified_required: false\n  \
               use_expiry_from_token: true\n  pkce: {enabled: true, method: plain}\n";
    let oidc = loaded(&oidc(all)).oidc[0].clone();
    assert_eq!(oidc.when_unavailable, WhenUnavailable::Refuse);
    assert_eq!(oidc.scope, ["openid", "custom"]);
    let params = [("domain_hint", "example.com"), ("Prompt", "login")].map(|(k, v)| (k.to_owned(), v.to_owned()));
    assert_eq!(oidc.extra_params, params);
    assert_eq!((&*oidc.allowed_domains[0], &*oidc.allowed_users[0]), ("example.com", "alice@example.com"));
    assert_eq!(oidc.allowed_groups, ["/admins"]);
    assert_eq!((oidc.email_verified_required, oidc.use_expiry_from_token), (false, true));
    assert_eq!(oidc.pkce, Some(Pkce::Plain));
    let s256 = super::loaded(&self::oidc("  pkce: {enabled: true}\n")).oidc[0].clone();
    assert_eq!(s256.pkce, Some(Pkce::S256));
    for (text, detects) in [("", true), ("  pkce: {enabled: false}\n", false)] {
        let provider = super::loaded(&self::oidc(text)).oidc[0].clone();
        assert_eq!((provider.pkce, provider.detects_pkce), (None, detects));
    }
}

#[test]
fn secret_path_expands_variables() {
    let text = "oidc: {issuer: 'https://id.example.com', client_id: qs, client_secret_path: '${CREDS}/secret'}";
    let config = loaded_with(text, &with_env([("CREDS", "/run/creds")]));
    assert_eq!(config.oidc[0].clone().client_secret, ClientSecret::File("/run/creds/secret".into()));
    for (path, expected) in [("$CREDS/secret", "/run/creds/secret"), ("/a$/$CREDS-2", "/a$//run/creds-2")] {
        let config = loaded_with(&text.replace("${CREDS}/secret", path), &with_env([("CREDS", "/run/creds")]));
        assert_eq!(config.oidc[0].clone().client_secret, ClientSecret::File(expected.into()));
    }
    let prefixed = "oidc: {issuer: 'https://id.example.com', client_id: qs, client_secret: 'file:${CREDS}/secret'}";
    let config = loaded_with(prefixed, &with_env([("CREDS", "/run/creds")]));
    assert_eq!(config.oidc[0].clone().client_secret, ClientSecret::File("/run/creds/secret".into()));
    let error = refused(text);
    assert!(error.contains("oidc.client_secret_path") && error.contains("is not set"), "{error}");
}

#[test]
fn normalizes_scopes_and_domains() {
    let text = oidc("  scope: [profile]\n  allowed_domains: ['@example.com']\n");
    let rules = loaded(&text).oidc[0].clone();
    assert_eq!(
        (rules.scope, rules.allowed_domains),
        (vec!["openid".into(), "profile".into()], vec!["example.com".into()])
    );
    assert_eq!(warnings(&text), ["oidc.scope does not include the required scope \"openid\": adding it"]);
}

#[test]
fn oidc_errors_name_the_key() {
    for (text, expected) in [
        ("issuer: id.example.com", "oidc.issuer \"id.example.com\": must be a URL"),
        ("issuer: ftp://id.example.com", "must be a URL that starts with https://"),
        ("issuer: https://id.example.com?a=b", "must not contain a query"),
        ("issuer: https://id.example.com", "oidc.client_id: is missing"),
        ("issuer: https://id.example.com", "oidc.client_secret: is missing"),
        ("client_secret: hunter2, client_secret_path: /x", "cannot be combined with oidc.client_secret"),
        ("client_secret: [hunter2]", "oidc.client_secret \"(redacted)\": must be a single value"),
        ("extra_params: {state: x}", "oidc.extra_params \"state\": is reserved for the login flow"),
        ("extra_params: [a]", "oidc.extra_params \"a\": must be a map"),
        ("extra_params: {a: [b]}", "must be a single value"),
        ("allowed_domains: ['a@example.com']", "oidc.allowed_domains \"a@example.com\": must be a domain"),
        ("pkce: {method: sha256}", "oidc.pkce.method \"sha256\": must be S256 or plain"),
        ("email_verified_required: maybe", "oidc.email_verified_required \"maybe\": must be true or false"),
        ("strip_email_domain: true", "oidc.strip_email_domain"),
        ("expiry: 180d", "oidc.expiry"),
    ] {
        let error = refused(&format!("oidc: {{{text}}}"));
        assert!(error.contains(expected) && !error.contains("hunter2"), "{text}: {error}");
    }
    assert!(warnings("oidc: {client_id: x}")[0].contains("ignoring oidc.client_id: oidc.issuer is not set"));
    assert!(refused("oidc: {isuer: x}").contains("did you mean oidc.issuer?"));
    let plain = warnings(&oidc("").replace("https", "http"));
    assert!(plain[0].contains("plain HTTP"), "{plain:?}");
    assert!(warnings(&oidc("").replace("https://id.example.com", "http://127.0.0.1:9000")).is_empty());
}

#[test]
fn refresh_is_on_by_default() {
    let refresh = |more| {
        let rules = loaded(&oidc(more)).oidc[0].clone();
        rules.refresh_interval.map(|interval| (interval.as_secs(), rules.expects_refresh_tokens))
    };
    assert_eq!(refresh(""), Some((3600, false)));
    assert_eq!(refresh("  scope: [openid, offline_access]\n"), Some((3600, true)));
    assert_eq!(refresh("  extra_params: {access_type: offline}\n"), Some((3600, true)));
    assert_eq!(refresh("  refresh_interval: 5m\n"), Some((300, true)));
    assert_eq!(refresh("  scope: [openid, offline_access]\n  refresh_interval: 0s\n"), None);
}

#[test]
fn state_has_the_same_default_period() {
    let period = loaded("{}").get(crate::key::USERS_REAUTHENTICATE_AFTER);
    assert_eq!(period, quorumscale_state::confirmation::DEFAULT_PERIOD);
}

#[test]
fn public_issuer_needs_a_list_or_approval() {
    let at = |issuer: &str, more: &str| oidc(more).replace("https://id.example.com", issuer);
    for issuer in
        ["https://accounts.google.com", "https://GitLab.com/", "https://login.microsoftonline.com/consumers/v2.0"]
    {
        assert!(loaded(&at(issuer, "")).oidc[0].is_open_to_public(), "{issuer}");
        assert!(warnings(&at(issuer, ""))[0].contains("new users need an admin's approval"), "{issuer}");
        assert!(!loaded(&at(issuer, "  allowed_users: [a@example.com]\n")).oidc[0].is_open_to_public());
        assert!(warnings(&at(issuer, "users: {approval: true}\n")).is_empty());
    }
    assert!(loaded(&at("https://accounts.google.com", "  allowed_domains: [gmail.com]\n")).oidc[0].is_open_to_public());
    for issuer in ["https://gitlab.example.com", "https://login.microsoftonline.com/1234/v2.0"] {
        assert!(!loaded(&at(issuer, "")).oidc[0].is_open_to_public(), "{issuer}");
    }
}

#[test]
fn lost_restriction_stops_the_start() {
    const PARTNER: &str = "issuer: https://b.example, client_id: i, client_secret: s";
    for (text, meant) in [
        (oidc("  alowed_domains: [example.com]\n"), "oidc.allowed_domains"),
        (oidc("  allowedUsers: [a@example.com]\n"), "oidc.allowed_users"),
        (oidc("  allowed_emails: [a@example.com]\n"), "oidc.allowed_users"),
        (oidc("allowed_groups: [staff]\n"), "oidc.allowed_groups"),
        (oidc("  pkce:\n    allowed_groups: [staff]\n"), "oidc.allowed_groups"),
        (oidc("  extra_params:\n    allowed_domains: example.com\n"), "oidc.allowed_domains"),
        (
            oidc(&format!("  providers: {{b: {{{PARTNER}, allowed_domain: [b.example]}}}}\n")),
            "providers.b.allowed_domain",
        ),
        (format!("oidc: {{allowed_domains: [b.example], providers: {{b: {{{PARTNER}}}}}}}"), "oidc.providers.b"),
        ("odic: {allowed_domains: [example.com]}".into(), "oidc.allowed_domains"),
        (oidc("  domains: [example.com]\n"), "oidc.allowed_domains"),
        ("odic: {issuer: https://id.example.com}".into(), "oidc.issuer"),
        ("device: {approval: true}".into(), "devices.approval"),
        ("devices: {aproval: true}".into(), "devices.approval"),
        ("dns: {users: {approval: true}}".into(), "users.approval"),
        ("require_second_factor: true".into(), "users.require_second_factor"),
        ("nodes: {expiry: 7d}".into(), "node.expiry"),
        ("polcy: {path: acl.json}".into(), "policy.path"),
        ("policy: {file: acl.json}".into(), "policy.path"),
        ("acl: {path: acl.json}".into(), "policy.path"),
        ("taildrop: {enable: false}".into(), "taildrop.enabled"),
        ("metrics_listen_address: 127.0.0.1:9090".into(), "metrics_listen_addr"),
    ] {
        let error = refused(&text);
        assert!(error.contains(meant), "{text}: {error}");
    }
    for harmless in ["devices: {aproval: false}", "oidc: {alowed_users: []}", "ui: {enabled: false, path: /web}"] {
        assert!(warnings(harmless)[0].starts_with("unknown key"), "{harmless}");
    }
}

#[test]
fn lost_restriction_in_a_variable_stops_the_start() {
    for name in ["HEADSCALE_OIDC_ALOWED_DOMAINS", "QUORUMSCALE_ALLOWED_DOMAINS"] {
        let error = crate::load(None, &with_env([(name, "example.com")])).unwrap_err().to_string();
        assert!(error.contains(name) && error.contains("HEADSCALE_OIDC_ALLOWED_DOMAINS"), "{error}");
    }
}

#[test]
fn errors_name_the_additional_provider() {
    for (provider, expected) in [
        ("b: {issuer: https://b.example, client_secret: s}", "oidc.providers.b.client_id: is missing"),
        ("b: {issuer: https://id.example.com, client_id: i, client_secret: s}", "that of another provider"),
        ("oidc: {issuer: https://b.example, client_id: i, client_secret: s}", "must have a unique name"),
        ("b: https://b.example", "must be a section"),
    ] {
        let error = refused(&oidc(&format!("  providers:\n    {provider}\n")));
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn claim_settings_are_per_provider() {
    let text = oidc(
        "  trust_usernames: true\n  groups_claim: groups_direct\n  omits_empty_groups: true\n  refresh_grace_period: 2h\n  \
         providers:\n    b: {issuer: https://b.example, client_id: i, client_secret: s}\n",
    );
    let config = loaded(&text);
    let settings = |n: usize| {
        let oidc = &config.oidc[n];
        (oidc.usernames, oidc.groups_claim.as_str(), oidc.omits_empty_groups, oidc.refresh_grace_period.as_secs())
    };
    assert_eq!(settings(0), (Usernames::Trusted, "groups_direct", Some(true), 7200));
    assert_eq!(settings(1), (Usernames::KeepStored, "groups", None, 86_400));
}

#[test]
fn warns_about_unrestricted_second_provider() {
    let with = |more: &str| {
        warnings(&oidc(&format!(
            "  providers:\n    b: {{issuer: https://b.example, client_id: i, client_secret: s{more}}}\n"
        )))
    };
    assert!(with("")[0].starts_with("oidc.providers.b has no allowed_domains"), "{:?}", with(""));
    assert!(with(", allowed_domains: [b.example]").is_empty());
}
