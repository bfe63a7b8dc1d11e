//! Parses `attrConfig`.

use super::super::attr_config::{AttrConfig, AttributeType};
use super::super::hujson::Document;
use super::fields::Fields;
use jsonc_parser::ast::Value;
use quorumscale_state::PostureName;
use std::collections::BTreeMap;

/// Parses `attrConfig`.
pub(super) fn attr_config<'a>(document: &Document<'a>, value: &Value<'a>) -> BTreeMap<PostureName, AttrConfig> {
    let mut configs = BTreeMap::new();
    for (name, value) in document.members(value, "\"attrConfig\"") {
        let parsed = name.parse::<PostureName>().map_err(|error| format!("attrConfig: {error}"));
        let Some(name) = document.ok(value, parsed) else { continue };
        let Some(mut fields) = Fields::of(document, value, &format!("attrConfig[\"{name}\"]")) else { continue };
        let value_type = fields.typed("type", "\"string\", \"number\" or \"bool\"", |value| {
            let text = &value.as_string_lit()?.value;
            AttributeType::ALL.into_iter().find(|known| known.name() == text)
        });
        let allow_set_by_node = fields.flag("allowSetByNode");
        fields.ignore("broadcastToPeers", "attribute values are not sent to peers");
        fields.finish();
        configs.insert(name, AttrConfig { value_type, allow_set_by_node });
    }
    configs
}
