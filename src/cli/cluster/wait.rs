//! `cluster wait`, which lets a script continue once the cluster is in a given state.

use crate::cli::client::Client;
use crate::cli::client::error::RequestError;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::go_format;
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_api::types::ClusterAnswer;
use quorumscale_cluster::{ClusterStatus, MemberStatus};
use quorumscale_config::duration;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, Args)]
pub(super) struct Wait {
    /// The state to wait for: healthy, caught-up or safe-to-stop
    #[arg(long = "for", value_name = "string", default_value = "healthy")]
    state: String,
    /// The replica that must be caught up or safe to stop (default: the one that responds)
    #[arg(long, value_name = "uint", value_parser = go_format::uint)]
    replica: Option<u64>,
    /// Also wait until the cluster has at least this many voters
    #[arg(long, value_name = "uint", value_parser = go_format::uint)]
    voters: Option<u64>,
    /// How long to wait; 0s checks once
    #[arg(long, value_name = "string", default_value = "5m")]
    timeout: String,
}

enum Goal {
    Healthy,
    /// The index is the latest commit at the first response, because continuous writes would outrun any later one.
    CaughtUp {
        index: Option<u64>,
    },
    SafeToStop,
}

pub(super) async fn run(context: &mut Context<'_>, args: &Wait) -> Result<(), Error> {
    let mut goal = match args.state.as_str() {
        "healthy" if args.replica.is_some() => {
            return Err(Error::message("--for healthy covers all replicas: remove --replica, or use --for caught-up"));
        }
        "healthy" => Goal::Healthy,
        "caught-up" => Goal::CaughtUp { index: None },
        "safe-to-stop" => Goal::SafeToStop,
        other => {
            return Err(Error::message(format!("invalid --for {other:?}: use healthy, caught-up or safe-to-stop")));
        }
    };
    let time_limit = duration::any(&args.timeout)
        .map_err(|error| Error::message(format!("invalid --timeout {:?}: {error}", args.timeout)))?;
    let (client, started_at) = (context.client()?, Instant::now());
    let mut shown = String::new();
    loop {
        let obstacle = match poll(&client).await? {
            Ok(answer) => match goal.check(args, &answer) {
                Ok(text) => return context.show(text, &answer),
                Err(obstacle) => obstacle,
            },
            Err(obstacle) => obstacle,
        };
        if started_at.elapsed() >= time_limit {
            return Err(Error::message(format!(
                "not {} after {}: {obstacle}\nRun \"{} cluster status\" for details.",
                args.state.replace('-', " "),
                args.timeout,
                context.invocation()
            )));
        }
        if obstacle != shown {
            context.eprintln(&format!("Waiting: {obstacle}"));
            shown = obstacle;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns the status, or a failure that can pass while the server starts. Other failures end the wait.
async fn poll(client: &Client) -> Result<Result<ClusterAnswer, String>, Error> {
    let error = match client.call::<ClusterAnswer>("getting cluster status", V1::getCluster).await {
        Ok(answer) => return super::status::require_operator(&answer.status).map(|()| Ok(answer)),
        Err(error) => error,
    };
    let can_pass = match &error {
        Error::Unreachable { cause, .. } => !matches!(**cause, RequestError::SocketDenied { .. }),
        Error::AllUnreachable { .. } => true,
        Error::Api(response) => response.status.is_server_error(),
        _ => false,
    };
    if can_pass { Ok(Err(error.to_string())) } else { Err(error) }
}

impl Goal {
    /// Returns a description of the state if it is reached, and of the first obstacle otherwise.
    fn check(&mut self, args: &Wait, answer: &ClusterAnswer) -> Result<String, String> {
        let status = &answer.status;
        if !status.has_quorum || status.leader.is_none() {
            return Err(status.outside.clone().unwrap_or_else(|| "the cluster has no quorum".into()));
        }
        let voters = status.voters().count() as u64;
        if let Some(expected) = args.voters.filter(|expected| voters < *expected) {
            return Err(format!("the cluster has {voters} of {expected} voters"));
        }
        let id = args.replica.unwrap_or(status.answered_by);
        let member = status.members.iter().find(|member| member.id == id);
        let member = member.ok_or_else(|| format!("replica {id} is not a member of the cluster"));
        match self {
            Self::Healthy => {
                status.members.iter().try_for_each(require_healthy)?;
                let failure =
                    [&status.writes_refused, &answer.forming, &answer.joins_fail].into_iter().find_map(Option::clone);
                failure.map_or_else(|| Ok("All replicas are healthy".into()), Err)
            }
            Self::CaughtUp { index } => {
                let member = member?;
                require_healthy(member)?;
                let applied = member.applied.unwrap_or(0);
                match *index.get_or_insert(applied.saturating_add(member.lag.unwrap_or(0))) {
                    index if applied < index => Err(format!("replica {id} has not applied log entry {index} yet")),
                    _ => Ok(format!("Replica {id} has caught up")),
                }
            }
            Self::SafeToStop => match status.can_stop(member?.id) {
                true => Ok(format!("Replica {id} can stop without costing the quorum")),
                false => Err(why_needed(status, id)),
            },
        }
    }
}

fn require_healthy(member: &MemberStatus) -> Result<(), String> {
    match member.problems.first() {
        _ if member.healthy => Ok(()),
        _ if member.term.is_none() => Err(format!("replica {} is not responding", member.id)),
        Some(problem) => Err(format!("replica {}: {}", member.id, problem.text)),
        None => Err(format!("replica {} is catching up", member.id)),
    }
}

fn why_needed(status: &ClusterStatus, id: u64) -> String {
    let unhealthy = status.voters().filter(|voter| voter.id != id).find_map(|voter| require_healthy(voter).err());
    let reason = unhealthy.unwrap_or_else(|| "the cluster has fewer than three voters".into());
    format!("the quorum depends on replica {id}, because {reason}")
}
