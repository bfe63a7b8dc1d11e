//! Parses arguments in the same way as cobra: a flag's value may start with a dash, the last occurrence of a flag wins,
//! `--force=false` is allowed, and errors have cobra's wording. Unlike in cobra, an unknown subcommand is an error.

pub(super) mod operands;

use super::catalog::Catalog;
use super::error::Error;
use super::{go_format, help, suggest};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, ArgAction, ArgMatches, Command, FromArgMatches};
use std::ffi::OsString;
use std::path::Path;

/// The result of parsing the arguments.
pub(super) enum Parsed<T> {
    /// The help text to print.
    Help(String),
    Command {
        cli: Box<T>,
        /// The command's full name, such as `users create`.
        path: String,
        /// Arguments that the command does not use. Headscale ignores them, too.
        ignored: Vec<String>,
    },
}

/// The clap ID of the argument that collects unused arguments.
const IGNORED: &str = "ignored";

/// Returns the name that the program was invoked as.
pub(super) fn program(args: &[OsString]) -> String {
    let name = args.first().and_then(|arg| Path::new(arg).file_name()).map(|name| name.to_string_lossy().into_owned());
    name.filter(|name| !name.is_empty()).unwrap_or_else(|| "quorumscale".into())
}

/// Returns the command tree.
pub(super) fn command(catalog: &Catalog, program: &str) -> Command {
    like_cobra(declared(catalog, program))
}

fn declared(catalog: &Catalog, program: &str) -> Command {
    super::spellings::accept_all((catalog.declare)()).name(program.to_owned()).bin_name(program.to_owned())
}

/// Empties the groups that the command line does not name. Parsing copies the tree up to three times.
fn only_group(root: Command, word: Option<&OsString>) -> Command {
    let Some(group) = word.and_then(|word| root.find_subcommand(word)) else { return root };
    let name = group.get_name().to_owned();
    root.mut_subcommands(
        |group| if group.get_name() == name { group } else { Command::new(group.get_name().to_owned()) },
    )
}

/// Parses all arguments, including the program's name.
pub(super) fn parse<T: FromArgMatches>(
    catalog: &Catalog,
    program: &str,
    args: Vec<OsString>,
) -> Result<Parsed<T>, Error> {
    let root = declared(catalog, program);
    let args = commands_first(&root, args);
    let command = like_cobra(only_group(root, args.get(1)));
    let words: Vec<String> = args.iter().skip(1).map(|arg| arg.to_string_lossy().into_owned()).collect();
    let path = path(&command, &words);
    let adapted = operands::adapt(&command, &path, &args)?;
    let has_operands = adapted.is_some();
    let matches = match adapted.unwrap_or_else(|| command.clone()).try_get_matches_from(args) {
        Ok(matches) => matches,
        Err(error) => return explain(catalog, &error, &command, &words, program),
    };
    let ignored = ignored(&matches);
    check_ignored(&path, &ignored, has_operands)?;
    let cli = T::from_arg_matches(&matches).map_err(|error| Error::message(first_line(&error)))?;
    Ok(Parsed::Command { cli: Box::new(cli), path: path.join(" "), ignored })
}

/// Reorders the arguments so that command names precede flags. Cobra accepts them in any order, as in
/// `headscale --user alice nodes register --key KEY`.
fn commands_first(root: &Command, args: Vec<OsString>) -> Vec<OsString> {
    let mut args = args.into_iter();
    let mut words: Vec<OsString> = args.next().into_iter().collect();
    let (mut current, mut flags) = (root, Vec::new());
    while let Some(arg) = args.next() {
        let text = arg.to_string_lossy().into_owned();
        if text.starts_with('-') && text != "--" {
            // Cobra treats the argument after a flag that isn't defined at this level as its value.
            let is_self_contained =
                text.contains('=') || text == "--force" || (!text.starts_with("--") && text.len() != 2);
            flags.push(arg);
            flags.extend(if is_self_contained { None } else { args.next() });
            continue;
        }
        let Some(subcommand) = current.find_subcommand(&text) else {
            flags.push(arg);
            break;
        };
        words.push(arg);
        current = subcommand;
    }
    words.into_iter().chain(flags).chain(args).collect()
}

