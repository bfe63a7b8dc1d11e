//! The `debug` commands, which test a server from the outside. They are hidden, as in Headscale.

mod create_node;
mod fleet;
mod swarm;
mod table;

use super::context::Context;
use super::error::Error;
use super::go_format;
use clap::{Args, Subcommand};

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Create a login as if a machine had asked; "auth register" makes a node of it
    CreateNode(create_node::CreateNode),
    /// Load test servers with many nodes at once, and measure how fast they are served
    ///
    /// The nodes register, hold their streams, change one after the other, flap, and log out. With --user the command
    /// makes an ephemeral key of its own and deletes it at the end; the server deletes the nodes when they log out.
    /// Only servers on this machine are loaded, unless --yes-really-load is given.
    Swarm(Box<swarm::Swarm>),
    /// Hold connections for "debug swarm", which starts this command when it needs more open files than a process has
    #[command(hide = true)]
    SwarmWorker,
    /// Show what several swarms measured side by side, as Markdown; the files are outputs of -o json
    SwarmTable {
        #[arg(value_name = "FILE")]
        files: Vec<std::path::PathBuf>,
    },
}

pub(super) fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::CreateNode(args) => super::runtime()?.block_on(create_node::run(context, args)),
        Command::Swarm(args) => swarm::run(context, *args),
        Command::SwarmWorker => super::runtime()?.block_on(quorumscale_swarm::run_worker()).map_err(|error| {
            Error::said(format!("standard input: {error}: this command is started by \"debug swarm\""))
        }),
        Command::SwarmTable { files } => swarm_table(context, &files),
    }
}

fn swarm_table(context: &mut Context<'_>, files: &[std::path::PathBuf]) -> Result<(), Error> {
    if files.is_empty() {
        return Err(Error::said("missing parameters: the FILEs that debug swarm -o json wrote"));
    }
    let read = |path: &std::path::PathBuf| {
        let text = quorumscale_util::text_file::read(path)
            .map_err(|error| Error::said(go_format::open_error(path, &error)))?;
        serde_json::from_str(&text).map_err(|error| Error::said(format!("{}: {error}", path.display())))
    };
    let reports = files.iter().map(read).collect::<Result<Vec<_>, Error>>()?;
    context.terminal.print(&table::side_by_side(&reports))
}
