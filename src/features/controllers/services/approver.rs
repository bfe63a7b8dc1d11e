//! Approves service hosts according to the policy (`autoApprovers.services`). The leader does this for the whole
//! cluster.
//!
//! The leader checks a service when its definition, its advertisements or the tags of its advertisers change, and
//! checks all services after a policy change or an election. Unlike an approved route, an automatic approval is revoked
//! when the policy no longer grants it, because a host can get certificates for the service's name.
//!
//! Once a service has the maximum number of hosts, a waiting node replaces an automatically approved host that is less
//! available. Otherwise, abandoned nodes would keep their successors out. The leader therefore also checks a full
//! service when one of its advertisers connects, disconnects, or gains or loses access. A failed probe is not reported
//! as a change, so it also looks for replacements periodically.

use quorumscale_cluster::{Cluster, FeedEvent, Unavailable, WriteError};
use quorumscale_policy::{CompiledPolicies, Policy};
use quorumscale_state::{
    AdminAction, AutoApprovals, Batch, Change, Command, HostApproval, MAX_SERVICE_HOSTS, NodeId, Origin, Refused,
    Service, ServiceEdit, ServiceName, State,
};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::MissedTickBehavior;

/// The delay before retrying after the cluster failed to accept a write.
const RETRY: Duration = Duration::from_millis(500);
/// How often the leader looks for unresponsive hosts of full services.
const REPLACEMENT_INTERVAL: Duration = Duration::from_secs(5);
/// A command takes no further services once it has this many decisions, which keeps log entries small.
const DECISIONS_PER_COMMAND: usize = 500;

/// Applies `autoApprovers.services` whenever this replica is the leader.
pub async fn run(cluster: Cluster, policies: Arc<CompiledPolicies>) {
    let mut leadership = cluster.leadership();
    let mut batches = cluster.changes();
    let mut before = cluster.view();
    let mut pending = all_services(&before);
    let mut review = tokio::time::interval(REPLACEMENT_INTERVAL);
    review.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        if !cluster.is_leader() {
            pending.clear();
        } else if let Err(error) = apply(&cluster, &policies, &mut pending).await {
            tracing::debug!(%error, "failed to auto-approve service hosts; retrying");
        }
        tokio::select! {
            event = batches.recv() => match event {
                Some(FeedEvent::Batch(batch)) => {
                    pending.extend(affected_services(&before, &batch));
                    before = batch.view.clone();
                }
                Some(FeedEvent::Resync) => {
                    before = cluster.view();
                    pending = all_services(&before);
                }
                None => return,
            },
            changed = leadership.changed() => match changed {
                Ok(()) => pending = all_services(&cluster.view()),
                Err(_) => return,
            },
            _ = review.tick(), if before.has_services() && cluster.is_leader() => {
                pending.extend(with_replaceable_hosts(&cluster.view()));
            }
            () = tokio::time::sleep(RETRY), if !pending.is_empty() => {}
        }
    }
}

fn all_services(view: &State) -> BTreeSet<ServiceName> {
    view.services().map(|service| service.name.clone()).collect()
}

fn is_full(view: &State, name: &ServiceName) -> bool {
    view.approved_hosts(name).count() >= MAX_SERVICE_HOSTS
}

/// Returns the full services in which a waiting node would replace a host, if the policy approved it.
fn with_replaceable_hosts(view: &State) -> Vec<ServiceName> {
    let has_replacement = |service: &Service| {
        let mut waiting: Vec<_> = advertisers(view, &service.name, None).collect();
        view.rank_waiting_hosts(service, &mut waiting);
        !view.hosts_replaced_by(service, &waiting, &|_| true).is_empty()
    };
    let services = view.services().filter(|service| is_full(view, &service.name) && has_replacement(service));
    services.map(|service| service.name.clone()).collect()
}

fn advertisers(view: &State, name: &ServiceName, approval: Option<HostApproval>) -> impl Iterator<Item = NodeId> {
    view.service_advertisers(name).filter(move |id| view.host_approval(name, *id) == approval)
}

