//! The `debug swarm` command, which measures how many clients a cluster can serve.

use super::fleet;
use super::keys::{CreatedKey, KEY_CONCURRENCY, create_key};
use super::table::table;
use crate::cli::client::Client;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::identifier::{self, Identifier};
use crate::cli::input::read_text;
use crate::cli::{go_format, users};
use clap::Args;
use futures::{StreamExt, TryStreamExt};
use quorumscale_api::route::V1;
use quorumscale_config::duration;
use quorumscale_swarm::{AuthKeys, Dialer, LastPhase, Plan, Progress, Report, SPARES, Server, WorkdayPlan};
use serde_json::{Value, json};
use std::time::Duration;

const MAX_NODES: u64 = 500_000;
/// The latency of each reconnect and each workday operation is kept in memory.
const MAX_RECONNECTS: u64 = 10_000_000;
const MAX_WORKDAY: Duration = Duration::from_secs(7 * 24 * 3600);

#[derive(Debug, Args)]
pub(super) struct Swarm {
    /// Comma-separated HTTP or HTTPS URLs of the servers to distribute the nodes across (default: port 8080 on 127.0.0.1)
    #[arg(long, value_name = "urls", default_value = "http://127.0.0.1:8080", value_parser = go_format::strings)]
    servers: Vec<Vec<String>>,
    /// Reusable auth key or file:PATH, or @FILE with one single-use key per line
    #[arg(long, value_name = "string", default_value = "", hide_default_value = true)]
    #[arg(value_parser = crate::cli::secret::text, conflicts_with_all = ["user", "single_use"])]
    auth_key: String,
    /// User to create an ephemeral auth key for, instead of --auth-key
    #[arg(short, long, value_name = "user", default_value = "0", value_parser = identifier::parse)]
    user: Identifier,
    /// With --user, create a single-use key for each node
    #[arg(long)]
    single_use: bool,
    /// Number of nodes
    #[arg(short, long, value_name = "uint", default_value = "100", value_parser = go_format::uint)]
    nodes: u64,
    /// Number of nodes that open a stream; the others only register (default: all)
    #[arg(long, value_name = "uint", value_parser = go_format::uint)]
    connected: Option<u64>,
    /// Set to "fleet" to fill an empty cluster with users, tags and a policy that gives each node fewer than 300 peers
    #[arg(long, value_name = "string", value_parser = ["fleet"], conflicts_with_all = ["auth_key", "user", "single_use"])]
    policy: Option<String>,
    /// With --auth-key, expect the peers of "--policy fleet" in a cluster that already has the fleet's users and policy
    #[arg(long, requires = "auth_key")]
    assume_fleet: bool,
    /// Number of concurrent registrations and initial map requests
    #[arg(long, value_name = "uint", default_value = "32", value_parser = go_format::uint)]
    concurrency: u64,
    /// Number of changes of each kind to measure (default: 30)
    #[arg(long, value_name = "uint", value_parser = go_format::uint)]
    rounds: Option<u64>,
    /// Number of nodes that disconnect and reconnect (default: 10)
    #[arg(long, value_name = "uint", value_parser = go_format::uint)]
    flaps: Option<u64>,
    /// Number of reconnects for measuring the servers' CPU time per reconnect
    #[arg(long, value_name = "uint", value_parser = go_format::uint)]
    reconnects: Option<u64>,
    /// Simulate a working day of this length, in which laptops sleep and roam and CI nodes come and go; requires
    /// reusable keys in --auth-key that are not ephemeral
    #[arg(long, value_name = "duration", requires = "auth_key")]
    workday: Option<String>,
    /// Length of one simulated day, so that --workday covers the start of a day or several days
    #[arg(long, value_name = "duration", requires = "workday")]
    workday_pace: Option<String>,
    /// Has no effect, because nodes always dial as stock clients do
    #[arg(long = "workday-redial", requires = "workday")]
    _workday_redial: bool,
    /// Shell command to start together with --workday
    #[arg(long, value_name = "command", requires = "workday")]
    workday_command: Option<String>,
    /// How long to measure resource usage while all streams are idle
    #[arg(long, value_name = "duration", default_value = "0s", hide_default_value = true)]
    idle: String,
    /// Shell command that restarts all servers, run at the end after all nodes have disconnected
    #[arg(long, value_name = "command", default_value = "", hide_default_value = true)]
    restart: String,
    /// Shell command to run with all nodes connected, such as one that kills a replica
    #[arg(long, value_name = "command", default_value = "", hide_default_value = true)]
    storm: String,
    /// Last phase to run: join, connect, fanout or storm
    #[arg(long, value_name = "phase", default_value = "storm")]
    until: String,
    /// How long after the storm to keep counting peers reported as offline
    #[arg(long, value_name = "duration", default_value = "0s", hide_default_value = true)]
    watch: String,
    /// PIDs of the servers to measure (default: the processes listening on --servers)
    #[arg(long, value_name = "pids", value_parser = go_format::strings)]
    pids: Vec<Vec<String>>,
    /// Timeout for each phase (default: 3m)
    #[arg(long, value_name = "duration", default_value = "3m")]
    wait: String,
    /// Pause between phases (default: 2s)
    #[arg(long, value_name = "duration", default_value = "2s")]
    settle: String,
    /// Prefix for node names (default: swarm- and a random number)
    #[arg(long, value_name = "string", default_value = "", hide_default_value = true)]
    prefix: String,
    /// Do not log the nodes out at the end
    #[arg(long)]
    keep: bool,
    /// Allow load testing servers on other machines
    #[arg(long)]
    yes_really_load: bool,
}

