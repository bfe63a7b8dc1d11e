//! Tests for each command's output and requests.

mod app_status;
mod apps;
mod audit;
mod cluster;
mod debug_bundle;
mod errors;
mod fake;
mod files;
mod flags;
mod funnel;
mod hostile;
mod local;
mod lock;
mod names;
mod nodes;
mod oauth_clients;
mod objects;
mod offboard;
mod operands;
mod secrets;
mod servers;
mod services;
mod typos;
mod update_client;

use super::Serve;
use super::invocation::execute;
use super::terminal::Terminal;
use fake::Fake;
use quorumscale_config::Environment;
use std::future::ready;
use std::io::Write;
use std::sync::{Arc, Mutex};

/// The result of a command.
#[derive(Debug, PartialEq, Eq)]
struct Output {
    code: u8,
    out: String,
    err: String,
}

/// A prepared invocation of the program.
struct Call {
    args: Vec<String>,
    environment: Environment,
    input: Vec<u8>,
    color: bool,
    is_file: bool,
    columns: Option<usize>,
}

/// Prepares an invocation of the program as `headscale`. The arguments are separated by spaces.
fn call(line: &str) -> Call {
    let args = std::iter::once("headscale").chain(line.split_whitespace()).map(String::from).collect();
    let environment = Environment { env: Default::default(), directories: Vec::new(), root: false, package: None };
    Call { args, environment, input: Vec::new(), color: false, is_file: false, columns: None }
}

impl Call {
    /// Adds an argument, which may contain spaces.
    fn arg(mut self, arg: &str) -> Self {
        self.args.push(arg.into());
        self
    }

    fn named(mut self, program: &str) -> Self {
        self.args[0] = program.into();
        self
    }

    fn env(mut self, name: &str, value: impl ToString) -> Self {
        self.environment.env.insert(name.into(), value.to_string());
        self
    }

    fn with_input(mut self, input: impl AsRef<[u8]>) -> Self {
        self.input = input.as_ref().into();
        self
    }

    fn on_terminal(mut self, columns: usize) -> Self {
        self.columns = Some(columns);
        self
    }

    fn into_file(mut self) -> Self {
        self.is_file = true;
        self
    }

    fn in_color(mut self) -> Self {
        self.color = true;
        self
    }

    /// Runs the command against the fake server's socket.
    fn at(self, fake: &Fake) -> Output {
        self.env("HEADSCALE_UNIX_SOCKET", fake.socket().display()).run()
    }

    fn run(self) -> Output {
        self.run_with(|_| Box::pin(ready(Err("the test has no server".into()))))
    }

    fn run_with(self, serve: Serve) -> Output {
        let (out, err) = (Buffer::default(), Buffer::default());
        let is_interactive = !self.input.is_empty();
        let input = Box::new(std::io::Cursor::new(self.input));
        let mut terminal = Terminal::new(input, Box::new(out.clone()), Box::new(err.clone()));
        (terminal.is_interactive, terminal.is_file) = (is_interactive, self.is_file);
        (terminal.color, terminal.columns) = (self.color, self.columns);
        let args = self.args.into_iter().map(Into::into).collect();
        let code = execute(args, &mut terminal, self.environment, serve);
        Output { code, out: out.text(), err: err.text() }
    }
}

#[derive(Clone, Default)]
struct Buffer(Arc<Mutex<Vec<u8>>>);

impl Buffer {
    fn text(&self) -> String {
        String::from_utf8(self.0.lock().unwrap().clone()).unwrap()
    }
}

impl Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }
    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Returns the result of a command that succeeded with this output and printed no messages.
fn prints(out: impl Into<String>) -> Output {
    Output { code: 0, out: out.into(), err: String::new() }
}

/// Returns the result of a command that failed with this message.
fn fails(message: &str) -> Output {
    Output { code: 1, out: String::new(), err: format!("Error: {message}\n") }
}
