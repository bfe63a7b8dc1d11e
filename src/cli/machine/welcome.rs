//! Shows the progress of a server that has just been set up, and the next steps.

use super::super::context::Context;
use super::super::error::Error;
use crate::cli::client::Client;
use crate::cli::production;
use quorumscale_api::route::V1;
use quorumscale_api::types::InvitationList;
use quorumscale_cluster::{ClusterStatus, MemberStatus};
use quorumscale_settings::INITIAL_SETTINGS;
use quorumscale_state::restoration::CopyStatus;
use std::path::Path;
use std::time::{Duration, Instant};

/// How often the server's status is polled.
const INTERVAL: Duration = Duration::from_millis(300);
/// How often the progress is printed.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(3);
/// How long to wait for the server to respond on its socket.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the replica may wait to be added before an explanation is printed.
const HINT_DELAY: Duration = Duration::from_secs(30);
/// How long a new voter waits for the leader to remove the replica that it replaces.
const REPLACE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a new voter waits for the initial settings, the virtual IP and the other replicas.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(8);
/// How long to wait for the first certificate. A DNS challenge can take minutes.
const CERTIFICATE_TIMEOUT: Duration = Duration::from_secs(300);

/// The progress of a new replica.
#[derive(Debug, PartialEq, Eq)]
enum Stage {
    /// No leader has added the replica.
    Waiting,
    /// The number of log entries copied so far, and the total.
    Copying(u64, u64),
    /// The replica is a voter, but the cluster has no leader.
    Electing,
    Ready,
}

/// Prints the progress until the replica is a voter, and then the next steps.
pub(in crate::cli) async fn welcome(context: &mut Context<'_>) -> Result<(), Error> {
    let loaded = quorumscale_config::load(context.globals.config.as_deref(), &context.environment);
    let config = loaded.map_err(|error| Error::message(format!("loading configuration: {error}")))?.config;
    let client = context.client()?;
    let started = Instant::now();
    let (mut last_progress, mut explained) = (None::<Instant>, false);
    loop {
        tokio::time::sleep(INTERVAL).await;
        let status: ClusterStatus = match client.call("getting cluster status", V1::getCluster).await {
            Ok(status) => status,
            Err(error) if started.elapsed() > START_TIMEOUT => return Err(error),
            Err(_) => continue,
        };
        let stage = stage(&status);
        if stage == Stage::Ready {
            return finish(context, &client, &config, status).await;
        }
        if last_progress.is_none_or(|at| at.elapsed() >= PROGRESS_INTERVAL) {
            last_progress = Some(Instant::now());
            context.eprintln(&progress(&stage, &config.data_dir));
        }
        if stage == Stage::Waiting && started.elapsed() > HINT_DELAY && !std::mem::replace(&mut explained, true) {
            context.eprintln(
                "No leader has added this replica yet. Run \"quorumscale cluster status\" on an existing replica to \
                 see why. Still waiting ...",
            );
        }
    }
}

/// Waits until the status is final, and prints it with the next steps.
async fn finish(
    context: &mut Context<'_>,
    client: &Client,
    config: &quorumscale_config::Config,
    status: ClusterStatus,
) -> Result<(), Error> {
    let mut status = await_replacement(context, client, status).await;
    let deadline = Instant::now() + SETTLE_TIMEOUT;
    loop {
        let was_settled = is_settled(&status) && !config.data_dir.join(INITIAL_SETTINGS).exists();
        // The client access report depends on the settings, so fetch it again.
        status = refresh(client, status).await;
        if was_settled && is_settled(&status) || Instant::now() > deadline {
            break;
        }
    }
    if config.data_dir.join(INITIAL_SETTINGS).exists() {
        let program = context.invocation();
        context.eprintln(&format!(
            "Warning: the initial settings are not stored yet. \"{program} cluster status\" shows why."
        ));
    }
    let mut has_users = true;
    if status.members.len() == 1 {
        let users = client.call::<serde_json::Value>("listing users", V1::listUsers).await;
        has_users = users.is_ok_and(|list| list["users"][0].is_object());
    }
    let url = status.client_access.as_ref().map_or(config.server_url.as_str(), |access| &access.server_url);
    let copy = copy_status(client).await;
    let orders_certificate = matches!(config.tls, Some(quorumscale_config::Tls::Acme(_))) && url.starts_with("https:");
    if orders_certificate && copy == CopyStatus::Confirmed {
        await_certificate(context, client).await?;
    }
    let program = context.invocation();
    let mut text = warnings(&status) + &next_steps(&status, url, has_users, &program);
    text += &production::reminder(copy, &program);
    if let Ok(report) = std::fs::read_to_string(config.data_dir.join(production::REPORT_FILE)) {
        text += &format!("\n\n{report}");
    }
    context.show(text, &status)
}

