//! Runs the commands of a documentation page from top to bottom.

use super::markdown::{Code, Command, code, commands, words};
use crate::support::deployment::NAME;
use crate::support::{Cluster, Network, Process, Tailscaled, eventually, eventually_some, without_settings};
use std::collections::VecDeque;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command as Program, Output};
use std::time::{Duration, Instant};

/// Five times the expected time for servers and clients to start or reconnect.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Five times the expected time for a change to appear in a command's output.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(10);

/// The timeout for a command in seconds, except for `make` and background commands.
const COMMAND_TIMEOUT: &str = "120";

/// The host number of the first client on a subnet.
const FIRST_CLIENT_HOST: u64 = 20;

/// Runs its arguments with the DNS records and the certificate in the directory `$0`. The certificate replaces the one
/// from Let's Encrypt, which `tests/e2e/acme.rs` covers.
const WITH_PUBLIC_NAME: &str = r#"mount --bind "$0/hosts" /etc/hosts
export RESOLV_MULTI=on SSL_CERT_FILE="$0/tls.crt" QUORUMSCALE_TLS_LETSENCRYPT_HOSTNAME='""'
export QUORUMSCALE_TLS_CERT_PATH="$0/tls.crt" QUORUMSCALE_TLS_KEY_PATH="$0/tls.key"
exec "$@""#;

/// Commands that write a configuration file and then run the server.
const SETUP_COMMANDS: [&str; 2] = ["setup", "join"];

/// The scripts that run `make` targets in CI.
const CI_SCRIPTS: [&str; 3] = [".ci/run", "tools/suites", "tools/lint"];

/// The advice to print when a command fails.
const HINT: &str = "Fix the page or the program. If the command depends on a manual step, add that step to \
                      the page's test in tests/e2e/documented.rs.";

/// A documentation page and the reader's progress through it.
///
/// The page's commands run in order in a temporary directory. The test performs any manual steps in between and uses
/// [`Page::fill`] to supply values for placeholders.
pub struct Page {
    name: &'static str,
    text: String,
    remaining: VecDeque<Command>,
    placeholders: Vec<(String, String)>,
    aliases: String,
    /// The configuration file for commands that don't specify one.
    config: PathBuf,
    running: Vec<Running>,
    /// Failed commands are retried until this time, because a server recently started or stopped.
    retry_until: Instant,
    machines: Vec<Tailscaled>,
    /// The subnet of the reader's machines, if they are in network namespaces.
    network: Option<Network>,
    /// The host on that subnet where commands run.
    host: u64,
    /// The working directory for commands, inside `dir`.
    working_dir: PathBuf,
    dir: tempfile::TempDir,
}

/// A background command: a server, or a `tailscale up` that is waiting for a login.
struct Running {
    command: Command,
    /// The command's working directory.
    working_dir: PathBuf,
    process: Process,
}

impl Page {
    /// Opens the page at the repository-relative path `name`.
    pub fn open(name: &'static str) -> Page {
        let project = Path::new(env!("CARGO_MANIFEST_DIR"));
        let text = std::fs::read_to_string(project.join(name)).unwrap_or_else(|e| panic!("{name}: {e}"));
        let dir = tempfile::Builder::new().prefix("quorumscale-page-").tempdir().expect("a directory");
        let binary = crate::support::BINARY;
        for path in ["bin/quorumscale", "bin/qs", "bin/headscale", "target/release/quorumscale"] {
            let link = dir.path().join(path);
            std::fs::create_dir_all(link.parent().expect("a parent")).expect("a directory");
            symlink(binary, link).expect("a link");
        }
        let page = Page {
            name,
            remaining: commands(&text).into(),
            text,
            placeholders: Vec::new(),
            aliases: String::new(),
            config: dir.path().join("config.yaml"),
            running: Vec::new(),
            retry_until: Instant::now(),
            machines: Vec::new(),
            network: None,
            host: 0,
            working_dir: dir.path().to_owned(),
            dir,
        };
        page.program("sudo", "exec \"$@\"");
        page
    }

    /// Maps the page's 127.0.0.1, 127.0.0.2 and 127.0.0.3 to the cluster's three replicas.
    pub fn with(mut self, cluster: &Cluster) -> Page {
        for id in 1..=3 {
            self.fill(&format!("127.0.0.{id}"), &cluster.address(id).to_string());
            let socket = cluster.replica_dir(id).join("server.sock");
            self.write(
                &format!("cluster/node{id}.yaml"),
                &format!("unix_socket: {:?}\n", socket.display().to_string()),
            );
        }
        self.fill("127.0.0.100", &cluster.address(1).to_string());
        self.at(cluster, 1);
        self
    }