/// Returns the services whose automatic approvals may have to change.
fn affected_services(before: &State, batch: &Batch) -> BTreeSet<ServiceName> {
    let (view, mut names) = (&batch.view, BTreeSet::new());
    if !view.has_services() {
        return names;
    }
    let has_new_owner = |id| before.node(id).map(|node| &node.owner) != view.node(id).map(|node| &node.owner);
    let advertised = |id| view.advertisement(id).into_iter().flat_map(|listed| listed.services.keys());
    for change in &batch.changes {
        match change {
            Change::PolicyChanged => return all_services(view),
            Change::ServiceChanged { service, what } if what.record || what.status || what.hosts => {
                names.insert(service.clone());
            }
            Change::NodeChanged { node, what } if what.record && has_new_owner(*node) => {
                names.extend(advertised(*node).cloned());
            }
            Change::NodeChanged { node, what } if what.online || what.key || what.record => {
                names.extend(advertised(*node).filter(|name| is_full(view, name)).cloned());
            }
            _ => {}
        }
    }
    names
}

/// Writes the decisions for the pending services, and removes each service once it needs no further change.
async fn apply(
    cluster: &Cluster,
    policies: &CompiledPolicies,
    pending: &mut BTreeSet<ServiceName>,
) -> Result<(), Unavailable> {
    // A local view is enough, because the state rejects a decision whose inputs have changed.
    loop {
        let view = cluster.view();
        let Some(approvals) = decide(&view, policies, pending) else { break };
        let notes = describe_replacements(&view, &approvals);
        drop(view);
        match cluster.write(Command::EditServices { edit: ServiceEdit::AutoApprove(approvals) }).await {
            Ok(_) => audit(cluster, notes).await,
            Err(WriteError::Refused(Refused::Stale)) => {}
            Err(WriteError::Unavailable(error)) => return Err(error),
            Err(WriteError::Refused(error)) => {
                tracing::warn!(%error, "failed to auto-approve service hosts");
                break;
            }
        }
    }
    Ok(())
}

/// Returns an audit entry for each full service in which nodes take the place of others.
fn describe_replacements(view: &State, approvals: &AutoApprovals) -> Vec<AdminAction> {
    let describe = |name: &ServiceName| {
        let [old, new] = [&approvals.revoke, &approvals.approve].map(|decisions| {
            let nodes = decisions.iter().filter(|(service, _)| service == name).filter_map(|(_, id)| view.node(*id));
            nodes.map(|node| format!("node {} ({})", node.id, node.given_name)).collect::<Vec<_>>().join(", ")
        });
        (!old.is_empty() && !new.is_empty()).then(|| AdminAction {
            action: "service.replace".into(),
            subject: format!("service {name}"),
            detail: format!("{new}, instead of {old}"),
        })
    };
    approvals.service_versions.keys().filter(|name| is_full(view, name)).filter_map(describe).collect()
}

async fn audit(cluster: &Cluster, notes: Vec<AdminAction>) {
    for note in notes {
        if let Err(error) = cluster.submit(Origin::new("the leader", "the cluster").into(), Command::Note(note)).await {
            tracing::warn!(%error, "cannot record the replacement of service hosts in the audit log");
        }
    }
}

/// Returns the next changes to write, and removes the services that need none from `pending`.
fn decide(view: &State, policies: &CompiledPolicies, pending: &mut BTreeSet<ServiceName>) -> Option<AutoApprovals> {
    if pending.is_empty() {
        return None;
    }
    let policy = policies.in_force(view);
    let mut approvals = AutoApprovals { policy_version: view.policy_version(), ..AutoApprovals::default() };
    pending.retain(|name| {
        let Some(service) = view.service(name) else { return false };
        let is_allowed = |id| view.node(id).is_some_and(|node| policy.approves_service_host(service, node));
        approvals.approve.len() + approvals.revoke.len() >= DECISIONS_PER_COMMAND
            || add_decisions(&mut approvals, view, service, &is_allowed)
    });
    // If a newer release wrote a policy that this one cannot read, its approvals must not be revoked.
    if pending.is_empty()
        || view.policy().is_some_and(|active| quorumscale_util::work::blocking(|| Policy::parse(&active.text).is_err()))
    {
        pending.clear();
        return None;
    }
    Some(approvals)
}