pub(super) fn run(context: &mut Context<'_>, args: Swarm) -> Result<(), Error> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Error::message(format!("cannot start the async runtime: {error}")))?;
    runtime.block_on(perform(context, args))
}

async fn perform(context: &mut Context<'_>, args: Swarm) -> Result<(), Error> {
    let nodes = bounded("--nodes", args.nodes, MAX_NODES)?;
    let reconnects = args.reconnects.map(|count| bounded("--reconnects", count, MAX_RECONNECTS)).transpose()?;
    let workday = workday(&args)?;
    check_phases(&args)?;
    let servers = servers(&args).await?;
    let connected = bounded("--connected", args.connected.unwrap_or(args.nodes), args.nodes)?;
    let prefix = match args.prefix.as_str() {
        "" => format!("swarm-{:04x}", rand::random::<u16>()),
        given => given.into(),
    };
    let mut plan = Plan {
        pids: pids(&args)?,
        keys: AuthKeys::Each(Vec::new()),
        dialer: Dialer::start(connected, &["debug", "swarm-worker"])
            .map_err(|error| Error::message(error.to_string()))?,
        connected,
        is_fleet: args.policy.is_some() || args.assume_fleet,
        nodes,
        concurrency: bounded("--concurrency", args.concurrency, 10_000)?,
        rounds: bounded("--rounds", args.rounds.unwrap_or(30), 10_000)?,
        flaps: usize::try_from(args.flaps.unwrap_or(10)).unwrap_or(usize::MAX),
        reconnects: reconnects.unwrap_or(0),
        workday,
        idle: time("--idle", &args.idle)?,
        restart: Some(args.restart.clone()).filter(|command| !command.is_empty()),
        storm: Some(args.storm.clone()).filter(|command| !command.is_empty()),
        until: until(&args.until)?,
        watch_offline: time("--watch", &args.watch)?,
        time_limit: time("--wait", &args.wait)?,
        settle: time("--settle", &args.settle)?,
        prefix: prefix.clone(),
        leave: !args.keep,
        servers,
    };
    let created = match args.auth_key.as_str() {
        "" => {
            let client = context.client()?.with_min_timeout(Duration::from_secs(30));
            let created;
            if args.policy.is_some() {
                (created, plan.keys) = fleet::prepare(&client, nodes).await?;
            } else {
                created = create_keys(context, &client, &args, nodes + SPARES).await?;
                plan.keys = keys_of(&created);
            }
            Some((client, created))
        }
        given => {
            plan.keys = given_keys(given, nodes)?;
            None
        }
    };
    let set_policy = async |text| {
        let (client, _) =
            created.as_ref().ok_or_else(|| Error::message("the policy cannot be changed with --auth-key"))?;
        Ok(fleet::set_policy(client, text).await?)
    };
    let report = quorumscale_swarm::run(plan, &|text| Box::pin(set_policy(text)), &Progress::on_terminal()).await;
    let is_clean = clean_up(context, created.as_ref(), &args, &report, &prefix).await;
    context.show(table(&report, context.terminal.style()).trim_end(), &report)?;
    if report.has_failed_command {
        return Err(Error::message(
            "the command of --storm, --restart or --workday-command failed, so its phase's results are invalid: fix the \
             command, and run the swarm again",
        ));
    }
    is_clean
}

