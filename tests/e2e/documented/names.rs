//! Checks that the links, files, tests, metrics, keys and commands in the documentation exist.

use super::markdown::{Code, anchor, anchors, code, links};
use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the repository-relative path and the text of every page.
pub fn pages() -> Vec<(String, String)> {
    let mut pages = vec![read("README.md".into()), read("CONTRIBUTING.md".into())];
    for file in files_under(&project().join("docs")) {
        if file.extension().is_some_and(|extension| extension == "md") {
            pages.push(read(
                file.strip_prefix(project()).expect("the file is inside the repository").display().to_string(),
            ));
        }
    }
    assert!(pages.len() > 10, "too few pages found: has the documentation moved?");
    pages
}

fn read(name: String) -> (String, String) {
    let text = std::fs::read_to_string(project().join(&name)).unwrap_or_else(|e| panic!("{name}: {e}"));
    (name, text)
}

fn project() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn files(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).unwrap_or_else(|e| panic!("{}: {e}", directory.display()));
    let mut files: Vec<PathBuf> =
        entries.map(|entry| entry.expect("an entry").path()).filter(|path| path.is_file()).collect();
    files.sort();
    files
}

fn files_under(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).unwrap_or_else(|e| panic!("{}: {e}", directory.display()));
    let directories = entries.map(|entry| entry.expect("an entry").path()).filter(|path| path.is_dir());
    let directories = directories.filter(|path| !path.ends_with("node_modules"));
    files(directory).into_iter().chain(directories.flat_map(|path| files_under(&path))).collect()
}

/// Returns the location and text of all inline code in the pages.
fn spans() -> Vec<(String, String)> {
    let page_spans = |(name, text): (String, String)| {
        let span = move |code| match code {
            Code::Span { line, text } => Some((format!("{name}:{line}"), text)),
            Code::Block { .. } => None,
        };
        code(&text).into_iter().filter_map(span)
    };
    pages().into_iter().flat_map(page_spans).collect()
}