    /// Runs subsequent commands with this replica's configuration.
    pub fn at(&mut self, cluster: &Cluster, id: u64) {
        self.config = cluster.replica_dir(id).join("config.yaml");
    }

    /// Simulates moving to another machine. Subsequent commands run in `directory` and use its configuration file.
    pub fn switch_to(&mut self, directory: &str) {
        self.working_dir = self.dir().join(directory);
        std::fs::create_dir_all(&self.working_dir).expect("a directory");
        self.config = self.working_dir.join("config.yaml");
    }

    /// Puts the reader's machines and clients on a subnet. [`Page::switch_to_host`] selects a machine.
    pub fn on(mut self, network: Network) -> Page {
        let certified = rcgen::generate_simple_self_signed([NAME.to_owned()]).expect("a certificate");
        self.write("tls.crt", &certified.cert.pem());
        self.write("tls.key", &certified.signing_key.serialize_pem());
        self.set_dns_records(&[]);
        self.network = Some(network);
        self
    }

    /// Sets the addresses of [`NAME`] on the subnet.
    pub fn set_dns_records(&self, addresses: &[&str]) {
        let records: Vec<_> = addresses.iter().map(|address| format!("{address} {NAME}\n")).collect();
        self.write("hosts", &records.concat());
    }

    /// Returns a command that runs its arguments on a host of the subnet, or locally if there is no subnet.
    fn command_on(&self, host: u64) -> Program {
        let Some(network) = &self.network else { return Program::new("env") };
        let mut command = network.command(host);
        command.args(["unshare", "--mount", "sh", "-ec", WITH_PUBLIC_NAME]).arg(self.dir());
        command
    }

    /// Like [`Page::switch_to`], for the machine with this number on the subnet.
    pub fn switch_to_host(&mut self, host: u64) {
        self.network.as_ref().expect("a page on a subnet").attach(host).expect("a namespace");
        self.host = host;
        self.switch_to(&format!("host{host}"));
    }

    /// Restarts a client's `tailscaled`. Clients are numbered from 0 in the order they joined.
    pub async fn restart_client(&mut self, machine: usize) {
        self.machines[machine].restart().await;
        self.use_client(machine);
    }