/// Adds the changes that one service needs, and returns true if there are any.
fn add_decisions(
    approvals: &mut AutoApprovals,
    view: &State,
    service: &Service,
    is_allowed: &dyn Fn(NodeId) -> bool,
) -> bool {
    let name = &service.name;
    let mut revoke: Vec<NodeId> =
        advertisers(view, name, Some(HostApproval::Auto)).filter(|id| !is_allowed(*id)).collect();
    let room = (MAX_SERVICE_HOSTS + revoke.len()).saturating_sub(view.approved_hosts(name).count());
    let mut approve: Vec<NodeId> = advertisers(view, name, None).filter(|id| is_allowed(*id)).collect();
    if approve.len() > room {
        view.rank_waiting_hosts(service, &mut approve);
        let replaced = view.hosts_replaced_by(service, &approve[room..], is_allowed);
        let waiting = approve.drain(room + replaced.len()..).filter(|id| view.is_online(*id)).count();
        revoke.extend(replaced);
        if waiting > 0 {
            tracing::warn!(service = %name, waiting, "service has reached its limit of hosts");
        }
    }
    if approve.is_empty() && revoke.is_empty() {
        return false;
    }
    let nodes = approve.iter().chain(&revoke).filter_map(|id| view.node(*id));
    approvals.owners.extend(nodes.map(|node| (node.id, node.owner.clone())));
    approvals.service_versions.insert(name.clone(), service.version);
    approvals.approve.extend(approve.into_iter().map(|id| (name.clone(), id)));
    approvals.revoke.extend(revoke.into_iter().map(|id| (name.clone(), id)));
    true
}

#[cfg(test)]
mod tests {
    use super::super::testing::{self, edit, put, until};
    use super::*;
    use quorumscale_state::{AdvertisedService, Advertisement, ClientReport, Expiry, HostDecision, SessionId};

    fn start() -> Cluster {
        let cluster = testing::cluster();
        tokio::spawn(run(cluster.clone(), Arc::default()));
        cluster
    }

    /// Sets a policy that approves nodes with `tag:host` for a service name or tag.
    async fn approve_for(cluster: &Cluster, key: &str) {
        let text = serde_json::json!({
            "tagOwners": {"tag:host": [], "tag:other": [], "tag:shop": []},
            "autoApprovers": {"services": {key: ["tag:host"]}},
        });
        let set = Command::PutPolicy {
            text: text.to_string(),
            author: String::new(),
            expected_version: None,
            restores: None,
        };
        cluster.write(set).await.unwrap();
    }

    /// Registers a node that lists `svc:web` as inactive.
    async fn advertiser(cluster: &Cluster, number: u8, tag: &str) -> NodeId {
        let node = testing::register(cluster, number, tag).await;
        let services = [("svc:web".parse().unwrap(), AdvertisedService::default())].into();
        edit(cluster, ServiceEdit::Advertise { node, advertisement: Advertisement { hash: "h".into(), services } })
            .await;
        node
    }

    async fn hosts_become(cluster: &Cluster, expected: &[NodeId]) {
        until(cluster, |view| view.service_hosts("svc:web").eq(expected.iter().copied())).await;
    }

    #[tokio::test]
    async fn approves_whichever_input_comes_last() {
        for order in [["policy", "service", "host"], ["host", "policy", "service"], ["service", "host", "policy"]] {
            let cluster = start();
            advertiser(&cluster, 1, "tag:other").await;
            for step in order {
                match step {
                    "policy" => approve_for(&cluster, "svc:web").await,
                    "service" => put(&cluster, "svc:web", &[]).await,
                    _ => _ = advertiser(&cluster, 2, "tag:host").await,
                }
            }
            hosts_become(&cluster, &[NodeId(2)]).await;
        }
    }

    #[tokio::test]
    async fn follows_changes_to_tags_and_policy() {
        let cluster = start();
        approve_for(&cluster, "tag:shop").await;
        let id = advertiser(&cluster, 1, "tag:host").await;
        for (tags, hosts) in [(&["tag:shop"][..], &[id][..]), (&[], &[]), (&["tag:shop"], &[id])] {
            put(&cluster, "svc:web", tags).await;
            hosts_become(&cluster, hosts).await;
        }
        for (tag, hosts) in [("tag:other", &[][..]), ("tag:host", &[id])] {
            let (tags, policy_version) = ([tag.parse().unwrap()].into(), cluster.view().policy_version());
            cluster.write(Command::SetTags { id, tags, policy_version }).await.unwrap();
            hosts_become(&cluster, hosts).await;
        }
        approve_for(&cluster, "svc:db").await;
        hosts_become(&cluster, &[]).await;
    }