#[test]
fn links_resolve() {
    let pages = pages();
    let mut broken = Vec::new();
    for (name, text) in &pages {
        for (line, link) in links(text) {
            if link.contains("://") || link.starts_with("mailto:") {
                continue;
            }
            let (file, anchor) = link.split_once('#').unwrap_or((&link, ""));
            let path =
                if file.is_empty() { project().join(name) } else { project().join(name).with_file_name("").join(file) };
            if !path.exists() {
                broken.push(format!("{name}:{line}: {link}: file not found"));
                continue;
            }
            // Images aren't valid UTF-8 and have no headings.
            let text = std::fs::read_to_string(&path).unwrap_or_default();
            if !anchor.is_empty() && !anchors(&text).iter().any(|known| known == anchor) {
                broken.push(format!("{name}:{line}: {link}: heading not found"));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn referenced_names_exist() {
    let directories = ["src", "tests", "benches", "tools", "packaging", "proto", "cluster"];
    let words = |text: &str| -> Vec<String> {
        text.split(|c: char| !(c.is_ascii_alphanumeric() || c == '_')).map(str::to_owned).collect()
    };
    let sources = directories.iter().flat_map(|directory| files_under(&project().join(directory)));
    let known: HashSet<String> =
        sources.filter_map(|file| std::fs::read_to_string(file).ok()).flat_map(|text| words(&text)).collect();
    let mut broken = Vec::new();
    for (location, text) in spans() {
        for path in
            text.split([' ', ',', '=']).filter(|path| directories.iter().any(|d| path.starts_with(&format!("{d}/"))))
        {
            // Uppercase components such as VERSION are placeholders.
            let is_path =
                !path.contains(['*', '<']) && !path.split('/').any(|part| part.chars().all(|c| c.is_ascii_uppercase()));
            if is_path && !project().join(path.trim_end_matches('/')).exists() {
                broken.push(format!("{location}: {path} does not exist"));
            }
        }
        // Only check identifiers of three or more words. Shorter ones are too ambiguous.
        let is_name = |word: &String| {
            word.trim_matches('_').matches('_').count() > 1 && !word.contains(|c: char| c.is_ascii_uppercase())
        };
        let names = words(&text).into_iter().filter(is_name);
        broken.extend(
            names
                .filter(|name| !known.contains(name))
                .map(|name| format!("{location}: {name} does not appear in the source code")),
        );
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

/// Comments cite sections by their titles: `docs/contributing/protocol.md, "Framing"`.
#[test]
fn cited_sections_exist() {
    let mut titles: Vec<(String, Vec<String>)> = Vec::new();
    for (name, text) in pages() {
        // Strip the heading's leading number.
        let title = |anchor: String| anchor.trim_start_matches(|c: char| c.is_ascii_digit() || c == '-').to_owned();
        titles.push((format!("{name}, \""), anchors(&text).into_iter().map(title).collect()));
    }
    let (mut broken, mut cited) = (Vec::new(), 0);
    for file in ["src", "tests"].iter().flat_map(|directory| files_under(&project().join(directory))) {
        let Some(text) = std::fs::read_to_string(&file).ok().filter(|text| text.contains(".md,")) else { continue };
        // A citation may wrap onto the next line.
        let lines = text.lines().map(|line| line.trim().trim_start_matches(['/', '!']).trim_start());
        let text = lines.collect::<Vec<_>>().join(" ");
        for (at, ending) in text.match_indices(".md, \"") {
            let (before, mut rest) = text.split_at(at + ending.len());
            if let Some((citation, titles)) = titles.iter().rfind(|(citation, _)| before.ends_with(citation)) {
                while let Some((title, after)) = rest.split_once('"') {
                    cited += 1;
                    if !titles.contains(&anchor(title)) {
                        broken.push(format!("{}: {citation}{title}\": section not found", file.display()));
                    }
                    let Some(next) = after.strip_prefix(", \"").or_else(|| after.strip_prefix(" and \"")) else {
                        break;
                    };
                    rest = next;
                }
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
    assert!(cited > 50, "found only {cited} citations: has their format changed?");
}

/// Covers commands that are mentioned without the program name, such as `cluster status`.
#[test]
fn referenced_commands_exist() {
    let groups = [
        "users",
        "nodes",
        "preauthkeys",
        "apikeys",
        "oauth-clients",
        "federated-identities",
        "lock",
        "funnel",
        "apps",
        "id-tokens",
        "recordings",
        "webhooks",
        "audit",
        "cluster",
        "policy",
        "auth",
        "import",
        "generate",
        "tailnets",
        "shares",
    ];
    let mut broken = Vec::new();
    let mut seen = HashSet::new();
    for (location, text) in spans() {
        let words: Vec<&str> =
            text.split_whitespace().skip_while(|word| ["quorumscale", "qs"].contains(word)).collect();
        let is_plain =
            |word: &&&str| word.chars().all(|c| c.is_ascii_lowercase() || c == '-') && !word.starts_with('-');
        let mut path: Vec<&str> = words.iter().take_while(is_plain).take(3).copied().collect();
        if path.len() < 2 || !groups.contains(&path[0]) || !seen.insert(text.clone()) {
            continue;
        }
        let help = |path: &[&str]| {
            Command::new(crate::support::BINARY).arg("help").args(path).output().expect("the binary runs")
        };
        let mut output = help(&path);
        if !output.status.success() {
            // The third word may be the first argument.
            path.truncate(2);
            output = help(&path);
        }
        let help = String::from_utf8_lossy(&output.stdout);
        if !output.status.success() {
            broken.push(format!("{location}: unknown command {text:?}"));
        }
        let flags = words.iter().filter(|word| word.starts_with("--"));
        broken.extend(
            flags
                .filter(|flag| !help.contains(**flag))
                .map(|flag| format!("{location}: {text:?}: unknown flag {flag}")),
        );
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn alerts_cite_existing_sections() {
    let (_, alerts) = read("packaging/monitoring/alerts.yaml".into());
    let citations: Vec<_> = alerts.match_indices(r#"\" in "#).collect();
    assert!(!citations.is_empty(), "the alerts cite no sections");
    for (end, separator) in citations {
        let title = alerts[..end].rsplit('"').next().unwrap();
        let (page, _) = alerts[end + separator.len()..].split_once(".md").unwrap();
        let (page, text) = read(format!("{page}.md"));
        assert!(anchors(&text).contains(&anchor(title)), "{page} has no section {title:?}");
    }
}
