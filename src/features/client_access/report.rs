//! Records how clients reach this replica, and summarizes all replicas' records for `cluster status`.

use super::liveness::Liveness;
use super::resolver::Resolution;
use super::verdict::{self, Deployment, Member};
use super::{IDLE_INTERVAL, RENEW_INTERVAL};
use quorumscale_cluster::{ClientAccess, Cluster};
use quorumscale_config::{Config, LiveConfig, key};
use quorumscale_state::restoration::CopyStatus;
use quorumscale_state::{
    ClientAccessEdit, Command, LeasePhase, ReplicaAccess, ReplicaId, Standing, State, VirtualIpReadiness,
};
use std::net::{IpAddr, SocketAddr};
use tokio::sync::watch;

/// Keeps this replica's record up to date until the future is dropped.
pub(super) async fn keep_record(
    cluster: &Cluster,
    config: &LiveConfig,
    mut readiness: watch::Receiver<Option<VirtualIpReadiness>>,
) {
    let (replica, mut applied) = (cluster.id(), cluster.applied());
    loop {
        let server_url = config.borrow().server_url.as_str().to_owned();
        let virtual_ip = readiness.borrow_and_update().clone();
        let view = cluster.view();
        let access = ReplicaAccess {
            server_url,
            virtual_ip,
            is_witness: cluster.is_witness(replica),
            has_named_clients: cluster.has_named_clients() && view.has_current_rules(),
            import_hold: cluster.own_import_hold().filter(|_| view.has_current_rules()),
        };
        let is_due = view.replica(replica).is_some() && view.replica_access(replica) != Some(&access);
        // A later change of the URL is only noticed if this one was recorded, so the first report must not wait.
        let is_unrecorded = view.replica_access(replica).is_none();
        drop(view);
        if is_due {
            let edit = ClientAccessEdit::Report { replica, access };
            if let Err(error) = cluster.write(Command::EditClientAccess { edit }).await {
                tracing::debug!(%error, "cannot record how clients reach this replica yet");
            }
        }
        tokio::select! {
            Ok(()) = readiness.changed() => {}
            Ok(()) = applied.changed(), if is_unrecorded => {}
            () = cluster.metronome().tick(IDLE_INTERVAL) => {}
        }
    }
}

/// Keeps the summary in `cluster status` up to date until the future is dropped.
pub(super) async fn keep_status(
    cluster: &Cluster,
    config: &LiveConfig,
    liveness: &Liveness,
    resolution: watch::Receiver<Option<Resolution>>,
) {
    loop {
        let (config, resolution) = (config.borrow().clone(), resolution.borrow().clone());
        cluster.set_client_access(summarize(cluster, &config, liveness, resolution));
        cluster.metronome().tick(RENEW_INTERVAL).await;
    }
}

