//! Writes this ingress's health to the state, where the name servers and `funnel status` read it.

use crate::listener::BindError;
use crate::tailscaled::DaemonError;
use crate::{Environment, meters};
use quorumscale_state::{Command, FunnelEdit, IngressReport};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::watch;

/// How often the stored report is compared with the current one, which also retries a failed write.
const INTERVAL: Duration = Duration::from_secs(1);

/// The health of the ingress's parts.
#[derive(Default)]
pub struct Health(watch::Sender<Parts>);

#[derive(Default)]
struct Parts {
    ports: BTreeMap<u16, Result<(), BindError>>,
    /// `None` until the first start has succeeded or failed.
    tailscaled: Option<Result<(), DaemonError>>,
}

impl Health {
    pub fn set_port(&self, port: u16, result: Result<(), BindError>) {
        self.0.send_modify(|parts| _ = parts.ports.insert(port, result));
    }

    pub fn remove_port(&self, port: u16) {
        self.0.send_modify(|parts| _ = parts.ports.remove(&port));
    }

    pub fn set_tailscaled(&self, result: Result<(), DaemonError>) {
        self.0.send_modify(|parts| parts.tailscaled = Some(result));
    }
}

/// Keeps this replica's report up to date.
#[allow(clippy::disallowed_methods, reason = "this is the replica's own change, which no request causes")]
pub async fn publish(env: &Environment, health: &Health) {
    let (cluster, replica) = (&env.cluster, env.cluster.id());
    let mut parts = health.0.subscribe();
    let mut logged = None;
    loop {
        let _ = tokio::time::timeout(INTERVAL, parts.changed()).await;
        let Some(report) = build(env, &parts.borrow_and_update()) else { continue };
        if logged.as_ref() != Some(&report) {
            match &report.problem {
                Some(problem) => tracing::warn!("the Funnel ingress is not ready: {}", problem.replace('\n', "; ")),
                None => tracing::info!(ports = ?report.ports, "the Funnel ingress is running"),
            }
            logged = Some(report.clone());
        }
        meters::set_ready(report.problem.is_none() && cluster.view().ingress_health(replica).is_healthy());
        if cluster.knows_this_run()
            && cluster.view().ingress_report(replica) != Some(&report)
            && let Err(error) =
                cluster.write(Command::EditFunnel { edit: FunnelEdit::Report { replica, report } }).await
        {
            tracing::debug!(%error, "failed to report the health of the Funnel ingress, will retry");
        }
    }
}

/// Returns the report, or `None` while the ingress is starting.
fn build(env: &Environment, parts: &Parts) -> Option<IngressReport> {
    let tailscaled = parts.tailscaled.as_ref()?.as_ref().err().map(ToString::to_string);
    // DNS records don't name a port, so one unavailable port makes the whole ingress unhealthy.
    let ports = parts.ports.values().filter_map(|result| Some(result.as_ref().err()?.to_string()));
    let name_server = env.name_server_problem.borrow().clone();
    let problems: Vec<String> = tailscaled.into_iter().chain(ports).chain(name_server).collect();
    let config = env.config.borrow();
    Some(IngressReport {
        incarnation: env.cluster.incarnation(),
        addresses: config.funnel.public_addresses.clone(),
        ports: parts.ports.iter().filter(|(_, result)| result.is_ok()).map(|(port, _)| *port).collect(),
        has_certificates: config.dns_settings().certificates != Default::default(),
        problem: (!problems.is_empty()).then(|| problems.join("\n")),
    })
}
