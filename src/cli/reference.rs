//! The `generate reference` command, which generates the pages in `docs/reference` from the program's definitions.

use super::catalog::Catalog;
use super::context::Context;
use super::error::Error;
use super::{help, parse};
use clap::{Args, Command};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The width of a line in the Markdown files.
const WIDTH: usize = 130;

/// A flag is described once, under "Common flags", if at least this many commands have it.
const MIN_COMMON_USES: usize = 4;

/// A description of up to this many bytes is quicker to read again than to look up.
const MAX_REPEATED_DESCRIPTION: usize = 60;

const HEAD: &str = "\
# Command reference

`quorumscale generate reference DIRECTORY` generates this page and the [configuration reference](configuration.md). The same
information is available from `quorumscale help COMMAND` and `man quorumscale-COMMAND`.

Commands, flags and piped output are compatible with Headscale, and you can also run the program as `headscale`. JSON
output uses the format of Headscale's development version (0.30). To get the format of Headscale's released versions,
set `cli.json_as_of: 0.29`.

Commands exit with 0 on success and 1 on any error, and print errors to standard error. Commands that ask for confirmation
skip the prompt if you pass `--force`. A command's short form takes its target as an argument instead of a flag.

Each flag is followed by the type of its value, if it has one. `int` and `uint` are integers. A `strings` flag takes a
comma-separated list and can be repeated. A `stringArray` flag takes one value and can be repeated. A `node` or `user` flag
takes [an ID, a name or an address](../guides/console.md#select-a-node-or-a-user).
";

#[derive(Debug, Args)]
pub(super) struct Reference {
    /// Output directory, created if it does not exist
    directory: PathBuf,
}

pub(super) fn run(context: &mut Context<'_>, reference: &Reference) -> Result<(), Error> {
    let directory = &reference.directory;
    write(context.catalog, directory).map_err(|error| {
        Error::message(format!(
            "cannot write the reference to {}: {error}; choose a writable directory",
            directory.display()
        ))
    })?;
    let summary = format!("The reference is in {}", directory.display());
    context.show(summary, &serde_json::json!({ "directory": directory }))
}

fn write(catalog: &Catalog, directory: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(directory)?;
    pages(catalog).into_iter().try_for_each(|(name, text)| std::fs::write(directory.join(name), text))
}

fn pages(catalog: &Catalog) -> [(&'static str, String); 2] {
    [("commands.md", commands(catalog)), ("configuration.md", quorumscale_config::reference())]
}

fn commands(catalog: &Catalog) -> String {
    let root = parse::command(catalog, "quorumscale");
    let common = common_flags(&root);
    let mut page = HEAD.to_owned();
    page += &format!("\n## Global flags\n\n{}", flags(&help::global_flags(&root)));
    page += &format!("\n## Common flags\n\nThese flags apply to the commands that list them.\n\n{}", flags(&common));
    for command in root.get_subcommands() {
        describe(catalog, &common, &mut page, command, "", 2);
    }
    page
}

/// Returns the flags whose long descriptions would otherwise be repeated under many commands.
fn common_flags(root: &Command) -> Vec<help::Flag> {
    let mut uses: BTreeMap<help::Flag, usize> = BTreeMap::new();
    let mut pending: Vec<&Command> = root.get_subcommands().collect();
    while let Some(command) = pending.pop() {
        // Hidden commands have no description.
        if help::about(command, WIDTH).is_none() {
            continue;
        }
        pending.extend(command.get_subcommands());
        for flag in help::own_flags(command) {
            *uses.entry(flag).or_default() += 1;
        }
    }
    uses.retain(|flag, count| *count >= MIN_COMMON_USES && flag.3.len() > MAX_REPEATED_DESCRIPTION);
    uses.into_keys().collect()
}

/// Adds a command and its subcommands to the page.
fn describe(
    catalog: &Catalog,
    common: &[help::Flag],
    page: &mut String,
    command: &Command,
    parent: &str,
    level: usize,
) {
    // Hidden commands have no description.
    let Some(about) = help::about(command, WIDTH) else { return };
    let path = format!("{parent}{}", command.get_name());
    *page +=
        &format!("\n{} quorumscale {path}{}\n\n{about}\n", "#".repeat(level), parse::operands::positionals(command));
    let aliases: Vec<String> = command.get_visible_aliases().map(|alias| format!("`{alias}`")).collect();
    if !aliases.is_empty() {
        *page += &format!("\nAliases: {}.\n", aliases.join(", "));
    }
    if command.get_subcommands().next().is_none() {
        if let Some(arguments) = parse::operands::usage(&path.split(' ').collect::<Vec<_>>(), command) {
            *page += &format!("\nShort form: `{path}{arguments}`.\n");
        }
        let examples: Vec<String> =
            catalog.examples_of(&path).map(|text| format!("    $ quorumscale {text}\n")).collect();
        // The examples come first, because an indented block after a list would continue its last item.
        for block in [examples.concat(), flags_of(command, common)] {
            if !block.is_empty() {
                *page += &format!("\n{block}");
            }
        }
    }
    for subcommand in command.get_subcommands() {
        describe(catalog, common, page, subcommand, &format!("{path} "), (level + 1).min(4));
    }
}

/// Lists a command's flags, with a link in place of the descriptions of the common ones.
fn flags_of(command: &Command, common: &[help::Flag]) -> String {
    let (linked, described): (Vec<help::Flag>, Vec<help::Flag>) =
        help::own_flags(command).into_iter().partition(|flag| common.contains(flag));
    let mut list = flags(&described);
    if !linked.is_empty() {
        let names: Vec<String> = linked.iter().map(|flag| format!("`--{}`", flag.1)).collect();
        list += &format!("- [Common flags](#common-flags): {}\n", names.join(", "));
    }
    list
}

fn flags(flags: &[help::Flag]) -> String {
    flags.iter().map(list_item).collect()
}

fn list_item((short, long, kind, description): &help::Flag) -> String {
    let short = short.map(|short| format!("`-{short}`, ")).unwrap_or_default();
    let kind = if kind.is_empty() { String::new() } else { format!(" *{kind}*") };
    format!("- {short}`--{long}`{kind}: {description}\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::CATALOG;

    #[test]
    fn reference_docs_are_up_to_date() {
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference");
        for (name, text) in pages(&CATALOG) {
            let written = std::fs::read_to_string(directory.join(name)).unwrap_or_default();
            assert!(
                written == text,
                "docs/reference/{name} is out of date. Regenerate and commit it:\n  make build && \
                 target/release/quorumscale generate reference docs/reference"
            );
        }
    }

    /// A command names a common flag without its description, so the name must identify it.
    #[test]
    fn common_flags_are_described_once() {
        let page = commands(&CATALOG);
        let common = common_flags(&parse::command(&CATALOG, "quorumscale"));
        assert!(common.iter().any(|flag| flag.1 == "s3-endpoint"), "{common:?}");
        for flag in &common {
            assert_eq!(page.matches(list_item(flag).as_str()).count(), 1, "{flag:?}");
            assert_eq!(common.iter().filter(|other| other.1 == flag.1).count(), 1, "{flag:?}");
        }
        assert!(page.lines().any(|line| line.starts_with("- [Common flags]") && line.contains("`--s3-endpoint`")));
    }

    #[test]
    fn examples_name_existing_commands() {
        let page = commands(&CATALOG);
        for example in CATALOG.examples.concat() {
            assert!(page.contains(&format!("$ quorumscale {example}\n")), "{example}");
        }
    }
}
