//! The reference of the configuration: a page in Markdown.
//!
//! Which keys there are, and what becomes of each, is in `keys.rs`; what a value has to be is what the
//! [`Reader`] is asked for; what it means and its default are in `config-example.yaml`.

use super::build;
use super::example::{self, ExampleEntry};
use super::keys::{KEYS, Key, Status};
use super::load::Environment;
use super::reader::Reader;
use std::collections::{BTreeMap, BTreeSet};

const HEAD: &str = "\
# Reference of the configuration

Made by the program: `quorumscale generate reference DIRECTORY` writes this page and [the commands](commands.md).

The file is the one that `--config` or `QUORUMSCALE_CONFIG` names, else the first `config.yaml` in `/etc/quorumscale`,
`/etc/headscale`, `~/.headscale` and the current directory. `quorumscale configtest` checks it. `config-example.yaml` shows the
same keys as a file.

- A variable of the environment overrides a key: `QUORUMSCALE_` or `HEADSCALE_`, and the key in upper case with `_` for dots, as
  in `HEADSCALE_LOG_LEVEL=debug`. Lists are separated by spaces.
- Paths are relative to the file. Durations are written as `90s`, `15m` or `1h30m`.
- **Of** says whose key it is: Headscale's, with its meaning there, or this server's own.
- **Held by** says where a value counts. A *replica* reads its own file at each start. What the *cluster* holds is taken from the
  file of the replica that makes the cluster, and is the same on all from then on; `cluster status` warns where a file says
  something else.
";

/// The whole page.
pub fn reference() -> String {
    let (entries, kinds) = (example::entries(), kinds());
    let mut sections: Vec<(&str, Vec<&ExampleEntry>)> = Vec::new();
    for entry in &entries {
        let section = entry.path.split_once('.').map_or("", |(section, _)| section);
        match sections.iter_mut().find(|(known, _)| *known == section) {
            Some((_, entries)) => entries.push(entry),
            None => sections.push((section, vec![entry])),
        }
    }
    let mut page = HEAD.to_owned();
    for (section, entries) in sections {
        let title = if section.is_empty() { "Without a section".into() } else { format!("`{section}`") };
        page +=
            &format!("\n## {title}\n\n| Key | Value | Default | Of | Held by | Meaning |\n|---|---|---|---|---|---|\n");
        for ExampleEntry { path, meaning, value, default } in entries {
            let default = default.clone().unwrap_or_else(|| match value.as_str() {
                "" | "[]" | "{}" => "none".into(),
                value => format!("`{value}`"),
            });
            let kind = kinds.get(path).map_or("", String::as_str);
            let of = if is_own(path) { "own" } else { "Headscale" };
            let held = if is_the_clusters(path) { "cluster" } else { "replica" };
            page += &format!("| `{path}` | {kind} | {default} | {of} | {held} | {meaning} |\n");
        }
    }
    page + &others()
}

/// Keys that Headscale has not.
fn is_own(path: &str) -> bool {
    const OWN: [&str; 12] = [
        "data_dir",
        "offline_grace",
        "trusted_hosts",
        "acme_eab_kid",
        "dns.nameservers.use_with_exit_node",
        "dns.challenge_command",
        "acme_eab_hmac_key",
        "derp.server.listen_addr",
        "derp.server.hostname",
        "oidc.trust_usernames",
        "oidc.groups_claim",
        "oidc.omits_empty_groups",
    ];
    OWN.contains(&path)
        || path.starts_with("dns.authoritative.")
        || path.starts_with("dns.rfc2136.")
        || path.starts_with("cluster.")
        || path.starts_with("console.")
        || path.starts_with("devices.")
        || ["oidc.roles.", "oidc.refresh_", "oidc.providers"].iter().any(|start| path.starts_with(start))
        || path.starts_with("limits.")
}

/// What decides about writes has to be the same everywhere.
fn is_the_clusters(path: &str) -> bool {
    path.starts_with("prefixes.")
        || ["noise.private_key_path", "dns.base_domain", "node.expiry", "node.ephemeral.inactivity_timeout"]
            .contains(&path)
}

/// What each key that the program reads has to be.
pub(super) fn kinds() -> BTreeMap<String, String> {
    let nowhere = Environment { env: BTreeMap::new(), directories: Vec::new(), root: false, package: None };
    let Ok(mut reader) = Reader::open(None, &nowhere) else { return BTreeMap::new() };
    build::config(&mut reader, nowhere.root);
    let mut kinds = reader.kinds().clone();
    // Where neither is set, it is the older name that is asked for.
    for key in KEYS {
        if let (Status::Alias(new), Some(kind)) = (&key.status, kinds.get(key.path).cloned()) {
            kinds.insert((*new).into(), kind);
        }
    }
    kinds
}

/// Headscale's keys that do not do here what they do there.
fn others() -> String {
    let mut rows: Vec<(String, BTreeSet<&str>)> = Vec::new();
    for Key { path, status } in KEYS {
        let fate = match status {
            Status::Works | Status::WorksAsMap => continue,
            Status::Harmless(why) | Status::Missing { why, .. } => format!("no effect: {why}"),
            Status::Renamed(new) => format!("stops the start: it is `{new}` now"),
            Status::Alias(new) => format!("still works: it is `{new}` now"),
            Status::OtherName(own) => format!("works: another name of `{own}`"),
            Status::Gone(what) => format!("stops the start: {what}"),
        };
        match rows.iter_mut().find(|(known, _)| *known == fate) {
            Some((_, paths)) => _ = paths.insert(path),
            None => rows.push((fate, BTreeSet::from([*path]))),
        }
    }
    let row = |(fate, paths): &(String, BTreeSet<&str>)| {
        let paths: Vec<String> = paths.iter().map(|path| format!("`{path}`")).collect();
        format!("| {} | {fate} |\n", paths.join(", "))
    };
    let rows: String = rows.iter().map(row).collect();
    format!(
        "\n## Headscale's other keys\n\nA file that has them is read all the same.\n\n| Keys | What becomes of them |\n|---|---|\n{rows}"
    )
}
