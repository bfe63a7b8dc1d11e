//! The `generate man` command, which writes a man page for each command.

use super::catalog::Catalog;
use super::context::Context;
use super::error::Error;
use clap::{Arg, Args, Command};
use std::path::{Path, PathBuf};

#[derive(Debug, Args)]
pub(super) struct Man {
    /// Output directory, created if it does not exist
    directory: PathBuf,
}

pub(super) fn run(context: &mut Context<'_>, man: &Man) -> Result<(), Error> {
    let count = write(context.catalog, &man.directory, &context.program).map_err(|error| {
        let directory = man.directory.display();
        Error::message(format!("cannot write the man pages to {directory}: {error}; choose a writable directory"))
    })?;
    let summary = format!("{count} pages in {}", man.directory.display());
    context.show(summary, &serde_json::json!({ "directory": man.directory, "pages": count }))
}

/// Writes the pages of all visible commands as `PROGRAM-COMMAND.1`, and returns how many were written.
fn write(catalog: &Catalog, directory: &Path, program: &str) -> std::io::Result<usize> {
    std::fs::create_dir_all(directory)?;
    let mut root = (catalog.declare)().name(program.to_owned()).disable_help_subcommand(true);
    root.build();
    pages(catalog, directory, program, root, "")
}

/// Writes the page of a command, and those of its subcommands. `path` is the command's full name
/// followed by a space, or empty for the root.
fn pages(catalog: &Catalog, directory: &Path, program: &str, command: Command, path: &str) -> std::io::Result<usize> {
    let mut count = 1;
    for subcommand in command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set()) {
        count += pages(catalog, directory, program, subcommand.clone(), &format!("{path}{} ", subcommand.get_name()))?;
    }
    let has_commands = command.get_subcommands().next().is_some();
    let is_empty = |arg: &Arg| arg.get_default_values().iter().all(|value| value.is_empty());
    // An empty default value is not shown.
    let command = command.mut_args(|arg| if is_empty(&arg) { arg.hide_default_value(true) } else { arg });
    let page = clap_mangen::Man::new(command);
    let mut text = Vec::new();
    page.render(&mut text)?;
    let examples: Vec<&str> = if has_commands { Vec::new() } else { catalog.examples_of(path.trim_end()).collect() };
    if !examples.is_empty() {
        text.extend(b".SH EXAMPLES\n.nf\n");
        examples.iter().for_each(|example| {
            text.extend(format!("{program} {example}\n").replace('\\', "\\e").replace('-', "\\-").bytes());
        });
        text.extend(b".fi\n");
    }
    std::fs::write(directory.join(page.get_filename()), text)?;
    Ok(count)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_has_a_man_page() {
        let dir = tempfile::tempdir().unwrap();
        let count = write(&crate::cli::CATALOG, &dir.path().join("new"), "quorumscale").unwrap();
        assert!(count > 40, "{count}");
        for (page, words) in [
            ("quorumscale.1", "configtest"),
            ("quorumscale-nodes-list.1", "\\-\\-user"),
            ("quorumscale-nodes-rename.1", ".SH EXAMPLES\n.nf\nquorumscale nodes rename \\-i 1 laptop\n"),
            ("quorumscale-cluster-status.1", "cluster"),
        ] {
            let text = std::fs::read_to_string(dir.path().join("new").join(page)).unwrap();
            assert!(text.contains(".TH ") && text.contains(words), "{page}: {text}");
            assert!(!text.contains("[default: ]"), "{page}: {text}");
        }
    }
}
