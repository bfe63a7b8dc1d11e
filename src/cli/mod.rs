//! The CLI: Headscale's commands, plus additional ones such as `cluster`.
//!
//! Commands communicate with a server only through the REST API (`client`), either over the admin socket or by URL with
//! an API key. Names, flags and piped output match Headscale's, because scripts depend on them.
//! Messages use the name that the program was invoked as. Each command group has its own file, is listed only
//! in this one, and uses `context::Context`. Imports only point downward, so code that a group's commands share is
//! in a file next to them, and not in the group's file.
//!
//! | File | Contents |
//! |---|---|
//! | `invocation.rs`, `args.rs`, `applicability.rs`, `parse.rs`, `help.rs`, `catalog.rs`, `suggest.rs` | the command line, and help and errors in cobra's format |
//! | `context.rs`, `output.rs`, `legacy_json.rs`, `table.rs`, `yaml.rs`, `terminal.rs` | the output of commands |
//! | `identifier.rs`, `nodes/lookup.rs`, `users/lookup.rs` | selecting a node or a user by ID or name |
//! | `setup.rs`, `join.rs`, `machine/` | setting up a replica on this machine |
//! | `client/` | the client for the REST API, and the choice of a server |
//! | other files | one group of commands each |

mod access;
mod addresses;
mod apikeys;
mod applicability;
mod apply;
mod approvals;
mod apps;
mod args;
mod audit;
mod auth;
mod backup_source;
mod catalog;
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
mod federated_identities;
mod funnel;
mod generate;
mod go_format;
mod groups;
mod help;
mod hints;
mod https;
mod id_tokens;
mod identifier;
mod impact;
mod import;
mod input;
pub mod invocation;
mod join;
mod key_expiry;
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
mod production;
mod recorder;
mod recordings;
mod reference;
mod relative_time;
mod runtime;
mod s3;
mod scim;
mod secret;
mod server;
mod services;
mod settings;
mod setup;
mod shares;
mod spellings;
mod suggest;
mod table;
mod tags;
mod tailnets;
mod terminal;
mod trash;
mod users;
mod webhooks;

#[cfg(test)]
mod tests;

use args::Globals;
use catalog::Catalog;
use clap::{CommandFactory, Parser, Subcommand};
use context::Context;
use error::Error;
use runtime::runtime;
pub use server::{Serve, ServeError};

const CATALOG: Catalog = Catalog { declare: Cli::command, tasks: &TASKS, examples: EXAMPLES };

/// The whole command line.
#[derive(Debug, Parser)]
#[command(about = "A highly available control server for Tailscale clients")]
struct Cli {
    #[command(flatten)]
    globals: Globals,
    #[command(subcommand)]
    command: Command,
}

/// The top-level commands.
#[derive(Debug, Subcommand)]
enum Command {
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
    Configtest(check::Strictness),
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
    Webhooks(webhooks::Group),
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
    ///
    /// To find out why a user cannot open an application, pass the user as FROM and app:NAME as TO.
    Diagnose(diagnose::Diagnose),
    /// Show a node's network conditions and traffic, or list the most relayed nodes
    ///
    /// NODE is a name, ID or address. The output covers the last 24 hours: UDP, the NAT type, relay latencies, the time
    /// online, and direct and relayed bytes.
    Connectivity(connectivity::Connectivity),
    /// Manage services, which have their own name and addresses and fail over between hosts
    #[command(visible_aliases = ["service", "svc"])]
    Services(services::Group),
    /// Manage Funnel, which publishes nodes' services on the internet
    Funnel(funnel::Group),
    /// Publish web applications behind the tailnet's login
    #[command(visible_alias = "app")]
    Apps(apps::Group),
    /// Manage tailnet lock, which keeps a compromised server from adding nodes
    Lock(lock::Group),
    /// Restore or erase deleted nodes, users and services
    Trash(trash::Group),
    /// List everything that is waiting for approval, with the command that approves it
    Approvals,
    /// Decide requests for temporary access
    Access(access::Group),
    /// Let an identity provider provision users and groups
    Scim(scim::Group),
    /// List, approve or reject pending logins and SSH checks
    Auth(auth::Group),
    /// Manage the access policy
    Policy(policy::Group),
    /// Manage groups of users
    #[command(subcommand, visible_alias = "group")]
    Groups(groups::Command),
    /// Run an SSH session recorder on this node
    ///
    /// The node must run tailscaled, and have a tag that an SSH rule lists as its "recorder". The recorder needs no
    /// configuration file and no access to a replica. It stores each session as an asciinema file. With --s3, it moves
    /// each file to the bucket when the session ends.
    Recorder(recorder::RecorderArgs),
    /// Check SSH session recording, and read stored recordings
    #[command(visible_alias = "recording")]
    Recordings(recordings::Group),
    /// Manage DNS records, name servers and the tailnet's domain
    Dns(dns::Group),
    /// Manage tailnet-wide settings
    ///
    /// Settings are stored in the cluster, override the configuration files, and apply without a restart.
    #[command(visible_alias = "setting")]
    Settings(settings::Group),
    /// Make the tailnet match a file
    ///
    /// Shows a plan with its effect on access, and applies that plan after you confirm it. The file can declare
    /// settings, the policy, users, DNS records, services, applications, webhooks and credentials. A resource that is
    /// missing from the file is removed only if an earlier run listed it.
    Apply(apply::Apply),
    /// Manage reserved addresses
    Addresses(addresses::Group),
    /// Host further tailnets on this cluster
    ///
    /// Each tailnet has its own users, nodes, policy and settings. To manage one, add --tailnet NAME to other commands.
    Tailnets(tailnets::Group),
    /// Share nodes with other tailnets on this cluster
    #[command(visible_alias = "share")]
    Shares(shares::Group),
    /// Manage replicas
    Cluster(cluster::Group),
    /// Save, inspect and restore backups
    #[command(visible_alias = "backups")]
    Backup(cluster::snapshot::Group),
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
    /// Returns true if `--tailnet` has an effect on a command that uses a server.
    fn is_per_tailnet(&self) -> bool {
        use Command::*;
        match self {
            Cluster(group) => group.is_status(),
            Debug(group) => group.uses_the_api(),
            Backup(_) | Tailnets(_) => false,
            _ => true,
        }
    }
}

