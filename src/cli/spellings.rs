//! Accepts every spelling of a flag or command wherever one of them exists. Headscale's commands differ among themselves.

use clap::{Arg, Command};

/// The help shows the first spelling.
const FLAGS: [&[&str]; 4] =
    [&["tags", "tag"], &["expiry", "expiration"], &["id", "identifier"], &["description", "comment"]];
const DELETE: [&str; 3] = ["delete", "destroy", "remove"];

fn spellings(flag: &str) -> &'static [&'static str] {
    FLAGS.into_iter().find(|all| all.contains(&flag)).unwrap_or_default()
}

pub(super) fn preferred(flag: &str) -> &str {
    spellings(flag).first().unwrap_or(&flag)
}

pub(super) fn accept_all(command: Command) -> Command {
    let known: Vec<_> = command.get_all_aliases().chain([command.get_name()]).collect();
    let missing: Vec<_> =
        DELETE.into_iter().filter(|name| DELETE.contains(&command.get_name()) && !known.contains(name)).collect();
    command.aliases(missing).mut_args(with_aliases).mut_subcommands(accept_all)
}

fn with_aliases(arg: Arg) -> Arg {
    let (own, known) = (arg.get_long().unwrap_or_default(), arg.get_all_aliases().unwrap_or_default());
    let missing: Vec<_> = spellings(own).iter().filter(|name| **name != own && !known.contains(name)).collect();
    arg.aliases(missing)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{CATALOG, TASKS, help, parse};

    #[test]
    fn every_command_shows_one_spelling_and_accepts_all() {
        let mut commands = vec![parse::command(&CATALOG, "quorumscale")];
        while let Some(command) = commands.pop() {
            let name = command.get_name();
            let flags = command
                .get_arguments()
                .flat_map(|arg| arg.get_all_aliases().into_iter().flatten().chain(arg.get_long()));
            let flags: Vec<_> = flags.collect();
            for all in FLAGS {
                assert!(
                    [0, all.len()].contains(&flags.iter().filter(|flag| all.contains(flag)).count()),
                    "{name}: {flags:?}"
                );
                assert!(help::own_flags(&command).iter().all(|flag| !all[1..].contains(&flag.1.as_str())), "{name}");
            }
            // "cluster delete" would read as if it deleted the cluster.
            let shown = if name == "cluster" { "remove" } else { "delete" };
            let found = DELETE.map(|it| command.find_subcommand(it).map(Command::get_name));
            assert!(found == [None; 3] || found == [Some(shown); 3], "{name}: {found:?}");
            commands.extend(command.get_subcommands().cloned());
        }
    }

    #[test]
    fn help_lists_every_command_under_one_task() {
        let root = parse::command(&CATALOG, "quorumscale");
        let mut listed: Vec<_> = TASKS.iter().flat_map(|(_, names)| names.split(' ')).collect();
        let mut all: Vec<_> = root.get_subcommands().filter(|it| !it.is_hide_set()).map(Command::get_name).collect();
        assert_eq!(listed[0], "setup");
        listed.sort_unstable();
        all.sort_unstable();
        assert_eq!(listed, all);
    }
}
