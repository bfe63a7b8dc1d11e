//! The command `setup`: creates the first replica.

use super::context::Context;
use super::error::Error;
use super::machine::{self, MachineArgs, Place, parse_url};
use crate::cluster::invite::PEER_PORT;
use crate::config::{self, Config, NewReplica, ServerUrl};
use std::io::ErrorKind;
use std::net::{IpAddr, TcpListener};

/// An address for documentation (RFC 5737) to which no packet is sent. The routing table shows
/// which of this machine's addresses would be used for it.
const OUTSIDE: ([u8; 4], u16) = ([192, 0, 2, 1], 9);

#[derive(Debug, clap::Args)]
pub(super) struct Setup {
    #[command(flatten)]
    machine: MachineArgs,
}

pub(super) async fn run(context: &mut Context<'_>, setup: &Setup) -> Result<(), Error> {
    let args = &setup.machine;
    let place = Place::find(context)?;
    let found = place.occupied();
    if !found.is_empty() && !context.globals.force {
        return Err(Error::said(format!(
            "this machine has a server already:\n  {}\nWith --force the configuration is replaced (the one before is kept \
             beside it), and the data stay. To add this machine to another cluster, run \"quorumscale cluster invite\" there, \
             and what it prints here",
            found.join("\n  ")
        )));
    }
    let address = args.address(OUTSIDE.into())?;
    let server_url = match args.server_url()? {
        Some(url) => url,
        None => choose_url(context, address)?,
    };
    place.prepare()?;
    let before = known_replica(context, &place);
    let new = NewReplica {
        id: before.as_ref().map_or(1, |config| config.cluster.id),
        address,
        peer_port: PEER_PORT,
        server_url: Some(server_url),
        data_dir: place.data_dir.clone(),
        unix_socket: place.unix_socket.clone(),
        peers: Vec::new(),
    };
    if found.is_empty() {
        check_ports(&new)?;
    }
    place.allow_new_cluster()?;
    place.write_config(context, &new.first_file("quorumscale setup"))?;
    context.say(&format!("Wrote {}", place.config.display()));
    machine::start(context, &place).await
}

/// Asks for the URL if the command runs interactively. Otherwise returns the default.
fn choose_url(context: &mut Context<'_>, address: IpAddr) -> Result<ServerUrl, Error> {
    let usual = NewReplica::plain_url(address);
    let url = parse_url(&usual)?;
    let is_usable = url.reconnects();
    let question = match is_usable {
        true => format!("URL for clients (https://NAME, if a public name leads here) [{usual}]: "),
        false => "URL for clients, https:// and a name that leads to this machine: ".into(),
    };
    match context.terminal.ask(&question) {
        Some(answer) if !answer.is_empty() => parse_url(&answer),
        _ if is_usable => Ok(url),
        _ => Err(Error::said(format!(
            "{address} is a public address, and clients do not come back to those without TLS: let a name lead to it, and \
             give --server-url https://NAME"
        ))),
    }
}

/// Returns the configuration of existing data, which the new replica continues to use under the
/// same number.
fn known_replica(context: &Context<'_>, place: &Place) -> Option<Config> {
    let loaded = place.has_data().then(|| config::load(Some(&place.config), &context.surroundings).ok())??;
    Some(loaded.config)
}

/// Checks that the ports are free, so that the error is reported here and not in the server's log.
fn check_ports(new: &NewReplica) -> Result<(), Error> {
    for address in new.listeners() {
        let Err(error) = TcpListener::bind(address) else { continue };
        let hint = match error.kind() {
            ErrorKind::AddrInUse => "another program has it: stop that first",
            ErrorKind::AddrNotAvailable => "this machine does not have the address: name its own with --address",
            // The service may be allowed to use a port that this user may not.
            _ => continue,
        };
        return Err(Error::said(format!("cannot listen on {address}: {hint}")));
    }
    Ok(())
}
