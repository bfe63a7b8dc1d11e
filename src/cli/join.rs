//! The `join` command, which makes this machine a replica using a token from `cluster invite`.

use super::context::Context;
use super::error::Error;
use super::machine::{self, MachineArgs, ReplicaPaths};
use clap::Args;
use quorumscale_cluster::invite::{Applicant, JoinError, PEER_PORT, Token, Welcome};
use quorumscale_config::{NewReplica, Peer};
use quorumscale_server::check_files;
use std::net::{IpAddr, SocketAddr};

pub(super) const EXAMPLES: &[&str] = &["join TOKEN -c two/config.yaml --address 127.0.0.9"];

#[derive(Debug, Args)]
pub(super) struct Join {
    /// Token from "cluster invite", or file:PATH
    #[arg(value_name = "TOKEN", value_parser = super::secret::text)]
    token: Vec<String>,
    /// Join as a witness, which stores the data and votes, but serves no clients
    #[arg(long)]
    witness: bool,
    #[command(flatten)]
    machine: MachineArgs,
}

pub(super) async fn run(context: &mut Context<'_>, args: &Join) -> Result<(), Error> {
    if args.token.is_empty() {
        return Err(Error::message(
            "missing argument TOKEN: run \"quorumscale cluster invite\" on an existing replica to get one",
        ));
    }
    let token: Token = args.token.concat().parse().map_err(|error| Error::message(format!("{error}")))?;
    let paths = ReplicaPaths::find(context)?;
    let existing = paths.existing_files();
    if !existing.is_empty() && !context.globals.force {
        return Err(Error::message(format!(
            "a server is already set up on this machine:\n  {}\nUse --force to move these files aside and set up \
             the new replica",
            existing.join("\n  ")
        )));
    }
    paths.prepare()?;

    let members = resolve(&token).await;
    let first = members.first().copied().ok_or_else(|| {
        Error::message(format!("cannot resolve {}: check this machine's DNS configuration", token.members.join(", ")))
    })?;
    let address = args.machine.address(first)?;
    // If the port is free, this machine was reinstalled, and takes its predecessor's place.
    let runs_here = |member: &SocketAddr| member.ip() == address && std::net::TcpListener::bind(member).is_err();
    if !args.machine.has_address() && members.iter().any(runs_here) {
        return Err(Error::message(format!(
            "a replica on this machine already uses {address}: choose another address with --address, such as \
             127.0.0.2"
        )));
    }
    let mut new = NewReplica {
        id: 0,
        address,
        peer_port: if first.port() == 0 { PEER_PORT } else { first.port() },
        server_url: args.machine.server_url()?,
        virtual_ip: None,
        data_dir: paths.data_dir.clone(),
        unix_socket: paths.unix_socket.clone(),
        peers: Vec::new(),
        is_witness: args.witness,
    };
    let welcome = machine::stop_for(&paths, request_admission(context, token, &new)).await?;
    context.eprintln(&format!("Joined the cluster as replica {}", welcome.replica));

    if paths.has_data() {
        let moved_to = paths.move_data_aside()?;
        context.eprintln(&format!("Moved the existing data to {}", moved_to.display()));
    }
    new.id = welcome.replica;
    new.peers = peers(&welcome, &new);
    new.virtual_ip = NewReplica::virtual_ip_in(&welcome.configuration);
    let member = welcome.from.parse().ok().map(|address: SocketAddr| address.ip());
    let text = new
        .joining_file("quorumscale join", &welcome.configuration, member)
        .map_err(|error| Error::message(error.to_string()))?;
    paths.write_secret(&welcome.secret)?;
    let config = paths.write_config(context, &text)?;
    context.eprintln(&format!("Wrote {}", paths.config.display()));
    suggest_import(context, &welcome.configuration);
    if !new.is_witness && new.virtual_ip.is_some_and(|ip| !ip.is_loopback()) {
        machine::allow_virtual_ip(context, &paths)?;
    }
    let missing: Vec<String> = check_files(&config).await.faults.iter().map(ToString::to_string).collect();
    if !missing.is_empty() {
        return Err(Error::message(format!(
            "the configuration refers to files that are missing on this machine:\n  {}\nCopy them from {}, then \
             start the server with \"systemctl enable --now quorumscale\" or \"{} serve -c {}\" to finish joining",
            missing.join("\n  "),
            welcome.from,
            context.program,
            quorumscale_util::shell::word(paths.config.display())
        )));
    }
    machine::start(context, &paths).await
}

/// Reports the tailnet-wide settings that were copied from the member's file, because copies can drift.
fn suggest_import(context: &mut Context<'_>, shared: &str) {
    let keys = NewReplica::tailnet_wide_keys_in(shared);
    if !keys.is_empty() {
        context.eprintln(&format!(
            "Copied tailnet-wide settings from the member's configuration file: {}. To store them once for all replicas, \
             run \"{} settings import\".",
            keys.join(", "),
            context.invocation()
        ));
    }
}

async fn request_admission(context: &mut Context<'_>, token: Token, new: &NewReplica) -> Result<Welcome, Error> {
    let join_error = |error: JoinError| Error::message(error.to_string());
    context.eprintln(&format!("Contacting {} ...", token.members.join(", ")));
    let address = SocketAddr::new(new.address, new.peer_port);
    let mut applicant = Applicant::new(token, new.peer_listener(), address.to_string()).await.map_err(join_error)?;
    for unreachable in applicant.look().await.map_err(join_error)? {
        context.eprintln(&format!("Warning: {unreachable} (continuing with another replica)"));
    }
    applicant.accept().await.map_err(join_error)
}

/// Returns the members' addresses that this machine can resolve.
async fn resolve(token: &Token) -> Vec<SocketAddr> {
    let mut existing = Vec::new();
    for member in &token.members {
        existing.extend(tokio::net::lookup_host(member).await.into_iter().flatten());
    }
    existing
}

/// Returns the members that this replica contacts at startup to verify that its data belongs to their cluster. The
/// count is odd, as is usual for voters.
fn peers(welcome: &Welcome, new: &NewReplica) -> Vec<Peer> {
    let own: IpAddr = new.address;
    let is_own = |address: &str| address.parse::<SocketAddr>().is_ok_and(|address| address.ip() == own);
    let others = welcome.members.iter().filter(|(id, address)| *id != welcome.replica && !is_own(address));
    let mut peers: Vec<Peer> = others.map(|(id, address)| Peer { id: *id, address: address.clone() }).collect();
    // Put the member that responded first.
    peers.sort_by_key(|peer| peer.address != welcome.from);
    if peers.len().is_multiple_of(2) {
        peers.pop();
    }
    peers
}
