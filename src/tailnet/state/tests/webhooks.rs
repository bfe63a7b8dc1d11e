//! Which events are queued, and when they leave their queues.

use super::*;

const DAY: u64 = 24 * 60 * 60;

fn edit(edit: WebhookEdit) -> Command {
    Command::EditWebhooks { edit }
}

fn create(names: &[&str]) -> Command {
    edit(WebhookEdit::Create {
        url: WebhookUrl { origin: "https://hooks.example.com".into(), sealed: "c2VhbGVk".into() },
        url_digest: String::new(),
        provider: WebhookProvider::Generic,
        subscriptions: names.iter().map(|name| name.to_string().try_into().unwrap()).collect(),
        creator: String::new(),
    })
}

fn attempt(id: u64, first: u64, count: u64, error: Option<&str>) -> Command {
    let (started, replica, error) = (Time(0), ReplicaId(1), error.map(Into::into));
    let attempt =
        WebhookAttempt { started, milliseconds: 1, replica, first, count, kinds: Vec::new(), status: None, error };
    edit(WebhookEdit::RecordAttempt { id, attempt })
}

/// Delivers an endpoint's events and returns their names.
fn deliver(world: &mut World, id: u64) -> Vec<&'static str> {
    let names = world.state.webhook_events(id).map(|event| event.kind.name()).collect();
    let queue = world.state.webhook_queue(id);
    world.ok(attempt(id, queue.first, queue.pending(), None));
    names
}

fn expire_in(world: &mut World, id: NodeId, seconds: u64) {
    let expiry = Expiry::At(world.now + Duration::from_secs(seconds));
    world.ok(Command::SetNodeExpiry { id, expiry });
}

#[test]
fn changes_reach_their_subscribers() {
    let mut world = World::new();
    world.ok(create(&["categoryTailnetManagement"]));
    world.ok(create(&["nodeDeleted", "userApproved"]));
    let id = world.node(1);
    world.open(id, 1);
    for approved in [false, true, true] {
        world.ok(Command::SetNodeApproval { id, approved });
    }
    world.ok(Command::SetNodeExpiry { id, expiry: Expiry::Now });
    world.ok(Command::DeleteNode { id });
    let subject = world.state.webhook_events(2).next().unwrap().subject.clone();
    assert!(
        matches!(subject, WebhookSubject::Node { name, owner, .. } if name.starts_with("host-1") && owner == "alice")
    );
    let expected = ["nodeCreated", "nodeNeedsApproval", "nodeApproved", "nodeKeyExpired", "nodeDeleted"];
    assert_eq!(deliver(&mut world, 1), expected);
    assert_eq!(deliver(&mut world, 2), ["nodeDeleted"]);

    let user = UserId(3);
    world.ok(create_user("carol"));
    world.refused(create_user("carol"));
    for disabled in [true, false] {
        world.ok(Command::SetUserDisabled { user, disabled });
    }
    let access = UserAccess { role: Role::Admin, ..UserAccess::default() };
    world.ok(Command::SetUserAccess { user, access, token: None, used_token: None });
    world.ok(Command::DeleteUser { id: user });
    for _ in 0..2 {
        world.ok(Command::PutPolicy { text: "{}".into(), author: "a".into(), expected_version: None, restores: None });
    }
    let expected = ["userCreated", "userSuspended", "userRestored", "userRoleUpdated", "userDeleted", "policyUpdate"];
    assert_eq!(deliver(&mut world, 1), expected);
    assert_eq!(world.state.webhook_queue(2).pending(), 0);
}

#[test]
fn user_is_deleted_after_their_nodes() {
    let mut world = World::new();
    world.node(1);
    world.ok(create(&["categoryTailnetManagement"]));
    world.ok(Command::DeleteUserWithNodes { id: UserId(1) });
    assert_eq!(deliver(&mut world, 1), ["nodeDeleted", "userDeleted"]);
}

#[test]
fn each_expiry_is_announced_once() {
    let mut world = World::new();
    world.ok(create(&["nodeKeyExpiringInOneDay", "nodeKeyExpired"]));
    let (first, second) = (world.node(1), world.node(2));
    expire_in(&mut world, first, DAY + 60);
    assert_eq!(world.state.next_due(), Some(world.now + Duration::from_secs(60)));
    world.wait(60);
    world.tick();
    world.tick();
    assert_eq!(deliver(&mut world, 1), ["nodeKeyExpiringInOneDay"]);
    assert!(world.state.next_due() > Some(world.now), "the leader should have nothing left to do");

    expire_in(&mut world, second, 60);
    world.tick();
    assert_eq!(deliver(&mut world, 1), ["nodeKeyExpiringInOneDay"]);
    world.wait(DAY);
    world.tick();
    assert_eq!(deliver(&mut world, 1), ["nodeKeyExpired", "nodeKeyExpired"]);
}

#[test]
fn forwarding_is_reported_once_a_day() {
    let mut world = World::new();
    let node = world.node(1);
    let report =
        |exit_node| edit(WebhookEdit::ReportForwarding { node, broken: BrokenForwarding { subnets: true, exit_node } });
    world.ok(report(true));
    world.ok(create(&["categoryDeviceMisconfigurations"]));
    for exit_node in [false, true, true] {
        world.ok(report(exit_node));
    }
    assert_eq!(deliver(&mut world, 1), ["subnetIPForwardingNotEnabled", "exitNodeIPForwardingNotEnabled"]);
    world.wait(DAY);
    world.ok(report(false));
    assert_eq!(deliver(&mut world, 1), ["subnetIPForwardingNotEnabled"]);
    world.ok(Command::DeleteNode { id: node });
    assert!(keys_in(&world.state, "forwarding_reports").is_empty());
}

