//! Renders the OpenAPI document as a self-contained HTML page.

use super::Version;
use quorumscale_web::{Page, escape};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::Write;

/// Renders all operations, grouped by tag.
pub fn page(version: &Version) -> Page {
    let document = version.document();
    let mut groups: BTreeMap<&str, String> = BTreeMap::new();
    for (path, methods) in document["paths"].as_object().into_iter().flatten() {
        for (method, operation) in methods.as_object().into_iter().flatten() {
            let group = groups.entry(text(&operation["tags"][0])).or_default();
            render_operation(group, method, path, operation, document);
        }
    }
    let page = Page::new("API", "API reference")
        .text(text(&document["info"]["description"]))
        .text(
            "Authenticate with the header \"Authorization: Bearer KEY\". Create a key with \"quorumscale apikeys \
             create\".",
        )
        .link(&format!("{}/openapi.json", version.root), "OpenAPI 3.1 document");
    groups.into_iter().fold(page, |page, (name, operations)| page.section(name).html(&operations))
}

fn render_operation(html: &mut String, method: &str, path: &str, operation: &Value, document: &Value) {
    let title = format!("{} {path}", method.to_uppercase());
    let _ = write!(
        html,
        "<details><summary>{}: {}</summary><p>{}</p><dl>",
        escape(&title),
        escape(text(&operation["summary"])),
        escape(text(&operation["description"]))
    );
    let body = text(&operation["requestBody"]["content"]["application/json"]["schema"]["$ref"]);
    let body = document.pointer(body.trim_start_matches('#')).unwrap_or(&Value::Null);
    let parameters = operation["parameters"].as_array().into_iter().flatten();
    let parameters = parameters.map(|field| (text(&field["name"]), text(&field["in"]), text(&field["description"])));
    let properties = body["properties"].as_object().into_iter().flatten();
    let properties = properties.map(|(name, field)| (name.as_str(), "body", text(&field["description"])));
    for (name, place, description) in parameters.chain(properties) {
        let _ = write!(html, "<dt>{}</dt><dd>{place}. {}</dd>", escape(name), escape(description));
    }
    html.push_str("</dl></details>");
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
