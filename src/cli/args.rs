//! The command tree. Value names follow the type names in the help output of cobra, the library that Headscale uses.

use super::output::Format;
use super::{
    addresses, apikeys, audit, auth, check, cluster, completion, console, debug, dns, generate, import, join, nodes,
    oauth_clients, policy, preauthkeys, server, settings, setup, users,
};
use super::{federated_identities, id_tokens};
use clap::{Args, Parser, Subcommand};
use quorumscale_util::sensitive::Sensitive;
use std::path::PathBuf;

/// The whole command line.
#[derive(Debug, Parser)]
#[command(about = "A highly available control server for Tailscale clients")]
pub(super) struct Cli {
    #[command(flatten)]
    pub(super) globals: Globals,
    #[command(subcommand)]
    pub(super) command: Command,
}

/// Flags that every command has.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct Globals {
    /// Configuration file (default: config.yaml in /etc/quorumscale, /etc/headscale, ~/.headscale or .)
    #[arg(short, long, global = true, value_name = "string")]
    pub(super) config: Option<PathBuf>,
    /// Output format: 'text', 'json', 'json-line' or 'yaml' (default: text)
    #[arg(short, long, global = true, value_name = "string", value_parser = Format::named)]
    pub(super) output: Option<Format>,
    /// Do not ask for confirmation
    #[arg(long, global = true, alias = "yes")]
    pub(super) force: bool,
    /// Comma-separated server URLs to use instead of the local socket, tried in order
    #[arg(long, global = true, value_name = "urls")]
    pub(super) server: Option<String>,
    /// API key for --server
    #[arg(long, global = true, value_name = "string")]
    pub(super) api_key: Option<Sensitive<String>>,
    /// Tailnet to manage, if the cluster has several (default: the API key's tailnet, or "default")
    #[arg(long, global = true, value_name = "name")]
    pub(super) tailnet: Option<String>,
}

