//! Chooses the most specific sentence that an entry has the fields for.

use super::{Entry, plain};
use crate::{AuditTarget, Expiry};
use serde_json::Value;

/// The length of the longest value of a setting that fits in a sentence.
const MAX_VALUE: usize = 40;

/// The values that go in the note, if the sentence replaces the entry's detail.
const REMARKS: [(&str, &str); 4] = [
    ("note", "{note}"),
    ("dependsOn", "depends on {dependsOn}"),
    ("label", "owner {label}"),
    ("expiry", "expires {expiry}"),
];

/// Text with placeholders. `{phrase}` is the action's general sentence, `{old}` and `{new}` are the values of the
/// covered change, and a name such as `{role}` is one of the entry's values.
pub(super) struct Template {
    pub sentence: String,
    pub note: String,
    pub covers: Option<usize>,
}

impl Template {
    pub fn of(entry: &Entry) -> Self {
        let stored = |sentence: String| Self { sentence, note: "{detail}".into(), covers: None };
        if entry.facts.values.is_none() {
            // The outcome of a staged operation is only in its detail.
            let asked = staged(&entry.record.action).map(|operation| format!("{{actor}} asked to {operation}"));
            return stored(asked.unwrap_or_else(|| "{phrase}".into()));
        }
        if let Some((sentence, covers)) = from_changes(entry) {
            return Self { sentence: sentence.into(), note: String::new(), covers };
        }
        let Some(sentence) = from_values(entry) else { return stored("{phrase}".into()) };
        let remarks = REMARKS.iter().filter(|(name, _)| entry.value(name).is_some()).map(|(_, remark)| *remark);
        Self { sentence, note: remarks.collect::<Vec<_>>().join(", "), covers: None }
    }
}

/// Returns the sentence of an entry whose changes replace its detail, and the change that the sentence covers.
fn from_changes(entry: &Entry) -> Option<(&'static str, Option<usize>)> {
    let facts = entry.facts;
    let change = |field: &str| {
        let is_own = |target: &AuditTarget| facts.resource.as_ref().is_none_or(|resource| resource.target == *target);
        facts.changes.iter().position(|change| change.field == field && is_own(&change.target))
    };
    let covering = |field: &str, sentence: &'static str| change(field).map(|position| (sentence, Some(position)));
    let listed = (!facts.changes.is_empty()).then_some(("{phrase}", None));
    match entry.record.action.as_str() {
        "dns.domain" => covering("dns.base_domain", "{phrase} to {new}"),
        "node.rename" | "user.rename" => covering("name", "{phrase} to {new}"),
        "node.expire" => {
            let sentence = match facts.expiry? {
                Expiry::Now => "{actor} expired the key of {subject}",
                Expiry::Never => "{actor} disabled key expiry for {subject}",
                Expiry::At(_) => "{actor} set the key of {subject} to expire on {keyExpiry}",
            };
            Some((sentence, change("expiry")))
        }
        "user.access" => covering("role", "{actor} changed the role of {subject} from {old} to {new}")
            .or_else(|| change("groups").map(|_| ("{actor} changed the groups of {subject}", None))),
        "settings.set" => setting(entry).or(listed),
        "federatedidentity.update"
        | "node.addresses"
        | "node.routes"
        | "node.tags"
        | "oauthclient.update"
        | "service.update"
        | "settings.unset"
        | "tailnet.quota"
        | "user.end_date"
        | "webhook.update" => listed,
        _ => None,
    }
}

/// Returns the sentence for a change to one setting with short values.
fn setting(entry: &Entry) -> Option<(&'static str, Option<usize>)> {
    let (position, change) = entry.facts.changes.iter().enumerate().find(|(_, it)| it.field == entry.record.subject)?;
    let fits = |value: &Value| {
        let is_single = value.is_string() || value.is_number() || value.is_boolean();
        is_single && (1..=MAX_VALUE).contains(&plain(value).chars().count())
    };
    let sentence = match (&change.before, &change.after) {
        (before, after) if !fits(after) || !(before.is_null() || fits(before)) => return None,
        (_, after) if after == "(secret)" => "{actor} changed the secret setting {subject}",
        (Value::Null, _) => "{actor} set {subject} to {new}",
        _ => "{phrase} from {old} to {new}",
    };
    Some((sentence, Some(position)))
}

