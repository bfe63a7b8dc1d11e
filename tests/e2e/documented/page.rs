//! A reader who types what a page says, from its top to its end.

use super::markdown::{Code, Command, code, commands, words};
use crate::support::{Cluster, Network, Process, Tailscaled, eventually, eventually_some, without_settings};
use std::collections::VecDeque;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command as Program, Output};
use std::time::{Duration, Instant};

/// How long servers and machines may need to start, or to find each other again; five times that.
const TIMEOUT: Duration = Duration::from_secs(60);
/// What a command shows may need a moment to come about; five times that.
const MOMENT: Duration = Duration::from_secs(10);

/// No command of a page takes longer, in seconds; `make` and what goes on aside.
const LONGEST: &str = "120";

/// The number of the first client's machine on a subnet.
const FIRST_CLIENT_HOST: u64 = 20;

/// Commands that write the configuration, and then go on as the server.
const WRITERS: [&str; 2] = ["setup", "join"];

/// The scripts that run `make` targets in CI.
const CI_SCRIPTS: [&str; 3] = [".ci/run", "tools/suites", "tools/lint"];

/// What to do about a command that fails.
const REMEDY: &str = "Mend the page or the program. If a reader has something by then that the test has not, give it to \
                      the reader of this page in tests/e2e/documented.rs.";

/// The page, and where its reader is.
///
/// Everything that the page tells to type is typed, in its order, in a directory of its own. What a reader does in
/// between, or knows, is said by the test: [`Page::fill`] gives words of the page their meaning.
pub struct Page {
    name: &'static str,
    text: String,
    ahead: VecDeque<Command>,
    filled: Vec<(String, String)>,
    aliases: String,
    /// The configuration of commands that name none.
    config: PathBuf,
    running: Vec<Running>,
    /// Until then a reader tries again: a server was started or stopped a moment ago.
    patient_until: Instant,
    machines: Vec<Tailscaled>,
    /// The subnet of the reader's machines, if they are in network namespaces.
    network: Option<Network>,
    /// The machine on that subnet at which the reader types.
    host: u64,
    /// Where commands are typed, below `dir`.
    place: PathBuf,
    dir: tempfile::TempDir,
}

/// What goes on while the reader does: a server, or `tailscale up` that waits for somebody.
struct Running {
    command: Command,
    /// The directory in which it was typed.
    place: PathBuf,
    process: Process,
}

impl Page {
    /// `name` is its path in the project.
    pub fn open(name: &'static str) -> Page {
        let project = Path::new(env!("CARGO_MANIFEST_DIR"));
        let text = std::fs::read_to_string(project.join(name)).unwrap_or_else(|e| panic!("{name}: {e}"));
        let dir = tempfile::Builder::new().prefix("quorumscale-page-").tempdir().expect("a directory");
        let binary = env!("CARGO_BIN_EXE_quorumscale");
        for path in ["bin/quorumscale", "bin/qs", "bin/headscale", "target/release/quorumscale"] {
            let link = dir.path().join(path);
            std::fs::create_dir_all(link.parent().expect("a parent")).expect("a directory");
            symlink(binary, link).expect("a link");
        }
        let page = Page {
            name,
            ahead: commands(&text).into(),
            text,
            filled: Vec::new(),
            aliases: String::new(),
            config: dir.path().join("config.yaml"),
            running: Vec::new(),
            patient_until: Instant::now(),
            machines: Vec::new(),
            network: None,
            host: 0,
            place: dir.path().to_owned(),
            dir,
        };
        page.program("sudo", "exec \"$@\"");
        page
    }

    /// A reader with three replicas, which are those that the page calls 127.0.0.1, 127.0.0.2 and 127.0.0.3.
    pub fn with(mut self, cluster: &Cluster) -> Page {
        for id in 1..=3 {
            self.fill(&format!("127.0.0.{id}"), &cluster.address(id).to_string());
            let socket = cluster.replica_dir(id).join("server.sock");
            self.write(
                &format!("cluster/node{id}.yaml"),
                &format!("unix_socket: {:?}\n", socket.display().to_string()),
            );
        }
        self.at(cluster, 1);
        self
    }

    /// From now on the reader is on this replica's machine.
    pub fn at(&mut self, cluster: &Cluster, id: u64) {
        self.config = cluster.replica_dir(id).join("config.yaml");
    }

    /// From now on the reader is in another directory, which is another machine: commands take the file in there.
    pub fn go_to(&mut self, directory: &str) {
        self.place = self.dir().join(directory);
        std::fs::create_dir_all(&self.place).expect("a directory");
        self.config = self.place.join("config.yaml");
    }