fn summarize(cluster: &Cluster, config: &Config, liveness: &Liveness, resolution: Option<Resolution>) -> ClientAccess {
    let view = cluster.view();
    let serving = cluster.peer_addresses().into_iter().filter(|(id, _)| !cluster.is_witness(*id));
    let members: Vec<Member> = serving.map(|(id, peer)| member(&view, id, &peer)).collect();
    // The address may be in the configuration files of only some replicas.
    let reported = |member: &Member| {
        let replica = view.replica(member.id).filter(|replica| replica.standing == Standing::Serving)?;
        Some(view.replica_access(replica.id)?.virtual_ip.as_ref()?.address)
    };
    let virtual_ip = super::leased_address(config).or_else(|| members.iter().find_map(reported));
    let mut access = ClientAccess { server_url: config.server_url.as_str().to_owned(), ..ClientAccess::default() };
    if virtual_ip.is_some() && cluster.copy_status() != CopyStatus::Confirmed {
        // The address is held back, which the status reports as such.
        return access;
    }
    if let Some(address) = virtual_ip {
        access.virtual_ip = Some(address.to_string());
        let lease = view
            .virtual_ip_lease()
            .filter(|lease| lease.address == address && lease.phase == LeasePhase::Held && !liveness.is_lost(lease));
        access.virtual_ip_holder = lease.filter(|_| *cluster.quorum().borrow()).map(|lease| lease.holder.replica.0);
        list_candidates(&view, &members, address, &mut access);
        access.virtual_ip_problems.extend(outdated_files(&view, cluster, address));
    }
    let is_local = members.iter().flat_map(|member| &member.addresses).all(IpAddr::is_loopback);
    let shared_loopback = config.cluster.client_access.virtual_ip.filter(|_| is_local);
    let deployment = Deployment {
        server_url: &config.server_url,
        resolved: resolution.filter(|found| found.name == config.server_url.host()).map(|found| found.addresses),
        members,
        virtual_ip: virtual_ip.or(shared_loopback),
        candidates: access.virtual_ip_candidates.clone(),
        has_problems: !access.virtual_ip_problems.is_empty(),
    };
    if let Some(risk) = verdict::assess(&deployment).filter(|_| !config.get(key::CLUSTER_LOAD_BALANCER)) {
        (access.single_point_of_failure, access.depends_on) = (Some(risk.text), risk.depends_on);
    }
    access
}

fn member(view: &State, id: ReplicaId, peer_address: &str) -> Member {
    let for_clients = view.replica(id).into_iter().flat_map(|replica| replica.client_addresses.iter().copied());
    let for_peers = peer_address.parse::<SocketAddr>().ok().map(|address| address.ip());
    // A stored URL applies to every replica, whatever a replica that is down reported last.
    let record = view.replica_access(id).filter(|_| view.stored_setting("server_url").is_none());
    Member {
        id,
        addresses: for_clients.chain(for_peers).map(|address| address.to_canonical()).collect(),
        server_url: record.and_then(|access| access.server_url.parse().ok()),
    }
}

/// Reports replicas whose file still has the virtual IP as their own address, as after an incomplete conversion.
fn outdated_files(view: &State, cluster: &Cluster, address: IpAddr) -> Vec<String> {
    let describe = |id: &ReplicaId, peer_address: &String| {
        let replica = view.replica(*id)?;
        let uses = [
            ("cluster.advertise_addr", peer_address.parse::<SocketAddr>().is_ok_and(|peer| peer.ip() == address)),
            ("cluster.client_addresses", replica.client_addresses.contains(&address)),
            ("derp.server", replica.relay.as_ref().is_some_and(|relay| relay.host_name.parse() == Ok(address))),
        ];
        let keys: Vec<_> = uses.into_iter().filter_map(|(key, is_used)| is_used.then_some(key)).collect();
        (!keys.is_empty()).then(|| {
            format!(
                "Replica {id} still announces the virtual IP as its own address. Change it in its configuration file ({}), \
                 and restart the replica.",
                keys.join(", ")
            )
        })
    };
    cluster.peer_addresses().iter().filter_map(|(id, peer)| describe(id, peer)).collect()
}

/// Adds each member to the candidates or to the problems, unless it has not reported yet.
fn list_candidates(view: &State, members: &[Member], address: IpAddr, access: &mut ClientAccess) {
    for &Member { id, .. } in members {
        let Some(record) = view.replica_access(id) else { continue };
        let obstacle = match record.virtual_ip.as_ref().filter(|readiness| readiness.address == address) {
            Some(readiness) => readiness.obstacle.clone(),
            None => Some(format!(
                "its cluster.virtual_ip was not {address} when it last reported. Start it if it is down, or run \
                 \"quorumscale settings set cluster.virtual_ip {address}\""
            )),
        };
        match obstacle {
            Some(text) => access.virtual_ip_problems.push(format!("Replica {id} cannot hold the virtual IP: {text}.")),
            None => access.virtual_ip_candidates.push(id.0),
        }
    }
}
