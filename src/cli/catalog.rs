//! The description of all commands, for the parser, the help, the man pages and `docs/reference/commands.md`.

use clap::Command;

/// All commands. The modules that describe them take this as a parameter, so that they don't depend on any command.
pub(super) struct Catalog {
    /// Builds the command tree as it is declared.
    pub(super) declare: fn() -> Command,
    /// The sections of the top-level help: a title, and the names of its commands.
    pub(super) tasks: &'static [(&'static str, &'static str)],
    /// The examples of each group of commands, without the program's name. All of them succeed if they are run in the
    /// order of the reference, which `tests/e2e/documented.rs` checks.
    pub(super) examples: &'static [&'static [&'static str]],
}

impl Catalog {
    /// Returns the examples of one command. `path` is the command's full name, such as `users create`.
    pub(super) fn examples_of(&self, path: &str) -> impl Iterator<Item = &'static str> {
        let is_of = move |example: &&str| {
            example.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
        };
        self.examples.iter().copied().flatten().copied().filter(is_of)
    }
}
