//! Reports conditions that last, such as a route without a router or a request in the approvals inbox. The state
//! remembers the reported ones, so a new leader doesn't repeat them.

use futures::future::BoxFuture;
use quorumscale_cluster::Cluster;
use quorumscale_state::AlertKind::{self, *};
use quorumscale_state::Unapproved::Pending;
use quorumscale_state::people::access::{self, RequestStatus};
use quorumscale_state::people::notice_expiry;
use quorumscale_state::{Alert, AlertData, Command, ConditionGroup, HostHealth, MAX_CONDITIONS, NodeId, State, Time};
use quorumscale_util::live::Live;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A condition is reported when it is seen in two consecutive rounds, which skips requests that the policy approves.
const ROUND: Duration = Duration::from_secs(2);
/// The number of alerts of one kind per round.
const MAX_BEGUN: usize = 20;
const CERTIFICATE_NOTICE: Duration = Duration::from_secs(14 * 24 * 60 * 60);
/// How long an ACME renewal may take. Short-lived certificates are always within [`CERTIFICATE_NOTICE`].
const RENEWAL_GRACE: Duration = Duration::from_secs(60 * 60);

/// A condition's key within its group, and the data of its alert.
type Condition = (String, AlertData);

/// Runs until the future is dropped. `certificate_end` is the expiry of this replica's certificate file.
pub fn watch_conditions(cluster: Cluster, certificate_end: Live<Option<Time>>) -> BoxFuture<'static, ()> {
    let shared = AlertKind::ALL.iter().map(|kind| ConditionGroup { kind: *kind, replica: None });
    let own = ConditionGroup { kind: CertificateExpiring, replica: Some(cluster.id()) };
    let mut groups: Vec<_> = shared.chain([own]).map(|group| (group, BTreeSet::new())).collect();
    Box::pin(async move {
        loop {
            cluster.metronome().tick(ROUND).await;
            for (group, seen) in &mut groups {
                let (view, now) = (cluster.view(), cluster.now());
                let current = match group.replica {
                    None if !cluster.is_leader() => continue,
                    _ if view.alert_subscribers(group.kind).is_empty() => BTreeMap::new(),
                    None => find(&view, group.kind, now).take(MAX_CONDITIONS).collect(),
                    Some(replica) => {
                        let end = certificate_end.get().filter(|end| *end <= now + CERTIFICATE_NOTICE);
                        end.map(|end| (end.to_string(), Alert::data(&[("replica", &replica), ("expiration", &end)])))
                            .into_iter()
                            .collect()
                    }
                };
                let before = std::mem::replace(seen, current.keys().cloned().collect());
                if let Some(command) = changes(&view, *group, &before, current)
                    && let Err(error) = cluster.submit(Default::default(), command).await
                {
                    tracing::debug!(%error, "cannot queue an alert yet");
                }
            }
        }
    })
}

fn changes(
    view: &State,
    group: ConditionGroup,
    before: &BTreeSet<String>,
    mut current: BTreeMap<String, AlertData>,
) -> Option<Command> {
    let ended: Vec<_> =
        view.reported_conditions(group).filter(|key| current.remove(*key).is_none()).map(String::from).collect();
    let begun: Vec<_> = current.into_iter().filter(|(key, _)| before.contains(key)).take(MAX_BEGUN).collect();
    (!begun.is_empty() || !ended.is_empty()).then_some(Command::ReportConditions { group, begun, ended })
}

fn find(view: &State, kind: AlertKind, now: Time) -> Box<dyn Iterator<Item = Condition> + '_> {
    let named = |field, value: &dyn ToString| (value.to_string(), Alert::data(&[(field, value)]));
    let of_node = |id: NodeId, fields: &[(&str, &dyn ToString)]| {
        let mut data = Alert::data(fields);
        let key = data.values().fold(id.to_string(), |key, value| format!("{key} {value}"));
        data.extend(Alert::data(&[("nodeID", &id), ("deviceName", &node_name(view, id))]));
        (key, data)
    };
    match kind {
        ReplicaWithdrawn if view.tailnet().is_some() => Box::new(std::iter::empty()),
        ReplicaWithdrawn => Box::new(view.replicas().filter_map(|replica| {
            let withdrawal = view.withdrawal(replica.id);
            let reason = withdrawal.client_port.as_ref().or(withdrawal.relay.as_ref())?;
            Some((replica.id.to_string(), Alert::data(&[("replica", &replica.id), ("reason", reason)])))
        })),
        CertificateExpiring => Box::new(view.certificates().filter_map(move |(id, certificate)| {
            // A certificate that is no longer in use stays in the state, but nothing tries to renew it.
            let issued =
                certificate.issued.as_ref().filter(|_| certificate.trouble.is_some() || certificate.order.is_some())?;
            let is_due = issued.not_after <= now + CERTIFICATE_NOTICE && issued.renew_at + RENEWAL_GRACE <= now;
            let (name, end) = (&id.host_name, issued.not_after);
            is_due.then(|| (format!("{name} {end}"), Alert::data(&[("hostname", name), ("expiration", &end)])))
        })),
        RouteUnavailable => Box::new(view.unavailable_routes().into_iter().map(move |route| named("route", &route))),
        ServiceUnavailable => Box::new(view.services().filter_map(move |service| {
            let mut hosts = view.approved_hosts(&service.name).peekable();
            let is_down =
                hosts.peek().is_some() && hosts.all(|host| view.host_health(service, host) != HostHealth::Healthy);
            is_down.then(|| named("service", &service.name))
        })),
        // An auth ID is enough to open a login page, so it is not part of the alert.
        LoginNeedsApproval => Box::new(
            view.pending_logins(now)
                .map(|login| (login.id.to_string(), Alert::data(&[("deviceName", &login.hostinfo.hostname)]))),
        ),
        SshCheckNeedsApproval => Box::new(view.pending_ssh_checks(now).map(move |check| {
            (check.id.to_string(), of_node(check.source, &[("destination", &node_name(view, check.destination))]).1)
        })),
        RouteNeedsApproval => Box::new(
            view.unapproved_subnets(Pending).iter().map(move |(node, route)| of_node(*node, &[("route", route)])),
        ),
        ExitNodeNeedsApproval => {
            Box::new(view.unapproved_exit_nodes(Pending).iter().map(move |node| of_node(*node, &[])))
        }
        ServiceHostNeedsApproval => {
            Box::new(view.unapproved_hosts(Pending).map(move |(service, node)| of_node(node, &[("service", service)])))
        }
        AccessNeedsApproval => {
            Box::new(access::requests(view).filter(|(_, it)| it.status == RequestStatus::Pending).map(|(user, it)| {
                (it.id.to_string(), Alert::data(&[("user", &user.name), ("group", &it.group), ("reason", &it.reason)]))
            }))
        }
        CredentialSuspended => Box::new(notice_expiry::awaiting_adoption(view).into_iter().map(|orphan| {
            let id = orphan.asset.id.to_string();
            let time = orphan.works_until.map_or("now".into(), |time| time.to_string());
            (format!("{id} {time}"), Alert::data(&[("credential", &id), ("reason", &orphan.reason), ("from", &time)]))
        })),
        // These are events rather than conditions.
        ReplicaDown | ReplicaBack | ReplicaRepaired | QuorumLost | QuorumRestored | ClockCorrected | BackupFailed
        | UserNeedsApproval | UserApproved | NodeOffline | NodeOnline => Box::new(std::iter::empty()),
    }
}

fn node_name(view: &State, id: NodeId) -> String {
    view.node(id).map(|node| view.domain_name(node).unwrap_or_else(|| node.given_name.clone())).unwrap_or_default()
}
