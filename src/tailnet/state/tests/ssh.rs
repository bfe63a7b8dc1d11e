use super::*;

const HOUR: u64 = 3600;

fn check(world: &World, n: u64, from: NodeId, to: NodeId) -> SshCheck {
    SshCheck {
        id: format!("hskey-authreq-{n:0>24}").parse().expect("an id"),
        source: from,
        destination: to,
        local_user: "root".into(),
        period: Duration::from_secs(HOUR),
        policy_version: world.state.policy_version(),
        created: world.now,
        deadline: world.now + Duration::from_secs(900),
        verdict: SshVerdict::Waiting,
    }
}

fn decide(check: &SshCheck, approve: bool) -> Command {
    Command::DecideSshCheck { auth_id: check.id.clone(), approve, by: "API key 123".into() }
}

fn pair() -> (World, NodeId, NodeId) {
    let mut world = World::new();
    let (from, to) = (world.node(1), world.node(2));
    (world, from, to)
}

#[test]
fn approval_lasts_for_check_period() {
    let (mut world, from, to) = pair();
    let pending = check(&world, 1, from, to);
    world.ok(Command::StartSshCheck(pending.clone()));
    assert_eq!(world.changes, [], "starting a check should not notify subscribers");
    assert!(world.state.ssh_approval(from, to).is_none());
    world.ok(decide(&pending, true));
    assert_eq!(world.changes, [Change::LoginDecided(pending.id.clone())]);
    let approval = world.state.ssh_approval(from, to).expect("an approval");
    assert_eq!((approval.by.as_str(), approval.until), ("API key 123", world.now + Duration::from_secs(HOUR)));
    assert!(world.state.ssh_approval(to, from).is_none(), "an approval should apply in one direction only");
    world.wait(HOUR - 1);
    world.tick();
    assert!(world.state.ssh_approval(from, to).is_some());
    assert_eq!(world.state.next_due(), Some(world.now + Duration::from_secs(1)));
    world.wait(1);
    world.tick();
    assert!(world.state.ssh_approval(from, to).is_none());
}

#[test]
fn rejection_or_zero_period_is_not_cached() {
    let (mut world, from, to) = pair();
    let rejected = check(&world, 1, from, to);
    let always = SshCheck { period: Duration::ZERO, ..check(&world, 2, from, to) };
    for (pending, approve) in [(&rejected, false), (&always, true)] {
        world.ok(Command::StartSshCheck(pending.clone()));
        world.ok(decide(pending, approve));
        assert!(world.state.ssh_approval(from, to).is_none());
    }
    assert_eq!(world.state.ssh_check(&rejected.id).map(|check| check.verdict), Some(SshVerdict::Rejected));
    assert_eq!(world.state.ssh_check(&always.id).map(|check| check.verdict), Some(SshVerdict::Approved));
}

#[test]
fn check_is_decided_once_before_deadline() {
    let (mut world, from, to) = pair();
    let (pending, late) = (check(&world, 1, from, to), check(&world, 2, from, to));
    world.ok(Command::StartSshCheck(pending.clone()));
    world.ok(Command::StartSshCheck(late.clone()));
    assert_eq!(world.refused(Command::StartSshCheck(pending.clone())), Refused::SshCheckDecided);
    world.ok(decide(&pending, false));
    assert_eq!(world.refused(decide(&pending, true)), Refused::SshCheckDecided);
    world.wait(900);
    assert_eq!(world.refused(decide(&late, true)), Refused::SshCheckNotFound);
    world.tick();
    assert!(world.changes.contains(&Change::LoginDecided(late.id.clone())), "waiters should be notified");
    assert!(world.state.ssh_check(&late.id).is_none());
    assert_eq!(world.refused(decide(&late, true)), Refused::SshCheckNotFound);
}

#[test]
fn policy_change_invalidates_approvals() {
    let (mut world, from, to) = pair();
    let put = |text: &str| Command::PutPolicy {
        text: text.into(),
        author: String::new(),
        expected_version: None,
        restores: None,
    };
    world.ok(put("{}"));
    let (pending, late) = (check(&world, 1, from, to), check(&world, 2, from, to));
    world.ok(Command::StartSshCheck(pending.clone()));
    world.ok(Command::StartSshCheck(late.clone()));
    world.ok(decide(&pending, true));
    world.ok(put("{}"));
    assert!(world.state.ssh_approval(from, to).is_some(), "an unchanged policy should keep approvals");
    world.ok(put("{ }"));
    assert!(world.state.ssh_approval(from, to).is_none());
    world.ok(decide(&late, true));
    assert!(world.state.ssh_approval(from, to).is_none());
}

#[test]
fn owner_change_invalidates_approval() {
    let (mut world, from, to) = pair();
    let pending = check(&world, 1, from, to);
    world.ok(Command::StartSshCheck(pending.clone()));
    world.ok(decide(&pending, true));
    world.ok(Command::SetTags { id: to, tags: tags(&["tag:a"]), policy_version: 0 });
    assert!(world.state.ssh_approval(from, to).is_none());
}

#[test]
fn check_flood_does_not_block_others() {
    let (mut world, from, to) = pair();
    let other = world.node(3);
    let mut refused = None;
    for n in 1..100 {
        let pending = check(&world, n, from, to);
        refused = world.run(Command::StartSshCheck(pending)).err();
        if refused.is_some() {
            break;
        }
    }
    assert_eq!(refused, Some(Refused::TooManySshChecks(901)));
    let (outgoing, incoming) = (check(&world, 200, from, other), check(&world, 201, other, to));
    world.ok(Command::StartSshCheck(outgoing));
    world.ok(Command::StartSshCheck(incoming));
    world.wait(901);
    world.tick();
    let again = check(&world, 202, from, to);
    world.ok(Command::StartSshCheck(again));
}

#[test]
fn check_requires_existing_nodes() {
    let (mut world, from, to) = pair();
    let pending = check(&world, 1, from, NodeId(99));
    assert_eq!(world.refused(Command::StartSshCheck(pending)), Refused::NodeNotFound);
    let pending = check(&world, 1, from, to);
    world.ok(Command::StartSshCheck(pending.clone()));
    world.ok(Command::DeleteNode { id: from });
    assert_eq!(world.refused(decide(&pending, true)), Refused::NodeNotFound);
}

#[test]
fn checks_need_access_at_both_ends() {
    for end in 0..2 {
        let (mut world, from, to) = pair();
        let waiting = check(&world, 1, from, to);
        world.ok(Command::StartSshCheck(waiting.clone()));
        world.ok(Command::SetNodeApproval { id: [from, to][end], approved: false });
        for command in [decide(&waiting, true), Command::StartSshCheck(check(&world, 2, from, to))] {
            assert!(world.refused(command).to_string().contains("has no access"));
        }
        world.ok(decide(&waiting, false));
    }
}
