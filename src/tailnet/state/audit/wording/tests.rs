use super::*;
use crate::{AuditAuthor, AuditChange, AuditResource, AuditTarget, AuditValues, NodeId, Time, UserId};
use serde_json::json;

const WEB: AuditTarget = AuditTarget::Node(NodeId(7));

fn record(action: &str, subject: &str, detail: &str) -> AuditRecord {
    let (by, from) = ("al (console session 1)".into(), "::1".into());
    let (action, subject, detail) = (action.into(), subject.into(), detail.into());
    AuditRecord { id: 1, time: Time(0), by, from, action, subject, detail, actor: None }
}

fn named(target: AuditTarget, name: &str) -> AuditResource {
    AuditResource { target, name: Some(name.into()) }
}

fn facts(values: AuditValues) -> AuditFacts {
    let (resource, values) = (Some(named(WEB, "web")), Some(values.with("actor", "al")));
    AuditFacts { author: AuditAuthor::Session, resource, values, ..Default::default() }
}

fn changing(field: &str, before: Value, after: Value) -> AuditFacts {
    let change = AuditChange { target: WEB, field: field.into(), before, after };
    AuditFacts { changes: vec![change], ..facts(AuditValues::default()) }
}

fn note(wording: &Wording) -> String {
    wording.note.iter().map(Part::text).collect()
}

#[test]
fn values_choose_the_sentence() {
    let resource = |target, name| AuditValue::Resource(named(target, name));
    let owners = AuditValues::of("owner", resource(AuditTarget::User(UserId(2)), "bo")).with("before", "tag:a");
    let session = AuditValues::of("source", resource(WEB, "a")).with("destination", resource(WEB, "b"));
    let replica = |stage| AuditValues::of("subject", "replica 2").with("stage", stage);
    let braces = AuditValues::of("subject", "{name}").with("name", "{actor}");
    for (action, values, expected) in [
        ("node.routes.reject", AuditValues::of("exitRoutes", "0.0.0.0/0, ::/0"), "al rejected web as an exit node"),
        ("node.owner", owners, "al changed the owner of web from tag:a to bo"),
        ("ssh.approve", session.with("login", "root"), "al approved an SSH session from a to b as root"),
        ("replica.remove", replica("begun"), "al started to remove replica 2 from the cluster"),
        ("replica.remove", replica("failed"), "al could not remove replica 2 from the cluster"),
        ("replica.remove", replica("done"), "al removed replica 2 from the cluster"),
        ("service.rename", braces, "al renamed the service {name} to {actor}"),
        ("node.teleport", AuditValues::default(), "al performed node.teleport on web"),
    ] {
        assert_eq!(Wording::of(&record(action, "#", "#"), Some(&facts(values))).description(), expected);
    }
}

#[test]
fn changes_choose_the_sentence() {
    let changed = |field| changing(field, json!("old"), json!("new"));
    let expiring = |expiry| AuditFacts { expiry: Some(expiry), ..changed("expiry") };
    for (action, facts, expected, covers) in [
        ("user.rename", changed("name"), "al renamed the user web to new", Some(0)),
        ("user.access", changed("role"), "al changed the role of web from old to new", Some(0)),
        ("user.access", changed("groups"), "al changed the groups of web", None),
        ("node.expire", expiring(Expiry::Never), "al disabled key expiry for web", Some(0)),
        ("node.expire", expiring(Expiry::Now), "al expired the key of web", Some(0)),
        (
            "node.expire",
            expiring(Expiry::At(Time(0))),
            "al set the key of web to expire on 1970-01-01T00:00:00Z",
            Some(0),
        ),
        ("settings.set", changed("a.b"), "al changed a.b from old to new", Some(0)),
        ("settings.set", changing("a.b", Value::Null, json!(true)), "al set a.b to true", Some(0)),
        ("settings.set", changing("a.b", Value::Null, json!("(secret)")), "al changed the secret setting a.b", Some(0)),
        ("settings.set", changing("a.b", Value::Null, json!(["x"])), "al changed a.b", None),
    ] {
        let wording = Wording::of(&record(action, "a.b", "#"), Some(&facts));
        assert_eq!((wording.description().as_str(), wording.covers, note(&wording).as_str()), (expected, covers, ""));
    }
}

#[test]
fn note_has_the_values_that_the_sentence_omits() {
    let values = AuditValues::of("role", "auditor").with("label", "ci").with("expiry", Time(0));
    let wording = Wording::of(&record("apikey.create", "#", "#"), Some(&facts(values)));
    assert_eq!(wording.description(), "al created the API key web with the role auditor");
    assert_eq!(note(&wording), "owner ci, expires 1970-01-01T00:00:00Z");
}

#[test]
fn credential_behind_a_chosen_name_stays_visible() {
    let facts = facts(AuditValues::of("credential", "API key 0123"));
    let expected = Attribution { name: "al".into(), via: Some("Console, API key 0123".into()), filter: "al".into() };
    assert_eq!(Wording::of(&record("node.delete", "#", ""), Some(&facts)).actor, expected);
}

#[test]
fn entries_without_values_are_shown_as_stored() {
    for (action, subject, detail, expected) in [
        ("node.expire", "node 7 (web)", "at 2030-01-01T00:00:00Z", "changed the key expiry of node 7 (web)"),
        ("node.owner", "node 7 (web)", "now of user 2 (bo); before of tag:a", "changed the owner of node 7 (web)"),
        ("settings.set", "dns.magic_dns, node.expiry", "now true, 1d", "changed dns.magic_dns, node.expiry"),
        ("user.rename", "user 1 (<b>{new})", "now {actor}", "renamed the user user 1 (<b>{new})"),
        ("replica.remove", "replica 2", "failed: no quorum", "asked to remove replica 2 from the cluster"),
        ("node.teleport", "node 7 (web)", "far", "performed node.teleport on node 7 (web)"),
    ] {
        let wording = Wording::of(&record(action, subject, detail), None);
        assert_eq!(wording.description(), format!("al (console session 1) {expected}"));
        assert_eq!((note(&wording).as_str(), wording.actor.via), (detail, None));
    }
}