    /// Sets the value of a placeholder, replacing any earlier value.
    pub fn fill(&mut self, word: &str, value: &str) {
        self.placeholders.retain(|(known, _)| known != word);
        self.placeholders.push((word.into(), value.into()));
        // Match longer placeholders first, since one may be a prefix of another.
        self.placeholders.sort_by_key(|(word, _)| std::cmp::Reverse(word.len()));
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Writes a file in the test directory.
    pub fn write(&self, path: &str, text: &str) {
        let path = self.dir().join(path);
        std::fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
        std::fs::write(path, text).expect("a file");
    }

    /// Returns the first code block that contains `with`, with its placeholders filled in.
    pub fn block(&self, with: &str) -> String {
        let blocks = code(&self.text).into_iter().filter_map(|code| match code {
            Code::Block { text, .. } => Some(text),
            Code::Span { .. } => None,
        });
        let block = blocks.into_iter().find(|text| text.contains(with));
        self.substitute(&block.unwrap_or_else(|| panic!("{} has no code block that contains {with:?}", self.name)))
    }

    /// Runs all commands before the next one that starts with `start`. Panics if there is no such command.
    pub async fn run_until(&mut self, start: &str) {
        assert!(
            self.remaining.iter().any(|command| command.text.starts_with(start)),
            "{}: the command {start:?} was removed or reordered: update the test in tests/e2e/documented.rs",
            self.name
        );
        while !self.remaining[0].text.starts_with(start) {
            self.next().await;
        }
    }

    /// Returns the next command without running it.
    pub fn peek(&self) -> String {
        self.remaining.front().unwrap_or_else(|| panic!("{} has no more commands", self.name)).text.clone()
    }

    /// Runs the remaining commands.
    pub async fn finish(mut self) {
        while !self.remaining.is_empty() {
            self.next().await;
        }
        for Running { command, mut process, .. } in std::mem::take(&mut self.running) {
            if is_server(&command) {
                assert!(
                    process.exit_status().is_none(),
                    "{}",
                    self.failed(&command, "the server exited", &process.output())
                );
                continue;
            }
            eventually(&format!("{:?} exits", command.text), TIMEOUT, || process.exit_status().is_some()).await;
            let succeeded = process.exit_status().is_some_and(|status| status.success());
            assert!(succeeded, "{}", self.failed(&command, "the command failed", &process.output()));
        }
    }

    /// Runs the next command and returns its output.
    pub async fn next(&mut self) -> String {
        let command = self.remaining.pop_front().unwrap_or_else(|| panic!("{} has no more commands", self.name));
        self.run(&command).await
    }

    /// Repeats one of the page's commands, for example on another machine.
    pub async fn rerun(&mut self, start: &str) -> String {
        let known = commands(&self.text).into_iter().find(|command| command.text.starts_with(start));
        self.run(&known.unwrap_or_else(|| panic!("{} has no command that starts with {start:?}", self.name))).await
    }

    /// Runs a command that the page only describes in prose or assumes as a prerequisite.
    pub async fn run_extra(&mut self, text: &str) -> String {
        self.run(&Command { line: 0, text: text.into(), shown: Vec::new() }).await
    }

    /// Retries a command until its output contains `shown`.
    pub async fn wait_for_output(&mut self, text: &str, shown: &str) {
        self.retry_until = Instant::now() + TIMEOUT;
        self.run(&Command { line: 0, text: text.into(), shown: vec![shown.into()] }).await;
    }

    /// Points `tailscale` at a client. Clients are numbered from 0 in the order they joined.
    pub fn use_client(&mut self, machine: usize) {
        let (tailscale, socket) = self.machines[machine].client();
        let script = format!("exec {:?} --socket={:?} \"$@\"", tailscale.display(), socket.display());
        self.program("tailscale", &script);
        self.retry_until = Instant::now() + TIMEOUT;
    }

    /// Skips the next command, which the page only mentions, and checks that it exists.
    pub async fn skip_mention(&mut self, text: &str) {
        let command = self
            .remaining
            .pop_front()
            .unwrap_or_else(|| panic!("{} has no more commands, expected {text:?}", self.name));
        assert!(command.text.starts_with(text), "{}:{}: {}", self.name, command.line, command.text);
        self.run_extra(&format!("{text} --help")).await;
    }

    async fn run(&mut self, command: &Command) -> String {
        let text = self.substitute(&command.text);
        let arguments: Vec<&str> = words(&text).collect();
        if arguments[0] == "make" {
            check_make(&text).unwrap_or_else(|reason| panic!("{}", self.failed(command, &reason, "")));
            return String::new();
        }
        if arguments[0] == "alias" {
            self.aliases += &format!("{text}\n");
            return String::new();
        }
        if let Some(word) = placeholder(&command.text, &self.placeholders) {
            panic!("{}", self.failed(command, &format!("the placeholder {word} has no value"), ""));
        }
        if is_server(command) {
            self.start(command, &text);
            self.retry_until = Instant::now() + TIMEOUT;
            let description = format!("{}:{}: {text:?} prints {:?}", self.name, command.line, command.shown);
            let log = |page: &Page| page.running.last().map(|running| running.process.output()).unwrap_or_default();
            eventually(&description, TIMEOUT, || self.missing(command, &log(self)).is_none()).await;
            return String::new();
        }
        if arguments[0] == "tailscale" && arguments[1] == "up" {
            return self.tailscale_up(command, &text).await;
        }
        let grace = if command.shown.is_empty() { Duration::ZERO } else { OUTPUT_TIMEOUT };
        let until = self.retry_until.max(Instant::now() + grace);
        let printed = loop {
            let output = self.shell(&["timeout", "--signal=KILL", COMMAND_TIMEOUT], &text).output().expect("a shell");
            let printed = printed(&output);
            match self.mismatch(command, &output, &printed) {
                None => break printed,
                Some(mismatch) if Instant::now() > until => panic!("{}", self.failed(command, &mismatch, &printed)),
                Some(_) => tokio::time::sleep(Duration::from_millis(300)).await,
            }
        };
        if arguments.contains(&"create") {
            self.remember_key(&printed);
        }
        printed
    }

    /// Describes how a command's result differs from the page, if it does.
    fn mismatch(&self, command: &Command, output: &Output, printed: &str) -> Option<String> {
        if output.status.success() { self.missing(command, printed) } else { Some(output.status.to_string()) }
    }

    fn missing(&self, command: &Command, printed: &str) -> Option<String> {
        let is_printed = |shown: &&String| printed.lines().any(|line| matches_output(&self.substitute(shown), line));
        let missing = command.shown.iter().find(|shown| !is_printed(shown))?;
        Some(format!("the output does not contain {missing:?}"))
    }

    fn start(&mut self, command: &Command, text: &str) {
        let log = self.dir().join(format!("running-{}", self.running.len()));
        // Use `exec` so that cleanup kills the process itself rather than a wrapping shell.
        let process = Process::start(&mut self.shell(&["env"], &format!("exec {text}")), &log);
        self.running.push(Running { command: command.clone(), working_dir: self.working_dir.clone(), process });
    }

    /// Sends Ctrl-C to the server in the current directory and waits for it to exit.
    pub async fn stop_server(&mut self) {
        let is_local_server =
            |running: &Running| is_server(&running.command) && running.working_dir == self.working_dir;
        let mut server =
            self.running.remove(self.running.iter().position(is_local_server).expect("a server is running"));
        server.process.signal("INT");
        eventually("the server stops", TIMEOUT, || server.process.exit_status().is_some()).await;
        self.retry_until = Instant::now() + TIMEOUT;
    }

    /// Runs `tailscale up` until it finishes or waits for a login. A command that joins the tailnet gets a new client.
    async fn tailscale_up(&mut self, command: &Command, text: &str) -> String {
        if text.contains("--login-server") || self.machines.is_empty() {
            let machine = match &self.network {
                None => Tailscaled::start().await,
                Some(network) => {
                    let host = FIRST_CLIENT_HOST + self.machines.len() as u64;
                    network.attach(host).expect("a namespace");
                    Tailscaled::start_through(self.command_on(host)).await
                }
            };
            self.machines.push(machine);
            self.use_client(self.machines.len() - 1);
        }
        self.start(command, text);
        let process = &mut self.running.last_mut().expect("the command was just started").process;
        let poll = || {
            let output = process.output();
            let needs_login = output.split_whitespace().any(|word| word.contains("/register/"));
            (needs_login || process.exit_status().is_some()).then_some((output, process.exit_status()))
        };
        let (output, exit_status) = eventually_some("tailscale up exits or prints a login URL", TIMEOUT, poll).await;
        assert!(
            exit_status.is_none_or(|status| status.success()),
            "{}",
            self.failed(command, "the command failed", &output)
        );
        let missing = self.missing(command, &output);
        assert!(missing.is_none(), "{}", self.failed(command, &missing.unwrap_or_default(), &output));
        self.remember_key(&output);
        output
    }

    /// Sets the KEY and AUTH_ID placeholders to the most recently printed key.
    fn remember_key(&mut self, printed: &str) {
        let mut words = printed.split(|c: char| c.is_whitespace() || c == '/' || c == '"');
        if let Some(key) = words.rfind(|word| word.starts_with("hskey-") && !word.contains('*')) {
            self.fill("KEY", key);
            self.fill("AUTH_ID", key);
        }
    }

    /// Installs a shell script on the reader's `PATH`.
    fn program(&self, name: &str, script: &str) {
        let path = self.dir().join("bin").join(name);
        std::fs::write(&path, format!("#!/bin/sh\n{script}\n")).expect("a script");
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).expect("a program");
    }

