//! Adds `--tailnet` to the commands that a message suggests. Without it, they would change the default tailnet.

use super::catalog::Catalog;
use super::parse;

const PROGRAM: &str = "quorumscale ";
const CLUSTER_WIDE: [&str; 4] = ["backup", "cluster", "funnel", "tailnets"];

pub(super) fn in_tailnet(catalog: &Catalog, message: &str, tailnet: Option<&str>) -> String {
    let Some(name) = tailnet.and_then(|name| shlex::try_quote(name).ok()) else { return message.into() };
    let root = parse::command(catalog, PROGRAM.trim());
    let scope = |(position, part): (usize, &str)| {
        let command = part.strip_prefix(PROGRAM).unwrap_or(part);
        let (program, mut words) = (&part[..part.len() - command.len()], command.split(' '));
        let group =
            words.next().filter(|word| !CLUSTER_WIDE.contains(word)).and_then(|word| root.find_subcommand(word));
        let is_command = group.is_some_and(|group| {
            !program.is_empty() || words.next().is_some_and(|word| group.find_subcommand(word).is_some())
        });
        if position > 0 && is_command && !part.contains("--tailnet") {
            format!("{program}--tailnet {name} {command}")
        } else {
            part.into()
        }
    };
    message.split('"').enumerate().map(scope).collect::<Vec<_>>().join("\"")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::CATALOG;

    #[test]
    fn only_commands_for_a_tailnet_get_the_flag() {
        let message = r#"run "quorumscale users reset alice", or see "nodes list""#;
        assert_eq!(in_tailnet(&CATALOG, message, None), message);
        assert_eq!(
            in_tailnet(&CATALOG, message, Some("lab")),
            r#"run "quorumscale --tailnet lab users reset alice", or see "--tailnet lab nodes list""#
        );
        let others =
            r#"nodes list "users" "quorumscale cluster status" "quorumscale --tailnet lab nodes list" "tailscale up""#;
        assert_eq!(in_tailnet(&CATALOG, others, Some("lab")), others);
    }
}