#[test]
fn requested_delay_extends_the_backoff() {
    let mut world = World::new();
    world.ok(create(&["userCreated"]));
    world.ok(create_user("carol"));
    world.ok(attempt(1, 0, 1, Some("too many requests")));
    for (id, seconds, expected) in [(1, 1, 2), (1, 120, 120), (9, 300, 120)] {
        assert_eq!(world.edit(Command::DelayWebhook { id, seconds }), Ok(Done::Nothing));
        assert_eq!(world.state.webhook_queue(1).retry_at.unwrap().since(world.now).as_secs(), expected);
    }
    assert_eq!(world.state.webhook_queue(9).retry_at, None);
}

#[test]
fn failures_back_off_and_keep_events() {
    let mut world = World::new();
    world.ok(create(&["userCreated"]));
    world.ok(create_user("carol"));
    let delays = [(); 12].map(|()| {
        world.ok(attempt(1, 0, 1, Some("refused")));
        world.state.webhook_queue(1).retry_at.unwrap().since(world.now).as_secs()
    });
    assert_eq!(delays, [2, 4, 8, 16, 32, 64, 128, 256, 512, 600, 600, 600]);
    world.ok(edit(WebhookEdit::Test { id: 1 }));
    assert_eq!(world.state.webhook_queue(1).retry_at, None);

    // A repeated acknowledgment doesn't remove the next event.
    for _ in 0..12 {
        world.ok(attempt(1, 0, 1, None));
    }
    let failed: Vec<_> = world.state.webhook_attempts(1).iter().map(|attempt| attempt.error.is_some()).collect();
    assert_eq!(failed, [[true; 10], [false; 10]].concat());
    assert_eq!((world.state.webhook_queue(1).failures, deliver(&mut world, 1)), (0, vec!["test"]));
}

#[test]
fn dropped_events_are_counted() {
    let mut world = World::new();
    world.ok(create(&["userCreated"]));
    world.ok(create_user("carol"));
    world.in_bulk(|world| {
        for _ in 0..MAX_WEBHOOK_BACKLOG {
            world.ok(edit(WebhookEdit::Test { id: 1 }));
        }
    });
    let queue = world.state.webhook_queue(1);
    assert_eq!((queue.pending(), queue.dropped, queue.last_dropped), (MAX_WEBHOOK_BACKLOG, 1, Some(world.now)));

    world.wait(3 * DAY);
    world.ok(create_user("dave"));
    world.ok(attempt(1, 2, 1, Some("refused")));
    assert_eq!(world.state.webhook_queue(1).dropped, MAX_WEBHOOK_BACKLOG + 1);
    assert_eq!(deliver(&mut world, 1), ["userCreated"]);
}

#[test]
fn deleted_endpoint_gets_only_a_final_event() {
    let mut world = World::new();
    for _ in 1..=2 {
        world.ok(create(&["userCreated"]));
    }
    world.ok(create_user("carol"));
    for id in 1..=2 {
        world.ok(edit(WebhookEdit::Delete { id }));
        assert!(matches!(world.refused(edit(WebhookEdit::Test { id })), Refused::Missing(_)));
    }
    world.ok(create_user("dave"));
    // This request was in flight during the deletion.
    world.ok(attempt(1, 0, 1, None));
    assert_eq!(deliver(&mut world, 1), ["webhookDeleted"]);
    for _ in 0..5 {
        world.ok(attempt(2, 1, 1, Some("refused")));
    }
    let left: Vec<_> = world.rows.keys().map(|key| Row::kind(key)).filter(|kind| kind.starts_with("webhook")).collect();
    assert_eq!(left, [""; 0]);
}

#[test]
fn endpoints_are_limited() {
    let mut world = World::new();
    for _ in 0..MAX_WEBHOOKS {
        world.ok(create(&["userCreated"]));
    }
    assert!(matches!(world.refused(create(&["userCreated"])), Refused::Conflict(_)));
    for id in 1..=2 * MAX_WEBHOOKS as u64 {
        world.ok(edit(WebhookEdit::Delete { id }));
        world.ok(create(&["userCreated"]));
    }
    assert_eq!(world.state.webhooks_including_deleted().count(), 2 * MAX_WEBHOOKS);
}

#[test]
fn node_cannot_evict_other_events() {
    let mut world = World::new();
    let id = world.node(1);
    let Node { node_key, machine_key, .. } = *world.get(id);
    world.ok(create(&["categoryTailnetManagement"]));
    expire_in(&mut world, id, 3600);
    world.tick();
    for seconds in [3000, 2000, 1000] {
        world.ok(Command::ShortenExpiry { node_key, machine_key, expiry: world.now + Duration::from_secs(seconds) });
    }
    assert_eq!(deliver(&mut world, 1), ["nodeKeyExpiringInOneDay"]);

    world.ok(create_user("carol"));
    world.key("reusable", Owner::User(UserId(1)), true, false);
    world.checks_rows = false;
    for _ in 0..=MAX_WEBHOOK_BACKLOG / 2 {
        world.ok(Command::Logout { node_key, machine_key });
        world.register("reusable", registration(1));
    }
    world.checks_rows = true;
    world.ok(create_user("dave"));
    let names = deliver(&mut world, 1);
    assert_eq!((names.len(), names[0], names[5001]), (5002, "userCreated", "userCreated"));
    assert_eq!(world.state.webhook_queue(1).dropped, 1);
}
