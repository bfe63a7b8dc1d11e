//! The log stream's position, and its count of evicted entries.

use super::*;

/// The number of entries that the audit log keeps for a member.
const QUOTA: usize = 1_000;

pub(super) fn config(url: &str) -> LogStreamEdit {
    LogStreamEdit::Set(Box::new(LogStreamConfig {
        destination: LogDestination::Splunk { url: url.into() },
        user: String::new(),
        sealed_secret: "c2VhbGVk".into(),
        sealed_url: String::new(),
        upload_period_minutes: 0,
        compression: LogCompression::None,
    }))
}

fn apply_as(world: &mut World, actor: Actor, command: Command) -> Outcome {
    let origin = Some(Origin { actor: Some(actor), ..Origin::new("test", "192.0.2.1") });
    let proposal = Proposal { origin, ..world.proposal(command) };
    world.apply(&proposal)
}

fn edit(world: &mut World, edit: LogStreamEdit) -> Outcome {
    apply_as(world, Actor::Operator("admin".into()), Command::EditLogStream { edit })
}

fn add_entries(world: &mut World, actor: &Actor, count: usize) {
    let note = AdminAction { action: "node.rename".into(), subject: String::new(), detail: String::new() };
    world.in_bulk(|world| {
        for _ in 0..count {
            world.wait(1);
            apply_as(world, actor.clone(), Command::Note(note.clone())).unwrap();
        }
    });
}

fn streaming() -> World {
    let mut world = World::new();
    edit(&mut world, config("https://splunk.example.com/event?index=a")).unwrap();
    world
}

fn progress(world: &World) -> LogStreamProgress {
    world.state.log_stream().unwrap().progress.clone()
}

fn pending(world: &World) -> Vec<String> {
    world.state.pending_log_entries().map(|record| record.action).collect()
}

/// Returns the delivery of all pending entries.
fn delivery(world: &World) -> LogStreamEdit {
    let stream = world.state.log_stream().unwrap();
    LogStreamEdit::Delivered(LogDelivery {
        version: stream.version,
        after: stream.progress.position,
        through: world.state.pending_log_entries().last().unwrap().id,
        entries: pending(world).len() as u64,
        bytes: 100,
        evicted: stream.progress.evicted,
    })
}

#[test]
fn stream_starts_with_its_creation() {
    let mut world = World::new();
    add_entries(&mut world, &Actor::Member(UserId(1)), 2);
    assert!(pending(&world).is_empty());
    edit(&mut world, config("https://splunk.example.com/event?index=a")).unwrap();
    assert_eq!(pending(&world), ["logstream.create"]);
    assert_eq!(world.state.audit().next().unwrap().subject, "collector at splunk.example.com");
}

#[test]
fn progress_is_not_audited() {
    let mut world = streaming();
    let (version, delivered) = (world.state.index(), delivery(&world));
    edit(&mut world, LogStreamEdit::Failed { version, error: "down".into() }).unwrap();
    assert_eq!(progress(&world).failure, Some(LogStreamFailure { attempts: 1, error: "down".into() }));
    edit(&mut world, LogStreamEdit::ReserveObjectTime(Time(1000))).unwrap();
    edit(&mut world, delivered).unwrap();
    assert_eq!((pending(&world).len(), world.state.audit().count()), (0, 1));
    let LogStreamProgress { requests, failed_requests, entries_sent, failure, .. } = progress(&world);
    assert_eq!((requests, failed_requests, entries_sent, failure), (2, 1, 1, None));
}

#[test]
fn outdated_results_are_ignored() {
    let mut world = streaming();
    let (version, to_old_destination) = (world.state.index(), delivery(&world));
    edit(&mut world, config("https://new.example.com")).unwrap();
    edit(&mut world, to_old_destination).unwrap();
    edit(&mut world, LogStreamEdit::Failed { version, error: "down".into() }).unwrap();
    assert_eq!(pending(&world), ["logstream.create", "logstream.update"]);
    assert_eq!(progress(&world).requests, 0);

    let repeated = delivery(&world);
    edit(&mut world, repeated.clone()).unwrap();
    edit(&mut world, repeated).unwrap();
    assert_eq!(progress(&world).entries_sent, 2);
}

#[test]
fn only_undelivered_evictions_count() {
    let (mut world, member) = (streaming(), Actor::Member(UserId(1)));
    add_entries(&mut world, &member, 10);
    let delivered = delivery(&world);
    edit(&mut world, delivered).unwrap();
    add_entries(&mut world, &member, QUOTA);
    assert_eq!(progress(&world).evicted, 0);
    add_entries(&mut world, &member, 7);
    assert_eq!((progress(&world).unreported_evictions(), pending(&world).len()), (7, QUOTA));

    let in_flight = delivery(&world);
    add_entries(&mut world, &member, 5);
    edit(&mut world, in_flight).unwrap();
    let after = progress(&world);
    assert_eq!((after.evicted, after.unreported_evictions()), (7, 0), "the entries in flight were not lost");

    edit(&mut world, LogStreamEdit::Delete).unwrap();
    assert_eq!(world.state.audit().next().unwrap().detail, "entries not streamed: 5 pending, 7 evicted");
    assert!(matches!(edit(&mut world, LogStreamEdit::Delete), Err(Refused::Missing(_))));
}

#[test]
fn object_times_are_never_reused() {
    let mut world = streaming();
    edit(&mut world, LogStreamEdit::ReserveObjectTime(Time(2000))).unwrap();
    edit(&mut world, LogStreamEdit::Delete).unwrap();
    for time in [1000, 2000] {
        assert_eq!(edit(&mut world, LogStreamEdit::ReserveObjectTime(Time(time))), Err(Refused::Stale));
    }
}

#[test]
fn ranges_match_a_full_scan() {
    let mut world = World::new();
    let busy = Actor::Member(UserId(1));
    for actor in [Actor::Member(UserId(2)), Actor::Tagged("tag:a".into()), Actor::Operator("admin".into())] {
        add_entries(&mut world, &actor, 3);
        add_entries(&mut world, &busy, QUOTA / 2);
    }
    let mut all: Vec<_> = world.state.audit().collect();
    let action = &all[0].action;
    assert!(world.state.audit_of_actions(|it| it == action).eq(all.iter().filter(|it| it.action == *action).cloned()));
    assert_eq!(world.state.audit_of_actions(|it| it == "user.delete").count(), 0);
    all.reverse();
    for id in (0..12).chain((0..=world.state.index()).rev().step_by(101)) {
        assert!(world.state.audit_after(id).eq(all.iter().filter(|record| record.id > id).cloned()), "{id}");
    }
    for (n, record) in all.iter().enumerate().step_by(97) {
        for earlier in [(Some(record.id), None), (None, Some(record.time))] {
            assert!(world.state.audit_before(earlier.0, earlier.1).eq(all[..n].iter().rev().cloned()), "{n}");
        }
        assert!(std::sync::Arc::new(world.state.clone()).audit_since(record.time).eq(all[n..].iter().cloned()), "{n}");
    }
}
