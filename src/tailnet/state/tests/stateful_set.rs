use super::*;

#[test]
fn pod_id_is_assigned_at_most_once() {
    let mut world = World::new();
    let assign = |id| Command::AssignReplicaId(ReplicaId(id));
    for id in [3, 2, 23] {
        world.ok(assign(id));
    }
    world.ok(Command::ReplicaRemoved(ReplicaId(23)));
    for id in [3, 13, 23] {
        let conflict = NodeConflict::PodAssigned { ordinal: 2, newest: ReplicaId(23) }.into();
        assert_eq!(world.refused(assign(id)), conflict);
    }
    let pods: Vec<_> = world.state.pod_replicas().map(|pod| (pod.replica.0, pod.replaces)).collect();
    assert_eq!(pods, [(2, None), (23, Some(ReplicaId(3)))]);
}