/// Rejects a flag for a phase that would not run.
fn check_phases(args: &Swarm) -> Result<(), Error> {
    if !time("--watch", &args.watch)?.is_zero() && args.storm.is_empty() {
        return Err(Error::message("--watch needs a storm to watch: add --storm"));
    }
    for (flag, is_given, phase) in [
        ("--connected", args.connected.is_some(), "connect"),
        ("--idle", !time("--idle", &args.idle)?.is_zero(), "connect"),
        ("--reconnects", args.reconnects.is_some(), "connect"),
        ("--workday", args.workday.is_some(), "connect"),
        ("--rounds", args.rounds.is_some(), "fanout"),
        ("--flaps", args.flaps.is_some_and(|flaps| flaps > 0), "storm"),
        ("--storm", !args.storm.is_empty(), "storm"),
    ] {
        if is_given && until(&args.until)? < until(phase)? {
            let last = &args.until;
            return Err(Error::message(format!("{flag} has no effect with --until {last}: use --until {phase}")));
        }
    }
    Ok(())
}

fn workday(args: &Swarm) -> Result<Option<WorkdayPlan>, Error> {
    let Some(text) = &args.workday else { return Ok(None) };
    let duration = time("--workday", text)?;
    if !(Duration::from_secs(1)..=MAX_WORKDAY).contains(&duration) {
        return Err(Error::message(format!("--workday {text}: must be between 1s and 7d")));
    }
    let text = args.workday_pace.as_ref().unwrap_or(text);
    let pace = time("--workday-pace", text)?;
    if !(Duration::from_secs(1)..=MAX_WORKDAY).contains(&pace) {
        return Err(Error::message(format!("--workday-pace {text}: must be between 1s and 7d")));
    }
    Ok(Some(WorkdayPlan { duration, pace, command: args.workday_command.clone() }))
}

fn time(flag: &str, text: &str) -> Result<Duration, Error> {
    duration::any(text).map_err(|error| Error::message(format!("invalid {flag}: {error}")))
}

fn bounded(flag: &str, value: u64, max: u64) -> Result<usize, Error> {
    match usize::try_from(value) {
        Ok(number) if (1..=max).contains(&value) => Ok(number),
        _ => Err(Error::message(format!("{flag} {value}: must be between 1 and {max}"))),
    }
}

/// Returns the servers, after checking that each one responds and may be load tested.
async fn servers(args: &Swarm) -> Result<Vec<Server>, Error> {
    let server_error = |error: quorumscale_swarm::UnfitServer| Error::message(error.to_string());
    let mut servers = Vec::new();
    for url in args.servers.concat() {
        let (_, address) = Server::resolve(&url).await.map_err(server_error)?;
        if !address.ip().is_loopback() && !args.yes_really_load {
            return Err(Error::message(format!(
                "server {url:?} is not on this machine: a load test can make it unavailable. Add --yes-really-load \
                 if you own it and it is not in production use"
            )));
        }
        servers.push(Server::find(&url).await.map_err(server_error)?);
    }
    match servers.is_empty() {
        true => Err(Error::message("--servers must contain at least one URL")),
        false => Ok(servers),
    }
}