    /// Builds a shell command that answers yes to a confirmation prompt. `runner` is the program that launches the
    /// shell.
    fn shell(&self, runner: &[&str], text: &str) -> Program {
        let yes = self.dir().join("yes");
        std::fs::write(&yes, "y\n").expect("a file");
        let path = format!("{}:{}", self.dir().join("bin").display(), std::env::var("PATH").unwrap_or_default());
        let script = format!("{}exec <{:?}\n{text}", self.aliases, yes.display());
        let mut shell = self.command_on(self.host);
        shell.args(runner).args(["sh", "-c", &script]).current_dir(&self.working_dir);
        without_settings(&mut shell);
        shell.env("PATH", path).env("QUORUMSCALE_CONFIG", &self.config);
        shell.env("QUORUMSCALE_SNAPSHOT_PASSPHRASE", "correct horse battery");
        let writes_config = words(text).any(|word| SETUP_COMMANDS.contains(&word));
        if !writes_config && !std::fs::read_to_string(&self.config).unwrap_or_default().contains("unix_socket") {
            // Use the non-root socket path. Root's default is host-wide, and the simulated machines share one host.
            shell.env("QUORUMSCALE_UNIX_SOCKET", "data/quorumscale.sock");
        }
        shell
    }

    fn substitute(&self, text: &str) -> String {
        replace_words(text, &self.placeholders)
    }

    fn failed(&self, command: &Command, reason: &str, printed: &str) -> String {
        format!("{}:{}: `{}`: {reason}\n{printed}\n{HINT}", self.name, command.line, command.text)
    }
}

