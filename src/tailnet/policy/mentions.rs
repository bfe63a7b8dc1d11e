//! Finds the lines of a policy that refer to a resource.

use super::hujson::Document;
use jsonc_parser::ast::Value;
use jsonc_parser::common::Ranged;
use std::collections::BTreeSet;

/// Returns each section that has a matching name or a host alias for one, with the line numbers. `matches` gets
/// lowercase names, with and without their ports.
pub fn mentions(text: &str, matches: &dyn Fn(&str) -> bool) -> Vec<(String, BTreeSet<usize>)> {
    let text = &quorumscale_util::hujson::normalize(text);
    let Ok(Document { text, root: Some(root), .. }) = Document::read(text) else { return Vec::new() };
    let hosts = root.properties.iter().filter(|section| section.name.as_str().eq_ignore_ascii_case("hosts"));
    let hosts = hosts.filter_map(|section| section.value.as_object()).flat_map(|hosts| &hosts.properties);
    let aliases = hosts.filter(|host| host.value.as_string_lit().is_some_and(|address| matches(&address.value)));
    let aliases: BTreeSet<_> = aliases.map(|host| host.name.as_str().to_lowercase()).collect();
    let refers = |word: &str| {
        let word = word.trim().to_lowercase();
        let without_ports = word.rsplit_once(':').map(|(host, _)| host.trim_matches(['[', ']']));
        without_ports.into_iter().chain([&*word]).any(|name| matches(name) || aliases.contains(name))
    };
    let breaks: Vec<_> = text.match_indices('\n').map(|(at, _)| at).collect();
    let sections = root.properties.iter().map(|section| {
        let mut lines = BTreeSet::new();
        visit(&section.value, &mut |word, at| {
            lines.extend(refers(word).then(|| 1 + breaks.partition_point(|end| *end < at)))
        });
        (section.name.as_str().to_owned(), lines)
    });
    sections.filter(|(_, lines)| !lines.is_empty()).collect()
}

/// Calls `found` with every string and member name, and its offset.
fn visit(value: &Value, found: &mut dyn FnMut(&str, usize)) {
    match value {
        Value::StringLit(text) => found(&text.value, text.start()),
        Value::Array(list) => list.elements.iter().for_each(|element| visit(element, found)),
        Value::Object(object) => {
            for member in &object.properties {
                found(member.name.as_str(), member.start());
                visit(&member.value, found);
            }
        }
        _ => {}
    }
}
