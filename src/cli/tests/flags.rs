//! Shows that every flag of every command has an effect.
//!
//! A command that talks to a server runs with and without each flag, and with different values. The flag must change
//! a request or the output. A new flag is checked without further code, unless none of [`VALUES`] fits it.

use super::hostile::response;
use super::*;
use crate::cli::CATALOG;
use clap::{Arg, Command};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

/// The commands that change this machine or start servers. Other tests run them.
const LOCAL: [&str; 21] = [
    "setup",
    "join",
    "serve",
    "configtest",
    "check",
    "recorder",
    "recordings list",
    "recordings get",
    "import",
    "backup",
    "cluster snapshot",
    "cluster recover",
    "cluster resize",
    "cluster wait",
    "cluster upgrade start",
    "debug swarm",
    "tailnets export",
    "tailnets import",
    "nodes update-client",
    "funnel enable",
    "dns https enable",
];

/// The flags that no test uses with at least one of those commands. A new flag needs a test instead of an entry.
const UNTESTED: &str = "--assume-fleet --cluster --days --dns-provider --dns-zone --ignore-old-cluster \
    --max-recording-mib --max-sessions --max-sessions-per-node --noise-key --passphrase-file --pids --policy-file \
    --restart --s3-addressing-style --s3-region --s3-use-role --single-use --skip-backup --timeout --watch \
    --without-policy --witness --yes-really-load";

/// The flags whose effect depends on a real response, a secret or a file in a particular format.
const OUT_OF_REACH: [(&str, &str); 14] = [
    ("users offboard", "--transfer --to"),
    ("apikeys create", "--secret-file"),
    ("oauth-clients update", "--scope --tag --description"),
    ("federated-identities update", "--issuer --subject --audience --claim --scope --tag --description"),
    ("audit stream set-splunk", "--url --user --period-minutes --compression"),
    ("audit stream set-s3", "--bucket --prefix --region --endpoint --access-key-id --period-minutes --compression"),
    ("nodes add-wireguard", "--file --provider --port"),
    ("diagnose", "--exit-code"),
    ("apps create", "--wait"),
    ("apps update", "--wait"),
    ("policy check", "--access"),
    ("settings set", "--file"),
    ("apply", "--check"),
    ("tailnets usage", "--since --until"),
];

/// The values that are tried for every flag. `FILE` and `OTHER` stand for two files.
const VALUES: &str = "1 2 1h 2h tag:a tag:b 192.0.2.0/24 198.51.100.0/24 192.0.2.1 192.0.2.2 2031-01-01T00:00:00Z \
    2032-01-01T00:00:00Z FILE OTHER a=1 a=2 member auditor online disabled exit-node login https http tcp udp 1.102.0";

/// The requests and the output of a command line, or `None` if it was rejected.
type Outcome = Option<(Vec<String>, String)>;

fn leaves(command: &Command, path: &str) -> Vec<(String, Command)> {
    let below = command.get_subcommands().flat_map(|it| leaves(it, format!("{path} {}", it.get_name()).trim()));
    below.chain((!command.has_subcommands()).then(|| (path.to_owned(), command.clone()))).collect()
}

fn flags(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|arg| arg.get_long().is_some() && !arg.is_global_set())
}

fn spellings(flag: &Arg) -> Vec<String> {
    let long = flag.get_long().map(|long| format!("--{long}"));
    long.into_iter().chain(flag.get_short().map(|short| format!("-{short}"))).collect()
}

fn is_local(path: &str) -> bool {
    LOCAL.iter().any(|local| format!("{path} ").starts_with(&format!("{local} ")))
}

/// Removes the time of day, which differs between two runs of a command that computes an expiry.
fn without_times(text: &str) -> String {
    let text = text.replace("%3A", ":");
    let is_clock = |part: &str| part.get(..2).is_some_and(|it| it.bytes().all(|byte| byte.is_ascii_digit()));
    let mut parts = text.split(':');
    let first = parts.next().unwrap_or_default();
    let rest = parts.map(|part| match is_clock(part) && text.contains('Z') {
        true => part.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.'),
        false => part,
    });
    std::iter::once(first).chain(rest).collect()
}

fn run(fake: &Fake, words: &[String]) -> Outcome {
    let before = fake.requests().len();
    let call = words.iter().fold(call("--force"), |call, word| call.arg(word));
    let call = call.env("HEADSCALE_UNIX_SOCKET", fake.socket().display());
    let (sender, receiver) = std::sync::mpsc::channel();
    std::thread::spawn(move || sender.send(call.run()));
    // The server never reaches the state that --wait waits for.
    let Ok(output) = receiver.recv_timeout(Duration::from_secs(5)) else { return Some((Vec::new(), "waits".into())) };
    let requests: Vec<_> =
        fake.requests()[before..].iter().map(|it| without_times(&it.line) + &without_times(&it.body)).collect();
    let shown = without_times(&format!("{} {}", output.code, output.out));
    (output.code == 0 || !requests.is_empty()).then_some((requests, shown))
}

