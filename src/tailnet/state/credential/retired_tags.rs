//! Suspends the auth keys for a tag when it is removed from `tagOwners`. As in Headscale, keys also work for tags that
//! the policy has never defined.

use crate::apply::Transaction;
use crate::table::{PolicyTable, RetiredTags};
use crate::{AuthKeyId, NodeConflict, Owner, PolicyText, Refused, State, Tag};
use jsonc_parser::Scanner;
use jsonc_parser::tokens::Token;
use std::collections::BTreeSet;

/// Handles a new policy. Only the tags of existing keys are remembered.
pub(crate) fn reconcile(txn: &mut Transaction) {
    let defined = |policy: Option<&std::sync::Arc<PolicyText>>| {
        defined_tags(&crate::policy::readable(txn, policy.map_or("", |policy| &policy.text)))
    };
    let (before, after) = (defined(txn.record_before::<PolicyTable>(&()).as_ref()), defined(txn.policy()));
    if before == after {
        return;
    }
    let of_keys = txn.pre_auth_keys().filter_map(|key| match &key.owner {
        Owner::Tags(tags) => Some(tags),
        Owner::User(_) => None,
    });
    let undefined = &of_keys.flatten().map(ToString::to_string).collect::<BTreeSet<_>>() - &after;
    for tag in txn.tables.retired_tags.clone().keys().filter(|tag| !undefined.contains(*tag)) {
        txn.delete::<RetiredTags>(tag);
    }
    for tag in &undefined & &before {
        txn.put::<RetiredTags>(tag, txn.last_auth_key());
    }
}

pub(crate) fn check_key(state: &State, tags: &BTreeSet<Tag>, key: AuthKeyId) -> Result<(), Refused> {
    match tags.iter().find(|tag| state.tables.retired_tags.get(tag.as_str()).is_some_and(|last| key <= **last)) {
        Some(tag) => Err(NodeConflict::RetiredTag(tag.clone()).into()),
        None => Ok(()),
    }
}

/// Returns the keys of a policy's `tagOwners`. The policy parser cannot be used, because its rules change between
/// releases, and the outcome of a command must not.
fn defined_tags(policy: &str) -> BTreeSet<String> {
    let mut scanner = Scanner::new(quorumscale_util::text_file::without_mark(policy), &Default::default());
    let (mut tags, mut depth, mut in_section, mut name) = (BTreeSet::new(), 0, false, "".into());
    while let Ok(Some(token)) = scanner.scan() {
        match token {
            Token::OpenBrace | Token::OpenBracket => depth += 1,
            Token::CloseBrace | Token::CloseBracket => depth -= 1,
            Token::String(text) => name = text,
            Token::Colon if depth == 1 => in_section = name.eq_ignore_ascii_case("tagOwners"),
            Token::Colon if depth == 2 && in_section => drop(tags.insert(name.to_string())),
            _ => {}
        }
    }
    tags
}
