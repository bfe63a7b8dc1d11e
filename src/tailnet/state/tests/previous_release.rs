//! A cluster that is mixed with 0.5.0, or holds its format, stores exactly what 0.5.0 stores.

use super::*;
use serde::Deserialize;
#[allow(clippy::disallowed_types, reason = "checks every tailnet")]
use tailnets::AcrossTailnets;

/// A command that 0.5.0 applied, with the hashes of its state. See `tests/fixtures/records/README.md`.
#[derive(Deserialize)]
struct Step {
    /// The records before the command, unless an earlier step led to them.
    rows: Option<BTreeMap<String, String>>,
    before: String,
    index: u64,
    proposal: String,
    after: String,
}

#[test]
fn commands_have_the_same_bytes_and_effects() {
    let path = quorumscale_testing::project_root().join("tests/fixtures/records/12-transcript.jsonl.zst");
    let transcript = zstd::decode_all(std::fs::File::open(path).unwrap()).unwrap();
    let mut states = BTreeMap::new();
    for step in serde_json::Deserializer::from_slice(&transcript).into_iter::<Step>().map(Result::unwrap) {
        let row = |(key, value): (String, String)| (hex::decode(key).unwrap(), value.into_bytes());
        let loaded = step.rows.map(|rows| State::load(rows.into_iter().map(row)).unwrap());
        let mut state = states.entry(step.before).or_insert_with(|| loaded.unwrap()).clone();
        let proposal = Proposal::decode(step.proposal.as_bytes()).unwrap();
        assert_eq!(String::from_utf8(proposal.encode()).unwrap(), step.proposal);
        assert!(quorumscale_state::previous_release::understands(&proposal.envelope.command), "{}", step.proposal);
        let outcome = state.apply(step.index, &proposal).outcome;
        assert_eq!(hex::encode(&state.hash()[..5]), step.after, "{} gave {outcome:?}", step.proposal);
        states.insert(step.after, state);
    }
    assert!(states.len() > 1000);
}

#[test]
fn idle_hosted_tailnets_follow_the_upgrade() {
    let mut world = World { format: PREVIOUS_FORMAT, ..World::blank() };
    world.ok(Command::Bootstrap { settings: settings(), keys: server_keys() });
    let new = tailnets::NewTailnet {
        name: "idle".into(),
        display_name: String::new(),
        domain: "idle.internal".into(),
        quotas: Default::default(),
        seed: 1,
        sealed_key: "sealed".into(),
        client: None,
    };
    world.ok(Command::Tailnet(tailnets::TailnetEdit::Create(new.into())));
    let formats = |state: &State| state.all_tailnets().map(State::command_format).collect::<Vec<_>>();
    assert_eq!(formats(&world.state), [PREVIOUS_FORMAT; 2]);
    assert!(world.state.all_tailnets().all(|tailnet| tailnet.settings().unwrap().node_expiry.is_zero()));

    // In 0.5.0, a tailnet that got no command kept format 11.
    let clock = world.rows.iter_mut().rfind(|(key, row)| key[0] == 200 && row.ends_with(br#""format":12}"#)).unwrap().1;
    *clock = String::from_utf8_lossy(clock).replace(r#""format":12"#, r#""format":11"#).into_bytes();
    world.state = State::load(world.rows.clone()).unwrap();
    assert_eq!(formats(&world.state), [PREVIOUS_FORMAT, 11]);
    let mut started = world.clone();
    started.ok(Command::ReplicaUp(replica(1, 1)));
    assert_eq!(formats(&started.state), [PREVIOUS_FORMAT; 2]);

    world.format = COMMAND_FORMAT;
    assert_eq!(world.run(Command::DeleteUser { id: UserId(9) }), Err(Refused::UserNotFound));
    assert_eq!(formats(&world.state), [COMMAND_FORMAT; 2], "even a refused command finishes the upgrade");

    let terms = tailnets::transfer::Terms { name: None, domain: None, quotas: Default::default() };
    let [old, new] = [&started, &world].map(|world| world.state.all_tailnets().last().unwrap());
    assert!(terms.apply(old, &world.state).is_ok());
    let refused = terms.apply(new, &started.state).map(drop).unwrap_err().to_string();
    assert!(refused.starts_with("the export has format 13, but this cluster has format 12"), "{refused}");
}

#[test]
fn refusals_and_results_are_text_until_the_upgrade() {
    let mut world = World { format: PREVIOUS_FORMAT, ..World::blank() };
    world.ok(Command::Bootstrap { settings: settings(), keys: server_keys() });
    world.ok(create_user("alice"));
    let rename = Command::RenameNode { id: world.node(1), given_name: "wpad".into() };
    let reserved = NodeConflict::ReservedName("wpad".into());
    let edit = quorumscale_state::people::PeopleEdit::CountAttempt(Vec::new());
    let salted = Command::Salted { request: SecretHash::of("request"), salt: "7".into(), edit };

    assert_eq!(world.refused(rename.clone()), Conflict::Text(reserved.to_string()).into());
    let stored = world.ok(salted.clone());
    assert_eq!(stored, Done::Changes(vec!["7".into()]));
    assert_eq!(quorumscale_state::previous_release::typed_result(&salted, stored), Done::Salt("7".into()));

    world.format = COMMAND_FORMAT;
    assert_eq!(world.ok(salted), Done::Salt("7".into()));
    let proposal = world.proposal(rename);
    assert_eq!(world.apply(&proposal), Err(reserved.clone().into()));
    world.state = State::load(world.rows.clone()).unwrap();
    assert_eq!(world.apply(&proposal), Err(reserved.into()), "a retry after a restart gets the same type");
}
