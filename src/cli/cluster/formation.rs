//! The commands for servers that get their replica IDs from the cluster.

use super::data_dir::check_data_dir_owner;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::production;
use clap::Args;
use quorumscale_cluster::formation::{self, PeerAddress};
use quorumscale_cluster::has_data;
use quorumscale_config::{Config, duration};
use serde_json::json;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(super) struct Resize {
    #[arg(value_name = "REPLICAS")]
    replicas: Option<String>,
    /// Peer address of the pods, with {ordinal} as a placeholder (default: from the configuration)
    #[arg(long, value_name = "string")]
    peer_address: Option<String>,
    /// File with the cluster secret (default: from the configuration)
    #[arg(long, value_name = "file")]
    secret_path: Option<PathBuf>,
    /// How long to wait for the departing replicas to be removed
    #[arg(long, value_name = "string", default_value = "2m")]
    timeout: String,
}

pub(super) async fn resize(context: &mut Context<'_>, args: &Resize) -> Result<(), Error> {
    let size =
        args.replicas.as_ref().ok_or_else(|| Error::message("missing argument: specify the number of REPLICAS"))?;
    let size = formation::parse_size(size).map_err(|error| invalid("REPLICAS", size, error))?;
    let (addresses, secret_path) = peers(context, args)?;
    let time_limit = duration::any(&args.timeout).map_err(|error| invalid("--timeout", &args.timeout, error))?;
    let resized = formation::resize(&addresses, &secret_path, size, time_limit).await;
    resized.map_err(|error| Error::message(format!("cannot change the number of replicas to {size}: {error}")))?;
    context.show(format!("The StatefulSet can now be scaled to {size}"), &json!({ "replicas": size }))
}

/// Returns the pods' address and the path of the secret. The configuration is only read if a flag is missing, because
/// the chart's hook has none.
fn peers(context: &Context<'_>, args: &Resize) -> Result<(PeerAddress, PathBuf), Error> {
    let parse = |text: &String| text.parse::<PeerAddress>().map_err(|error| invalid("--peer-address", text, error));
    let addresses = args.peer_address.as_ref().map(parse).transpose()?;
    if let (Some(addresses), Some(secret_path)) = (&addresses, &args.secret_path) {
        return Ok((addresses.clone(), secret_path.clone()));
    }
    let cluster = load_config(context)?.cluster;
    let addresses = addresses.or(cluster.stateful_set.map(|set| set.peer_address)).ok_or_else(|| {
        Error::message("cluster.stateful_set is not set: run the command in a pod, or add --peer-address")
    })?;
    Ok((addresses, args.secret_path.clone().unwrap_or(cluster.secret_path)))
}

fn load_config(context: &Context<'_>) -> Result<Config, Error> {
    let loaded = quorumscale_config::load(context.globals.config.as_deref(), &context.environment);
    Ok(loaded.map_err(|error| Error::message(format!("loading configuration: {error}")))?.config)
}

fn invalid(name: &str, value: &str, error: impl std::fmt::Display) -> Error {
    Error::message(format!("invalid value {value:?} for {name}: {error}"))
}

pub(super) fn bootstrap(context: &mut Context<'_>) -> Result<(), Error> {
    let config = load_config(context)?;
    match config.cluster.stateful_set.as_ref().map(|set| set.ordinal) {
        None if config.cluster.servers.is_none() => {
            return Err(Error::message("cluster.servers is not set: use \"setup\" to create a cluster"));
        }
        None | Some(0) => {}
        Some(ordinal) => return Err(Error::message(format!("this is pod {ordinal}: run the command in pod 0"))),
    }
    if has_data(&config.data_dir) {
        return Err(Error::message(format!("{} already has a cluster's data", config.data_dir.display())));
    }
    check_data_dir_owner(&config.data_dir)?;
    context.require_confirmation("Do you want to create a cluster with no users or nodes?")?;
    formation::allow_bootstrap(&config.data_dir).map_err(|error| unwritable(&config, &error))?;
    let line = "The cluster will be created as soon as all servers respond that they are empty";
    context.show(line, &json!({ "Result": line }))
}

/// Returns the address at which the other replicas reach this server.
pub(super) async fn peer_address(config: &Config) -> Result<String, Error> {
    let servers = config.cluster.servers.as_ref().filter(|servers| servers.finds_own_address);
    let Some((servers, listen)) = servers.zip(config.cluster.listen_addr) else {
        return Ok(config.cluster.advertise_addr.clone());
    };
    formation::own_address(servers, listen, &config.data_dir).await.map_err(|error| Error::message(error.to_string()))
}

/// Returns true if the replica ID is in the data directory instead of the configuration.
pub(super) fn is_automatic(config: &Config) -> bool {
    config.cluster.is_automatic() || formation::has_left(&config.data_dir)
}

/// Makes a running server without a quorum restart and recover the cluster.
pub(super) fn request_recovery(
    context: &mut Context<'_>,
    config: &Config,
    id: u64,
    is_production: bool,
) -> Result<(), Error> {
    context.eprintln(&format!(
        "Plan: this server restarts, and replica {id} becomes a new cluster that the other servers join.\nLost: any changes \
         that only the other replicas had. The server does not recover if it finds a quorum or a replica with newer data."
    ));
    context.require_confirmation(&format!(
        "Only continue if the other replicas are permanently lost. Create a new cluster from replica {id}?"
    ))?;
    let status = production::choose(context, is_production);
    formation::request_recovery(&config.data_dir, status).map_err(|error| unwritable(config, &error))?;
    let line = "Recovery requested. The server will restart and log the result";
    let text = line.to_owned() + &production::reminder(status, &context.invocation());
    context.show(text, &json!({ "Result": line }))
}

fn unwritable(config: &Config, error: &std::io::Error) -> Error {
    Error::message(format!("writing to {}: {error}", config.data_dir.display()))
}
