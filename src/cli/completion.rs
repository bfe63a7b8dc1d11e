//! The `completion` commands, which print shell completion scripts.

use super::context::Context;
use super::error::Error;
use super::parse;
use clap::{Arg, ArgAction, Args, Subcommand};
use clap_complete::Shell;

pub(super) const EXAMPLES: &[&str] = &["completion bash > quorumscale.bash", "completion fish > quorumscale.fish"];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Generate the completion script for bash
    Bash(Options),
    /// Generate the completion script for zsh
    Zsh(Options),
    /// Generate the completion script for fish
    Fish(Options),
    /// Generate the completion script for PowerShell
    Powershell(Options),
}

#[derive(Debug, Args)]
struct Options {
    /// Disable descriptions in completions
    #[arg(long)]
    no_descriptions: bool,
}

pub(super) fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    let (shell, options) = match group.command {
        Command::Bash(options) => (Shell::Bash, options),
        Command::Zsh(options) => (Shell::Zsh, options),
        Command::Fish(options) => (Shell::Fish, options),
        Command::Powershell(options) => (Shell::PowerShell, options),
    };
    let mut script = Vec::new();
    let program = context.program.clone();
    clap_complete::generate(
        shell,
        &mut visible_commands(&parse::command(context.catalog, &program), &options),
        program,
        &mut script,
    );
    context.terminal.print(&String::from_utf8_lossy(&script))
}

/// Returns a copy of the command tree without hidden commands.
fn visible_commands(command: &clap::Command, options: &Options) -> clap::Command {
    let names = |names: Vec<&str>| names.into_iter().map(str::to_owned).collect::<Vec<String>>();
    let subcommands = command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set());
    let copy = clap::Command::new(command.get_name().to_owned())
        .disable_help_subcommand(true)
        .visible_aliases(names(command.get_visible_aliases().collect()))
        .aliases(names(command.get_aliases().collect()))
        .subcommands(subcommands.map(|subcommand| visible_commands(subcommand, options)));
    let args = command.get_arguments().cloned();
    if options.no_descriptions {
        // The flag that clap would add has a description.
        let help = Arg::new("help").short('h').long("help").action(ArgAction::Help);
        return copy.disable_help_flag(true).args(args.map(|arg| arg.help(None::<&'static str>))).arg(help);
    }
    match command.get_about() {
        Some(about) => copy.args(args).about(about.clone()),
        None => copy.args(args),
    }
}
