//! Suggests the nearest match for a misspelled command, flag value or name.

use super::table::sanitize;
use clap::{Arg, Command};
use quorumscale_config::edit_distance;
use std::collections::BTreeSet;

/// Numbered nodes can have dozens of equally similar names.
const MAX_NAMES: usize = 3;

/// A flag value that is not one of the allowed words.
#[derive(Debug, thiserror::Error)]
#[error("expected one of {}{}", allowed.join(", "), hint(nearest))]
pub(super) struct UnknownWord {
    allowed: &'static [&'static str],
    nearest: Vec<&'static str>,
}

impl UnknownWord {
    pub(super) fn new(typed: &str, allowed: &'static [&'static str]) -> Self {
        Self { allowed, nearest: nearest(allowed.iter().filter_map(|word| Some((distance(typed, word)?, *word)))) }
    }
}

/// Returns a parser for a flag that takes one of these words.
pub(super) fn one_of(allowed: &'static [&'static str]) -> impl Fn(&str) -> Result<String, UnknownWord> + Clone {
    move |typed| if allowed.contains(&typed) { Ok(typed.into()) } else { Err(UnknownWord::new(typed, allowed)) }
}

/// Returns the paragraph that suggests the subcommands nearest to `typed`, if any is close enough.
pub(super) fn subcommands(group: &Command, typed: &str) -> Option<String> {
    let ranked = group.get_subcommands().filter(|command| !command.is_hide_set()).filter_map(|command| {
        let by_name = distance(typed, command.get_name()).map(|edits| (edits, false));
        // Aliases are short enough to resemble unrelated words, so they need a closer match and lose ties.
        let by_alias = command.get_all_aliases().filter_map(|alias| distance(typed, alias)).filter(|edits| *edits <= 1);
        Some((by_alias.map(|edits| (edits, true)).chain(by_name).min()?, command.get_name()))
    });
    did_you_mean(&nearest(ranked))
}

/// Returns the paragraph that suggests the commands for a word from the console or from another tool.
pub(super) fn synonym(typed: &str) -> Option<String> {
    let commands: &[&str] = match typed.to_lowercase().as_str() {
        "machine" | "machines" | "device" | "devices" => &["nodes"],
        "key" | "keys" | "token" | "tokens" => &["preauthkeys", "apikeys"],
        "auth-key" | "auth-keys" => &["preauthkeys"],
        "acl" | "acls" | "grants" => &["policy"],
        "approve" | "pending" | "inbox" => &["approvals"],
        "https" | "cert" | "certificates" => &["dns https"],
        "route" | "routes" => &["nodes list-routes"],
        "snapshot" | "restore" => &["backup"],
        "replicas" | "status" => &["cluster status"],
        "log" | "logs" => &["audit list"],
        _ => &[],
    };
    did_you_mean(commands)
}

fn did_you_mean(commands: &[&str]) -> Option<String> {
    let lines: String = commands.iter().map(|name| format!("\t{name}\n")).collect();
    (!lines.is_empty()).then(|| format!("\n\nDid you mean this?\n{lines}"))
}

/// Returns the clause that suggests the long flag nearest to `typed`, or an empty string.
pub(super) fn flags<'a>(known: impl Iterator<Item = &'a Arg>, typed: &str) -> String {
    // A single letter is a shorthand, which resembles too many flags.
    let names = known.filter(|flag| typed.len() > 1 && !flag.is_hide_set()).filter_map(Arg::get_long);
    let nearest = nearest(names.filter_map(|name| Some((distance(typed, name)?, name))));
    nearest.first().map(|name| format!("; did you mean --{name}?")).unwrap_or_default()
}

/// Returns the two ends of a name, for finding similar names without listing all of them. One typo, including two
/// swapped letters, leaves at least one end intact.
pub(super) fn search_terms(typed: &str) -> [String; 2] {
    let letters: Vec<char> = typed.chars().collect();
    let middle = letters.len() / 2;
    [letters[..middle].iter().collect(), letters.iter().skip(middle + 1).collect()]
}

/// Returns the clause that suggests the names nearest to `typed`, if any is close enough.
pub(super) fn names(typed: &str, known: &BTreeSet<String>) -> Option<String> {
    let ranked = known.iter().filter_map(|name| Some((distance(typed, &name.to_lowercase())?, name.as_str())));
    let mut nearest = nearest(ranked);
    nearest.truncate(MAX_NAMES);
    (!nearest.is_empty()).then(|| sanitize(&hint(&nearest)))
}

/// Returns the number of edits between two words if it is small enough for a typo. An abbreviation counts as one edit.
fn distance(typed: &str, known: &str) -> Option<usize> {
    let typed = typed.to_lowercase();
    let edits = edit_distance(&typed, known);
    let edits = if !typed.is_empty() && known.starts_with(&typed) { edits.min(1) } else { edits };
    (edits <= 2 && edits < known.len()).then_some(edits)
}

/// Returns the words that have the lowest rank.
fn nearest<'a, Rank: Copy + Ord>(ranked: impl Iterator<Item = (Rank, &'a str)>) -> Vec<&'a str> {
    let ranked: Vec<_> = ranked.collect();
    let best = ranked.iter().map(|(rank, _)| *rank).min();
    ranked.into_iter().filter(|(rank, _)| Some(*rank) == best).map(|(_, word)| word).collect()
}

fn hint(nearest: &[&str]) -> String {
    if nearest.is_empty() { String::new() } else { format!("; did you mean \"{}\"?", nearest.join("\" or \"")) }
}

/// Returns a hint if `name` is a subcommand of `tailscale lock`. The server has no keys to run those with.
pub(super) fn lock_command(name: &str) -> Option<String> {
    let is_client_command = ["init", "sign", "add", "remove", "revoke-keys", "disable", "log"].contains(&name);
    is_client_command.then(|| format!("; run \"tailscale lock {name}\" on a signing node"))
}
