//! Reads single fields of an [`AuditRecord`](super::AuditRecord) from its JSON, for work that visits every entry. Quotes
//! in strings are escaped, so a field's name cannot occur in another's value.

use memchr::memmem::{Finder, FinderRev};
use std::sync::LazyLock;

pub(super) fn id(json: &str) -> Option<u64> {
    json.strip_prefix(r#"{"id":"#)?.split_once(',')?.0.parse().ok()
}

pub(super) fn action(json: &str) -> Option<&str> {
    static FIELD: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new(r#","action":""#));
    Some(json[FIELD.find(json.as_bytes())? + FIELD.needle().len()..].split_once('"')?.0)
}

/// Returns the JSON of the actor, which is the last field.
pub(super) fn actor(json: &str) -> Option<&str> {
    static FIELD: LazyLock<FinderRev<'_>> = LazyLock::new(|| FinderRev::new(r#","actor":"#));
    json[FIELD.rfind(json)? + FIELD.needle().len()..].strip_suffix('}')
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Actor, AuditRecord, Time, UserId};

    #[test]
    fn partial_reads_agree_with_the_record() {
        let text = r#"{"id":1,"action":"other","actor":"}"#.to_owned();
        for expected in [None, Some(Actor::Member(UserId(3))), Some(Actor::Operator(text.clone()))] {
            let [by, from, subject, detail] = [(); 4].map(|()| text.clone());
            let (time, name) = (Time(5), "user.create");
            let record = AuditRecord { id: 17, time, by, from, action: name.into(), subject, detail, actor: expected };
            let json = serde_json::to_string(&record).unwrap();
            assert_eq!((id(&json), action(&json)), (Some(17), Some(name)));
            assert_eq!(actor(&json).map(|it| serde_json::from_str(it).unwrap()), record.actor);
        }
    }
}