    /// Puts the reader's machines and clients on a subnet. [`Page::go_to_host`] selects a machine.
    pub fn on(mut self, network: Network) -> Page {
        self.network = Some(network);
        self
    }

    /// Like [`Page::go_to`], for the machine with this number on the subnet.
    pub fn go_to_host(&mut self, host: u64) {
        self.network.as_ref().expect("a page on a subnet").attach(host).expect("a namespace");
        self.host = host;
        self.go_to(&format!("host{host}"));
    }

    /// Restarts the `tailscaled` of the machine that joined as this one, from 0 on.
    pub async fn restart_client(&mut self, machine: usize) {
        self.machines[machine].restart().await;
        self.sit_at(machine);
    }

    /// What a word of the page stands for; the newest meaning counts.
    pub fn fill(&mut self, word: &str, meaning: &str) {
        self.filled.retain(|(known, _)| known != word);
        self.filled.push((word.into(), meaning.into()));
        // The longest first: one may begin as another does.
        self.filled.sort_by_key(|(word, _)| std::cmp::Reverse(word.len()));
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// A file that the reader has.
    pub fn write(&self, path: &str, text: &str) {
        let path = self.dir().join(path);
        std::fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
        std::fs::write(path, text).expect("a file");
    }

    /// The page's first code block with these words in it, with what its words stand for.
    pub fn block(&self, with: &str) -> String {
        let blocks = code(&self.text).into_iter().filter_map(|code| match code {
            Code::Block { text, .. } => Some(text),
            Code::Span { .. } => None,
        });
        let block = blocks.into_iter().find(|text| text.contains(with));
        self.filled_in(&block.unwrap_or_else(|| panic!("{} shows a block with {with:?}", self.name)))
    }

    /// Types everything that comes before the next command that begins so, which the page has.
    pub async fn up_to(&mut self, start: &str) {
        assert!(
            self.ahead.iter().any(|command| command.text.starts_with(start)),
            "{} has no command {start:?} any more (or not in this order): tell its reader in tests/e2e/documented.rs",
            self.name
        );
        while !self.ahead[0].text.starts_with(start) {
            self.next().await;
        }
    }

    /// Types everything that is left.
    pub async fn finish(mut self) {
        while !self.ahead.is_empty() {
            self.next().await;
        }
        for Running { command, mut process, .. } in std::mem::take(&mut self.running) {
            if is_server(&command) {
                assert!(process.ended().is_none(), "{}", self.failed(&command, "it ended", &process.output()));
                continue;
            }
            eventually(&format!("{:?} ends", command.text), TIMEOUT, || process.ended().is_some()).await;
            let well = process.ended().is_some_and(|status| status.success());
            assert!(well, "{}", self.failed(&command, "it failed", &process.output()));
        }
    }

    /// Types the next command; gives what it printed.
    pub async fn next(&mut self) -> String {
        let command = self.ahead.pop_front().unwrap_or_else(|| panic!("{} has another command", self.name));
        self.run(&command).await
    }

    /// Types a command that the page has, once more, such as on another machine.
    pub async fn again(&mut self, start: &str) -> String {
        let known = commands(&self.text).into_iter().find(|command| command.text.starts_with(start));
        self.run(&known.unwrap_or_else(|| panic!("{} has a command {start:?}", self.name))).await
    }

    /// Types something that the page says in other words, or that its reader has done before.
    pub async fn also(&mut self, text: &str) -> String {
        self.run(&Command { line: 0, text: text.into(), shown: Vec::new() }).await
    }

    /// Types a command until it shows these words.
    pub async fn sees(&mut self, text: &str, shown: &str) {
        self.patient_until = Instant::now() + TIMEOUT;
        self.run(&Command { line: 0, text: text.into(), shown: vec![shown.into()] }).await;
    }

    /// From now on `tailscale` is that of the machine that joined as this one, from 0 on.
    pub fn sit_at(&mut self, machine: usize) {
        let (tailscale, socket) = self.machines[machine].client();
        let script = format!("exec {:?} --socket={:?} \"$@\"", tailscale.display(), socket.display());
        self.program("tailscale", &script);
        self.patient_until = Instant::now() + TIMEOUT;
    }

    /// The next command is one that the page talks about, and does not tell to type: it has to be there.
    pub async fn is_named(&mut self, text: &str) {
        let command = self.ahead.pop_front().unwrap_or_else(|| panic!("{} names {text:?}", self.name));
        assert!(command.text.starts_with(text), "{}:{}: {}", self.name, command.line, command.text);
        self.also(&format!("{text} --help")).await;
    }

    async fn run(&mut self, command: &Command) -> String {
        let text = self.filled_in(&command.text);
        let named: Vec<&str> = words(&text).collect();
        if named[0] == "make" {
            check_make(&text).unwrap_or_else(|why| panic!("{}", self.failed(command, &why, "")));
            return String::new();
        }
        if named[0] == "alias" {
            self.aliases += &format!("{text}\n");
            return String::new();
        }
        if let Some(word) = placeholder(&command.text, &self.filled) {
            panic!("{}", self.failed(command, &format!("nobody said what {word} stands for"), ""));
        }
        if is_server(command) {
            self.start(command, &text);
            self.patient_until = Instant::now() + TIMEOUT;
            let what = format!("{}:{}: {text:?} prints {:?}", self.name, command.line, command.shown);
            let log = |page: &Page| page.running.last().map(|running| running.process.output()).unwrap_or_default();
            eventually(&what, TIMEOUT, || self.missing(command, &log(self)).is_none()).await;
            return String::new();
        }
        if named[0] == "tailscale" && named[1] == "up" {
            return self.tailscale_up(command, &text).await;
        }
        let moment = if command.shown.is_empty() { Duration::ZERO } else { MOMENT };
        let until = self.patient_until.max(Instant::now() + moment);
        let printed = loop {
            let output = self.shell(&["timeout", "--signal=KILL", LONGEST], &text).output().expect("a shell");
            let printed = printed(&output);
            match self.fault(command, &output, &printed) {
                None => break printed,
                Some(fault) if Instant::now() > until => panic!("{}", self.failed(command, &fault, &printed)),
                Some(_) => tokio::time::sleep(Duration::from_millis(300)).await,
            }
        };
        if named.contains(&"create") {
            self.learn_key(&printed);
        }
        printed
    }

    /// What is not as the page says.
    fn fault(&self, command: &Command, output: &Output, printed: &str) -> Option<String> {
        if output.status.success() { self.missing(command, printed) } else { Some(output.status.to_string()) }
    }

    fn missing(&self, command: &Command, printed: &str) -> Option<String> {
        let is_there = |shown: &&String| printed.lines().any(|line| is_like(&self.filled_in(shown), line));
        let missing = command.shown.iter().find(|shown| !is_there(shown))?;
        Some(format!("it does not print {missing:?}"))
    }

    fn start(&mut self, command: &Command, text: &str) {
        let log = self.dir().join(format!("running-{}", self.running.len()));
        // The process itself, and not a shell around it, is what ends with the test.
        let process = Process::start(&mut self.shell(&["env"], &format!("exec {text}")), &log);
        self.running.push(Running { command: command.clone(), place: self.place.clone(), process });
    }

    /// Ctrl-C in the terminal of this directory's server.
    pub async fn stop_server(&mut self) {
        let is_it = |running: &Running| is_server(&running.command) && running.place == self.place;
        let mut server = self.running.remove(self.running.iter().position(is_it).expect("a server runs"));
        server.process.signal("INT");
        eventually("the server stops", TIMEOUT, || server.process.ended().is_some()).await;
        self.patient_until = Instant::now() + TIMEOUT;
    }

    /// On a machine of its own, if it joins; until it is done or waits for somebody.
    async fn tailscale_up(&mut self, command: &Command, text: &str) -> String {
        if text.contains("--login-server") || self.machines.is_empty() {
            let machine = match &self.network {
                None => Tailscaled::start().await,
                Some(network) => {
                    let host = FIRST_CLIENT_HOST + self.machines.len() as u64;
                    network.attach(host).expect("a namespace");
                    Tailscaled::start_beside(network, host, None).await
                }
            };
            self.machines.push(machine);
            self.sit_at(self.machines.len() - 1);
        }
        self.start(command, text);
        let process = &mut self.running.last_mut().expect("it was started").process;
        let waits = || {
            let said = process.output();
            let asks = said.split_whitespace().any(|word| word.contains("/register/"));
            (asks || process.ended().is_some()).then_some((said, process.ended()))
        };
        let (said, ended) = eventually_some("tailscale up ends, or names a page", TIMEOUT, waits).await;
        assert!(ended.is_none_or(|status| status.success()), "{}", self.failed(command, "it failed", &said));
        let missing = self.missing(command, &said);
        assert!(missing.is_none(), "{}", self.failed(command, &missing.unwrap_or_default(), &said));
        self.learn_key(&said);
        said
    }

    /// KEY is the key that was shown last.
    fn learn_key(&mut self, printed: &str) {
        let mut words = printed.split(|c: char| c.is_whitespace() || c == '/' || c == '"');
        if let Some(key) = words.rfind(|word| word.starts_with("hskey-") && !word.contains('*')) {
            self.fill("KEY", key);
        }
    }

    /// A program that the reader has.
    fn program(&self, name: &str, script: &str) {
        let path = self.dir().join("bin").join(name);
        std::fs::write(&path, format!("#!/bin/sh\n{script}\n")).expect("a script");
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).expect("a program");
    }

