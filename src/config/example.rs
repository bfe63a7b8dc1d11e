//! Generates `config-example.yaml` from the declarations.

use crate::key;
use crate::settings::{DefaultValue, Kind, Setting};
use crate::tree::Value;

const WIDTH: usize = 100;

const HEAD: &str = "\
# An example Quorumscale configuration, as printed by \"quorumscale generate config\". The keys are
# compatible with Headscale's, with additions such as data_dir and cluster. All keys are optional.
# Each is shown with its default value, unless its comment gives a different default. To set a key,
# remove the \"#\" in front of it and of its sections.
#
# Relative paths are resolved against this file's directory. The environment variables
# QUORUMSCALE_KEY and HEADSCALE_KEY override a key: uppercase the key, replace dots with \"_\", and
# separate list items with spaces. Run \"quorumscale configtest\" to validate a file.
#
# To read a secret from a file, write file:PATH as its value.
#
# Tailnet-wide settings can also be stored in the cluster, where they override this file and take
# effect without a restart. See \"quorumscale settings list\".
";

/// The keys that come first and are not commented out, so that the file runs a local server as it is.
const ACTIVE: [&Setting; 5] = [
    key::SERVER_URL.setting,
    key::LISTEN_ADDR.setting,
    key::METRICS_LISTEN_ADDR.setting,
    key::DATA_DIR.setting,
    key::UNIX_SOCKET.setting,
];

/// The comments above sections.
const INTRODUCTIONS: [(&str, &str); 5] = [
    (
        "limits",
        "Limits for unauthenticated clients. An address is an IPv4 address or an IPv6 /64. Behind trusted_proxies, the \
         client's own address is used. Authenticated nodes are never limited by address.",
    ),
    ("funnel", "This replica's Funnel ingress, which only runs after \"quorumscale funnel enable\"."),
    ("cluster", "Replication settings. Without this section, the server runs as a single replica."),
    ("oidc", "Login through an OpenID Connect identity provider (docs/guides/oidc.md)."),
    ("cli", "How the CLI connects to a server."),
];

/// Renders a configuration file that documents every key.
pub fn example() -> String {
    let others = crate::settings::per_replica::ALL.iter().copied().chain(Setting::all());
    let settings: Vec<_> = ACTIVE.into_iter().chain(others.filter(|setting| !is_active(setting))).collect();
    HEAD.to_owned() + &section("", &settings)
}

fn is_active(setting: &Setting) -> bool {
    ACTIVE.iter().any(|active| active.key == setting.key)
}

/// Renders keys that all start with `prefix`.
fn section(prefix: &str, settings: &[&Setting]) -> String {
    let indent = "  ".repeat(prefix.matches('.').count());
    let (mut text, mut rest) = (String::new(), settings.to_vec());
    while let Some(&first) = rest.first() {
        if prefix.is_empty() {
            text.push('\n');
        }
        let name = &first.key[prefix.len()..];
        let Some((name, _)) = name.split_once('.') else {
            text += &entry(&indent, name, rest.remove(0));
            continue;
        };
        let path = format!("{prefix}{name}");
        text.extend(INTRODUCTIONS.iter().find(|(it, _)| *it == path).map(|(_, words)| comment(&indent, words)));
        let inner = format!("{path}.");
        let members: Vec<_> = rest.extract_if(.., |setting| setting.key.starts_with(&inner)).collect();
        text += &format!("{indent}#{name}:\n{}", section(&inner, &members));
    }
    text
}

fn entry(indent: &str, name: &str, setting: &Setting) -> String {
    let description = setting.description;
    let (about, shown) = match setting.default {
        DefaultValue::Value(value) => (description.into(), Some(value)),
        DefaultValue::Derived(default) => (format!("{description} Default: {default}."), setting.example),
        DefaultValue::Unset if setting.example.is_some() => (format!("{description} Default: none."), setting.example),
        DefaultValue::Unset => (description.into(), None),
    };
    let value = match (setting.kind, shown.unwrap_or_default()) {
        (Kind::Boolean, "") => " true".into(),
        (Kind::List, items) => format!(" [{}]", Vec::from_iter(items.split_whitespace().map(scalar)).join(", ")),
        (Kind::Structure | Kind::Providers | Kind::DnsProvider, block) => {
            block.lines().map(|line| format!("\n{indent}#  {line}")).collect()
        }
        (_, text) => format!(" {}", scalar(text)),
    };
    format!("{}{indent}{}{name}:{value}\n", comment(indent, &about), if is_active(setting) { "" } else { "#" })
}

/// Quotes a text if YAML would read it as something else.
fn scalar(text: &str) -> String {
    let is_octal = text.len() > 1 && text.starts_with('0');
    let is_plain = !is_octal && !text.starts_with(':') && Value::parse(text) == Ok(Value::Text(text.into()));
    if is_plain { text.into() } else { format!("{text:?}") }
}

fn comment(indent: &str, text: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match lines.last_mut().filter(|line| line.len() + word.len() < WIDTH) {
            Some(line) => *line += &format!(" {word}"),
            None => lines.push(format!("{indent}# {word}")),
        }
    }
    lines.join("\n") + "\n"
}
