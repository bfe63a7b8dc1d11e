//! The `debug` commands, which inspect and test a server from the outside.

mod bundle;
mod create_node;
mod fleet;
mod keys;
mod swarm;
mod table;

use super::context::Context;
use super::error::Error;
use super::input::read_text;
use super::runtime::runtime;
use clap::{Args, Subcommand};

pub(super) const EXAMPLES: &[&str] = &["debug bundle"];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Save the status, events, configuration and metrics of all reachable replicas in one file
    ///
    /// The file contains no secrets, but it does contain host names, addresses and the email addresses in settings.
    /// Without a quorum, run this command on a surviving replica, without --server.
    Bundle(bundle::Bundle),
    /// Create a pending login for testing; complete it with "auth register"
    CreateNode(create_node::CreateNode),
    /// Load test servers with simulated nodes
    ///
    /// The nodes register, open map streams, report changes, reconnect and log out. With --user, the command creates an
    /// ephemeral auth key and deletes it afterward, and the server deletes the nodes when they log out. Testing a
    /// server on another machine requires --yes-really-load.
    Swarm(Box<swarm::Swarm>),
    /// Hold additional connections for "debug swarm" when it reaches the open file limit
    #[command(hide = true)]
    SwarmWorker,
    /// Compare reports from "debug swarm -o json" in a Markdown table
    SwarmTable {
        #[arg(value_name = "FILE")]
        files: Vec<std::path::PathBuf>,
    },
}

pub(super) fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::Bundle(args) => runtime()?.block_on(bundle::run(context, args)),
        Command::CreateNode(args) => runtime()?.block_on(create_node::run(context, args)),
        Command::Swarm(args) => swarm::run(context, *args),
        Command::SwarmWorker => runtime()?.block_on(quorumscale_swarm::run_worker()).map_err(|error| {
            Error::message(format!("cannot use standard input: {error}. This command is internal to \"debug swarm\""))
        }),
        Command::SwarmTable { files } => swarm_table(context, &files),
    }
}

fn swarm_table(context: &mut Context<'_>, files: &[std::path::PathBuf]) -> Result<(), Error> {
    if files.is_empty() {
        return Err(Error::message("missing argument FILE: specify one or more reports from \"debug swarm -o json\""));
    }
    let read = |path: &std::path::PathBuf| {
        let text = read_text(path)?;
        // The parser's message would quote the content of a file that was given by mistake.
        serde_json::from_str(&text).map_err(|error| {
            let (path, line, column) = (path.display(), error.line(), error.column());
            Error::message(format!("{path}: not a report from \"debug swarm -o json\" (line {line}, column {column})"))
        })
    };
    let reports = files.iter().map(read).collect::<Result<Vec<_>, Error>>()?;
    context.terminal.print(&table::side_by_side(&reports))
}

impl Group {
    pub(super) fn uses_the_api(&self) -> bool {
        matches!(self.command, Command::CreateNode(_) | Command::Swarm(_))
    }
}
