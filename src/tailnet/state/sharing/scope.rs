//! Decides whether a share opens ports by itself, or through the policy's rules for `autogroup:shared`. The choice is
//! stored, so that removing the last of those rules opens nothing.

use super::Share;
use crate::State;
use crate::apply::Transaction;
use crate::table::Shares;
use jsonc_parser::Scanner;
use jsonc_parser::tokens::Token;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Scope {
    /// The share opens its own ports. If it has none, it opens what the rules allow.
    #[default]
    Ports,
    /// A share from before 0.6.0, which opens those of its ports that the rules allow.
    Rules,
    /// A share from before 0.6.0 without ports, which opens all of them until the policy gets its first rule.
    Everything,
}

impl Scope {
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the scope that the previous release's rules amount to.
    fn of_previous_release(share: &Share, has_rules: bool) -> Self {
        match (has_rules, share.terms.ports.is_empty()) {
            (true, false) => Self::Rules,
            (false, true) => Self::Everything,
            _ => Self::Ports,
        }
    }
}

impl Share {
    /// Returns the ports that the share opens at most, or none if only the rules decide.
    pub fn ports(&self, state: &State) -> Vec<(u16, u16)> {
        let is_open = || if state.has_current_rules() { self.scope == Scope::Everything } else { !has_rules(state) };
        if self.terms.ports.is_empty() && is_open() { vec![(1, u16::MAX)] } else { self.terms.ports.clone() }
    }

    /// Returns true if the share opens its ports, or all of them if it has none, without a rule. `has_rules` tells
    /// whether the policy has any for `autogroup:shared`.
    pub fn is_self_contained(&self, state: &State, has_rules: bool) -> bool {
        match if state.has_current_rules() { self.scope } else { Scope::of_previous_release(self, has_rules) } {
            Scope::Ports => !self.terms.ports.is_empty(),
            Scope::Rules => false,
            Scope::Everything => !has_rules,
        }
    }
}

/// Keeps the access that the shares of an earlier release have.
pub(crate) fn convert(txn: &mut Transaction) {
    let has_rules = !txn.tables.shares.is_empty() && has_rules(txn);
    for share in txn.tables.shares.clone().values() {
        txn.put::<Shares>(
            share.id,
            Share { scope: Scope::of_previous_release(share, has_rules), ..Share::clone(share) },
        );
    }
}

pub(super) fn follow_policy(txn: &mut Transaction) {
    let is_open = |share: &&Share| share.scope == Scope::Everything;
    if txn.touched().policy && txn.shares().any(|share| is_open(&share)) && has_rules(txn) {
        for share in txn.shares().filter(is_open).cloned().collect::<Vec<_>>() {
            txn.put::<Shares>(share.id, Share { scope: Scope::Ports, ..share });
        }
    }
}

/// Returns true if a rule has the source `autogroup:shared`, which is valid nowhere else in `acls` and `grants`. The
/// policy parser cannot be used, because its rules change between releases, and the outcome of a command must not.
fn has_rules(state: &State) -> bool {
    let text = crate::policy::readable(state, state.policy().map_or("", |policy| &policy.text));
    let mut scanner = Scanner::new(quorumscale_util::text_file::without_mark(&text), &Default::default());
    let (mut depth, mut in_rules, mut last) = (0, false, std::borrow::Cow::from(""));
    while let Ok(Some(token)) = scanner.scan() {
        match token {
            Token::OpenBrace | Token::OpenBracket => depth += 1,
            Token::CloseBrace | Token::CloseBracket => depth -= 1,
            // The lists of a rule are at this depth, and the values of its capabilities are deeper.
            Token::String(text) if in_rules && depth == 4 && text.trim() == "autogroup:shared" => return true,
            Token::String(text) => last = text,
            Token::Colon if depth == 1 => in_rules = ["acls", "grants"].iter().any(|it| last.eq_ignore_ascii_case(it)),
            _ => {}
        }
    }
    false
}
