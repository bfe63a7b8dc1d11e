//! The `generate reference` command, which generates the pages in `docs/reference` from the program's definitions.

use super::catalog::Catalog;
use super::context::Context;
use super::error::Error;
use super::{help, parse};
use clap::{Args, Command};
use std::path::{Path, PathBuf};

/// The width of a line in the Markdown files.
const WIDTH: usize = 130;

const HEAD: &str = "\
# Command reference

`quorumscale generate reference DIRECTORY` generates this page and the [configuration reference](configuration.md). The same
information is available from `quorumscale help COMMAND` and `man quorumscale-COMMAND`.

Commands, flags and piped output are compatible with Headscale, and you can also run the program as `headscale`. JSON
output uses the format of Headscale's development version (0.30). To get the format of Headscale's released versions,
set `cli.json_as_of: 0.29`.

Commands exit with 0 on success and 1 on any error, and print errors to standard error. Commands that ask for confirmation
skip the prompt if you pass `--force`. In the flag tables, `int` and `uint` are integers. A `strings` flag takes a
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
    let mut page = HEAD.to_owned();
    page += &format!("\n## Global flags\n\n{}", flags(help::global_flags(&root)));
    for command in root.get_subcommands() {
        describe(catalog, &mut page, command, "", 2);
    }
    page
}

/// Adds a command and its subcommands to the page.
fn describe(catalog: &Catalog, page: &mut String, command: &Command, parent: &str, level: usize) {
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
            *page += &format!("\nThe target can also be an argument: `{path}{arguments}`.\n");
        }
        let flags = flags(help::own_flags(command));
        *page += &if flags.is_empty() { flags } else { format!("\n{flags}") };
        let examples: Vec<String> =
            catalog.examples_of(&path).map(|text| format!("    $ quorumscale {text}\n")).collect();
        *page += &if examples.is_empty() { String::new() } else { format!("\nFor example:\n\n{}", examples.concat()) };
    }
    for subcommand in command.get_subcommands() {
        describe(catalog, page, subcommand, &format!("{path} "), (level + 1).min(4));
    }
}

fn flags(flags: Vec<help::Flag>) -> String {
    if flags.is_empty() {
        return String::new();
    }
    let row = |(short, long, kind, description): help::Flag| {
        let short = short.map(|short| format!("`-{short}`, ")).unwrap_or_default();
        format!("| {short}`--{long}` | {kind} | {} |\n", description.replace('|', "\\|"))
    };
    let rows: String = flags.into_iter().map(row).collect();
    format!("| Flag | Value | Description |\n|---|---|---|\n{rows}")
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

    #[test]
    fn examples_name_existing_commands() {
        let page = commands(&CATALOG);
        for example in CATALOG.examples.concat() {
            assert!(page.contains(&format!("$ quorumscale {example}\n")), "{example}");
        }
    }
}
