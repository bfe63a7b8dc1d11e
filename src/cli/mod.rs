//! The CLI: Headscale's commands, plus additional ones such as `cluster`.
//!
//! Commands communicate with a server only through the REST API (`client`), either over the admin socket or by URL with
//! an API key. Names, flags and piped output match Headscale's, because scripts depend on them.
//! Messages use the name that the program was invoked as. Each command group has its own file, and all of them use
//! `context::Context`.
//!
//! | File | Contents |
//! |---|---|
//! | `args.rs`, `parse.rs`, `help.rs`, `examples.rs`, `suggest.rs` | the command tree, and help and errors in cobra's format |
//! | `context.rs`, `output.rs`, `legacy_json.rs`, `table.rs`, `yaml.rs`, `terminal.rs` | the output of commands |
//! | `identifier.rs`, `nodes/lookup.rs`, `users/lookup.rs` | selecting a node or a user by ID or name |
//! | `setup.rs`, `join.rs`, `machine/` | setting up a replica on this machine |
//! | `client/` | the client for the REST API, and the choice of a server |
//! | other files | one group of commands each |

mod access;
mod addresses;
mod apikeys;
mod args;
mod audit;
mod auth;
mod backup_source;
mod check;
mod client;
mod cluster;
mod completion;
mod connectivity;
mod console;
mod context;
mod debug;
mod diagnose;
mod dns;
mod error;
mod examples;
mod federated_identities;
mod funnel;
mod generate;
mod go_format;
mod help;
mod id_tokens;
mod identifier;
mod impact;
mod import;
mod join;
mod legacy_json;
mod lock;
mod machine;
mod man;
mod nodes;
mod oauth_clients;
mod output;
mod parse;
mod policy;
mod preauthkeys;
mod recorder;
mod recordings;
mod reference;
mod relative_time;
mod s3;
mod scim;
mod server;
mod services;
mod settings;
mod setup;
mod shares;
mod suggest;
mod table;
mod tags;
mod tailnets;
mod terminal;
mod trash;
mod users;
mod webhooks;
mod yaml;

#[cfg(test)]
mod tests;

use args::{Cli, Command};
use context::Context;
use error::Error;
use futures::future::LocalBoxFuture;
use quorumscale_config::{Config, Environment};
use quorumscale_util::Built;
use std::ffi::OsString;
use std::process::ExitCode;
use terminal::Terminal;

/// Why `serve` exited without being asked to stop.
pub type ServeError = Box<dyn std::error::Error + Send + Sync>;
/// The function that runs the server. It is a function pointer, so that the commands are compiled
/// only once and not for each caller.
pub type Serve = fn(Config) -> LocalBoxFuture<'static, Result<(), ServeError>>;

/// Runs one command with this process's arguments, environment and standard streams. `built` is reported by `version`.
/// `serve` runs the server with the given configuration and returns when it stops. The exit code is 0 on success and 1
/// on any error.
pub fn run(args: impl IntoIterator<Item = OsString>, built: Built, serve: Serve) -> ExitCode {
    // Make every file that the server, the commands and their libraries create private to its owner (0600 for files,
    // 0700 for directories).
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
    built.remember();
    let args: Vec<OsString> = args.into_iter().collect();
    ExitCode::from(execute(args, &mut Terminal::of_this_process(), Environment::of_this_process(), serve))
}

/// Like [`run`], but takes the streams and the environment as parameters.
fn execute(args: Vec<OsString>, terminal: &mut Terminal, environment: Environment, serve: Serve) -> u8 {
    let program = parse::program(&args);
    let mut format = output::Format::in_args(&args);
    let result = match parse::parse(&program, args) {
        Err(error) => Err(error),
        Ok(parse::Parsed::Help(text)) => terminal.print(&text),
        Ok(parse::Parsed::Command { cli, ignored }) => {
            let globals = cli.globals.clone();
            format = globals.output.unwrap_or(output::Format::Human);
            let mut context = Context { program, globals, format, older_json: false, terminal, environment };
            for argument in ignored {
                context.warn(&format!("the argument {argument:?} has no effect"));
            }
            dispatch(*cli, &mut context, serve)
        }
    };
    match result {
        Ok(()) => 0,
        Err(Error::Shown) => 1,
        Err(error) => {
            terminal.eprintln(&output::error(format, &error));
            1
        }
    }
}

