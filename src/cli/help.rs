//! Formats help text in cobra's layout.

use super::catalog::Catalog;
use super::error::Error;
use super::parse::operands::{self, positionals, value_name};
use super::suggest;
use clap::{Arg, ArgAction, Command};

/// The width of a line on a terminal.
const WIDTH: usize = 100;

/// Returns the help text for the command at `path`.
pub(super) fn of(catalog: &Catalog, root: &Command, path: &[&str], program: &str) -> Result<String, Error> {
    let globals: Vec<Arg> = root.get_arguments().cloned().collect();
    let (mut command, mut full) = (root, program.to_owned());
    for name in path {
        let unknown = || {
            let hint = suggest::subcommands(command, name).unwrap_or_default();
            Error::message(format!("unknown help topic {:?}{hint}", path.join(" ")))
        };
        command = command.find_subcommand(name).ok_or_else(unknown)?;
        full = format!("{full} {}", command.get_name());
    }
    Ok(render(catalog, command, &full, &globals, path.is_empty()))
}

fn render(catalog: &Catalog, command: &Command, path: &str, globals: &[Arg], is_root: bool) -> String {
    let mut text = String::new();
    if let Some(about) = about(command, WIDTH) {
        text += &format!("{about}\n\n");
    }
    let subcommands: Vec<&Command> = command.get_subcommands().filter(|sub| !sub.is_hide_set()).collect();
    text += "Usage:\n";
    if subcommands.is_empty() {
        text += &format!("  {path}{} [flags]\n", positionals(command));
        if let Some(arguments) = operands::usage(&path.split(' ').skip(1).collect::<Vec<_>>(), command) {
            text += &format!("  {path}{arguments} [flags]\n");
        }
    } else {
        text += &format!("  {path} [command]\n");
    }
    let aliases: Vec<&str> = command.get_visible_aliases().collect();
    if !aliases.is_empty() {
        text += &format!("\nAliases:\n  {}, {}\n", command.get_name(), aliases.join(", "));
    }
    if let Some((program, names)) = path.split_once(' ').filter(|_| subcommands.is_empty()) {
        let examples: String = catalog.examples_of(names).map(|example| format!("  {program} {example}\n")).collect();
        text += &if examples.is_empty() { examples } else { format!("\nExamples:\n{examples}") };
    }
    text += &if is_root { commands_by_task(catalog, command) } else { list_of_commands(&subcommands) };
    let help_line = (Some('h'), "help".to_owned(), String::new(), format!("help for {}", command.get_name()));
    let is_global = |arg: &&Arg| globals.iter().any(|global| global.get_id() == arg.get_id());
    let own = command.get_arguments().filter(|arg| is_root || !is_global(arg));
    text += &flags("Flags", own.filter_map(flag).chain([help_line]).collect());
    if !is_root {
        text += &flags("Global Flags", globals.iter().filter_map(flag).collect());
    }
    if !subcommands.is_empty() {
        text += &format!("\nUse \"{path} [command] --help\" for more information about a command.\n");
    }
    text
}

/// Returns the description of a command, wrapped to this width.
pub(super) fn about(command: &Command, width: usize) -> Option<String> {
    let text = command.get_long_about().or(command.get_about())?.to_string();
    Some(text.split("\n\n").map(|paragraph| wrap(paragraph, width)).collect::<Vec<_>>().join("\n\n"))
}

fn wrap(paragraph: &str, width: usize) -> String {
    let (mut text, mut column) = (String::new(), 0);
    for word in paragraph.split_whitespace() {
        let length = word.chars().count();
        let fits = column + 1 + length <= width;
        text += match column {
            0 => "",
            _ if fits => " ",
            _ => "\n",
        };
        text += word;
        column = if fits && column > 0 { column + 1 + length } else { length };
    }
    text
}

/// Returns the flags that every command has.
pub(super) fn global_flags(root: &Command) -> Vec<Flag> {
    root.get_arguments().filter_map(flag).collect()
}

/// Returns the flags that only this command has.
pub(super) fn own_flags(command: &Command) -> Vec<Flag> {
    command.get_arguments().filter(|arg| !arg.is_global_set()).filter_map(flag).collect()
}

fn commands_by_task(catalog: &Catalog, root: &Command) -> String {
    let width = root.get_subcommands().map(|sub| sub.get_name().len()).max().unwrap_or_default();
    let line = |name| Some(format!("  {name:width$} {}\n", root.find_subcommand(name)?.get_about()?));
    catalog
        .tasks
        .iter()
        .map(|(title, names)| format!("\n{title}:\n{}", names.split(' ').filter_map(line).collect::<String>()))
        .collect()
}

fn list_of_commands(subcommands: &[&Command]) -> String {
    let Some(width) = subcommands.iter().map(|sub| sub.get_name().len()).max() else { return String::new() };
    let width = width.max(11);
    let mut lines: Vec<String> = subcommands
        .iter()
        .map(|sub| {
            format!("  {:width$} {}\n", sub.get_name(), sub.get_about().map(ToString::to_string).unwrap_or_default())
        })
        .collect();
    lines.sort();
    format!("\nAvailable Commands:\n{}", lines.concat())
}

/// A flag: its shorthand, name, type and description.
pub(super) type Flag = (Option<char>, String, String, String);

fn flag(arg: &Arg) -> Option<Flag> {
    let long = arg.get_long().filter(|_| !arg.is_hide_set())?;
    let is_bool = arg.is_require_equals_set() || matches!(arg.get_action(), ArgAction::SetTrue);
    let kind = if is_bool { String::new() } else { value_name(arg) };
    let mut description = arg.get_help().map(ToString::to_string).unwrap_or_default();
    let default = arg.get_default_values().first().map(|value| value.to_string_lossy()).unwrap_or_default();
    match kind.as_str() {
        "" => {}
        "string" if !default.is_empty() => description += &format!(" (default \"{default}\")"),
        "int" | "uint" if !default.is_empty() && default != "0" => description += &format!(" (default {default})"),
        _ => {}
    }
    Some((arg.get_short(), super::spellings::preferred(long).to_owned(), kind, description))
}

fn flags(title: &str, mut flags: Vec<Flag>) -> String {
    flags.sort_by(|a, b| a.1.cmp(&b.1));
    let left = |(short, long, kind, _): &Flag| {
        let short = short.map_or("      ".into(), |short| format!("  -{short}, "));
        format!("{short}--{long}{}{kind}", if kind.is_empty() { "" } else { " " })
    };
    let width = flags.iter().map(|flag| left(flag).len()).max().unwrap_or(0);
    let lines: String = flags.iter().map(|flag| format!("{:width$}   {}\n", left(flag), flag.3)).collect();
    format!("\n{title}:\n{lines}")
}
