//! Fixtures for the tests of the service tasks.

use quorumscale_cluster::Cluster;
use quorumscale_state::{
    Allocation, Command, Done, NodeId, NodeUpdate, Owner, Registration, SecretHash, ServiceEdit, ServicePrecondition,
    ServiceSpec, Settings, State,
};
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use std::sync::Arc;
use std::time::Duration;

/// How long a test waits for a task before it fails.
pub const PATIENCE: Duration = Duration::from_secs(30);

pub fn cluster() -> Cluster {
    Cluster::in_memory(Settings {
        prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
        prefix_v6: None,
        allocation: Allocation::Sequential,
        base_domain: "tailnet.internal".into(),
        node_expiry: Duration::ZERO,
        ephemeral_timeout: Duration::ZERO,
    })
}

/// Registers a node with one tag.
pub async fn register(cluster: &Cluster, number: u8, tag: &str) -> NodeId {
    let (prefix, hash) = (number.to_string(), SecretHash::of("secret"));
    let key = Command::CreatePreAuthKey {
        prefix: prefix.clone(),
        hash,
        owner: Owner::Tags([tag.parse().unwrap()].into()),
        reusable: false,
        ephemeral: false,
        expiration: None,
        note: Default::default(),
        preapproved: false,
    };
    cluster.write(key).await.unwrap();
    let registration =
        Registration::new(MachineKey([number; 32]), NodeKey([number; 32]), Hostinfo::default(), CapVer(142));
    match cluster.write(Command::RegisterWithKey { prefix, hash, registration }).await.unwrap() {
        Done::Node(id) => id,
        other => panic!("expected a node, got {other:?}"),
    }
}

/// Returns an update that sets a node's `ServicesHash`.
pub fn update(cluster: &Cluster, node: NodeId, hash: &str) -> NodeUpdate {
    let hostinfo = Hostinfo { json: serde_json::json!({"ServicesHash": hash}).to_string(), ..Hostinfo::default() };
    let node_key = cluster.view().node(node).unwrap().node_key;
    NodeUpdate { node, node_key, cap_ver: CapVer(142), disco_key: None, endpoints: None, hostinfo: Some(hostinfo) }
}

pub async fn edit(cluster: &Cluster, edit: ServiceEdit) {
    cluster.write(Command::EditServices { edit }).await.unwrap();
}

/// Creates a service or replaces its tags.
pub async fn put(cluster: &Cluster, name: &str, tags: &[&str]) {
    let spec =
        Box::new(ServiceSpec { tags: tags.iter().map(|tag| tag.parse().unwrap()).collect(), ..Default::default() });
    let (name, expect) = (name.parse().unwrap(), ServicePrecondition::Any);
    edit(cluster, ServiceEdit::Put { name, rename_to: None, addresses: Vec::new(), spec, expect }).await;
}

/// Waits for a state that satisfies a condition.
pub async fn until(cluster: &Cluster, condition: impl Fn(&State) -> bool) -> Arc<State> {
    let mut applied = cluster.applied();
    let wait = async {
        while !condition(&cluster.view()) {
            applied.changed().await.unwrap();
        }
    };
    tokio::time::timeout(PATIENCE, wait).await.expect("the condition should become true");
    cluster.view()
}