fn like_cobra(command: Command) -> Command {
    let is_leaf = command.get_subcommands().next().is_none();
    // A command that takes all remaining arguments needs no additional argument for unused ones.
    let takes_all = command.get_positionals().any(Arg::is_trailing_var_arg_set);
    let takes_many = command.get_positionals().any(|arg| matches!(arg.get_action(), ArgAction::Append));
    let mut command = command
        .disable_help_subcommand(true)
        .args_override_self(true)
        .mut_args(flag_like_cobra)
        .mut_subcommands(like_cobra);
    if is_leaf && !takes_all && !takes_many {
        command = command.arg(Arg::new(IGNORED).num_args(0..).action(ArgAction::Append).hide(true));
    }
    command
}

fn flag_like_cobra(arg: Arg) -> Arg {
    match arg.get_action() {
        ArgAction::SetTrue => arg
            .action(ArgAction::Set)
            .num_args(0..=1)
            .require_equals(true)
            .default_missing_value("true")
            .default_value("false")
            .value_parser(go_format::boolean),
        ArgAction::Set | ArgAction::Append if !arg.is_positional() => arg.allow_hyphen_values(true),
        _ => arg,
    }
}

fn ignored(matches: &ArgMatches) -> Vec<String> {
    let mut leaf = matches;
    while let Some((_, subcommand)) = leaf.subcommand() {
        leaf = subcommand;
    }
    let values = leaf.try_get_many::<String>(IGNORED).ok().flatten();
    values.map(|values| values.cloned().collect()).unwrap_or_default()
}

/// Rejects an unused argument if ignoring it would change access, as a route without `-r` would withdraw all routes.
/// After a target that is an argument, an unused one is always rejected, because it may be meant as a second target.
fn check_ignored(path: &[&str], ignored: &[String], has_operands: bool) -> Result<(), Error> {
    let Some(argument) = ignored.iter().find(|argument| !argument.is_empty()) else { return Ok(()) };
    let fix = match path {
        ["nodes", "approve-routes" | "reject-routes"] => "list the routes after --routes, separated by commas",
        ["groups", "delete"] => "this deletes the whole group, so use \"groups remove-members\" for its users",
        ["lock", "allow-init"] => "select the node with --node, or withdraw the consent with --revoke",
        ["recorder"] => "use \"recordings status\" or \"recordings list\", or remove it to run a recorder",
        ["nodes", "tag"] => "list the tags after --tags, separated by commas",
        ["nodes", "expire"] => "select one node with --identifier, and set a time with --expiry",
        ["nodes", "update-client"] if has_operands => "separate the nodes with commas",
        _ if has_operands => "the command takes one target (see --help)",
        _ => return Ok(()),
    };
    Err(Error::message(format!("unexpected argument {argument:?}: {fix}")))
}

/// Converts clap's error to cobra's wording.
fn explain<T>(
    catalog: &Catalog,
    error: &clap::Error,
    command: &Command,
    words: &[String],
    program: &str,
) -> Result<Parsed<T>, Error> {
    let text = |kind| match error.get(kind) {
        Some(ContextValue::String(text)) => text.clone(),
        Some(ContextValue::Strings(texts)) => texts.join(" "),
        _ => String::new(),
    };
    let flag = |arg: &str| long_name(arg).to_owned();
    let message = match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand | ErrorKind::MissingSubcommand => {
            return Ok(Parsed::Help(help::of(catalog, command, &path(command, words), program)?));
        }
        ErrorKind::InvalidSubcommand => unknown_command(&text(ContextKind::InvalidSubcommand), command, words),
        ErrorKind::UnknownArgument => {
            let typed = text(ContextKind::InvalidArg);
            let flags = leaf(command, words).get_arguments().chain(command.get_arguments());
            unknown_flag(&typed) + &suggest::flags(flags, long_name(&typed))
        }
        ErrorKind::ValueValidation => {
            let name = flag(&text(ContextKind::InvalidArg));
            // Clap shows positional arguments as `<NAME>` or `[NAME]`.
            let arg = match text(ContextKind::InvalidArg) {
                shown if shown.starts_with('-') => with_shorthand(command, words, &name),
                shown => shown.trim_matches(['<', '>', '[', ']', '.']).to_owned(),
            };
            let reason = std::error::Error::source(error).map(ToString::to_string).unwrap_or_default();
            format!("invalid value {:?} for {arg}: {reason}", text(ContextKind::InvalidValue))
        }
        ErrorKind::MissingRequiredArgument => {
            let Some(ContextValue::Strings(args)) = error.get(ContextKind::InvalidArg) else {
                return Err(Error::message(first_line(error)));
            };
            let (arguments, flags): (Vec<_>, Vec<_>) =
                args.iter().map(String::as_str).partition(|arg| arg.starts_with('<'));
            if flags.is_empty() {
                return Err(Error::message(format!("missing arguments: {} (see --help)", arguments.join(" "))));
            }
            let mut names: Vec<_> = flags.iter().map(|arg| format!("{:?}", long_name(arg))).collect();
            names.sort();
            format!("required flag(s) {} not set", names.join(", "))
        }
        ErrorKind::InvalidValue if text(ContextKind::InvalidValue).is_empty() => {
            format!("flag needs an argument: --{}", flag(&text(ContextKind::InvalidArg)))
        }
        _ => first_line(error),
    };
    Err(Error::message(message))
}