const TASKS: [(&str, &str); 7] = [
    ("Get started", "setup console join import"),
    ("People and access", "users groups policy approvals access diagnose audit scim"),
    ("Nodes and network", "nodes preauthkeys auth dns services apps funnel shares connectivity addresses trash"),
    (
        "Security and automation",
        "apply apikeys oauth-clients federated-identities id-tokens webhooks lock recordings recorder",
    ),
    ("Servers", "cluster backup settings tailnets serve health"),
    ("Configuration and debugging", "configtest check generate debug"),
    ("Other commands", "completion version help"),
];

const EXAMPLES: &[&[&str]] = &[
    access::EXAMPLES,
    addresses::EXAMPLES,
    apikeys::EXAMPLES,
    apply::EXAMPLES,
    apps::EXAMPLES,
    audit::EXAMPLES,
    auth::EXAMPLES,
    check::EXAMPLES,
    cluster::EXAMPLES,
    completion::EXAMPLES,
    connectivity::EXAMPLES,
    console::EXAMPLES,
    debug::EXAMPLES,
    diagnose::EXAMPLES,
    dns::EXAMPLES,
    federated_identities::EXAMPLES,
    funnel::EXAMPLES,
    generate::EXAMPLES,
    groups::EXAMPLES,
    id_tokens::EXAMPLES,
    import::EXAMPLES,
    join::EXAMPLES,
    lock::EXAMPLES,
    nodes::EXAMPLES,
    oauth_clients::EXAMPLES,
    policy::EXAMPLES,
    preauthkeys::EXAMPLES,
    recordings::EXAMPLES,
    scim::EXAMPLES,
    server::EXAMPLES,
    services::EXAMPLES,
    settings::EXAMPLES,
    setup::EXAMPLES,
    shares::EXAMPLES,
    tailnets::EXAMPLES,
    trash::EXAMPLES,
    users::EXAMPLES,
    webhooks::EXAMPLES,
];

fn dispatch(cli: Cli, context: &mut Context<'_>, serve: Serve) -> Result<(), Error> {
    if context.globals.tailnet.is_some() && !cli.command.is_per_tailnet() {
        return Err(applicability::not_per_tailnet());
    }
    match cli.command {
        Command::Serve(args) => server::serve(context, &args, serve),
        Command::Setup(args) => runtime()?.block_on(setup::run(context, &args)),
        Command::Join(args) => runtime()?.block_on(join::run(context, &args)),
        Command::Configtest(strictness) => runtime()?.block_on(check::run_configtest(context, &strictness)),
        Command::Check(group) => runtime()?.block_on(check::run(context, group)),
        Command::Recorder(args) => recorder::run(context, args),
        Command::Version => server::version(context),
        Command::Generate(group) => generate::run(context, group),
        Command::Completion(group) => completion::run(context, group),
        Command::Help { commands } => {
            let path: Vec<&str> = commands.iter().map(String::as_str).collect();
            let root = parse::command(&CATALOG, &context.program);
            context.terminal.print(&help::of(&CATALOG, &root, &path, &context.program)?)
        }
        Command::Debug(group) => debug::run(context, group),
        Command::DumpConfig => Err(Error::message("dumpConfig is not supported")),
        Command::Mockoidc => Err(Error::message("mockoidc is not supported")),
        remote => runtime()?.block_on(dispatch_remote(remote, context)),
    }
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
        Command::Apps(group) => apps::run(context, group).await,
        Command::IdTokens(group) => id_tokens::run(context, group).await,
        Command::Audit(group) => audit::run(context, group).await,
        Command::Console(args) => console::run(context, &args).await,
        Command::Nodes(group) => nodes::run(context, group).await,
        Command::Diagnose(args) => diagnose::run(context, args).await,
        Command::Connectivity(args) => connectivity::run(context, args).await,
        Command::Services(group) => services::run(context, group).await,
        Command::Trash(group) => trash::run(context, group).await,
        Command::Access(group) => access::run(context, group).await,
        Command::Scim(group) => scim::run(context, group).await,
        Command::Lock(group) => lock::run(context, group).await,
        Command::Auth(group) => auth::run(context, group).await,
        Command::Recordings(group) => recordings::run(context, group).await,
        Command::Policy(group) => policy::run(context, group).await,
        Command::Groups(command) => groups::run(context, command).await,
        Command::Dns(group) => dns::run(context, group).await,
        Command::Settings(group) => settings::run(context, group).await,
        Command::Apply(args) => apply::run(context, args).await,
        Command::Addresses(group) => addresses::run(context, group).await,
        Command::Tailnets(group) => tailnets::run(context, group).await,
        Command::Shares(group) => shares::run(context, group).await,
        Command::Cluster(group) => cluster::run(context, group).await,
        Command::Backup(group) => cluster::snapshot::run(context, group).await,
        Command::Approvals => approvals::run(context).await,
        Command::Import(group) => import::run(context, group).await,
        _ => unreachable!("dispatch runs the local commands"),
    }
}
