//! Finds the audit log entries about a node or a user.

use crate::formats::read_id;
use quorumscale_state::{Actor, AuditAuthor, AuditRecord, AuditTarget, NodeId, State, User, UserId};

/// A node or user. Entries are matched by ID, so renamed and deleted resources keep their history.
pub struct Resource {
    target: AuditTarget,
    /// The text that refers to the resource, such as `node 7`. The wording of entries never changes.
    reference: String,
    /// The actors that represent a user, depending on their role at the time.
    actors: Vec<Actor>,
}

impl Resource {
    /// Parses `node:ID` or `user:ID`.
    pub fn parse(text: &str) -> Option<Self> {
        match text.split_once(':').map(|(kind, id)| (kind, read_id::<u64>(id))) {
            Some(("node", Ok(id))) => Some(Self {
                target: AuditTarget::Node(NodeId(id)),
                reference: format!("node {id}"),
                actors: Vec::new(),
            }),
            Some(("user", Ok(id))) => {
                let reference = format!("user {id}");
                let actors = vec![Actor::Member(UserId(id)), Actor::Operator(reference.clone())];
                Some(Self { target: AuditTarget::User(UserId(id)), reference, actors })
            }
            _ => None,
        }
    }

    /// Returns true if the entry changed or mentions the resource, or if the user made the change.
    pub fn matches(&self, view: &State, record: &AuditRecord) -> bool {
        if record.actor.as_ref().is_some_and(|actor| self.actors.contains(actor)) {
            return true;
        }
        let is_in_text = self.is_mentioned(&record.subject)
            || self.is_mentioned(&record.detail)
            || self.is_in_batch(&record.subject);
        if !is_in_text && !view.audit_facts_may_mention(record.id, &self.target) {
            return false;
        }
        let facts = view.audit_facts(record.id).unwrap_or_default();
        // Entries from 0.4.0 and earlier have only their text.
        facts.values.map_or(is_in_text, |values| values.mentions(&self.target))
            || facts.resource.is_some_and(|it| it.target == self.target)
            || facts.changes.iter().any(|it| it.target == self.target)
    }

    fn is_mentioned(&self, text: &str) -> bool {
        text.split(self.reference.as_str()).skip(1).any(|rest| rest.is_empty() || rest.starts_with(" ("))
    }

    /// Checks a subject such as `2 nodes: 7, 9`.
    fn is_in_batch(&self, subject: &str) -> bool {
        let Some((_, ids)) = subject.split_once(" nodes: ") else { return false };
        ids.split(", ").any(|id| self.reference.strip_prefix("node ") == Some(id))
    }
}

/// Returns the user who made a change, unless it was one of their nodes.
pub fn acting_user<'v>(view: &'v State, record: &AuditRecord, author: &AuditAuthor) -> Option<&'v User> {
    let id = match record.actor.as_ref().filter(|_| *author != AuditAuthor::Node)? {
        Actor::Member(id) => *id,
        Actor::Operator(name) => name.strip_prefix("user ")?.parse().ok()?,
        Actor::Tagged(_) => return None,
    };
    view.user(id).map(|user| &**user)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_whole_ids() {
        for (resource, subject, detail, actor, expected) in [
            ("node:1", "node 1 (web)", "", None, true),
            ("node:1", "node 12 (web)", "of user 1 (alice)", Some(Actor::Member(UserId(1))), false),
            ("node:1", "node 12 (db) to node 1 (web)", "", None, true),
            ("node:1", "service svc:web", "node 1 (web)", None, true),
            ("node:9", "2 nodes: 7, 9", "", None, true),
            ("node:2", "2 nodes: 7, 29", "", None, false),
            ("user:9", "2 nodes: 7, 9", "", None, false),
            ("user:1", "node 2 (db)", "", Some(Actor::Member(UserId(1))), true),
            ("user:1", "policy version 2", "", Some(Actor::Operator("user 1".into())), true),
            ("user:1", "policy version 2", "", Some(Actor::Operator("user 12".into())), false),
        ] {
            let record = AuditRecord {
                id: 1,
                time: quorumscale_state::Time::default(),
                by: String::new(),
                from: String::new(),
                action: String::new(),
                subject: subject.into(),
                detail: detail.into(),
                actor,
            };
            let matches =
                Resource::parse(resource).is_some_and(|resource| resource.matches(&State::default(), &record));
            assert_eq!(matches, expected, "{resource}: {record:?}");
        }
    }
}
