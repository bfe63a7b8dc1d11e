//! The `check` commands, which validate files before they are used. Headscale 0.30 has the same commands. `configtest`
//! is the older name of `check all`.

use super::context::Context;
use super::error::Error;
use super::{input, policy};
use clap::{Args, Subcommand};
use quorumscale_config::Notice;
use quorumscale_dns::delegation;
use quorumscale_policy::Policy;
use quorumscale_state::State;
use std::path::PathBuf;

pub(super) const EXAMPLES: &[&str] = &["check config -f config.yaml"];

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Validate the configuration file only
    Config(Configuration),
    /// Validate a policy file without a server
    ///
    /// This does not run the policy's tests, which need users and nodes. Use "policy check" to run them on a server.
    Policy(PolicyFile),
    /// Validate a DERP map for derp.paths
    DerpMap(DataFile),
    /// Validate a file for dns.extra_records_path
    ExtraRecords(DataFile),
    /// Validate the configuration and the files it references, as the server does at startup
    All(Configuration),
}

#[derive(Debug, Args)]
struct Configuration {
    /// Configuration file to validate (default: the value of --config)
    #[arg(short, long, value_name = "string")]
    file: Option<PathBuf>,
    #[command(flatten)]
    strictness: Strictness,
}

#[derive(Debug, Args)]
pub(super) struct Strictness {
    /// Fail if there are warnings, such as for an unknown key or a value that has no effect
    #[arg(long)]
    strict: bool,
}

impl Strictness {
    fn check(&self, warnings: usize) -> Result<(), Error> {
        match warnings {
            1 if self.strict => Err(failed("--strict allows no warnings: fix the one above")),
            2.. if self.strict => Err(failed(&format!("--strict allows no warnings: fix the {warnings} above"))),
            _ => Ok(()),
        }
    }
}

#[derive(Debug, Args)]
struct PolicyFile {
    /// Policy file in HuJSON format
    #[arg(short, long, value_name = "string", required = true)]
    file: PathBuf,
}

#[derive(Debug, Args)]
struct DataFile {
    /// File in YAML, JSON or HuJSON format
    #[arg(short, long, value_name = "string", required = true)]
    file: PathBuf,
}

impl DataFile {
    fn error(&self, reason: impl std::fmt::Display) -> Error {
        Error::message(format!("{}: {reason}", self.file.display()))
    }
}

const VALID: &str = "Configuration is valid";

fn show_valid(context: &mut Context<'_>, text: &str) -> Result<(), Error> {
    context.show(text, &serde_json::json!({ "valid": true }))
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::Config(configuration) => {
            let strictness = configuration.apply_to(context);
            strictness.check(load(context)?.1)?;
            show_valid(context, VALID)
        }
        Command::All(configuration) => {
            let strictness = configuration.apply_to(context);
            configtest(context, &strictness).await?;
            show_valid(context, VALID)
        }
        Command::DerpMap(args) => {
            let text = quorumscale_util::text_file::read(&args.file).map_err(|error| args.error(error))?;
            quorumscale_derp::check_map(&text).map_err(|error| args.error(error))?;
            show_valid(context, "DERP map is valid")
        }
        Command::ExtraRecords(args) => {
            match quorumscale_dns::RecordsFile::read(&args.file).await.map_err(|error| args.error(error))?.warning() {
                Some(warning) => Err(args.error(warning)),
                None => show_valid(context, "Extra records are valid"),
            }
        }
        Command::Policy(args) => {
            let text = input::read_text(&args.file)?;
            let invalid = |error: quorumscale_policy::PolicyError| Error::message(error.to_string());
            Policy::refuse_empty(&text).map_err(invalid)?;
            // The policy may name users that do not exist yet.
            let policy = Policy::check_first(&text, &State::default()).map_err(invalid)?;
            policy::warn(context, policy.warnings());
            show_valid(context, "Policy is valid")?;
            if policy.has_tests() {
                context.eprintln("The policy's tests were not run. Use \"policy check\" to run them on a server.");
            }
            Ok(())
        }
    }
}

impl Configuration {
    fn apply_to(self, context: &mut Context<'_>) -> Strictness {
        context.globals.config = self.file.or(context.globals.config.take());
        self.strictness
    }
}

/// Loads the configuration, and prints its warnings. Returns their number too.
fn load(context: &mut Context<'_>) -> Result<(quorumscale_config::Config, usize), Error> {
    let loaded = quorumscale_config::load(context.globals.config.as_deref(), &context.environment);
    let loaded = loaded.map_err(|error| failed(&error.to_string()))?;
    let mut warnings = 0;
    for note in &loaded.notes {
        if let Notice::Warning(warning) = note {
            context.warn(warning);
            warnings += 1;
        }
    }
    quorumscale_server::check_listeners(&loaded.config).map_err(|error| failed(&error.to_string()))?;
    Ok((loaded.config, warnings))
}

/// Returns the error for an invalid configuration.
pub(super) fn failed(reason: &str) -> Error {
    Error::message(format!("configuration error: {reason}"))
}

/// Runs `configtest`, which prints no text if it succeeds, as in Headscale.
pub(super) async fn run_configtest(context: &mut Context<'_>, strictness: &Strictness) -> Result<(), Error> {
    configtest(context, strictness).await?;
    if context.format == super::output::Format::Human { Ok(()) } else { show_valid(context, VALID) }
}

/// Checks the configuration and the files it references, as the server does at startup. Warnings cause a failure only
/// with `--strict`.
async fn configtest(context: &mut Context<'_>, strictness: &Strictness) -> Result<(), Error> {
    let (config, warnings) = load(context)?;
    let files = quorumscale_server::check_files(&config).await;
    for warning in &files.warnings {
        context.warn(warning);
    }
    // `--strict` ignores this, because the delegation can depend on the server that is about to start.
    if let Some(server) = &config.dns.authoritative
        && let Some(problem) =
            delegation::problem(&config.dns.base_domain, &server.zone.name_servers, &server.resolvers).await
    {
        context.eprintln(&format!("Warning: {problem}"));
    }
    if files.faults.is_empty() { strictness.check(warnings + files.warnings.len()) } else { Err(failed(&files.text())) }
}
