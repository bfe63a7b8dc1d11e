//! Tests for targets that are given as arguments instead of flags.

use super::*;
use crate::cli::parse::{self, Parsed, operands};
use crate::cli::{CATALOG, Cli};
use clap::Command;

/// The flags that usually select an object.
const SELECTORS: [&str; 8] = ["identifier", "id", "auth-id", "prefix", "node", "name", "key", "file"];

/// The commands in which such a flag only filters the output or supplies a value.
const WITHOUT_TARGET: [&str; 4] = ["audit list", "audit stream set-s3", "debug swarm", "recordings list"];

fn leaves<'a>(command: &'a Command, path: &[&'a str]) -> Vec<(Vec<&'a str>, &'a Command)> {
    let nested = command.get_subcommands().flat_map(|sub| leaves(sub, &[path, &[sub.get_name()]].concat()));
    nested.chain((!command.has_subcommands()).then(|| (path.to_vec(), command))).collect()
}

/// Returns the command that a line is parsed into.
fn parsed(line: &str) -> String {
    match parse::parse::<Cli>(&CATALOG, "headscale", call(line).args.into_iter().map(Into::into).collect()) {
        Ok(Parsed::Command { cli, ignored, .. }) if ignored.is_empty() => format!("{cli:?}"),
        Ok(_) => panic!("{line}: an argument is unused"),
        Err(error) => panic!("{line}: {error}"),
    }
}

#[test]
fn every_target_flag_can_be_an_argument() {
    let root = parse::command(&CATALOG, "headscale");
    let mut checked = 0;
    for (path, command) in leaves(&root, &[]) {
        let (name, targets) = (path.join(" "), operands::flags(&path, command));
        let arguments: Vec<_> = command.get_positionals().filter(|arg| !arg.is_hide_set()).map(|_| "x").collect();
        if targets.is_empty() {
            let selector =
                command.get_arguments().filter_map(|arg| arg.get_long()).find(|long| SELECTORS.contains(long));
            let is_exempt = !arguments.is_empty() || WITHOUT_TARGET.contains(&name.as_str());
            assert!(selector.is_none() || is_exempt, "{name} takes its target only as {selector:?}");
            continue;
        }
        let required = command
            .get_arguments()
            .filter(|arg| arg.is_required_set() || ["routes", "tags", "events"].contains(&arg.get_id().as_str()));
        let others = required.filter_map(|arg| arg.get_long()).filter(|long| !targets.contains(long));
        let others: String = others.map(|long| format!(" --{long} 9")).collect();
        let values: Vec<_> = (1..=targets.len()).map(|number| number.to_string()).collect();
        let flags: String = targets.iter().zip(&values).map(|(long, value)| format!(" --{long} {value}")).collect();
        let (values, arguments) = (values.join(" "), arguments.join(" "));
        let all = if path[0] == "services" { format!("{arguments} {values}") } else { format!("{values} {arguments}") };
        assert_eq!(parsed(&format!("{name} {all}{others}")), parsed(&format!("{name}{flags} {arguments}{others}")));
        checked += 1;
    }
    assert!(checked > 50, "{checked}");
}

#[test]
fn arguments_mix_with_flags_and_aliases() {
    for (arguments, flags) in [
        ("-o json node del --force db", "-o json node del --force -i db"),
        ("users disable carol@example.com", "users disable -i carol@example.com"),
        ("users rename -n alice bob", "users rename -n alice -r bob"),
        ("nodes move -u bob db", "nodes move -u bob -i db"),
        ("nodes rename db --reset", "nodes rename -i db --reset"),
        ("nodes attributes set db custom:score -5", "nodes attributes set -i db custom:score -5"),
        ("nodes approve-routes db -r=", "nodes approve-routes -i db -r="),
        ("nodes update-client db,web", "nodes update-client -i db,web"),
        ("apikeys expire 12", "apikeys expire -i 12"),
        ("apikeys expire 123456789012", "apikeys expire -p 123456789012"),
        ("policy set -", "policy set -f -"),
    ] {
        assert_eq!(parsed(arguments), parsed(flags));
    }
}

#[test]
fn ambiguous_arguments_send_no_request() {
    let fake = Fake::responding(200, "{}");
    for (line, message) in [
        ("nodes approve-routes db", "missing flag --routes"),
        ("nodes approve-routes 10.0.0.0/24", "missing flag --routes"),
        ("nodes approve-routes db 10.0.0.0/24", "missing flag --routes"),
        ("nodes approve-routes db -r 10.0.0.0/24 10.1.0.0/24", "unexpected argument \"10.1.0.0/24\""),
        ("nodes approve-routes 10.0.0.0/24 -i db", "unexpected argument \"10.0.0.0/24\""),
        ("nodes tag db tag:web", "missing flag --tags"),
        ("nodes tag db -t tag:a tag:b", "unexpected argument \"tag:b\""),
        ("nodes expire db 2030-01-01T00:00:00Z", "set a time with --expiry"),
        ("nodes delete --force db web", "unexpected argument \"web\""),
        ("nodes rename laptop", "missing argument NEW_NAME"),
        ("nodes set-owner db", "missing arguments: <USER>"),
        ("lock allow-init db web", "unexpected argument \"web\""),
        ("webhooks delete first", "invalid value \"first\" for ID"),
    ] {
        let output = call(line).at(&fake);
        assert!(output.code == 1 && output.err.contains(message), "{line}: {output:?}");
    }
    assert!(fake.requests().is_empty());
}

#[test]
fn help_shows_both_forms() {
    let help = call("nodes rename --help").run().out;
    assert!(help.contains("rename NEW_NAME [flags]\n  headscale nodes rename NODE NEW_NAME [flags]\n"), "{help}");
}