fn dispatch(cli: Cli, context: &mut Context<'_>, serve: Serve) -> Result<(), Error> {
    if context.globals.tailnet.is_some() && !cli.command.is_per_tailnet() {
        return Err(Error::message("this command does not apply to a single tailnet: remove --tailnet"));
    }
    match cli.command {
        Command::Serve(args) => server::serve(context, &args, serve),
        Command::Setup(args) => runtime()?.block_on(setup::run(context, &args)),
        Command::Join(args) => runtime()?.block_on(join::run(context, &args)),
        Command::Configtest => runtime()?.block_on(server::configtest(context)),
        Command::Check(group) => runtime()?.block_on(check::run(context, group)),
        Command::Recorder(args) => recorder::run(context, args),
        Command::Version => server::version(context),
        Command::Generate(group) => generate::run(context, group),
        Command::Completion(group) => completion::run(context, group),
        Command::Help { commands } => {
            let path: Vec<&str> = commands.iter().map(String::as_str).collect();
            context.help(&path)
        }
        Command::Debug(group) => debug::run(context, group),
        Command::DumpConfig | Command::Mockoidc => {
            Err(Error::message(format!("{} is not supported", cli.command.name())))
        }
        remote => runtime()?.block_on(dispatch_remote(remote, context)),
    }
}

fn runtime() -> Result<tokio::runtime::Runtime, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| Error::message(format!("cannot start the async runtime: {error}")))
}

/// Runs the commands that need a server.
async fn dispatch_remote(command: Command, context: &mut Context<'_>) -> Result<(), Error> {
    use Command::{Apikeys, Auth, Health, Nodes, Preauthkeys, Users};
    if matches!(command, Health | Users(_) | Preauthkeys(_) | Apikeys(_) | Nodes(_) | Auth(_)) {
        context.load_json_format();
    }
    match command {
        Command::Health => server::health(context).await,
        Command::Users(group) => users::run(context, group).await,
        Command::Preauthkeys(group) => preauthkeys::run(context, group).await,
        Command::Apikeys(group) => apikeys::run(context, group).await,
        Command::OauthClients(group) => oauth_clients::run(context, group).await,
        Command::Webhooks(group) => webhooks::run(context, group).await,
        Command::FederatedIdentities(group) => federated_identities::run(context, group).await,
        Command::Funnel(group) => funnel::run(context, group).await,
        Command::IdTokens(group) => id_tokens::run(context, group).await,
        Command::Audit(group) => audit::run(context, group).await,
        Command::Console(args) => console::run(context, &args).await,
        Command::Nodes(group) => nodes::run(context, group).await,
        Command::Diagnose(args) => diagnose::run(context, args).await,
        Command::Connectivity(args) => connectivity::run(context, args).await,
        Command::Services(group) => services::run(context, group).await,
        Command::Trash(group) => trash::run(context, group).await,
        Command::Access(group) => {
            access::run(context, group).await.map_err(|error| error.suggest_upgrade("access requests"))
        }
        Command::Scim(group) => scim::run(context, group).await.map_err(|error| error.suggest_upgrade("SCIM")),
        Command::Lock(group) => lock::run(context, group).await,
        Command::Auth(group) => auth::run(context, group).await,
        Command::Recordings(group) => recordings::run(context, group).await,
        Command::Policy(group) => policy::run(context, group).await,
        Command::Dns(group) => dns::run(context, group).await,
        Command::Settings(group) => settings::run(context, group).await,
        Command::Addresses(group) => addresses::run(context, group).await,
        Command::Tailnets(group) => {
            tailnets::run(context, group).await.map_err(|error| error.suggest_upgrade("several tailnets"))
        }
        Command::Shares(group) => shares::run(context, group).await.map_err(|error| error.suggest_upgrade("sharing")),
        Command::Cluster(group) => cluster::run(context, group).await,
        Command::Import(group) => import::run(context, group).await,
        local => unreachable!("{} is not a remote command", local.name()),
    }
}
