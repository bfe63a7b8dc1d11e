use super::*;

fn subscribe(names: &[&str]) -> Command {
    let subscriptions = names.iter().map(|name| name.to_string().try_into().unwrap()).collect();
    let url = WebhookUrl { origin: "https://example.com".into(), sealed: String::new() };
    let (url_digest, creator) = Default::default();
    Command::EditWebhooks {
        edit: WebhookEdit::Create { url, url_digest, provider: WebhookProvider::Generic, subscriptions, creator },
    }
}

fn backlog(world: &World, id: u64) -> Vec<&'static str> {
    world.state.webhook_backlog(id).map(QueuedEvent::name).collect()
}

fn observe(world: &mut World, seconds_ago: u64, kind: ClusterEventKind) {
    let event = ClusterEvent { time: world.now - Duration::from_secs(seconds_ago), observer: ReplicaId(1), kind };
    world.ok(Command::RecordEvents { events: vec![event] });
}

fn report(world: &mut World, begun: std::ops::Range<usize>, ended: std::ops::Range<usize>) {
    world.feature(Command::ReportConditions {
        group: ConditionGroup { kind: AlertKind::LoginNeedsApproval, replica: None },
        begun: begun.map(|n| (n.to_string(), AlertData::new())).collect(),
        ended: ended.map(|n| n.to_string()).collect(),
    });
}

#[test]
fn alerts_are_opt_in_and_sent_once_for_each_change() {
    let (mut world, replica) = (World::new(), ReplicaId(2));
    let commands = [subscribe(&["categoryTailnetManagement"]), subscribe(&["categoryClusterHealth", "userCreated"])];

    commands.into_iter().for_each(|command| drop(world.ok(command)));
    observe(&mut world, 50, ClusterEventKind::ReplicaDown(replica));
    observe(&mut world, 51, ClusterEventKind::ReplicaDown(replica));
    world.ok(create_user("carol"));
    observe(&mut world, 20, ClusterEventKind::ReplicaBack(replica));
    observe(&mut world, 21, ClusterEventKind::ReplicaStarted { replica, incarnation: 2, version: String::new() });
    observe(&mut world, 10, ClusterEventKind::ReplicaDown(replica));
    observe(&mut world, 5, ClusterEventKind::BackupFailed { replica, reason: "disk full".into() });
    assert_eq!(backlog(&world, 1), ["userCreated"]);
    assert_eq!(backlog(&world, 2), ["replicaDown", "userCreated", "replicaBack", "replicaDown", "backupFailed"]);
}

#[test]
fn condition_is_reported_again_only_after_it_ended() {
    let mut world = World::new();
    world.ok(subscribe(&["categoryApprovals"]));
    report(&mut world, 0..1, 0..0);
    report(&mut world, 0..1, 0..0);
    assert_eq!(backlog(&world, 1).len(), 1);
    report(&mut world, 0..0, 0..1);
    report(&mut world, 0..1, 0..0);
    assert_eq!(backlog(&world, 1).len(), 2);
}

#[test]
fn requests_do_not_evict_other_events() {
    let mut world = World::new();
    world.ok(subscribe(&["categoryApprovals", "userCreated"]));
    world.ok(create_user("carol"));
    world.in_bulk(|world| (0..11).for_each(|_| report(world, 0..MAX_CONDITIONS, 0..MAX_CONDITIONS)));
    assert_eq!((backlog(&world, 1)[0], world.state.webhook_queue(1).dropped), ("userCreated", 6001));
}