    /// The reader says yes to every question. `runner` is a program that runs the shell.
    fn shell(&self, runner: &[&str], text: &str) -> Program {
        let yes = self.dir().join("yes");
        std::fs::write(&yes, "y\n").expect("an answer");
        let path = format!("{}:{}", self.dir().join("bin").display(), std::env::var("PATH").unwrap_or_default());
        let script = format!("{}exec <{:?}\n{text}", self.aliases, yes.display());
        let mut shell = self.network.as_ref().map_or_else(|| Program::new("env"), |network| network.command(self.host));
        shell.args(runner).args(["sh", "-c", &script]).current_dir(&self.place);
        without_settings(&mut shell);
        shell.env("PATH", path).env("QUORUMSCALE_CONFIG", &self.config);
        shell.env("QUORUMSCALE_SNAPSHOT_PASSPHRASE", "correct horse battery");
        let is_written = words(text).any(|word| WRITERS.contains(&word));
        if !is_written && !std::fs::read_to_string(&self.config).unwrap_or_default().contains("unix_socket") {
            // Where it is for whoever is not root. Root's is one for the whole machine, which is several here.
            shell.env("QUORUMSCALE_UNIX_SOCKET", "data/quorumscale.sock");
        }
        shell
    }

    fn filled_in(&self, text: &str) -> String {
        replace_words(text, &self.filled)
    }

