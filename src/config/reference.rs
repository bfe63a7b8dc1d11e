//! Generates the configuration reference in Markdown.
//!
//! Tailnet-wide settings come from their catalog. For the other keys, `keys.rs` provides the names, the [`Reader`] the
//! types, and `config-example.yaml` the descriptions and defaults.

use super::build;
use super::example::{self, ExampleEntry};
use super::keys::{KEYS, Key, Status};
use super::load::Environment;
use super::reader::Reader;
use super::settings::{DefaultValue, Kind, SECTIONS, Setting, Source, is_tailnet_wide};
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
- The cluster can store the tailnet-wide settings, and a stored value overrides the file and the environment: see
  [settings](../guides/settings.md). Each replica reads the other keys from its own file when it starts.
";

/// Renders the reference page.
pub fn reference() -> String {
    let (entries, kinds) = (example::entries(), kinds());
    let mut sections: Vec<(&str, Vec<&ExampleEntry>)> = Vec::new();
    for entry in entries.iter().filter(|entry| !is_tailnet_wide(&entry.path)) {
        let section = entry.path.split_once('.').map_or("", |(section, _)| section);
        match sections.iter_mut().find(|(known, _)| *known == section) {
            Some((_, entries)) => entries.push(entry),
            None => sections.push((section, vec![entry])),
        }
    }
    let mut page = format!("{HEAD}{}\n## Keys of each replica\n", tailnet_wide());
    for (section, entries) in sections {
        let title = if section.is_empty() { "Without a section".into() } else { format!("`{section}`") };
        page += &table_head(&title);
        for ExampleEntry { path, meaning, value, default } in entries {
            let default = default.clone().unwrap_or_else(|| match value.as_str() {
                "" | "[]" | "{}" => "none".into(),
                value => format!("`{value}`"),
            });
            let kind = kinds.get(path).map_or("", String::as_str);
            page += &row(path, kind, &default, meaning);
        }
    }
    page + &others()
}

fn table_head(title: &str) -> String {
    format!("\n### {title}\n\n| Key | Value | Default | Of | Meaning |\n|---|---|---|---|---|\n")
}

fn row(key: &str, kind: &str, default: &str, meaning: &str) -> String {
    format!("| `{key}` | {kind} | {default} | {} | {meaning} |\n", if is_own(key) { "own" } else { "Headscale" })
}

fn tailnet_wide() -> String {
    let mut text = "\n## Tailnet-wide settings\n".to_owned();
    for section in SECTIONS {
        text += &table_head(section.title);
        for Setting { key, kind, default, description, .. } in section.settings {
            let kind = match kind {
                Kind::Boolean => "true or false".into(),
                Kind::Number => "number".into(),
                Kind::Duration | Kind::Expiry => "duration".into(),
                Kind::Choice(choices) => choices.join(" or "),
                Kind::Text | Kind::RelayMap => "text".into(),
                Kind::Secret => "secret".into(),
                Kind::Directory => "path".into(),
                Kind::List => "list".into(),
                Kind::Structure | Kind::Providers => "list or map".into(),
            };
            let default = match default {
                DefaultValue::Unset => "none".into(),
                DefaultValue::Value(value) => format!("`{value}`"),
                DefaultValue::Derived(text) => (*text).to_owned(),
            };
            text += &row(key, &kind, &default, description);
        }
    }
    text
}

/// Returns true if Headscale does not have this key.
fn is_own(path: &str) -> bool {
    const OWN: [&str; 13] = [
        "derp.map",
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

/// Returns the expected type of every key that the server reads.
pub(super) fn kinds() -> BTreeMap<String, String> {
    let nowhere = Environment { env: BTreeMap::new(), directories: Vec::new(), root: false, package: None };
    let Ok(mut reader) = Reader::open(None, &nowhere) else { return BTreeMap::new() };
    let source = Source::new(&reader, None, &nowhere);
    build::config(&mut reader, source, nowhere.root);
    let mut kinds = reader.kinds().clone();
    // If neither name is set, only the old one is read.
    for key in KEYS.iter() {
        if let (Status::Alias(new), Some(kind)) = (&key.status, kinds.get(key.path).cloned()) {
            kinds.insert((*new).into(), kind);
        }
    }
    kinds
}

/// Renders the Headscale keys that behave differently here.
fn others() -> String {
    let mut rows: Vec<(String, BTreeSet<&str>)> = Vec::new();
    for Key { path, status } in KEYS.iter() {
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
