use super::*;
use quorumscale_state::{Expiry, NodeId, UserId};
use serde_json::json;

fn record(action: &str, subject: &str, detail: &str) -> AuditRecord {
    AuditRecord {
        id: 42,
        time: Time(1_700_000_000_250),
        by: "OAuth client 0123456789ab (Terraform)".into(),
        from: "192.0.2.1".into(),
        action: action.into(),
        subject: subject.into(),
        detail: detail.into(),
        actor: Some(Actor::Operator("OAuth client 0123456789ab".into())),
    }
}

#[test]
fn entry_has_tailscales_fields() {
    let record = record("node.rename", "node 7 (web-1)", "now web-2");
    let expected = json!({
        "eventTime": "2023-11-14T22:13:20.25Z",
        "type": "CONFIG",
        "eventGroupID": "42",
        "origin": "CONFIG_API",
        "actor": {"id": "0123456789ab", "type": "OAUTH_CLIENT", "loginName": record.by, "displayName": record.by},
        "target": {"id": "7", "name": "web-1", "type": "NODE", "property": "MACHINE_NAME"},
        "action": "UPDATE",
        "old": "web-1",
        "new": "web-2",
        "actionDetails": "now web-2",
        "quorumscale": {"action": "node.rename", "from": "192.0.2.1"},
    });
    assert_eq!(json!(LogEntry::new(record.time, LogEvent::of(&record, None))), expected);
}

#[test]
fn actions_map_to_events() {
    for (action, subject, detail, name, id) in [
        ("node.register", "node 7 (web-1)", "", "NODE.CREATE", "7"),
        ("login.approve", "node 7 (web-1)", "", "NODE.CREATE", "7"),
        ("login.reject", "machine \"node 7\"", "", "NODE.REVOKE", ""),
        ("node.expire", "node 7 (web-1)", "never", "NODE.DISABLE.KEY_EXPIRY", "7"),
        ("node.delete", "node 7", "", "NODE.DELETE", "7"),
        ("user.disable", "user 2 (bob (ops))", "", "USER.SUSPEND", "2"),
        ("preauthkey.delete", "pre-auth key 3 (0123)", "", "API_KEY.REVOKE", "3"),
        ("federatedidentity.create", "federated identity f (CI)", "", "API_KEY.CREATE", "f"),
        ("webhook.rotate", "webhook 2 (https://example.com)", "", "WEBHOOK_ENDPOINT.UPDATE.SECRET", "2"),
        ("service.rename", "service svc:web", "now svc:www", "SERVICE.UPDATE", "svc:web"),
        ("service.reject", "service svc:web", "node 7 (web-1)", "SERVICE.REVOKE", "svc:web"),
        ("policy.rollback", "policy version 4", "", "TAILNET.UPDATE.ACL", "1"),
        ("dns.record.add", "wiki", "", "TAILNET.UPDATE.DNS_CONFIG", "1"),
        ("logstream.create", "s3://audit/", "", "TAILNET.CREATE.LOGSTREAM_ENDPOINT", "1"),
        ("replica.remove", "replica 3", "", "TAILNET.UPDATE", "1"),
    ] {
        let event = LogEvent::of(&record(action, subject, detail), None);
        assert_eq!((event.name().as_str(), event.target.id.as_str()), (name, id), "{action}");
    }
}

