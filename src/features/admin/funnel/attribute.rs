//! Adds the `funnel` attribute to a policy's text, and keeps its comments and formatting.

use crate::error::OperationError;
use jsonc_parser::ast::{Array, Object, Value};
use jsonc_parser::{CollectOptions, ParseOptions, parse_to_ast};
use serde_json::json;

/// Returns the policy with a `nodeAttrs` entry for the targets that don't have one yet, or `None` if all do.
pub fn grant(policy: &str, targets: &[String]) -> Result<Option<String>, OperationError> {
    if targets.is_empty() {
        return Ok(None);
    }
    // Without `acls` and `grants`, a policy allows all traffic, as does a missing policy.
    let policy = if policy.trim().is_empty() { "{\n}\n" } else { policy };
    let policy = &*quorumscale_util::hujson::normalize(policy);
    let unsupported =
        || OperationError::conflict("cannot edit this policy: add the funnel attribute to nodeAttrs yourself");
    let parsed = parse_to_ast(policy, &CollectOptions::default(), &ParseOptions::default());
    let Some(Value::Object(root)) = parsed.map_err(|_| unsupported())?.value else { return Err(unsupported()) };
    let entries = field(&root, "nodeAttrs").map(|value| value.as_array().ok_or_else(unsupported)).transpose()?;
    let missing: Vec<_> = targets.iter().filter(|target| !entries.is_some_and(|all| has_funnel(all, target))).collect();
    if missing.is_empty() {
        return Ok(None);
    }
    let entry = format!("\n    {{\"target\": {}, \"attr\": [\"funnel\"]}}", json!(missing));
    let comma = |is_last: bool| if is_last { "" } else { "," };
    let (bracket, addition) = match entries {
        Some(entries) => (entries.range.start, entry + comma(entries.elements.is_empty())),
        None => (root.range.start, format!("\n  \"nodeAttrs\": [{entry}\n  ]{}", comma(root.properties.is_empty()))),
    };
    let (before, after) = policy.split_at(bracket + 1);
    Ok(Some([before, &addition, after].concat()))
}

fn has_funnel(entries: &Array<'_>, target: &str) -> bool {
    let mut entries = entries.elements.iter().filter_map(Value::as_object);
    entries.any(|entry| lists(entry, "attr", "funnel") && lists(entry, "target", target))
}

fn lists(entry: &Object<'_>, name: &str, wanted: &str) -> bool {
    let items = field(entry, name).and_then(Value::as_array).into_iter().flat_map(|list| &list.elements);
    items.filter_map(Value::as_string_lit).any(|item| item.value == wanted)
}

/// Looks up a field. The names in a policy are case-insensitive.
fn field<'a, 't>(object: &'a Object<'t>, name: &str) -> Option<&'a Value<'t>> {
    object.properties.iter().find(|field| field.name.as_str().eq_ignore_ascii_case(name)).map(|field| &field.value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adds_one_entry_and_keeps_the_rest() {
        let targets = ["tag:web".to_owned()];
        let entry = "\n    {\"target\": [\"tag:web\"], \"attr\": [\"funnel\"]}";
        for (policy, expected) in [
            ("", "{\n  \"nodeAttrs\": [*\n  ]\n}\n"),
            ("// é {\n{\"acls\": []}", "// é {\n{\n  \"nodeAttrs\": [*\n  ],\"acls\": []}"),
            ("{\"NodeAttrs\": [/* none */]}", "{\"NodeAttrs\": [*/* none */]}"),
            ("{\"nodeAttrs\": [{\"target\": [\"tag:web\"]}]}", "{\"nodeAttrs\": [*,{\"target\": [\"tag:web\"]}]}"),
        ] {
            let edited = grant(policy, &targets).unwrap().unwrap();
            assert_eq!(edited, expected.replacen('*', entry, 1));
            assert_eq!(grant(&edited, &targets).unwrap(), None);
        }
    }
}