async fn copy_status(client: &Client) -> CopyStatus {
    let status: serde_json::Value = client.call("getting cluster status", V1::getCluster).await.unwrap_or_default();
    match (status["rehearsal"] == true, status["unconfirmed"] == true) {
        (true, _) => CopyStatus::Rehearsal,
        (false, true) => CopyStatus::Unconfirmed,
        (false, false) => CopyStatus::Confirmed,
    }
}

/// Waits for the first certificate, without which none of the next steps work.
async fn await_certificate(context: &mut Context<'_>, client: &Client) -> Result<(), Error> {
    let (deadline, mut is_announced) = (Instant::now() + CERTIFICATE_TIMEOUT, false);
    let reason = loop {
        let status: serde_json::Value = client.call("getting cluster status", V1::getCluster).await.unwrap_or_default();
        match status["joins_fail"].as_str() {
            _ if status["certificate_end"].is_string() => return Ok(()),
            Some(reason) => break reason.to_owned(),
            None if Instant::now() > deadline => break "the server has no certificate yet".into(),
            None if !std::mem::replace(&mut is_announced, true) => context.eprintln("Waiting for the certificate ..."),
            None => {}
        }
        tokio::time::sleep(INTERVAL).await;
    };
    let program = context.invocation();
    Err(Error::message(format!(
        "{reason}.\nThe server is set up and keeps trying. Once \"{program} cluster status\" is healthy, continue with \
         \"{program} console\"."
    )))
}

/// Waits until the replica that this one replaces has been removed or is back.
async fn await_replacement(context: &mut Context<'_>, client: &Client, mut status: ClusterStatus) -> ClusterStatus {
    let deadline = Instant::now() + REPLACE_TIMEOUT;
    let replaced = loop {
        // A leader change can make the request fail.
        match client.call::<InvitationList>("listing invitations", V1::listInvitations).await {
            Ok(list) => {
                let mut own = list.invitations.into_iter().filter(|found| found.replica == Some(status.answered_by));
                break own.find_map(|invitation| invitation.replaces);
            }
            Err(_) if Instant::now() > deadline => break None,
            Err(_) => status = refresh(client, status).await,
        }
    };
    let Some(replaced) = replaced else { return status };
    let health = |status: &ClusterStatus| status.members.iter().find(|m| m.id == replaced).map(|m| m.healthy);
    if health(&status) == Some(false) {
        context.eprintln(&format!("Waiting for the leader to remove replica {replaced} ..."));
    }
    while health(&status) == Some(false) && Instant::now() < deadline {
        status = refresh(client, status).await;
    }
    context.eprintln(&match health(&status) {
        None => format!("Replica {replaced} was replaced and is no longer a member."),
        Some(true) => format!("Replica {replaced} is back, so it remains a member."),
        Some(false) => format!(
            "Warning: replica {replaced} is still a member and is not healthy. \"{} cluster status\" shows why.",
            context.invocation()
        ),
    });
    status
}

/// Returns the status after a pause, or the previous one if the server does not respond.
async fn refresh(client: &Client, previous: ClusterStatus) -> ClusterStatus {
    tokio::time::sleep(INTERVAL).await;
    client.call("getting cluster status", V1::getCluster).await.unwrap_or(previous)
}

/// Returns true if nothing in the status is likely to change within moments.
fn is_settled(status: &ClusterStatus) -> bool {
    let access = status.client_access.as_ref();
    access.is_some_and(|access| access.virtual_ip.is_none() || access.virtual_ip_holder.is_some())
        && status.members.iter().all(|member| member.healthy || member.role == "learner")
}