#[test]
fn origin_follows_the_credential() {
    let operator = |name: &str| Some(Actor::Operator(name.into()));
    for (by, from, actor, expected) in [
        ("root on replica 1", "socket of replica 1", operator("socket user root"), "CONFIG_API USER socket user root"),
        ("API key 0123 (ci)", "192.0.2.1", operator("API key 3"), "CONFIG_API USER API key 3"),
        ("OAuth client x (console session 9)", "192.0.2.1", operator("user 2"), "ADMIN_CONSOLE USER 2"),
        ("OAuth client x (console session 9)", "192.0.2.1", operator("OAuth client x"), "CONFIG_API OAUTH_CLIENT x"),
        ("pre-auth key 0123", "192.0.2.1", Some(Actor::Tagged("tag:ci".into())), "NODE NODE tag:ci"),
        ("oidc https://id/1", "192.0.2.1", Some(Actor::Member(UserId(5))), "IDENTITY_PROVIDER USER 5"),
        ("node 7 (laptop)", "192.0.2.1", Some(Actor::Member(UserId(5))), "NODE NODE user 5"),
        ("federated identity f as ci", "192.0.2.1", operator("federated identity f"), "CONFIG_API OAUTH_CLIENT f"),
        ("autopilot", "replica 1", None, "CONTROL AUTOMATED_WORKER autopilot"),
    ] {
        let record = AuditRecord { by: by.into(), from: from.into(), actor, ..record("user.create", "user 1", "") };
        let LogEvent { origin, actor, .. } = LogEvent::of(&record, None);
        assert_eq!(format!("{origin} {} {}", actor.r#type, actor.id), expected);
    }
}

#[test]
fn truncated_lists_have_no_new_value() {
    let new = |action, detail| json!(LogEvent::of(&record(action, "node 7 (web-1)", detail), None).new);
    assert_eq!(new("node.tags", "tag:a, tag:b"), json!(["tag:a", "tag:b"]));
    assert_eq!(new("node.routes", "none"), json!([]));
    assert_eq!(new("node.routes", "10.0.0.0/8, 10.1…"), json!(null));
}

#[test]
fn typed_details_take_precedence_over_the_text() {
    let by = "API key 0123 (me (console session 1))".into();
    let actor = Some(Actor::Operator("API key 3".into()));
    let record = AuditRecord { by, actor, ..record("node.tags", "node 7 (web-1)", "tag:b, tag…") };
    let (before, after) = (json!(["tag:a"]), json!(["tag:b", "tag:c"]));
    let change = AuditChange { target: AuditTarget::Node(NodeId(7)), field: "tags".into(), before, after };
    let facts = AuditFacts { author: AuditAuthor::ApiKey, changes: vec![change], ..Default::default() };
    let event = LogEvent::of(&record, Some(&facts));
    assert_eq!(json!([event.origin, event.old, event.new]), json!(["CONFIG_API", ["tag:a"], ["tag:b", "tag:c"]]));
}

#[test]
fn typed_facts_take_precedence_over_the_text() {
    let record = record("node.rename", "node 7 (web-1)", "now web-2");
    let resource = Some(AuditResource { target: AuditTarget::Node(NodeId(8)), name: Some("db".into()) });
    for (facts, expected) in [
        (AuditFacts { resource, unchanged: Some("db".into()), ..Default::default() }, json!(["8", "db", "db", "db"])),
        // An entry whose changes were dropped to save space has its values only in the text.
        (AuditFacts::default(), json!(["", "node 7 (web-1)", "node 7 (web-1)", "web-2"])),
    ] {
        let LogEvent { target, old, new, .. } = LogEvent::of(&record, Some(&facts));
        assert_eq!(json!([target.id, target.name, old, new]), expected);
    }
}

#[test]
fn author_and_event_do_not_depend_on_the_wording() {
    let resource = |target| Some(AuditResource { target, name: None });
    let node = AuditFacts { resource: resource(AuditTarget::Node(NodeId(7))), ..Default::default() };
    let by_node = AuditFacts { author: AuditAuthor::Node, expiry: Some(Expiry::Now), ..node.clone() };
    let by_socket = AuditFacts { author: AuditAuthor::Socket, expiry: Some(Expiry::Never), ..node };
    let dns = AuditFacts { resource: resource(AuditTarget::Dns), ..Default::default() };
    for (action, facts, expected) in [
        ("node.expire", by_node, "NODE NODE NODE.EXPIRED.KEY_EXPIRY_TIME"),
        ("node.expire", by_socket, "CONFIG_API USER NODE.DISABLE.KEY_EXPIRY"),
        ("settings.set", dns, "CONTROL AUTOMATED_WORKER TAILNET.UPDATE.DNS_CONFIG"),
    ] {
        let event = LogEvent::of(&record(action, "reworded", "reworded"), Some(&facts));
        assert_eq!(format!("{} {} {}", event.origin, event.actor.r#type, event.name()), expected);
    }
}