fn unknown_command(name: &str, root: &Command, words: &[String]) -> String {
    let path = path(root, words);
    let group = leaf(root, words);
    let full_name = [&[root.get_name()], path.as_slice()].concat().join(" ");
    // At the top level, the message is the same as Headscale's.
    let see_help = || (!path.is_empty()).then(|| format!("; run \"{full_name} --help\" to see all commands"));
    let on_client = (path == ["lock"]).then(|| suggest::lock_command(name)).flatten();
    let synonym = || path.is_empty().then(|| suggest::synonym(name)).flatten();
    let hint =
        on_client.or_else(synonym).or_else(|| suggest::subcommands(group, name)).or_else(see_help).unwrap_or_default();
    format!("unknown command {name:?} for {full_name:?}{hint}")
}

fn unknown_flag(arg: &str) -> String {
    match arg.strip_prefix('-') {
        Some(rest) if !rest.starts_with('-') => {
            format!("unknown shorthand flag: '{}' in {arg}", rest.chars().next().unwrap_or('-'))
        }
        _ => format!("unknown flag: {}", arg.split('=').next().unwrap_or(arg)),
    }
}

/// Returns the name of a flag, such as `user` for `--user <uint>`.
fn long_name(arg: &str) -> &str {
    arg.split([' ', '=', '[']).next().unwrap_or(arg).trim_start_matches('-')
}

/// Returns the flag with its shorthand, such as `-u, --user`, if it has one.
fn with_shorthand(command: &Command, words: &[String], long: &str) -> String {
    let mut flags = leaf(command, words).get_arguments().chain(command.get_arguments());
    match flags.find(|arg| arg.get_long() == Some(long)).and_then(Arg::get_short) {
        Some(short) => format!("-{short}, --{long}"),
        None => format!("--{long}"),
    }
}

/// Returns the innermost command that the arguments name.
fn leaf<'a>(root: &'a Command, words: &[String]) -> &'a Command {
    path(root, words).iter().try_fold(root, |group, name| group.find_subcommand(name)).unwrap_or(root)
}

/// Returns the command path from the arguments, up to the first word that isn't a command.
fn path<'a>(command: &'a Command, words: &[String]) -> Vec<&'a str> {
    let (mut current, mut path) = (command, Vec::new());
    let mut words = words.iter();
    while let Some(word) = words.next() {
        if word.starts_with('-') {
            if takes_next_word(current, word) || takes_next_word(command, word) {
                words.next();
            }
            continue;
        }
        let Some(subcommand) = current.find_subcommand(word) else { break };
        path.push(subcommand.get_name());
        current = subcommand;
    }
    path
}

fn takes_next_word(command: &Command, flag: &str) -> bool {
    let is_flag = |arg: &&Arg| {
        let long = arg.get_long().is_some_and(|long| flag == format!("--{long}"));
        long || arg.get_short().is_some_and(|short| flag == format!("-{short}"))
    };
    let takes_value = |arg: &Arg| matches!(arg.get_action(), ArgAction::Set | ArgAction::Append);
    command.get_arguments().find(is_flag).is_some_and(|arg| takes_value(arg) && !arg.is_require_equals_set())
}

fn first_line(error: &clap::Error) -> String {
    let text = error.render().to_string();
    text.lines().next().unwrap_or_default().trim_start_matches("error: ").into()
}