fn warnings(status: &ClusterStatus) -> String {
    let Some(access) = &status.client_access else { return String::new() };
    let single = access
        .single_point_of_failure
        .iter()
        .filter(|_| status.members.len() > 1)
        .map(|text| format!("\nSingle point of failure: {text}\n"));
    access.virtual_ip_problems.iter().map(|problem| format!("\nWarning: {problem}\n")).chain(single).collect()
}

fn stage(status: &ClusterStatus) -> Stage {
    let own = status.members.iter().find(|member| member.id == status.answered_by);
    match own {
        None => Stage::Waiting,
        Some(MemberStatus { role, applied, lag, .. }) if role == "learner" => {
            let applied = applied.unwrap_or(0);
            Stage::Copying(applied, applied + lag.unwrap_or(0))
        }
        Some(_) if status.has_quorum && status.leader.is_some() => Stage::Ready,
        Some(_) => Stage::Electing,
    }
}

fn progress(stage: &Stage, data_dir: &Path) -> String {
    match stage {
        // The replica receives a first snapshot before it knows that it was added.
        Stage::Waiting => match bytes_in(data_dir) >> 20 {
            0 => "Waiting for the leader to add this replica ...".into(),
            received => format!("Copying: {received} MiB received ..."),
        },
        Stage::Copying(applied, all) => format!("Copying: {applied} of {all} log entries ..."),
        Stage::Electing => "Waiting for a leader ...".into(),
        Stage::Ready => String::new(),
    }
}

fn bytes_in(directory: &Path) -> u64 {
    let Ok(entries) = std::fs::read_dir(directory) else { return 0 };
    let size = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(found) if found.is_dir() => bytes_in(&entry.path()),
        Ok(found) => found.len(),
        Err(_) => 0,
    };
    entries.flatten().map(size).sum()
}

fn next_steps(status: &ClusterStatus, url: &str, has_users: bool, program: &str) -> String {
    let voters = status.members.iter().filter(|member| member.role != "learner").count();
    let id = status.answered_by;
    let first_client = match has_users {
        true => String::new(),
        false => format!(
            "Create your account:\n    {program} users invite NAME --role admin\nOn the first client, run this and open the link that it \
             prints:\n    sudo tailscale up --login-server {url}\n"
        ),
    };
    match voters {
        1 => format!(
            "\nThe server is running at {url}.\n\n{first_client}To manage the tailnet in a browser:\n    {program} \
             console\n\nOne server is enough to start. To survive its loss, add two more at a shared address \
             (docs/guides/client-access.md):\n    {program} cluster invite"
        ),
        2 => format!(
            "\nReplica {id} is one of 2 voters. Add a third, because a cluster of two cannot accept writes while \
             either is down.\n    {program} cluster invite"
        ),
        many => format!(
            "\nReplica {id} is one of {many} voters; the cluster tolerates {} failure{}.\n    {program} cluster status",
            status.failures_tolerated,
            if status.failures_tolerated == 1 { "" } else { "s" }
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(role: Option<&str>) -> ClusterStatus {
        let member = |role: &str| MemberStatus {
            id: 2,
            address: "192.0.2.2:7946".into(),
            role: role.into(),
            term: Some(1),
            applied: Some(30),
            lag: Some(70),
            clients: Some(0),
            version: String::new(),
            secret: String::new(),
            healthy: true,
            ..MemberStatus::default()
        };
        ClusterStatus {
            cluster_id: String::new(),
            answered_by: 2,
            leader: Some(1),
            has_quorum: true,
            failures_tolerated: 0,
            members: role.map(member).into_iter().collect(),
            ..ClusterStatus::default()
        }
    }

    #[test]
    fn replica_is_ready_once_voter_with_leader() {
        assert_eq!(stage(&status(None)), Stage::Waiting);
        assert_eq!(stage(&status(Some("learner"))), Stage::Copying(30, 100));
        assert_eq!(stage(&status(Some("follower"))), Stage::Ready);
        let without_leader = ClusterStatus { leader: None, ..status(Some("follower")) };
        assert_eq!(stage(&without_leader), Stage::Electing);
    }
}
