//! Finds the names in a policy's text. The policy parser cannot be used, because its rules change between releases, and
//! the outcome of a command must not. Finding a string that no rule uses as a name is harmless.

use super::{bare, user_key};
use crate::ServiceName;
use crate::apps::AppName;
use ipnet::IpNet;
use jsonc_parser::Scanner;
use jsonc_parser::tokens::Token;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The limit for a new policy. Every replica scans the names while other writes wait, and keeps them in memory.
const MAX_NAMES: usize = 100_000;

/// A policy has more names than a new one may have.
#[derive(Debug, thiserror::Error)]
#[error(
    "the policy has more than {MAX_NAMES} distinct users, services, applications and single addresses, including those \
     in comments: replace some with groups from the identity provider, tags or prefixes"
)]
pub struct TooManyNames;

/// Checks a text that is about to become the active policy. Call this before writing or rehearsing the command.
pub fn check_count(policy: &str) -> Result<(), TooManyNames> {
    // Each string starts with a quote, even in a comment, and has at most two names: with and without its ports.
    if 2 * policy.bytes().filter(|byte| matches!(byte, b'"' | b'\'')).count() <= MAX_NAMES {
        return Ok(());
    }
    let names = Names::up_to(policy, MAX_NAMES);
    let other_spellings: usize = names.users.values().map(|spellings| spellings.len() - 1).sum();
    if names.key_count() + other_spellings > MAX_NAMES { Err(TooManyNames) } else { Ok(()) }
}

#[derive(Debug, Default)]
pub(super) struct Names {
    /// The spellings of each user name, without a trailing `@`, by key. They are sorted and distinct. Most names have
    /// one spelling, for which a set would take several times the memory.
    pub users: BTreeMap<String, Vec<String>>,
    pub services: BTreeSet<ServiceName>,
    pub apps: BTreeSet<AppName>,
    /// Single addresses. A range is meant for whichever nodes are in it.
    pub addresses: BTreeSet<IpAddr>,
    /// The keys of `tagOwners`. They are not bound, and are only here to save another pass over the text.
    pub defined_tags: BTreeSet<String>,
}

/// Collects the keys of `tagOwners` from a policy's tokens.
#[derive(Default)]
struct TagOwners<'t> {
    tags: BTreeSet<String>,
    depth: i32,
    in_section: bool,
    name: Cow<'t, str>,
}

impl<'t> TagOwners<'t> {
    fn read(&mut self, token: Token<'t>) {
        match token {
            Token::OpenBrace | Token::OpenBracket => self.depth += 1,
            Token::CloseBrace | Token::CloseBracket => self.depth -= 1,
            Token::String(text) => self.name = text,
            Token::Colon if self.depth == 1 => self.in_section = self.name.eq_ignore_ascii_case("tagOwners"),
            Token::Colon if self.depth == 2 && self.in_section => _ = self.tags.insert(self.name.to_string()),
            _ => {}
        }
    }
}

/// Returns the keys of a policy's `tagOwners`.
pub(super) fn defined_tags(policy: &str) -> BTreeSet<String> {
    let mut owners = TagOwners::default();
    tokens(policy).for_each(|token| owners.read(token));
    owners.tags
}

/// Returns the tokens before the first error.
fn tokens(policy: &str) -> impl Iterator<Item = Token<'_>> {
    let mut scanner = Scanner::new(quorumscale_util::text_file::without_mark(policy), &Default::default());
    std::iter::from_fn(move || scanner.scan().ok().flatten())
}

impl Names {
    pub fn of(policy: &str) -> Self {
        Self::up_to(policy, usize::MAX)
    }

