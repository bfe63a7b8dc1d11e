use super::*;
use quorumscale_state::{AuthKeyId, Expiry, NodeId, UserId};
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

fn about(target: AuditTarget, name: Option<&str>) -> AuditFacts {
    AuditFacts { resource: Some(AuditResource { target, name: name.map(Into::into) }), ..Default::default() }
}

fn web() -> AuditFacts {
    about(AuditTarget::Node(NodeId(7)), Some("web-1"))
}

fn token(client: &str) -> AuditAuthor {
    AuditAuthor::Token { client: client.into() }
}

#[test]
fn entry_has_tailscales_fields() {
    let (before, after) = (json!("web-1"), json!("web-2"));
    let change = AuditChange { target: AuditTarget::Node(NodeId(7)), field: "name".into(), before, after };
    let facts = AuditFacts { author: token("0123456789ab"), changes: vec![change], ..web() };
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
    assert_eq!(json!(LogEntry::new(record.time, LogEvent::of(&record, Some(&facts)))), expected);
}

#[test]
fn actions_map_to_events() {
    let (unnamed, none) = (|target| about(target, None), AuditFacts::default);
    let service = || unnamed(AuditTarget::Service("svc:web".parse().unwrap()));
    for (action, facts, name, id) in [
        ("node.register", web(), "NODE.CREATE", "7"),
        ("login.approve", web(), "NODE.CREATE", "7"),
        ("login.reject", none(), "NODE.REVOKE", ""),
        ("node.expire", AuditFacts { expiry: Some(Expiry::Never), ..web() }, "NODE.DISABLE.KEY_EXPIRY", "7"),
        ("node.delete", web(), "NODE.DELETE", "7"),
        ("user.disable", unnamed(AuditTarget::User(UserId(2))), "USER.SUSPEND", "2"),
        ("preauthkey.delete", unnamed(AuditTarget::AuthKey(AuthKeyId(3))), "API_KEY.REVOKE", "3"),
        ("federatedidentity.create", unnamed(AuditTarget::Client("f".into())), "API_KEY.CREATE", "f"),
        ("webhook.rotate", unnamed(AuditTarget::Webhook(2)), "WEBHOOK_ENDPOINT.UPDATE.SECRET", "2"),
        ("service.rename", service(), "SERVICE.UPDATE", "svc:web"),
        ("service.reject", service(), "SERVICE.REVOKE", "svc:web"),
        ("policy.rollback", unnamed(AuditTarget::Policy), "TAILNET.UPDATE.ACL", "1"),
        ("dns.record.add", unnamed(AuditTarget::Dns), "TAILNET.UPDATE.DNS_CONFIG", "1"),
        ("logstream.create", none(), "TAILNET.CREATE.LOGSTREAM_ENDPOINT", "1"),
        ("replica.remove", none(), "TAILNET.UPDATE", "1"),
    ] {
        let event = LogEvent::of(&record(action, "subject", ""), Some(&facts));
        assert_eq!((event.name().as_str(), event.target.id.as_str()), (name, id), "{action}");
    }
}

#[test]
fn origin_follows_the_credential() {
    let operator = |name: &str| Some(Actor::Operator(name.into()));
    for (author, actor, expected) in [
        (AuditAuthor::Socket, operator("socket user root"), "CONFIG_API USER socket user root"),
        (AuditAuthor::ApiKey, operator("API key 3"), "CONFIG_API USER API key 3"),
        (AuditAuthor::Session, operator("user 2"), "ADMIN_CONSOLE USER 2"),
        (token("x"), operator("OAuth client x"), "CONFIG_API OAUTH_CLIENT x"),
        (AuditAuthor::Node, Some(Actor::Tagged("tag:ci".into())), "NODE NODE tag:ci"),
        (AuditAuthor::ProviderUser, Some(Actor::Member(UserId(5))), "IDENTITY_PROVIDER USER 5"),
        (AuditAuthor::Node, Some(Actor::Member(UserId(5))), "NODE NODE user 5"),
        (AuditAuthor::Cluster, operator("autopilot"), "CONTROL AUTOMATED_WORKER autopilot"),
    ] {
        let record = AuditRecord { actor, ..record("user.create", "user 1", "") };
        let LogEvent { origin, actor, .. } = LogEvent::of(&record, Some(&AuditFacts { author, ..Default::default() }));
        assert_eq!(format!("{origin} {} {}", actor.r#type, actor.id), expected);
    }
}

#[test]
fn old_entry_is_shown_as_stored() {
    let record = AuditRecord { actor: None, ..record("node.rename", "node 7 (web-1)", "now web-2") };
    let expected = json!({
        "type": "CONFIG",
        "eventGroupID": "42",
        "origin": "",
        "actor": {"id": record.by, "type": "", "loginName": record.by, "displayName": record.by},
        "target": {"id": "", "name": "node 7 (web-1)", "type": "NODE", "property": "MACHINE_NAME"},
        "action": "UPDATE",
        "actionDetails": "now web-2",
        "quorumscale": {"action": "node.rename", "from": "192.0.2.1"},
    });
    assert_eq!(json!(LogEvent::of(&record, None)), expected);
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
        (AuditFacts::default(), json!(["", "node 7 (web-1)", null, null])),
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
