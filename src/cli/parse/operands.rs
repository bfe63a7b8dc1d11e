//! Lets commands take their target as an argument instead of a flag: `nodes get db` for `nodes get -i db`.
//!
//! Headscale's flags remain the only definition. If a command line has arguments but lacks the flag, it is parsed with
//! a tree in which that flag is a positional argument. Command lines that have the flag are parsed as before.

use crate::cli::error::Error;
use clap::builder::Resettable;
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Command};
use std::ffi::OsString;

/// The flags that select the target in any command that has one of them.
const TARGET_FLAGS: [&str; 3] = ["identifier", "id", "auth-id"];

/// The shortest prefix of an API key. A shorter number is an ID.
const MIN_PREFIX: usize = 7;

/// The clap ID of the argument that collects all arguments during the first pass.
const ARGUMENTS: &str = "arguments";

/// Returns the long names of the flags that can be given as arguments, in order.
pub(in crate::cli) fn flags(path: &[&str], command: &Command) -> Vec<&'static str> {
    match path {
        ["apply"] | ["check", _] | ["policy", "set" | "check" | "test"] => vec!["file"],
        ["dns", "records", "add" | "delete"] | ["debug", "create-node"] => vec!["name"],
        ["lock", "allow-init"] => vec!["node"],
        ["nodes", "register"] => vec!["key"],
        ["nodes", "set-owner"] => vec!["identifier", "user"],
        ["users", "rename"] => vec!["identifier", "new-name"],
        ["webhooks", "create"] => vec!["url"],
        _ => TARGET_FLAGS.into_iter().filter(|long| find(command, long).is_some()).take(1).collect(),
    }
}

/// Returns the arguments for a usage line, such as ` NODE NEW_NAME`, if the command has flags that they can replace.
pub(in crate::cli) fn usage(path: &[&str], command: &Command) -> Option<String> {
    let flags = flags(path, command);
    (!flags.is_empty()).then(|| positionals(&as_arguments(command.clone(), path, &flags)))
}

/// Returns the positional arguments of a command for its usage line.
pub(in crate::cli) fn positionals(command: &Command) -> String {
    let mut shown: Vec<_> = command.get_positionals().filter(|arg| !arg.is_hide_set()).collect();
    shown.sort_by_key(|arg| arg.get_index());
    shown.into_iter().map(|arg| format!(" {}", value_name(arg))).collect()
}

pub(in crate::cli) fn value_name(arg: &Arg) -> String {
    arg.get_value_names().and_then(|names| names.first()).map_or_else(|| "string".into(), ToString::to_string)
}

/// Returns the tree for a command line that has its target as an argument, or `None` for any other.
pub(super) fn adapt(root: &Command, path: &[&str], args: &[OsString]) -> Result<Option<Command>, Error> {
    let Some(leaf) = path.iter().try_fold(root, |group, name| group.find_subcommand(name)) else { return Ok(None) };
    let mut flags = flags(path, leaf);
    if flags.is_empty() {
        return Ok(None);
    }
    let Some(matches) = first_pass(root, path, args) else { return Ok(None) };
    let Some(first) = matches.get_raw(ARGUMENTS).and_then(|mut values| values.next()) else { return Ok(None) };
    let is_given = |long: &str| {
        find(leaf, long)
            .is_some_and(|arg| matches.value_source(arg.get_id().as_str()) == Some(ValueSource::CommandLine))
    };
    flags.retain(|long| !is_given(long) && !alternative(path, long).is_some_and(is_given));
    if flags.is_empty() {
        return Ok(None);
    }
    let is_id = first.len() < MIN_PREFIX && first.as_encoded_bytes().iter().all(u8::is_ascii_digit);
    match path {
        ["apikeys", _] if !is_id => flags = vec!["prefix"],
        // These commands replace a list, so a missing flag must not be taken for an empty one.
        ["nodes", "approve-routes"] if !is_given("routes") => return Err(missing_list("routes")),
        ["nodes", "tag"] if !is_given("tags") => return Err(missing_list("tags")),
        _ => {}
    }
    Ok(Some(edit(root.clone(), path, &|leaf| as_arguments(leaf, path, &flags))))
}

/// Returns another flag that selects the same target.
fn alternative(path: &[&str], long: &str) -> Option<&'static str> {
    match (path, long) {
        (["users", _], "identifier") => Some("name"),
        (["apikeys", _], "id") => Some("prefix"),
        _ => None,
    }
}

fn missing_list(flag: &str) -> Error {
    Error::message(format!("missing flag --{flag}: list the {flag} after it, separated by commas"))
}

/// Separates a command's flags from its arguments. Returns `None` if the command line is invalid in any case.
fn first_pass(root: &Command, path: &[&str], args: &[OsString]) -> Option<ArgMatches> {
    let lenient = |leaf: Command| {
        let flags = leaf.get_arguments().filter(|arg| !arg.is_positional()).map(|arg| arg.clone().required(false));
        let all = Arg::new(ARGUMENTS).action(ArgAction::Append).allow_negative_numbers(true);
        let aliases: Vec<String> = leaf.get_all_aliases().map(Into::into).collect();
        let command = Command::new(leaf.get_name().to_owned()).aliases(aliases).args_override_self(true);
        command.args(flags).arg(all.value_parser(clap::value_parser!(OsString)))
    };
    let mut matches = edit(root.clone(), path, &lenient).try_get_matches_from(args).ok()?;
    while let Some((_, inner)) = matches.remove_subcommand() {
        matches = inner;
    }
    Some(matches)
}

/// Turns flags into positional arguments.
fn as_arguments(command: Command, path: &[&str], flags: &[&str]) -> Command {
    let converted = flags.iter().filter_map(|long| find(&command, long)).map(|arg| arg.get_id().clone());
    let mut order: Vec<_> = command.get_positionals().map(|arg| arg.get_id().clone()).collect();
    // The service's name comes first, and the node is one of its hosts.
    let position = usize::from(path.first() == Some(&"services")).min(order.len());
    order.splice(position..position, converted);
    command.mut_args(|arg| {
        let Some(index) = order.iter().position(|id| id == arg.get_id()) else { return arg };
        let Some(name) = arg.get_long().map(|long| placeholder(&arg, long)) else { return arg.index(index + 1) };
        let arg = arg
            .long(Resettable::Reset)
            .alias(Resettable::Reset)
            .short(Resettable::Reset)
            .default_value(Resettable::Reset);
        arg.index(index + 1).value_name(name).required(true).action(ArgAction::Set).allow_hyphen_values(false)
    })
}

fn placeholder(arg: &Arg, long: &str) -> String {
    let kind = arg.get_value_names().and_then(|names| names.first()).filter(|_| long == "identifier");
    kind.map_or(long, |kind| kind.as_str()).to_uppercase().replace('-', "_")
}

fn find<'a>(command: &'a Command, long: &str) -> Option<&'a Arg> {
    command.get_arguments().find(|arg| arg.get_long() == Some(long))
}

/// Replaces the command at `path`.
fn edit(command: Command, path: &[&str], change: &dyn Fn(Command) -> Command) -> Command {
    match path.split_first() {
        Some((name, rest)) => command.mut_subcommand(name, |inner| edit(inner, rest, change)),
        None => change(command),
    }
}