fn pids(args: &Swarm) -> Result<Option<Vec<u32>>, Error> {
    let given = args.pids.concat();
    if given.is_empty() {
        return Ok(None);
    }
    let parse = |pid: &String| pid.parse().map_err(|_| Error::message(format!("--pids: {pid:?} is not a process ID")));
    given.iter().map(parse).collect::<Result<_, _>>().map(Some)
}

fn until(phase: &str) -> Result<LastPhase, Error> {
    match phase {
        "join" => Ok(LastPhase::Join),
        "connect" => Ok(LastPhase::Connect),
        "fanout" => Ok(LastPhase::Fanout),
        "storm" => Ok(LastPhase::Storm),
        other => Err(Error::message(format!("--until {other:?}: must be join, connect, fanout or storm"))),
    }
}

/// Returns the keys in `--auth-key`.
fn given_keys(given: &str, nodes: usize) -> Result<AuthKeys, Error> {
    let Some(file) = given.strip_prefix('@') else { return Ok(AuthKeys::One(given.into())) };
    let path = std::path::Path::new(file);
    let text = read_text(path)?;
    if quorumscale_api::types::error_text::has_private_key(&text) {
        return Err(Error::message(format!("{file} contains a private key: specify a file of auth keys")));
    }
    let keys: Vec<String> = text.split_whitespace().map(String::from).collect();
    match keys.len() {
        count if count < nodes => {
            Err(Error::message(format!("{file} has {count} keys, but {nodes} nodes need one each")))
        }
        _ => Ok(AuthKeys::Each(keys)),
    }
}

async fn create_keys(
    context: &Context<'_>,
    client: &Client,
    args: &Swarm,
    nodes: usize,
) -> Result<Vec<CreatedKey>, Error> {
    if args.user == Identifier::Id(0) {
        return Err(Error::message("either --auth-key or --user is required"));
    }
    let user = users::id_of(context, &args.user).await?;
    let count = if args.single_use { nodes } else { 1 };
    let make = |_| create_key(client, json!({ "user": user, "reusable": !args.single_use }));
    futures::stream::iter(0..count).map(make).buffer_unordered(KEY_CONCURRENCY).try_collect().await
}

fn keys_of(created: &[CreatedKey]) -> AuthKeys {
    match created {
        [one] => AuthKeys::One(one.key.clone()),
        many => AuthKeys::Each(many.iter().map(|created| created.key.clone()).collect()),
    }
}

/// Deletes the keys that were created, and reports which nodes remain.
async fn clean_up(
    context: &mut Context<'_>,
    created: Option<&(Client, Vec<CreatedKey>)>,
    args: &Swarm,
    report: &Report,
    prefix: &str,
) -> Result<(), Error> {
    let Some((client, keys)) = created else {
        let state = if args.keep { "" } else { " but are logged out, unless their key was ephemeral" };
        context.eprintln(&format!("The nodes {prefix}-* stay registered{state}. Run \"nodes list\" to see them."));
        return Ok(());
    };
    let delete = |key: &CreatedKey| {
        let route = V1::deletePreAuthKey.param("id", &key.id);
        async move { client.call::<Value>("deleting auth key", route).await.map(drop) }
    };
    let deletions: Vec<_> = keys.iter().map(delete).collect();
    let deleted: Vec<Result<(), Error>> =
        futures::stream::iter(deletions).buffer_unordered(KEY_CONCURRENCY).collect().await;
    let failed = report.leave.as_ref().map_or(report.nodes, |leave| leave.result.failed);
    if args.keep || failed > 0 {
        context.eprintln(&format!(
            "{failed} of the nodes {prefix}-* stay registered. They are ephemeral, so the server deletes them after \
             the inactivity timeout."
        ));
    }
    deleted.into_iter().collect()
}
