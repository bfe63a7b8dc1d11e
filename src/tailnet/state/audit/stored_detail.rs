//! Reads parts of an audit entry's details from their JSON. Decoding all details would take most of the time of a
//! replica's start, or of a search.

use super::detail::AuditDetail;
use crate::{AuditAuthor, AuditResource, AuditTarget};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// An [`AuditDetail`] in its stored encoding, which has no whitespace.
#[derive(Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct StoredDetail(Box<RawValue>);

impl PartialEq for StoredDetail {
    fn eq(&self, other: &Self) -> bool {
        self.0.get() == other.0.get()
    }
}

impl StoredDetail {
    pub fn new(detail: &AuditDetail) -> Self {
        Self(serde_json::value::to_raw_value(detail).expect("records should serialize to JSON"))
    }

    pub fn json(&self) -> &str {
        self.0.get()
    }

    #[inline]
    pub fn decode(json: &str) -> Option<AuditDetail> {
        serde_json::from_str(json).ok()
    }

    /// Returns [`AuditDetail::text`], which few entries have.
    pub fn text(json: &str) -> Option<(String, String)> {
        if json.contains(r#""text":["#) { Self::decode(json)?.text } else { None }
    }

    /// Returns false if the target doesn't occur anywhere in the details.
    pub fn may_mention(json: &str, target: &AuditTarget) -> bool {
        serde_json::to_string(target).ok().is_none_or(|target| json.contains(target.as_str()))
    }

    pub fn author_and_target(json: &str) -> Option<(AuditAuthor, Option<AuditTarget>)> {
        #[derive(Deserialize)]
        struct Parties {
            author: AuditAuthor,
            resource: Option<AuditResource>,
        }
        let Parties { author, resource } = serde_json::from_str(json).ok()?;
        Some((author, resource.map(|resource| resource.target)))
    }

    /// Returns the JSON of the actor whose share the details count against, unless [`AuditDetail::shortened`] would remove
    /// nothing.
    pub fn charged_actor(json: &str) -> Option<&str> {
        // A start calls this for every entry. The actor is the first field, and the removable ones are the last.
        const SHORT_ENDINGS: [&str; 2] =
            [r#","text":null,"changes":[]}"#, r#","text":null,"changes":[],"unchanged":null}"#];
        if SHORT_ENDINGS.into_iter().any(|ending| json.ends_with(ending)) {
            return None;
        }
        let mut fields = serde_json::Deserializer::from_str(json.strip_prefix(r#"{"actor":"#)?);
        <&RawValue>::deserialize(&mut fields).ok().map(RawValue::get)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Actor, AuditChange, AuditValues, NodeId, Time, table};
    use serde_json::json;

    #[test]
    fn partial_reads_agree_with_the_decoded_details() {
        let node = |id| AuditTarget::Node(NodeId(id));
        let short = AuditDetail {
            actor: Actor::Operator("carol".into()),
            author: AuditAuthor::Socket,
            expiry: None,
            resource: Some(AuditResource { target: node(17), name: Some("web".into()) }),
            values: Some(AuditValues::of("note", r#""text":["#).with("until", Time(5))),
            text: None,
            changes: Vec::new(),
            unchanged: None,
        };
        let change =
            AuditChange { target: node(17), field: "name".into(), before: json!(null), after: json!({ "text": [1] }) };
        for detail in [
            short.clone(),
            AuditDetail { text: Some(("subject".into(), "detail".into())), ..short.clone() },
            AuditDetail { changes: vec![change], ..short.clone() },
            AuditDetail { unchanged: Some(json!([])), ..short.clone() },
            AuditDetail {
                unchanged: serde_json::from_str(r#"{"a":1,"text":null,"changes":[]}"#).ok(),
                ..short.clone()
            },
        ] {
            let stored = StoredDetail::new(&detail);
            assert_eq!(table::stored_value(&stored), table::stored_value(&detail));
            let json = stored.json();
            assert_eq!(StoredDetail::decode(json).as_ref(), Some(&detail));
            assert_eq!(StoredDetail::text(json), detail.text);
            assert_eq!(StoredDetail::author_and_target(json), Some((AuditAuthor::Socket, Some(node(17)))));
            assert_eq!(
                StoredDetail::charged_actor(json).map(|actor| serde_json::from_str::<Actor>(actor).unwrap()),
                (detail != detail.shortened()).then_some(detail.actor)
            );
            assert_eq!([1, 17].map(|id| StoredDetail::may_mention(json, &node(id))), [false, true]);
        }
    }
}