    /// Ignores the remaining names once there are more keys than `limit`.
    fn up_to(policy: &str, limit: usize) -> Self {
        let policy = &quorumscale_util::hujson::normalize(policy);
        let (mut names, mut owners) = (Self::default(), TagOwners::default());
        let mut add = |text: &str| {
            if names.key_count() <= limit {
                names.add_string(text);
            }
        };
        for token in tokens(policy) {
            match &token {
                Token::String(text) => add(text),
                // A rule that is commented out keeps its meaning until it is turned on again.
                Token::CommentLine(text) | Token::CommentBlock(text) => {
                    text.split('"').skip(1).step_by(2).for_each(&mut add);
                }
                _ => {}
            }
            owners.read(token);
        }
        names.defined_tags = owners.tags;
        for spellings in names.users.values_mut() {
            spellings.sort_unstable();
            spellings.dedup();
            spellings.shrink_to_fit();
        }
        names
    }

    fn key_count(&self) -> usize {
        self.users.len() + self.services.len() + self.apps.len() + self.addresses.len()
    }

    pub fn contains(&self, key: &str) -> bool {
        self.users.contains_key(key)
            || self.services.contains(key)
            || self.apps.contains(key)
            || key.parse().is_ok_and(|address: IpAddr| self.addresses.contains(&address))
    }

    fn add_string(&mut self, text: &str) {
        // An entry of an IP set starts with its operation.
        let text = text.trim().trim_start_matches("add ").trim();
        self.add(text);
        if let Some((host, ports)) = text.rsplit_once(':')
            && ports.bytes().all(|byte| byte.is_ascii_digit() || b"*,- ".contains(&byte))
        {
            self.add(host.trim_matches(['[', ']', ' ']));
        }
    }

    fn add(&mut self, text: &str) {
        if text.contains('@') {
            self.users.entry(user_key(bare(text))).or_insert_with(|| Vec::with_capacity(1)).push(bare(text).into());
        } else if text.starts_with(ServiceName::PREFIX) {
            self.services.extend(text.parse::<ServiceName>().ok());
        } else if text.starts_with(AppName::PREFIX) {
            self.apps.extend(text.parse::<AppName>().ok());
        } else {
            let single = || text.parse::<IpNet>().ok().filter(|net| net.prefix_len() == net.max_prefix_len());
            self.addresses.extend(text.parse::<IpAddr>().ok().or_else(|| single().map(|net| net.addr())));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limit_counts_distinct_names_and_spellings() {
        let quoted: Vec<_> = (0..MAX_NAMES - 3).map(|n| format!("\"u{n}@\"")).collect();
        let full = format!(r#"[{}, "a@b", "svc:a", "10.0.0.1", "u0@", "tag:a"]"#, quoted.join(","));
        assert!(check_count(&full).is_ok());
        for extra in ["b@", "A@b", "svc:b", "app:b", "10.0.0.2"] {
            assert!(check_count(&format!("{full} // \"{extra}\"")).is_err(), "{extra}");
        }
        assert_eq!(Names::up_to(&full, 10).key_count(), 11);
    }

    #[test]
    fn limit_counts_both_names_of_a_string_with_one_quote() {
        let comments = |count: usize| (0..count).map(|n| format!("// \"u{n}@:22\n")).collect::<Vec<_>>().concat();
        assert!(check_count(&comments(MAX_NAMES / 2)).is_ok());
        assert!(check_count(&comments(MAX_NAMES / 2 + 1)).is_err());
    }

    #[test]
    fn both_scans_find_only_the_keys_of_tag_owners() {
        let policy =
            r#"{"groups": {"group:a": []}, "TagOwners": {"tag:a": ["tag:b"], /* "tag:c": [], */ "tag:d": []}}"#;
        assert_eq!(Vec::from_iter(defined_tags(policy)), ["tag:a", "tag:d"]);
        assert_eq!(Names::of(policy).defined_tags, defined_tags(policy));
    }

    #[test]
    fn each_spelling_is_kept_once() {
        let names = Names::of(r#"["ann@example.com", "Ann@example.com", "ann@example.com"]"#);
        assert_eq!(names.users["ann@example.com"], ["Ann@example.com", "ann@example.com"]);
    }
}
