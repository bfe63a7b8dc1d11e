//! Tests for misspelled commands and values.

use super::*;

fn groups(command: &clap::Command, path: &str) -> Vec<String> {
    let nested = command.get_subcommands().flat_map(|sub| groups(sub, &format!("{path} {}", sub.get_name())));
    nested.chain(command.has_subcommands().then(|| path.to_owned())).collect()
}

#[test]
fn every_group_rejects_unknown_commands() {
    let fake = Fake::responding(200, "{}");
    let groups = groups(&crate::cli::parse::command(&crate::cli::CATALOG, "headscale"), "");
    assert!(groups.contains(&" cluster snapshot".to_owned()), "{groups:?}");
    for group in groups {
        let output = call(&format!("{group} nosuch")).at(&fake);
        let start = format!("Error: unknown command \"nosuch\" for \"headscale{group}\"");
        assert!(output.code == 1 && output.out.is_empty() && output.err.starts_with(&start), "{output:?}");
    }
    assert!(fake.requests().is_empty());
}

#[test]
fn nearest_command_is_suggested() {
    for (line, nearest) in [
        ("nodes lst", "list"),
        ("node LIST --user alice", "list"),
        ("--force nodes -o text lsit --help", "list"),
        ("users delte -n bob", "delete"),
        ("cluster snapshot sav file", "save"),
        ("nodes appro", "approve\n\tapprove-routes"),
        ("help nodes lst", "list"),
        ("machines list", "nodes"),
        ("Keys", "preauthkeys\n\tapikeys"),
    ] {
        let output = call(line).run();
        let end = format!("Did you mean this?\n\t{nearest}\n\n");
        assert!(output.code == 1 && output.err.ends_with(&end), "{line}: {output:?}");
    }
}

#[test]
fn invalid_values_send_no_request() {
    let fake = Fake::responding(200, "{}");
    let format =
        "invalid value \"jsno\" for -o, --output: expected one of text, json, json-line, yaml; did you mean \"json\"?";
    for (line, message) in [
        ("users create bob -o jsno", format),
        ("--output=jsno nodes delete -i 1 --force", format),
        ("version -ojsno", format),
        ("nodes -o jsno", format),
        ("nodes list --status onlin", "did you mean \"online\"?"),
        ("nodes list --stauts online", "unknown flag: --stauts; did you mean --status?"),
        (
            "nodes approve-routes -i 1 10.2.0.0/16",
            "unexpected argument \"10.2.0.0/16\": list the routes after --routes",
        ),
        ("nodes approve-routes -i 1 --add", "--add requires --routes"),
        ("nodes tag -i 1 -t tag:a tag:b", "unexpected argument \"tag:b\""),
        ("nodes expire -i 1 2030-01-01T00:00:00Z", "set a time with --expiry"),
        ("nodes list --tag=", "not blank"),
        ("nodes list --tag a --tag b", "--tag takes one value"),
        ("nodes list --pending --status online", "cannot be combined"),
        ("nodes list --limit 0", "expected a positive integer"),
        ("nodes delete --force -i=", "expected an ID or a name"),
    ] {
        let output = call(line).at(&fake);
        assert!(output.code == 1 && output.err.contains(message), "{line}: {output:?}");
    }
    assert!(fake.requests().is_empty());
}

#[test]
fn flag_value_is_not_an_output_format() {
    let fake = Fake::responding(200, r#"{"users":[]}"#);
    assert_eq!(call("users list -o json --name -other").at(&fake), prints("[]\n"));
}