/// The top-level commands.
#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Set up the first replica on this machine
    ///
    /// Writes the configuration, starts the server, and prints the command that connects the first client. By default,
    /// it uses the paths of the packaged systemd service. With -c, it keeps all files next to that configuration file
    /// and does not need root. Existing files are replaced only with --force. Use --virtual-ip or --server-url to give
    /// clients one address for all replicas, and --restore to start from a backup.
    Setup(setup::Setup),
    /// Join an existing cluster as a new replica
    ///
    /// Run "quorumscale cluster invite" on an existing replica to get the full command, including the token. The new
    /// replica copies the configuration and the data, and becomes a voter once it has caught up. It uses the same paths
    /// as "setup".
    Join(join::Join),
    /// Run the server
    Serve(server::ServeArgs),
    /// Show the version
    Version,
    /// Validate the configuration without starting the server
    Configtest,
    /// Validate configuration and policy files offline
    Check(check::Group),
    #[command(name = "dumpConfig", hide = true)]
    DumpConfig,
    /// Generate keys, secrets, an example configuration and documentation
    #[command(visible_alias = "gen")]
    Generate(generate::Group),
    /// Check the health of the server
    Health,
    /// Manage users
    #[command(visible_alias = "user")]
    Users(users::Group),
    /// Manage auth keys, which register nodes without an interactive login
    #[command(visible_aliases = ["preauthkey", "authkey", "pre"])]
    Preauthkeys(preauthkeys::Group),
    /// Manage API keys
    #[command(visible_aliases = ["apikey", "api"])]
    Apikeys(apikeys::Group),
    /// Manage OAuth clients for API access
    #[command(visible_aliases = ["oauth-client", "oauthclients", "oauthclient", "oauth"])]
    OauthClients(oauth_clients::Group),
    /// Manage federated identities, which let CI jobs authenticate without a stored secret
    #[command(visible_aliases = ["federated-identity", "federated"])]
    FederatedIdentities(federated_identities::Group),
    /// Manage the issuer of nodes' ID tokens
    IdTokens(id_tokens::Group),
    /// Manage webhooks, which report changes to nodes, users and the policy
    #[command(visible_alias = "webhook")]
    Webhooks(super::webhooks::Group),
    /// View and stream the audit log
    Audit(audit::Group),
    /// Print a one-time sign-in link for the web console
    Console(console::Console),
    /// Manage nodes
    #[command(visible_alias = "node")]
    Nodes(nodes::Group),
    /// Find out why a node cannot reach a destination, or why the connection is slow
    ///
    /// FROM is a node's name, ID or address. TO is a node, a service or an IP address. Add a port to check that port,
    /// or a user to check Tailscale SSH. The command checks the name, access, online status, policy, route and client
    /// settings, and then asks FROM to ping. It reports the first cause and its fix, or the path and the latency.
    Diagnose(super::diagnose::Diagnose),
    /// Show a node's network conditions and traffic, or list the most relayed nodes
    ///
    /// NODE is a name, ID or address. The output covers the last 24 hours: UDP, the NAT type, relay latencies, the time
    /// online, and direct and relayed bytes.
    Connectivity(super::connectivity::Connectivity),
    /// Manage services, which have their own name and addresses and fail over between hosts
    #[command(visible_aliases = ["service", "svc"])]
    Services(super::services::Group),
    /// Manage Funnel, which publishes nodes' services on the internet
    Funnel(super::funnel::Group),
    /// Manage tailnet lock, which keeps a compromised server from adding nodes
    Lock(super::lock::Group),
    /// Restore or erase deleted nodes, users and services
    Trash(super::trash::Group),
    /// Decide requests for temporary access
    Access(super::access::Group),
    /// Let an identity provider provision users and groups
    Scim(super::scim::Group),
    /// List, approve or reject pending logins and SSH checks
    Auth(auth::Group),
    /// Manage the access policy
    Policy(policy::Group),
    /// Run an SSH session recorder on this node
    ///
    /// The node must run tailscaled, and have a tag that an SSH rule lists as its "recorder". The recorder needs no
    /// configuration file and no access to a replica. It stores each session as an asciinema file. With --s3, it moves
    /// each file to the bucket when the session ends.
    Recorder(super::recorder::RecorderArgs),
    /// Check SSH session recording, and read stored recordings
    #[command(visible_alias = "recording")]
    Recordings(super::recordings::Group),
    /// Manage DNS records, name servers and the tailnet's domain
    Dns(dns::Group),
    /// Manage tailnet-wide settings
    ///
    /// Settings are stored in the cluster, override the configuration files, and apply without a restart.
    #[command(visible_alias = "setting")]
    Settings(settings::Group),
    /// Manage reserved addresses
    Addresses(addresses::Group),
    /// Host further tailnets on this cluster
    ///
    /// Each tailnet has its own users, nodes, policy and settings. To manage one, add --tailnet NAME to other commands.
    Tailnets(super::tailnets::Group),
    /// Share nodes with other tailnets on this cluster
    #[command(visible_alias = "share")]
    Shares(super::shares::Group),
    /// Manage replicas and backups
    Cluster(cluster::Group),
    /// Import data from another control server
    Import(import::Group),
    /// Generate a shell completion script
    Completion(completion::Group),
    #[command(hide = true)]
    Mockoidc,
    /// Collect a debug bundle, or load test a server
    Debug(debug::Group),
    /// Help about any command
    Help {
        #[arg(value_name = "command", hide = true)]
        commands: Vec<String>,
    },
}

impl Command {
    /// Returns true if `--tailnet` has an effect.
    pub(super) fn is_per_tailnet(&self) -> bool {
        use Command::*;
        match self {
            Cluster(group) => group.is_status(),
            Debug(group) => group.uses_the_api(),
            Setup(_) | Join(_) | Serve(_) | Configtest | Check(_) | Generate(_) | Recorder(_) | Tailnets(_) => false,
            _ => true,
        }
    }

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
            Self::Webhooks(_) => "webhooks",
            Self::Audit(_) => "audit",
            Self::Console(_) => "console",
            Self::Nodes(_) => "nodes",
            Self::Diagnose(_) => "diagnose",
            Self::Connectivity(_) => "connectivity",
            Self::Services(_) => "services",
            Self::Funnel(_) => "funnel",
            Self::Trash(_) => "trash",
            Self::Access(_) => "access",
            Self::Scim(_) => "scim",
            Self::Lock(_) => "lock",
            Self::Auth(_) => "auth",
            Self::Policy(_) => "policy",
            Self::Recorder(_) => "recorder",
            Self::Recordings(_) => "recordings",
            Self::Dns(_) => "dns",
            Self::Settings(_) => "settings",
            Self::Addresses(_) => "addresses",
            Self::Tailnets(_) => "tailnets",
            Self::Shares(_) => "shares",
            Self::Cluster(_) => "cluster",
            Self::Import(_) => "import",
            Self::Completion(_) => "completion",
            Self::Mockoidc => "mockoidc",
            Self::Debug(_) => "debug",
            Self::FederatedIdentities(_) => "federated-identities",
            Self::IdTokens(_) => "id-tokens",
            Self::OauthClients(_) => "oauth-clients",
            Self::Help { .. } => "help",
        }
    }
}
