//! Compares two policies for the audit log, so that a user's history shows who changed their groups and rules.
//!
//! This reads a policy as plain JSON. The policy parser cannot be used, because its rules change between releases, and a
//! stored entry must not.

use crate::apply::Transaction;
use crate::table::PolicyTable;
use crate::{AuditChange, AuditTarget, User, audit};
use quorumscale_util::text_file::without_mark;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Larger policies are not compared, because that would delay other commands.
const MAX_TEXT: usize = 256 << 10;
/// The number of entries that one change lists.
const MAX_LISTED: usize = 10;
/// The number of changes to users' groups that one entry records, and also of changes to their rules.
const MAX_USERS: usize = 500;
/// The number of group memberships that are compared. Only a name that many users share can cause more.
const MAX_MEMBERSHIPS: usize = MAX_TEXT;
const RULE_SECTIONS: [&str; 3] = ["acls", "grants", "ssh"];

type Names = BTreeSet<String>;

/// The entries of each section, by their JSON text. Each has the names of its sources, in lowercase.
#[derive(Default)]
struct Outline {
    sections: BTreeMap<String, BTreeMap<String, Names>>,
    /// The groups of each name.
    groups: BTreeMap<String, Names>,
}

pub(crate) fn changes(txn: &Transaction) -> Vec<AuditChange> {
    if !txn.touched().policy {
        return Vec::new();
    }
    let policies = [txn.record_before::<PolicyTable>(&()), txn.policy().cloned()];
    let texts = policies.each_ref().map(|policy| policy.as_ref().map_or("{}", |it| without_mark(&it.text)));
    if texts.iter().any(|text| text.len() > MAX_TEXT) {
        return Vec::new();
    }
    let [Some(old), Some(new)] = texts.map(|text| Outline::of(&crate::policy::readable(txn, text))) else {
        return Vec::new();
    };
    let sections: BTreeSet<_> = old.sections.keys().chain(new.sections.keys()).collect();
    let of_section = |name: &String| {
        let only = |one: &Outline, other| listed(one.without(other, name).map(|(text, _)| text));
        change(AuditTarget::Policy, name, only(&old, &new), only(&new, &old))
    };
    let mut memberships = 0;
    let users: Vec<_> = txn
        .users()
        .take_while(|user| {
            memberships += old.membership_count(user) + new.membership_count(user);
            memberships <= MAX_MEMBERSHIPS || !txn.has_current_rules()
        })
        .collect();
    let of_groups = users.iter().filter_map(|user| {
        let (before, after) = (old.groups_of(user), new.groups_of(user));
        change(
            AuditTarget::User(user.id),
            "policyGroups",
            listed(before.difference(&after)),
            listed(after.difference(&before)),
        )
    });
    let (removed, added) = (old.rules_by_source(&new), new.rules_by_source(&old));
    let of_rules = users.iter().take_while(|_| removed.len() + added.len() > 0).filter_map(|user| {
        let rules = |outline: &Outline, rules: &BTreeMap<&String, Vec<&String>>| {
            let names = names_of(user)
                .chain(outline.groups_of(user))
                .chain(user.access.groups.iter().map(|it| it.to_lowercase()));
            listed(names.filter_map(|name| rules.get(&name)).flatten().copied())
        };
        change(AuditTarget::User(user.id), "policyRules", rules(&old, &removed), rules(&new, &added))
    });
    sections
        .into_iter()
        .filter_map(of_section)
        .chain(of_groups.take(MAX_USERS))
        .chain(of_rules.take(MAX_USERS))
        .collect()
}

/// Returns a change whose `before` has the removed entries, and whose `after` has the added ones.
fn change(target: AuditTarget, field: &str, removed: Vec<String>, added: Vec<String>) -> Option<AuditChange> {
    (removed.len() + added.len() > 0).then(|| AuditChange {
        target,
        field: field.into(),
        before: json!(removed),
        after: json!(added),
    })
}

fn listed<'a>(entries: impl Iterator<Item = &'a String>) -> Vec<String> {
    let shown = |(position, text): (usize, &String)| {
        if position < MAX_LISTED { audit::event::sanitize(text) } else { "…".into() }
    };
    entries.take(MAX_LISTED + 1).enumerate().map(shown).collect()
}

fn names_of(user: &User) -> impl Iterator<Item = String> {
    let name = (!user.has_unverified_address_as_name()).then_some(&user.name);
    name.into_iter()
        .chain([&user.email, &user.provider_id])
        .filter(|name| !name.is_empty())
        .map(|name| name.to_lowercase())
}

fn names_in(list: &Value) -> Names {
    let names = list.as_array().into_iter().flatten().filter_map(Value::as_str);
    names.map(|name| name.trim_end_matches('@').to_lowercase()).collect()
}

impl Outline {
    fn of(text: &str) -> Option<Self> {
        let policy: Value = jsonc_parser::parse_to_serde_value(text, &Default::default()).ok()?;
        let mut outline = Self::default();
        for (name, content) in policy.as_object()? {
            let name = name.to_lowercase();
            let sources = |rule: &Value| {
                let lists = rule
                    .as_object()
                    .into_iter()
                    .flatten()
                    .filter(|(key, _)| ["src", "users"].contains(&&*key.to_lowercase()));
                // In an SSH rule, `users` has login names.
                lists
                    .filter(|(key, _)| name == "acls" || key.eq_ignore_ascii_case("src"))
                    .flat_map(|(_, list)| names_in(list))
                    .collect()
            };
            let entries = match content {
                Value::Array(rules) => rules.iter().map(|rule| (rule.to_string(), sources(rule))).collect(),
                Value::Object(map) => {
                    map.iter().map(|(key, value)| (format!("{key}: {value}"), Names::new())).collect()
                }
                other => [(other.to_string(), Names::new())].into(),
            };
            for (group, members) in content.as_object().filter(|_| name == "groups").into_iter().flatten() {
                names_in(members)
                    .into_iter()
                    .for_each(|member| _ = outline.groups.entry(member).or_default().insert(group.to_lowercase()));
            }
            outline.sections.insert(name, entries);
        }
        Some(outline)
    }

    /// Returns the entries of a section that `other` doesn't have.
    fn without<'a>(
        &'a self,
        other: &'a Self,
        section: &str,
    ) -> impl Iterator<Item = (&'a String, &'a Names)> + use<'a> {
        let others = other.sections.get(section);
        self.sections
            .get(section)
            .into_iter()
            .flatten()
            .filter(move |(text, _)| others.is_none_or(|it| !it.contains_key(*text)))
    }

    fn rules_by_source<'a>(&'a self, other: &'a Self) -> BTreeMap<&'a String, Vec<&'a String>> {
        let mut rules = BTreeMap::<_, Vec<_>>::new();
        for (text, sources) in RULE_SECTIONS.iter().flat_map(|section| self.without(other, section)) {
            sources.iter().for_each(|source| rules.entry(source).or_default().push(text));
        }
        rules
    }

    fn membership_count(&self, user: &User) -> usize {
        names_of(user).filter_map(|name| self.groups.get(&name)).map(Names::len).sum()
    }

    fn groups_of(&self, user: &User) -> Names {
        names_of(user).filter_map(|name| self.groups.get(&name)).flatten().cloned().collect()
    }
}
