//! The command tree. Value names follow the type names in the help output of cobra, the library that Headscale uses.

use super::{
    addresses, apikeys, audit, auth, check, cluster, completion, console, debug, dns, generate, import, join, nodes,
    oauth_clients, policy, preauthkeys, server, settings, setup, users,
};
use clap::{Args, Parser, Subcommand};
use quorumscale_util::sensitive::Sensitive;
use std::path::PathBuf;

/// The whole command line.
#[derive(Debug, Parser)]
#[command(about = "A control server for Tailscale clients that keeps working when a machine dies")]
pub(super) struct Cli {
    #[command(flatten)]
    pub(super) globals: Globals,
    #[command(subcommand)]
    pub(super) command: Command,
}

/// Flags that every command has.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct Globals {
    /// Configuration file (default: config.yaml in /etc/quorumscale, /etc/headscale, ~/.headscale or here)
    #[arg(short, long, global = true, value_name = "string")]
    pub(super) config: Option<PathBuf>,
    /// Output format: empty for people, or 'json', 'json-line' or 'yaml'
    #[arg(short, long, global = true, value_name = "string")]
    pub(super) output: Option<String>,
    /// Do not ask for confirmation
    #[arg(long, global = true, alias = "yes")]
    pub(super) force: bool,
    /// Servers to ask instead of the socket, separated by commas: the next is tried when one fails
    #[arg(long, global = true, value_name = "urls")]
    pub(super) server: Option<String>,
    /// API key for --server
    #[arg(long, global = true, value_name = "string")]
    pub(super) api_key: Option<Sensitive<String>>,
}

/// The first word.
#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Set up the first replica on this machine
    ///
    /// It writes the configuration, starts the server, and tells what to type on the first client. Without -c, files are
    /// where the package's service has them; with it, they are beside that file, and root is not needed. It replaces
    /// nothing without --force. Use --virtual-ip or --server-url to give all replicas one address for clients, and
    /// --restore to start from a backup.
    Setup(setup::Setup),
    /// Make this machine a replica of a cluster, by an invitation
    ///
    /// "quorumscale cluster invite" prints the whole line on a member. This machine gets the configuration, copies the
    /// data, and votes when it has everything. Files are where "setup" has them.
    Join(join::Join),
    /// Run the server
    Serve(server::Serving),
    /// Show the version
    Version,
    /// Check the configuration without starting the server
    Configtest,
    /// Check files without a server
    Check(check::Group),
    #[command(name = "dumpConfig", hide = true)]
    DumpConfig,
    /// Generate keys and secrets
    #[command(visible_alias = "gen")]
    Generate(generate::Group),
    /// Check the health of the server
    Health,
    /// Manage the users of the tailnet
    #[command(visible_alias = "user")]
    Users(users::Group),
    /// Manage the keys that nodes join with
    #[command(visible_aliases = ["preauthkey", "authkey", "pre"])]
    Preauthkeys(preauthkeys::Group),
    /// Manage the keys for the API
    #[command(visible_aliases = ["apikey", "api"])]
    Apikeys(apikeys::Group),
    /// Manage the programs that get tokens for the API
    #[command(visible_aliases = ["oauth-client", "oauthclients", "oauthclient", "oauth"])]
    OauthClients(oauth_clients::Group),
    /// Read the audit log
    Audit(audit::Group),
    /// Print a link that signs in to the web console once
    Console(console::Console),
    /// Manage the nodes of the tailnet
    #[command(visible_alias = "node")]
    Nodes(nodes::Group),
    /// Approve or reject pending logins
    Auth(auth::Group),
    /// Manage the policy
    Policy(policy::Group),
    /// Manage DNS records, name servers and the tailnet's domain
    Dns(dns::Group),
    /// Manage the settings that apply to the whole tailnet
    ///
    /// They are stored in the cluster, override the configuration files, and apply without a restart.
    #[command(visible_alias = "setting")]
    Settings(settings::Group),
    /// Manage reserved addresses
    Addresses(addresses::Group),
    /// Inspect, add and remove replicas
    Cluster(cluster::Group),
    /// Import the data of another server
    Import(import::Group),
    /// Print a completion script for a shell
    Completion(completion::Group),
    #[command(hide = true)]
    Mockoidc,
    /// Test and measure a server
    #[command(hide = true)]
    Debug(debug::Group),
    /// Help about any command
    Help {
        #[arg(value_name = "command", hide = true)]
        commands: Vec<String>,
    },
}

impl Command {
    /// Returns the command's name.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Setup(_) => "setup",
            Self::Join(_) => "join",
            Self::Serve(_) => "serve",
            Self::Version => "version",
            Self::Configtest => "configtest",
            Self::Check(_) => "check",
            Self::DumpConfig => "dumpConfig",
            Self::Generate(_) => "generate",
            Self::Health => "health",
            Self::Users(_) => "users",
            Self::Preauthkeys(_) => "preauthkeys",
            Self::Apikeys(_) => "apikeys",
            Self::Audit(_) => "audit",
            Self::Console(_) => "console",
            Self::Nodes(_) => "nodes",
            Self::Auth(_) => "auth",
            Self::Policy(_) => "policy",
            Self::Dns(_) => "dns",
            Self::Settings(_) => "settings",
            Self::Addresses(_) => "addresses",
            Self::Cluster(_) => "cluster",
            Self::Import(_) => "import",
            Self::Completion(_) => "completion",
            Self::Mockoidc => "mockoidc",
            Self::Debug(_) => "debug",
            Self::OauthClients(_) => "oauth-clients",
            Self::Help { .. } => "help",
        }
    }
}