fn is_server(command: &Command) -> bool {
    let mut words = words(&command.text);
    words.next().is_some_and(|program| program != "tailscale")
        && words.next().is_some_and(|word| word == "serve" || SETUP_COMMANDS.contains(&word))
        && words.all(|word| word != "--help")
}

fn printed(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// Returns true if an output line matches the documented one. Numbers, times and words ending in an ellipsis may
/// differ.
fn matches_output(shown: &str, line: &str) -> bool {
    let plain = |word: &'_ str| word.trim_matches(|c: char| !c.is_alphanumeric()).to_owned();
    let is_word = |word: &&str| {
        word.chars().any(char::is_alphabetic) && !word.contains(|c: char| c.is_ascii_digit()) && !word.ends_with("...")
    };
    let mut actual = line.split_whitespace().map(plain);
    shown.split_whitespace().filter(is_word).map(plain).all(|word| actual.any(|other| other == word))
}

/// Returns the first placeholder, such as KEY or ADDRESS, that has no value yet. Substituted values are not searched,
/// because a random token may contain uppercase letters between two hyphens.
fn placeholder(text: &str, values: &[(String, String)]) -> Option<String> {
    let without: Vec<_> = values.iter().map(|(word, _)| (word.clone(), "known".to_owned())).collect();
    let text = replace_words(text, &without);
    let line = text.lines().next()?.split(" #").next()?;
    let mut parts = line.split(|c: char| !(c.is_alphanumeric() || "_='".contains(c)));
    parts.find(|part| part.len() > 1 && part.chars().all(|c| c.is_ascii_uppercase() || c == '_')).map(str::to_owned)
}

/// Replaces whole words in a single pass, so that substituted values are never rewritten.
fn replace_words(text: &str, values: &[(String, String)]) -> String {
    let is_word_char = |c: Option<char>| c.is_some_and(char::is_alphanumeric);
    let (mut result, mut rest) = (String::new(), text);
    while let Some(next) = rest.chars().next() {
        let starts_word = !is_word_char(text[..text.len() - rest.len()].chars().next_back());
        let is_next = |word: &str| rest.strip_prefix(word).is_some_and(|after| !is_word_char(after.chars().next()));
        let (word, value) = match values.iter().find(|(word, _)| starts_word && is_next(word)) {
            Some((word, value)) => (word.as_str(), value.as_str()),
            None => (&rest[..next.len_utf8()], &rest[..next.len_utf8()]),
        };
        result += value;
        rest = &rest[word.len()..];
    }
    result
}

/// Checks that a `make` target exists, that CI or a slow suite runs it, and that its variables are used.
fn check_make(text: &str) -> Result<(), String> {
    let project = Path::new(env!("CARGO_MANIFEST_DIR"));
    let read = |path: &str| std::fs::read_to_string(project.join(path)).unwrap_or_default();
    let target = words(text).nth(1).unwrap_or_default();
    let makefile = read("Makefile");
    if !makefile.lines().any(|line| line.split(':').next() == Some(target)) {
        return Err(format!("the Makefile has no target {target:?}"));
    }
    let runs_target = |line: &str| {
        let words: Vec<&str> = line.split([' ', '\'']).collect();
        !line.trim_start().starts_with('#') && words.windows(2).any(|pair| pair == ["make", target])
    };
    // `check-all` only starts the slow suites, and is run by hand before a release.
    if target != "check-all" && !CI_SCRIPTS.iter().any(|script| read(script).lines().any(runs_target)) {
        return Err(format!("none of {CI_SCRIPTS:?} runs \"make {target}\""));
    }
    let script = [format!("tools/{target}"), format!("tools/package/{target}"), format!("tests/{target}/run")]
        .map(|path| read(&path))
        .concat();
    let line = text.split(" #").next().unwrap_or_default();
    let names = line.split_whitespace().filter_map(|word| word.split_once('=')).map(|(name, _)| name.trim_matches('['));
    for name in names {
        if !makefile.contains(&format!("$({name})")) && !script.contains(name) {
            return Err(format!("the variable {name} is not used"));
        }
    }
    Ok(())
}

#[test]
fn random_tokens_are_not_placeholders() {
    let values = [("TOKEN".to_owned(), "qs-EH-ID-x".to_owned()), ("ID".to_owned(), "2".to_owned())];
    assert_eq!(replace_words("join TOKEN ID IDLE", &values), "join qs-EH-ID-x 2 IDLE");
    assert_eq!(placeholder("join TOKEN ID", &values), None);
    assert_eq!(placeholder("join TOKEN NAME", &values).as_deref(), Some("NAME"));
}
