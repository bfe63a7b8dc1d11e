//! The `check` commands, which validate files before they are used. Headscale 0.30 has the same commands. `configtest`
//! is the older name of `check all`.

use super::context::Context;
use super::error::Error;
use super::{policy, server};
use clap::{Args, Subcommand};
use quorumscale_config::Notice;
use quorumscale_policy::Policy;
use quorumscale_state::State;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Check the configuration, and no file that it names
    Config(Configuration),
    /// Check a policy without a server
    ///
    /// Its tests need users and nodes: "policy check" has a server run them.
    Policy(PolicyFile),
    /// Check the configuration and the files that it names, as a start does
    All(Configuration),
}

#[derive(Debug, Args)]
struct Configuration {
    /// File with the configuration (default: that of --config)
    #[arg(short, long, value_name = "string")]
    file: Option<PathBuf>,
}

#[derive(Debug, Args)]
struct PolicyFile {
    /// File with the policy, in HuJSON
    #[arg(short, long, value_name = "string", required = true)]
    file: PathBuf,
}

const VALID: &str = "Configuration is valid\n";

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::Config(configuration) => {
            configuration.choose(context);
            load(context)?;
            context.terminal.print(VALID)
        }
        Command::All(configuration) => {
            configuration.choose(context);
            server::configtest(context).await?;
            context.terminal.print(VALID)
        }
        Command::Policy(args) => {
            let text = policy::read(&args.file)?;
            let wrong = |error: quorumscale_policy::PolicyError| Error::said(error.to_string());
            Policy::refuse_empty(&text).map_err(wrong)?;
            // The policy may name users that do not exist yet.
            let policy = Policy::check_first(&text, &State::default()).map_err(wrong)?;
            context.terminal.print("Policy is valid\n")?;
            if policy.has_tests() {
                context.say("Its tests were not run: \"policy check\" has a server run them");
            }
            Ok(())
        }
    }
}

impl Configuration {
    fn choose(self, context: &mut Context<'_>) {
        context.globals.config = self.file.or(context.globals.config.take());
    }
}

/// Loads the configuration, and prints its warnings.
pub(super) fn load(context: &mut Context<'_>) -> Result<quorumscale_config::Config, Error> {
    let loaded = quorumscale_config::load(context.globals.config.as_deref(), &context.surroundings);
    let loaded = loaded.map_err(|error| failed(&error.to_string()))?;
    for note in loaded.notes.iter().filter(|note| matches!(note, Notice::Warning(_))) {
        context.say(&note.to_string());
    }
    Ok(loaded.config)
}

/// Returns a configuration error with Headscale's wording.
pub(super) fn failed(why: &str) -> Error {
    Error::said(format!("configuration error: loading configuration: {why}"))
}
