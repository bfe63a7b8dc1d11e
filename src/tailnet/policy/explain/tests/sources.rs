//! Lists of the users and nodes that can reach a destination.

use super::*;

fn users(state: &State, destination: &str) -> Vec<(String, bool)> {
    let found = allowed_sources(&document(RULES), state, destination, "", &Budget::of(state)).expect("a valid query");
    found.sources.into_iter().map(|source| (source.user, source.node_id.is_some())).collect()
}

#[test]
fn lists_nodes_and_users_without_nodes() {
    let mut state = world();
    assert_eq!(users(&state, "tag:server:80"), [("carol".to_owned(), true)]);
    assert!(users(&state, "4:22").is_empty());
    run(&mut state, Command::DeleteNode { id: NodeId(2) });
    run(&mut state, Command::SetUserDisabled { user: UserId(3), disabled: true });
    assert_eq!(users(&state, "100.64.0.4:5432"), [("alice".to_owned(), true), ("bob".to_owned(), false)]);
}

#[test]
fn disabled_user_without_nodes_is_denied() {
    let (mut state, text) = (world(), document(RULES));
    run(&mut state, Command::DeleteNode { id: NodeId(3) });
    assert_eq!(access(&text, &state, "carol@", "4:80").verdict, AccessVerdict::Allowed);
    run(&mut state, Command::SetUserDisabled { user: UserId(3), disabled: true });
    let found = access(&text, &state, "carol@", "4:80");
    assert_eq!(found.verdict, AccessVerdict::Denied);
    assert!(found.notes.len() == 1 && found.notes[0].contains("the user is disabled"), "{found:?}");
}

#[test]
fn preview_accepts_the_names_of_a_query_and_expands_groups() {
    let (state, text) = (world(), document(RULES));
    let server = format!("{}:5432", state.node(NodeId(4)).expect("node exists").given_name);
    for subject in [server.as_str(), "tag:server:5432", "db:443", "group:dev", "bob"] {
        let budget = Budget::of(&state);
        let matches = preview(&text, &state, &PreviewSubject::Named(subject.into()), &budget).expect(subject);
        assert_eq!(matches.iter().map(|found| found.line_number).collect::<Vec<_>>(), [8], "{subject}");
        let members = group_members(&text, &state, &matches, &budget).expect("within the budget");
        assert_eq!(members["group:dev"], ["alice", "bob"]);
    }
}