    fn failed(&self, command: &Command, why: &str, printed: &str) -> String {
        format!("{}:{}: `{}`: {why}\n{printed}\n{REMEDY}", self.name, command.line, command.text)
    }
}

fn is_server(command: &Command) -> bool {
    let mut words = words(&command.text).skip(1);
    words.next().is_some_and(|word| word == "serve" || WRITERS.contains(&word)) && words.all(|word| word != "--help")
}

fn printed(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// Whether a line is the one that a page shows: words are the same, numbers, times and what ends in dots may differ.
fn is_like(shown: &str, line: &str) -> bool {
    let plain = |word: &'_ str| word.trim_matches(|c: char| !c.is_alphanumeric()).to_owned();
    let is_word = |word: &&str| {
        word.chars().any(char::is_alphabetic) && !word.contains(|c: char| c.is_ascii_digit()) && !word.ends_with("...")
    };
    let mut there = line.split_whitespace().map(plain);
    shown.split_whitespace().filter(is_word).map(plain).all(|word| there.any(|other| other == word))
}

/// What a page writes for something that its reader knows (KEY, ADDRESS), and that has no meaning yet. Meanings are not
/// searched: a random token may have capitals between two hyphens.
fn placeholder(text: &str, meanings: &[(String, String)]) -> Option<String> {
    let without: Vec<_> = meanings.iter().map(|(word, _)| (word.clone(), "known".to_owned())).collect();
    let text = replace_words(text, &without);
    let line = text.lines().next()?.split(" #").next()?;
    let mut parts = line.split(|c: char| !(c.is_alphanumeric() || "_='".contains(c)));
    parts.find(|part| part.len() > 1 && part.chars().all(|c| c.is_ascii_uppercase() || c == '_')).map(str::to_owned)
}

/// Replaces whole words in one pass, so that nothing is replaced inside a meaning.
fn replace_words(text: &str, meanings: &[(String, String)]) -> String {
    let joins = |c: Option<char>| c.is_some_and(char::is_alphanumeric);
    let (mut result, mut rest) = (String::new(), text);
    while let Some(next) = rest.chars().next() {
        let starts_word = !joins(text[..text.len() - rest.len()].chars().next_back());
        let is_here = |word: &str| rest.strip_prefix(word).is_some_and(|after| !joins(after.chars().next()));
        let (word, meaning) = match meanings.iter().find(|(word, _)| starts_word && is_here(word)) {
            Some((word, meaning)) => (word.as_str(), meaning.as_str()),
            None => (&rest[..next.len_utf8()], &rest[..next.len_utf8()]),
        };
        result += meaning;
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
    let script = read(&format!("tools/{target}"));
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
fn capitals_in_a_random_token_are_no_placeholders() {
    let meanings = [("TOKEN".to_owned(), "qs-EH-ID-x".to_owned()), ("ID".to_owned(), "2".to_owned())];
    assert_eq!(replace_words("join TOKEN ID IDLE", &meanings), "join qs-EH-ID-x 2 IDLE");
    assert_eq!(placeholder("join TOKEN ID", &meanings), None);
    assert_eq!(placeholder("join TOKEN NAME", &meanings).as_deref(), Some("NAME"));
}
