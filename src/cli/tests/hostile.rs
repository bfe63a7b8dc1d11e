//! Runs every command that only talks to a server against responses in which all text is hostile.

use super::*;
use crate::cli::CATALOG;
use quorumscale_util::terminal_text::is_unsafe;
use serde_json::{Value, json};

/// Sets the window's title, clears the screen, uses one of our own colors, overwrites the line and reverses the rest.
const HOSTILE: &str = "evil\x1b]0;x\x07\x1b[2J\x1b[91m\u{9b}2J\x08\x7f\r\u{202e}\u{2028}.";
/// The commands that use local files or services, or wait for something to happen.
const SKIPPED: &str = "setup,join,serve,configtest,check,generate,completion,recorder,recordings list,recordings get,\
    import,backup,debug,cluster recover,cluster wait,cluster upgrade,tailnets export,tailnets import,nodes update-client,funnel enable";

/// Returns a value of a schema, with one item in each list and map.
fn sample(document: &Value, schema: &Value, depth: usize) -> Value {
    let of = |schema: &Value| sample(document, schema, depth + 1);
    if let Some(name) = schema["$ref"].as_str() {
        return of(document.pointer(&name[1..]).unwrap());
    }
    if let Some(choice) = ["anyOf", "oneOf", "allOf"].iter().find_map(|key| schema[key].get(0)) {
        return of(choice);
    }
    if let Some(fixed) = schema.get("const").or(schema["enum"].get(0)) {
        return fixed.clone();
    }
    match schema["type"].as_str().or(schema["type"][0].as_str()) {
        Some("boolean") => true.into(),
        Some("integer" | "number") => 1.into(),
        Some("array") if depth > 12 => json!([]),
        Some("array") => json!([of(&schema["items"])]),
        Some("object") => match schema["properties"].as_object() {
            Some(fields) => fields.iter().map(|(name, field)| (name.clone(), of(field))).collect(),
            None => json!({HOSTILE: of(&schema["additionalProperties"])}),
        },
        _ if schema["format"] == "uint64" => "1".into(),
        _ => HOSTILE.into(),
    }
}

/// Returns a response to a request such as `GET /api/v1/node?user=alice`, from the OpenAPI document.
pub(super) fn response(line: &str) -> Option<Value> {
    let (method, target) = line.split_once(' ')?;
    let target: Vec<_> = target.split('?').next()?.split('/').collect();
    quorumscale_api::VERSIONS.into_iter().find_map(|version| {
        let document = version.document();
        let operation = document["paths"].as_object()?.iter().find_map(|(path, operations)| {
            let mut parts = path.split('/').zip(&target);
            let matches = path.split('/').count() == target.len() && parts.all(|(a, b)| a == *b || a.starts_with('{'));
            operations.get(method.to_lowercase()).filter(|_| matches)
        })?;
        Some(sample(document, &operation["responses"]["200"]["content"]["application/json"]["schema"], 0))
    })
}

/// Returns the documented examples, and the commands that list or summarize something.
pub(super) fn commands() -> Vec<Vec<String>> {
    fn leaves(command: &clap::Command, path: &str) -> Vec<String> {
        let below = command.get_subcommands().flat_map(|it| leaves(it, &format!("{path}{} ", it.get_name())));
        below.chain((!command.has_subcommands()).then(|| path.to_owned())).collect()
    }
    let examples = CATALOG.examples.iter().copied().flatten().map(|line| line.split(" > ").next().unwrap().to_owned());
    let is_listing = |line: &String| ["list ", "status ", "approvals ", "roles "].iter().any(|it| line.ends_with(it));
    let lines = examples.chain(leaves(&(CATALOG.declare)(), "").into_iter().filter(is_listing));
    let lines = lines.filter(|line| !SKIPPED.split(',').any(|skipped| line.starts_with(skipped)));
    lines.map(|line| shlex::split(&line).unwrap()).collect()
}

#[test]
fn no_output_carries_control_codes() {
    let accepting = Fake::new(|request| (200, response(&request.line).unwrap_or_default().to_string()));
    let rejecting = Fake::rejecting(409, HOSTILE);
    let mut reached = 0;
    for words in commands() {
        for (fake, format) in [(&accepting, "text"), (&accepting, "json"), (&accepting, "yaml"), (&rejecting, "text")] {
            let call = words.iter().fold(call("--force -o").arg(format), |call, word| call.arg(word));
            let Output { out, err, .. } = call.on_terminal(200).at(fake);
            reached += usize::from(format == "text" && out.contains("evil"));
            let text = out + &err;
            assert!(!text.contains(|c| is_unsafe(c) && c != '\n' && c != '\t'), "{words:?} as {format}: {text:?}");
        }
    }
    assert!(reached > 60, "only {reached} commands printed the server's text");
}

#[test]
fn policy_is_exact_only_in_a_file() {
    let policy = format!("// {HOSTILE}\n{{}}");
    let body = json!({
        "policy": policy, "diff": format!("+{policy}"), "from": "1", "to": "2",
        "version": "1", "updatedAt": "", "author": "",
    });
    let fake = Fake::responding(200, body.to_string());
    for line in ["policy get", "policy history 1"] {
        assert_eq!(call(line).into_file().at(&fake), prints(format!("{policy}\n")));
        assert!(call(line).at(&fake).out.starts_with(r"// evil\u001b]0;x\u0007"));
    }
    let diff = call("policy diff").on_terminal(80).in_color().at(&fake).out;
    assert!(diff.starts_with("\x1b[92m+// evil") && diff.matches('\x1b').count() == 2, "{diff:?}");
}
