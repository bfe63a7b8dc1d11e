//! Reduces a document to the members that a reader needs.

use super::syntax::{self, Item, Value};

/// Returns the top-level members with these names, in any case. Whitespace remains only around comments, whose position
/// shows which entry they describe. Returns `None` if the document cannot be parsed.
pub fn excerpt(text: &str, names: &[&str]) -> Option<String> {
    let text = quorumscale_util::hujson::normalize(text);
    let mut root = syntax::parse(&text)?;
    if let Value::Container(object) = &mut root.value {
        object.entries.retain(|entry| entry.name.as_ref().is_some_and(|name| is_among(name, names)));
    }
    let mut out = String::new();
    write(&mut out, &root);
    Some(out)
}

fn is_among(name: &Item<'_>, names: &[&str]) -> bool {
    let Value::Literal(json) = name.value else { return false };
    serde_json::from_str::<String>(json).is_ok_and(|name| names.iter().any(|it| it.eq_ignore_ascii_case(&name)))
}

fn write(out: &mut String, item: &Item<'_>) {
    write_gap(out, item.before);
    match &item.value {
        Value::Literal(text) => out.push_str(text),
        Value::Container(container) => {
            out.push(container.brackets.0);
            for (index, entry) in container.entries.iter().enumerate() {
                if let Some(name) = &entry.name {
                    write(out, name);
                    out.push(':');
                }
                write(out, &entry.item);
                if container.has_trailing_comma || index + 1 < container.entries.len() {
                    out.push(',');
                }
            }
            write_gap(out, container.tail);
            out.push(container.brackets.1);
        }
    }
    write_gap(out, item.after);
}

fn write_gap(out: &mut String, gap: &str) {
    if gap.contains('/') {
        out.push_str(gap);
    }
}