/// Returns a sentence whose values replace the entry's detail.
fn from_values(entry: &Entry) -> Option<String> {
    let (action, has) = (entry.record.action.as_str(), |name: &str| entry.value(name).is_some());
    let is_complete = |template: &&str| {
        let mut names = template.split(['{', '}']).skip(1).step_by(2);
        names.all(|name| has(name) || matches!(name, "actor" | "phrase" | "subject"))
    };
    let sentence = match (entry.text("stage"), staged(action)) {
        (Some("done"), _) => "{phrase}",
        (Some("begun"), Some(operation)) => return Some(format!("{{actor}} started to {operation}")),
        (Some(_), Some(operation)) => return Some(format!("{{actor}} could not {operation}")),
        _ if has("login") => "{phrase} as {login}",
        _ if has("identity") && action == "user.create" => "{phrase} at their first login",
        _ if has("identity") => "{actor} updated the profile of {subject}",
        _ => candidates(action).iter().copied().find(is_complete)?,
    };
    Some(sentence.into())
}

/// Returns the sentences that use an action's values, in order of preference.
fn candidates(action: &str) -> &'static [&'static str] {
    match action {
        "apikey.create" | "console.link" | "console.signin" => &["{phrase} with the role {role}"],
        "dns.record.add" => &["{actor} added the {type} record {subject} with the value {value}"],
        "dns.record.remove" => &["{actor} removed the {type} record {subject} with the value {value}"],
        "funnel.join" => &["{phrase} for replica {replica}"],
        "invitation.accept" => &["The server at {address} joined as replica {replica} with {subject}"],
        "lock.allow" => &[
            "{actor} allowed {node} to enable {subject} until {time}",
            "{actor} allowed any node to enable {subject} until {time}",
        ],
        "login.approve" => &["{phrase} as {owner}", "{phrase} from {address}"],
        "login.reject" => &["{phrase} from {address}"],
        "node.expire" => &["{actor} set the key of {subject} to expire on {time}"],
        "node.login" | "node.register" => &["{phrase} as {owner}"],
        "node.owner" => &["{phrase} from {before} to {owner}"],
        "node.routes.approve" => {
            &["{actor} approved {subject} as a router for {routes}", "{actor} approved {subject} as an exit node"]
        }
        "node.routes.reject" => {
            &["{actor} rejected {subject} as a router for {routes}", "{actor} rejected {subject} as an exit node"]
        }
        "node.update_client" => &["{actor} requested an update of {subject} from version {version}"],
        "node.wireguard" => &["{actor} saved the WireGuard peer {subject} for {owner}"],
        "policy.rollback" => &["{actor} restored version {version} of the access policy as {subject}"],
        "preauthkey.create" => &["{phrase} for {owner}"],
        "service.approve" => &[
            "{actor} approved {node} as a host of {subject} instead of {replaced}",
            "{actor} approved {node} as a host of {subject}",
        ],
        "service.reject" => &["{actor} rejected {node} as a host of {subject}"],
        "service.rename" => &["{phrase} to {name}"],
        "service.reset" => &["{phrase} for {node}"],
        "share.accept" => &["{phrase} for {owner}", "{recipient} of another tailnet accepted a share of {subject}"],
        "share.leave" => &["{recipient} of another tailnet left a share of {subject}"],
        "tailnet.rename" => &["{actor} renamed the tailnet {before} to {subject}"],
        "user.delete" => &["{phrase} along with {nodes}"],
        _ => &[],
    }
}

/// Returns the verb phrase of an operation that is also recorded when it starts or fails.
fn staged(action: &str) -> Option<&'static str> {
    Some(match action {
        "node.update_client" => "update the client on {subject}",
        "replica.add" => "add {subject} to the cluster",
        "replica.promote" => "promote {subject} to a voter",
        "replica.remove" => "remove {subject} from the cluster",
        "secret.rotate" => "rotate the cluster secret",
        _ => return None,
    })
}