/// Returns the command's examples, and a command line with only the required arguments.
fn lines(path: &str, command: &Command) -> Vec<Vec<String>> {
    let required = command.get_arguments().filter(|arg| arg.is_required_set());
    let required: String = required.map(|arg| format!(" {} 1", spellings(arg).first().map_or("", |it| it))).collect();
    let examples = CATALOG.examples_of(path).map(|line| line.split(" > ").next().unwrap().to_owned());
    examples.chain([format!("{path}{required}")]).map(|line| shlex::split(&line).unwrap()).collect()
}

fn has_effect(path: &str, command: &Command, flag: &Arg, directory: &Path) -> bool {
    let (names, takes_value) = (spellings(flag), flag.get_action().takes_values());
    lines(path, command).into_iter().any(|mut words| {
        let fake = Fake::new(|request| (200, response(&request.line).unwrap_or_default().to_string()));
        let mut given = Vec::new();
        while let Some(at) = words.iter().position(|word| names.contains(word)) {
            given.extend(words.drain(at..=at + usize::from(takes_value)).skip(1));
        }
        let with = |extra: &[&str]| {
            let all = words.iter().map(String::as_str).chain(extra.iter().copied());
            let file = |word: &str| directory.join(word).is_file().then(|| directory.join(word).display().to_string());
            run(&fake, &all.map(|word| file(word).unwrap_or_else(|| word.into())).collect::<Vec<_>>())
        };
        let without = with(&[]);
        // Otherwise, any flag would seem to have an effect.
        if without != with(&[]) {
            eprintln!("{words:?} is not repeatable");
            return false;
        }
        if !takes_value {
            return with(&[&names[0]]).is_some_and(|outcome| Some(outcome) != without);
        }
        let mut outcomes = BTreeSet::from_iter(without);
        given.iter().map(String::as_str).chain(VALUES.split_whitespace()).any(|value| {
            outcomes.extend(with(&[&names[0], value]));
            outcomes.len() > 1
        })
    })
}

#[test]
fn every_flag_changes_a_request_or_the_output() {
    let directory = tempfile::tempdir().unwrap();
    for (name, content) in [("FILE", "{}"), ("OTHER", r#"{"acls": []}"#)] {
        std::fs::write(directory.path().join(name), content).unwrap();
    }
    let (mut checked, mut idle) = (0, Vec::new());
    for (path, command) in leaves(&(CATALOG.declare)(), "").iter().filter(|(path, _)| !is_local(path)) {
        let skipped = OUT_OF_REACH.iter().find(|(name, _)| *name == path.as_str()).map_or("", |(_, flags)| *flags);
        // Headscale's flags for bypassing the server only print a warning.
        let is_skipped = |flag: &str| flag.starts_with("--bypass-") || skipped.split(' ').any(|it| it == flag);
        for flag in flags(command).filter(|flag| !is_skipped(&spellings(flag)[0])) {
            checked += 1;
            if !has_effect(path, command, flag, directory.path()) {
                idle.push(format!("{path} {}", spellings(flag)[0]));
            }
        }
    }
    assert!(checked > 250, "{checked}");
    assert!(idle.is_empty(), "these flags had no effect: {idle:#?}");
}

#[test]
fn new_flag_of_a_local_command_needs_a_test() {
    fn read_all(path: &Path) -> Vec<String> {
        match std::fs::read_dir(path) {
            Ok(entries) => entries.flat_map(|entry| read_all(&entry.unwrap().path())).collect(),
            Err(_) => std::fs::read_to_string(path).into_iter().collect(),
        }
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let tests: Vec<_> = ["tests/e2e", "src/cli/tests"].iter().flat_map(|it| read_all(&root.join(it))).collect();
    let mut unused = BTreeSet::new();
    for (path, command) in leaves(&(CATALOG.declare)(), "").iter().filter(|(path, _)| is_local(path)) {
        let name = path.rsplit(' ').next().unwrap();
        // Hidden flags are passed by other commands.
        let visible = flags(command).filter(|flag| !flag.is_hide_set());
        for flag in visible.map(spellings).filter(|flag| !UNTESTED.split(' ').any(|it| it == flag[0])) {
            let uses_flag = |text: &String| text.split([' ', '"', '=']).any(|word| flag.iter().any(|it| it == word));
            if !tests.iter().any(|text| text.contains(name) && uses_flag(text)) {
                unused.insert(format!("{path} {}", flag[0]));
            }
        }
    }
    assert!(unused.is_empty(), "no test uses these flags: {unused:#?}");
}