    #[tokio::test]
    async fn admin_decisions_override_the_policy() {
        let cluster = start();
        put(&cluster, "svc:web", &[]).await;
        let (rejected, manual) =
            (advertiser(&cluster, 1, "tag:host").await, advertiser(&cluster, 2, "tag:other").await);
        let automatic = advertiser(&cluster, 3, "tag:host").await;
        let decision = |node, decision| ServiceEdit::DecideHost { name: "svc:web".parse().unwrap(), node, decision };
        edit(&cluster, decision(rejected, HostDecision::Reject)).await;
        edit(&cluster, decision(manual, HostDecision::Approve)).await;
        approve_for(&cluster, "svc:web").await;
        hosts_become(&cluster, &[manual, automatic]).await;
        edit(&cluster, decision(rejected, HostDecision::Reset)).await;
        hosts_become(&cluster, &[rejected, manual, automatic]).await;
    }

    #[tokio::test]
    async fn full_service_replaces_its_least_available_automatic_host() {
        let cluster = start();
        approve_for(&cluster, "svc:web").await;
        put(&cluster, "svc:web", &[]).await;
        let mut nodes = Vec::new();
        for number in 0..u8::try_from(MAX_SERVICE_HOSTS).unwrap() + 2 {
            nodes.push(advertiser(&cluster, number, "tag:host").await);
        }
        let (first, second) = (nodes[MAX_SERVICE_HOSTS], nodes[MAX_SERVICE_HOSTS + 1]);
        let all_except = async |waiting: [NodeId; 2]| {
            let expected = || nodes.iter().copied().filter(|id| !waiting.contains(id));
            let view = until(&cluster, |view| view.approved_hosts("svc:web").eq(expected())).await;
            assert_eq!(decide(&view, &CompiledPolicies::default(), &mut all_services(&view)), None);
        };
        let set_expiry = async |id, expiry| cluster.write(Command::SetNodeExpiry { id, expiry }).await.unwrap();
        let connect = async |node| {
            let session = SessionId { node, replica: cluster.id(), incarnation: cluster.incarnation(), number: 1 };
            let update = testing::update(&cluster, node, "h");
            cluster.write(Command::Report(vec![ClientReport::Open { session, update }])).await.unwrap();
        };
        let activate = async |node| {
            let advertised = AdvertisedService { active: true, ..AdvertisedService::default() };
            let services = [("svc:web".parse().unwrap(), advertised)].into();
            let advertisement = Advertisement { hash: "h".into(), services };
            edit(&cluster, ServiceEdit::Advertise { node, advertisement }).await;
        };
        all_except([first, second]).await;

        let (manual, online, offline, expired) = (nodes[0], nodes[1], nodes[2], nodes[9]);
        let (name, decision) = ("svc:web".parse().unwrap(), HostDecision::Approve);
        edit(&cluster, ServiceEdit::DecideHost { name, node: manual, decision }).await;
        connect(online).await;
        set_expiry(manual, Expiry::Now).await;
        set_expiry(expired, Expiry::Now).await;
        all_except([expired, second]).await;

        connect(second).await;
        all_except([expired, second]).await;
        activate(second).await;
        all_except([expired, offline]).await;

        activate(offline).await;
        all_except([expired, offline]).await;
        connect(offline).await;
        all_except([expired, nodes[3]]).await;
        let detail = format!("instead of node {} ", nodes[3]);
        until(&cluster, |view| view.audit().any(|it| it.action == "service.replace" && it.detail.contains(&detail)))
            .await;
    }

    #[tokio::test]
    async fn new_leader_catches_up() {
        let cluster = testing::cluster();
        approve_for(&cluster, "svc:web").await;
        put(&cluster, "svc:web", &[]).await;
        let host = advertiser(&cluster, 1, "tag:host").await;
        tokio::spawn(run(cluster.clone(), Arc::default()));
        hosts_become(&cluster, &[host]).await;

        let unreadable =
            Command::PutPolicy { text: "{".into(), author: String::new(), expected_version: None, restores: None };
        cluster.write(unreadable).await.unwrap();
        let view = cluster.view();
        assert_eq!(decide(&view, &CompiledPolicies::default(), &mut all_services(&view)), None);
    }
}
