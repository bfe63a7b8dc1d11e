//! Checks the declarations, and the example file that is generated from them.

use super::*;
use crate::reader::Reader;
use crate::settings::{DefaultValue, Kind, Setting, Values};
use std::collections::BTreeSet;

#[test]
fn example_file_is_up_to_date() {
    assert!(
        std::fs::read_to_string(project().join("config-example.yaml")).unwrap() == crate::example(),
        "config-example.yaml is out of date. Regenerate and commit it:\n  make build && \
         target/release/quorumscale generate config > config-example.yaml"
    );
}

#[test]
fn example_shows_a_valid_value_for_every_key() {
    let uncomment = |line: &str| {
        let is_prose = line.trim_start().strip_prefix("# ").is_some_and(|text| !text.starts_with(' '));
        if is_prose { String::new() } else { line.replacen('#', "", 1) + "\n" }
    };
    let file = file(&crate::example().lines().map(uncomment).collect::<String>());
    let mut reader = Reader::open(Some(file.path.clone()), &empty_environment()).unwrap();
    for setting in Setting::declared() {
        assert!(
            reader.given(setting.key).is_some_and(|(value, _)| *value != crate::tree::Value::Text(String::new())),
            "{} needs an example",
            setting.key
        );
    }
    assert_eq!(reader.validate_all(), Values::default(), "the values should be the defaults");
    assert_eq!(reader.finish(), (Vec::new(), Vec::new()));
}

#[test]
fn each_key_has_its_own_name_and_description() {
    let (mut names, mut descriptions) = (BTreeSet::new(), BTreeSet::new());
    for key in crate::keys::KEYS.iter() {
        assert!(names.insert(key.path), "{} is listed twice", key.path);
    }
    for Setting { key, description, .. } in Setting::declared() {
        assert!(!description.is_empty() && descriptions.insert(description), "{key} needs its own description");
    }
}

#[test]
fn declared_defaults_are_the_defaults() {
    let file = file("oidc: { issuer: \"https://id.example.com\", client_id: id, client_secret: secret }\n");
    let with = |key: &str, value: &str| {
        let environment = with_env([(format!("QUORUMSCALE_{key}").as_str(), value)]);
        load(Some(&file.path), &environment).unwrap_or_else(|error| panic!("{error}")).config
    };
    let default = with("LOG_LEVEL", "info");
    for setting in Setting::declared() {
        let DefaultValue::Value(value) = setting.default else { continue };
        // Setting only one address range disables the other.
        if !["prefixes.v4", "prefixes.v6"].contains(&setting.key) {
            assert_eq!(with(&setting.key.to_uppercase().replace('.', "_"), value), default, "{}", setting.key);
        }
    }
    assert_eq!(default.limits, quorumscale_limits::Limits::default());
    assert_eq!(default.cluster.autopilot, quorumscale_cluster_types::Autopilot::default());
}

#[test]
fn every_key_reports_a_value_of_the_wrong_type() {
    let is_map = |kind| matches!(kind, Kind::Structure | Kind::Providers | Kind::DnsProvider);
    for Setting { key, .. } in Setting::declared().filter(|setting| !is_map(setting.kind)) {
        let file = file(&format!("{key}: {{a: b}}"));
        // Some invalid values only cause a warning.
        let report = match load(Some(&file.path), &empty_environment()) {
            Ok(loaded) => loaded.notes.iter().map(ToString::to_string).collect(),
            Err(error) => error.to_string(),
        };
        assert!(report.contains(key) && report.contains(": must be a "), "{key}: {report}");
    }
}

#[test]
fn declared_limits_apply_without_other_code() {
    for (text, expected) in [
        ("quotas.nodes: 0", "quotas.nodes \"0\": must be a number from 1 to 1000000"),
        ("node.cleanup.after: 1h", "node.cleanup.after \"1h\": must be between 1d and 3650d"),
        ("trash.retention: soon", "trash.retention \"soon\": must be a duration such as 30d"),
        ("id_tokens.subject: ip", "id_tokens.subject \"ip\": must be name or unique_id"),
        (
            "node.offline_alerts.emails: [a@b, c]",
            "node.offline_alerts.emails \"c\": must be an email address, such as oncall@example.com",
        ),
        ("node.offline_alerts.emails: a b c d e f g h i j k", "node.offline_alerts.emails: must have at most 10 items"),
        ("limits: {handshakes: 4, handshakes_per_address: 5}", "address \"5\": must be a number from 1 to 4"),
    ] {
        let error = refused(text);
        assert!(error.ends_with(expected) && !error.contains('\n'), "{error}");
    }
    assert_eq!(loaded("limits.handshakes: 4").limits.handshakes_per_address, 4);
    assert_eq!(loaded("quotas.nodes: 7").get(crate::key::QUOTAS_NODES), 7);
    assert_eq!(loaded("quotas.nodes: ''").get(crate::key::QUOTAS_NODES), 1000);
}

#[test]
fn keys_of_a_disabled_relay_are_not_validated() {
    loaded("derp: {urls: ['https://a.example/map'], server: {enabled: false, stun_listen_addr: nowhere}}");
}

#[test]
fn every_setting_has_a_label_and_a_link_to_the_manual() {
    let anchor = |heading: &str| {
        heading.trim().to_lowercase().replace(' ', "-").replace(|c: char| !c.is_alphanumeric() && c != '-', "")
    };
    for setting in Setting::all() {
        assert!(setting.label.is_some(), "{} needs a label", setting.key);
        let link = setting.manual_link().unwrap();
        let (page, section) = link.split_once('#').unwrap_or((link, ""));
        let text = std::fs::read_to_string(project().join(format!("docs/{page}.md"))).unwrap_or_default();
        let mut headings = text.lines().filter(|line| line.starts_with('#')).map(|line| line.trim_start_matches('#'));
        let exists = headings.any(|heading| section.is_empty() || anchor(heading) == section);
        assert!(exists, "{} links to {link}, which is not in the manual", setting.key);
    }
}

#[test]
fn every_smtp_setting_counts_as_configuring_the_mail_server() {
    let declared: BTreeSet<_> = Setting::all().map(|it| it.key).filter(|key| key.starts_with("smtp.")).collect();
    assert_eq!(declared, BTreeSet::from(quorumscale_state::setting_names::MAIL));
}
