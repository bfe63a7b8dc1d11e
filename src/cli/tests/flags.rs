//! Shows that every flag of every command has an effect.
//!
//! A command that talks to a server runs with and without each flag, and with different values. The flag must change
//! a request or the output. A new flag is checked without further code, unless none of [`VALUES`] fits it.
//! Any other flag needs an entry in `flags/tested_by.txt`, which names the test that checks its effect.

mod effects;
mod globals;

use super::hostile::response;
use super::*;
use crate::cli::CATALOG;
use crate::cli::applicability::is_among;
use clap::{Arg, Command};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

/// The commands that change this machine or start servers, so that they cannot be run with arbitrary values.
const LOCAL: [&str; 20] = [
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

/// Returns all commands. `cluster snapshot` is left out, because it is another name for `backup`.
fn commands() -> Vec<(String, Command)> {
    let mut all = leaves(&(CATALOG.declare)(), "");
    all.retain(|(path, _)| !is_among(path, &["cluster snapshot"]));
    all
}

/// A flag of a command, and the test that checks its effect.
struct Link {
    path: &'static str,
    flag: &'static str,
    file: &'static str,
    test: &'static str,
}

fn links() -> Vec<Link> {
    let (mut links, mut target) = (Vec::new(), None);
    for line in include_str!("flags/tested_by.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let Some(entry) = line.strip_prefix("  ") else {
            target = line.split_once(' ');
            continue;
        };
        let ((file, test), (paths, flags)) = (target.unwrap(), entry.split_once(": ").unwrap());
        for path in paths.split(", ") {
            links.extend(flags.split(' ').map(|flag| Link { path, flag, file, test }));
        }
    }
    links
}

/// Returns the source of a test function.
fn source_of(file: &str, test: &str) -> Option<String> {
    let text = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).ok()?;
    let (before, rest) = text.split_once(&format!("fn {test}()"))?;
    let (attributes, signature) = before.rsplit_once("\n\n")?.1.rsplit_once('\n')?;
    let indentation = &signature[..signature.len() - signature.trim_start().len()];
    let (body, _) = rest.split_once(&format!("\n{indentation}}}\n"))?;
    (attributes.contains("#[test]") || attributes.contains("#[tokio::test")).then(|| body.to_owned())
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
    let (links, mut checked, mut idle) = (links(), 0, Vec::new());
    for (path, command) in commands() {
        for flag in flags(&command) {
            let name = spellings(flag).remove(0);
            if links.iter().any(|link| link.path == path && link.flag == name) {
                continue;
            }
            checked += 1;
            if is_among(&path, &LOCAL) || !has_effect(&path, &command, flag, directory.path()) {
                idle.push(format!("{path} {name}"));
            }
        }
    }
    assert!(checked > 250, "{checked}");
    assert!(idle.is_empty(), "these flags showed no effect: fix them, or name their tests in tested_by.txt: {idle:#?}");
}

#[test]
fn named_tests_exist_and_pass_their_flags() {
    let (commands, mut faults) = (commands(), Vec::new());
    for Link { path, flag, file, test } in links() {
        let command = commands.iter().find(|(name, _)| name == path);
        let names = command.and_then(|(_, command)| flags(command).map(spellings).find(|names| names[0] == flag));
        let fault = match (names, source_of(file, test)) {
            (None, _) => "the command has no such flag",
            (_, None) => "there is no such test",
            (Some(names), Some(source)) => {
                let words: Vec<_> = source.split(|c: char| !c.is_alphanumeric() && c != '-').collect();
                let is_run = words.contains(&path.rsplit(' ').next().unwrap());
                if is_run && names.iter().any(|name| words.contains(&name.as_str())) {
                    continue;
                }
                "the test does not run the command with this flag"
            }
        };
        faults.push(format!("{path} {flag} in {file} {test}: {fault}"));
    }
    assert!(faults.is_empty(), "{faults:#?}");
}
