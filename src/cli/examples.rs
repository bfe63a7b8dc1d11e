//! Example commands for the help text, the man pages and `docs/reference/commands.md`.
//!
//! Each group of commands lists its own, without the program's name. All of them succeed if they are run in the order
//! of the reference, which `tests/e2e/documented.rs` checks.

/// Returns the examples of one command. `path` is the command's full name, such as `users create`.
pub(super) fn of(path: &str) -> impl Iterator<Item = &'static str> {
    let is_of =
        move |example: &&str| example.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '));
    all().filter(is_of)
}

pub(super) fn all() -> impl Iterator<Item = &'static str> {
    super::EXAMPLES.iter().copied().flatten().copied()
}
