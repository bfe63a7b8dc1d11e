//! Validates the app connector entries in `nodeAttrs`.
//!
//! Earlier releases stored these entries without validation, so nothing here is an error for a stored policy. Invalid
//! values are left out instead, because a client ignores all apps if it cannot decode one of them.

use super::super::alias::{Alias, Names};
use super::super::hujson::Document;
use ipnet::IpNet;
use jsonc_parser::ast::Value;
use quorumscale_state::DnsName;
use serde_json::Map;
use std::collections::BTreeSet;

const FIELDS: [&str; 5] = ["name", "connectors", "domains", "routes", "presetAppID"];

/// A value in an app connector entry is invalid.
#[derive(Debug, thiserror::Error)]
enum AppError<'t> {
    #[error("connector {0:?} must be a tag or \"*\"")]
    Connector(&'t str),
    #[error("tag not found: {tag:?}{hint}")]
    UndefinedTag { tag: &'t str, hint: String },
    #[error("domain {0:?} is not valid; use a name such as \"example.com\" or \"*.example.com\"")]
    Domain(&'t str),
    #[error("route {0:?} is not a prefix; list each prefix, such as \"192.0.2.0/24\" or \"192.0.2.1/32\"")]
    Route(&'t str),
}

/// Returns the apps as they are sent to the nodes in `targets`.
pub(super) fn apps(document: &Document, names: &Names, targets: &[Alias], apps: &[Value]) -> Vec<serde_json::Value> {
    // Only a list of tags clearly excludes a connector, which any address or autogroup:tagged could match.
    let may_be_tagged = |alias: &Alias| !alias.is_user_owned() && !matches!(alias, Alias::Tag(_));
    let tags = targets.iter().filter_map(|alias| if let Alias::Tag(tag) = alias { Some(tag.as_str()) } else { None });
    let targeted_tags = (!targets.iter().any(may_be_tagged)).then(|| tags.collect());
    let reader = Reader { document, names, targeted_tags };
    apps.iter().filter_map(|app| reader.app(app)).collect()
}

struct Reader<'r, 'a> {
    document: &'r Document<'a>,
    names: &'r Names,
    /// The tags whose nodes receive the apps, or `None` if any tagged node may receive them.
    targeted_tags: Option<BTreeSet<&'r str>>,
}

impl Reader<'_, '_> {
    fn app(&self, value: &Value) -> Option<serde_json::Value> {
        let document = self.document;
        let Value::Object(object) = value else {
            document.reject(value, "app connectors: each app must be an object");
            return None;
        };
        let (mut app, mut present) = (Map::new(), BTreeSet::new());
        for property in &object.properties {
            let (name, value) = (property.name.as_str(), &property.value);
            // Like clients, ignore the case of field names.
            let Some(field) = FIELDS.into_iter().find(|field| field.eq_ignore_ascii_case(name)) else {
                let hint = document.suggest(name, FIELDS);
                document.warn(property, format_args!("app connectors: unknown field {name:?} has no effect{hint}"));
                continue;
            };
            match (field, value) {
                (_, Value::NullKeyword(_)) => continue,
                (_, Value::Array(list)) if list.elements.is_empty() => continue,
                ("name", Value::StringLit(text)) => _ = app.insert(field.into(), text.value.as_ref().into()),
                ("name", _) => document.reject(value, "app connectors: \"name\" must be a string"),
                ("presetAppID", _) => document.warn(
                    value,
                    "app connectors: \"presetAppID\" has no effect: list the app's \"domains\" and \"routes\" instead",
                ),
                _ => _ = app.insert(field.into(), self.list(field, value).into()),
            }
            present.insert(field);
        }
        if !present.contains("connectors") {
            document.warn(value, "app connectors: the app has no effect without \"connectors\"");
        } else if !["domains", "routes", "presetAppID"].iter().any(|field| present.contains(field)) {
            document.warn(value, "app connectors: the app has no effect without \"domains\" or \"routes\"");
        }
        Some(app.into())
    }

    /// Returns the elements of `connectors`, `domains` or `routes` that clients can decode.
    fn list(&self, field: &str, value: &Value) -> Vec<String> {
        let type_error = |span: &Value| {
            self.document.reject(span, format_args!("app connectors: {field:?} must be a list of strings"));
        };
        let Value::Array(list) = value else {
            type_error(value);
            return Vec::new();
        };
        let mut kept = Vec::new();
        for element in &list.elements {
            let Value::StringLit(text) = element else {
                type_error(element);
                continue;
            };
            let result = self.check(field, &text.value, element);
            if !matches!(result, Err(AppError::Route(_))) {
                kept.push(text.value.to_string());
            }
            if let Err(error) = result {
                self.document.reject(element, format_args!("app connectors: {error}"));
            }
        }
        kept
    }

    fn check<'t>(&self, field: &str, text: &'t str, span: &Value) -> Result<(), AppError<'t>> {
        match field {
            "routes" if is_prefix(text) => {
                if let Some(net) = text.parse::<IpNet>().ok().filter(|net| *net != net.trunc()) {
                    let fix = format!("use \"{}\" or \"{}\"", net.trunc(), IpNet::from(net.addr()));
                    self.document.warn(span, format_args!("app connectors: route {text:?} has host bits set; {fix}"));
                }
                Ok(())
            }
            "routes" => Err(AppError::Route(text)),
            "domains" => {
                let name = text.strip_prefix("*.").unwrap_or(text).parse::<DnsName>();
                name.map(drop).map_err(|_| AppError::Domain(text))
            }
            _ if text == "*" => Ok(()),
            _ if !text.starts_with("tag:") => Err(AppError::Connector(text)),
            _ if !self.names.tags.contains(text) => {
                let hint = self.document.suggest(text, self.names.tags.iter().map(String::as_str));
                Err(AppError::UndefinedTag { tag: text, hint })
            }
            _ => {
                if self.targeted_tags.as_ref().is_some_and(|tags| !tags.contains(text)) {
                    let fix = "a connector only serves the apps that it receives; use \"target\": [\"*\"]";
                    self.document.warn(span, format_args!("app connectors: {text:?} is not in \"target\": {fix}"));
                }
                Ok(())
            }
        }
    }
}

/// Returns whether Go's `netip.ParsePrefix` accepts the text. Unlike `IpNet`, it rejects leading zeros.
fn is_prefix(text: &str) -> bool {
    let Some(((address, length), net)) = text.split_once('/').zip(text.parse::<IpNet>().ok()) else { return false };
    address.parse::<std::net::IpAddr>().is_ok() && length == net.prefix_len().to_string()
}
