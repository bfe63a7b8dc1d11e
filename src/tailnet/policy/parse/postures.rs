//! Parses `postures` and the references to them in rules and tests.

use super::super::alias::{Names, network};
use super::super::attr_config::{AttrConfig, AttributeDenied};
use super::super::hujson::Document;
use super::super::ipset::IpSet;
use super::super::posture::{
    ATTRIBUTES, AttributeTest, AttributeValue, Condition, MachineAttributes, PUBLIC_ADDRESS, Posture, Postures,
};
use super::super::ranges::Range;
use super::fields::Fields;
use jsonc_parser::ast::Value;
use quorumscale_state::{PostureError, PostureName, PostureValue};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A condition of a posture is invalid.
#[derive(Debug, thiserror::Error)]
enum ConditionError {
    #[error("posture attribute {0:?} is not supported; use custom:NAME or one of {known}", known = ATTRIBUTES.join(", "))]
    UnknownAttribute(String),
    #[error("expected an operator after the attribute: ==, !=, >=, <=, >, <, IN, NOT IN, IS SET or NOT SET")]
    MissingOperator,
    #[error("expected a list of values, such as ['macos', 'ios']")]
    MissingList,
    #[error("invalid value {0:?}: expected a quoted string, a number, true or false")]
    InvalidValue(String),
    #[error("invalid value {0}: expected an IP address, a prefix, or the name of an entry in \"ipsets\"")]
    InvalidAddress(String),
    #[error("addresses have no order: use ==, !=, IN or NOT IN")]
    OrderedAddress,
    #[error(transparent)]
    Custom(#[from] PostureError),
    #[error(transparent)]
    Type(#[from] AttributeDenied),
}

/// Parses `postures`.
pub(super) fn postures<'a>(
    document: &Document<'a>,
    names: &Names,
    value: &Value<'a>,
) -> BTreeMap<String, Arc<Posture>> {
    let mut postures = BTreeMap::new();
    for (name, value) in document.members(value, "\"postures\"") {
        let errors = document.error_count();
        if name.strip_prefix("posture:").is_none_or(str::is_empty) {
            document.error(value, format_args!("posture must start with 'posture:', got: {name:?}"));
        }
        let mut conditions = Vec::new();
        for (text, span) in document.strings(value, &format!("postures[{name:?}]")) {
            match condition(text, names) {
                Ok(condition) => conditions.push(condition),
                Err(error) => document.error(span, format_args!("postures[{name:?}]: {text:?}: {error}")),
            }
        }
        if conditions.is_empty() && document.error_count() == errors {
            document.error(value, format_args!("postures[{name:?}] must have at least one condition"));
        }
        postures.insert(name, Arc::new(conditions));
    }
    postures
}

/// Returns the custom attributes that the postures test, with their entries in `attrConfig`.
pub(super) fn tested_attributes(names: &Names) -> BTreeMap<PostureName, AttrConfig> {
    let conditions = names.postures.values().flat_map(|posture| posture.iter());
    let custom = conditions.filter_map(|condition| condition.attribute.parse::<PostureName>().ok());
    custom.map(|name| (name.clone(), names.attr_config.get(&name).copied().unwrap_or_default())).collect()
}

/// Parses a rule's `srcPosture`, falling back to `defaultSrcPosture`. An empty list accepts every node.
pub(super) fn of_rule<'a>(fields: &mut Fields<'_, '_, 'a>, document: &Document<'a>, names: &Names) -> Postures {
    match fields.take("srcPosture") {
        None => names.default_postures.clone(),
        Some(value) => named(document, names, value, "srcPosture"),
    }
}

/// Resolves a list of posture names.
pub(super) fn named<'a>(document: &Document<'a>, names: &Names, value: &Value<'a>, description: &str) -> Postures {
    let posture = |(text, span): (&str, &Value<'a>)| {
        let known = names.postures.get(text).cloned().ok_or_else(|| {
            let hint = document.suggest(text, names.postures.keys().map(String::as_str));
            format!("{description}: posture not found: {text:?}{hint}")
        });
        document.ok(span, known)
    };
    document.strings(value, &format!("{description:?}")).into_iter().filter_map(posture).collect()
}

/// Parses a test's `srcPostureAttrs`, the attributes assumed for its source.
pub(super) fn of_test<'a>(fields: &mut Fields<'_, '_, 'a>, document: &Document<'a>) -> MachineAttributes {
    let members = fields.take("srcPostureAttrs").map(|value| document.members(value, "\"srcPostureAttrs\""));
    let mut posture_attrs = BTreeMap::new();
    for (name, value) in members.unwrap_or_default() {
        let Some(custom) = document.ok(value, custom_name(&name)) else { continue };
        let attr_value = match value {
            Value::StringLit(text) => AttributeValue::Text(text.value.as_ref().into()),
            Value::NumberLit(number) => AttributeValue::Number(number.value.into()),
            Value::BooleanLit(on) => AttributeValue::Bool(on.value),
            other => {
                document.error(other, format_args!("{name:?} must be a string, a number, true or false"));
                continue;
            }
        };
        if custom.is_none() {
            posture_attrs.insert(name, attr_value);
        } else if let Some(custom_value) = document.ok(value, custom_value(&attr_value)) {
            posture_attrs.insert(name, AttributeValue::Custom(custom_value));
        }
    }
    MachineAttributes(posture_attrs.into())
}

/// Parses the name of a custom attribute. Returns `None` for an attribute that clients report, and rejects all others.
fn custom_name(name: &str) -> Result<Option<PostureName>, ConditionError> {
    match name.parse() {
        Ok(name) => Ok(Some(name)),
        Err(_) if ATTRIBUTES.contains(&name) => Ok(None),
        Err(PostureError::Namespace(_)) => Err(ConditionError::UnknownAttribute(name.into())),
        Err(error) => Err(error.into()),
    }
}

/// Converts a literal to the value of a custom attribute. Rejects values that no attribute can have.
fn custom_value(literal: &AttributeValue) -> Result<PostureValue, ConditionError> {
    Ok(literal.to_json().ok_or_else(|| ConditionError::InvalidValue(literal.to_string()))?.try_into()?)
}

fn condition(text: &str, names: &Names) -> Result<Condition, ConditionError> {
    let text = text.trim();
    let end = text.find(|c: char| c.is_whitespace() || "=!<>".contains(c)).unwrap_or(text.len());
    let (attribute, rest) = text.split_at(end);
    let custom = custom_name(attribute)?;
    let rest = rest.trim();
    let mut test = match rest.to_ascii_uppercase().split_whitespace().collect::<Vec<_>>().join(" ").as_str() {
        "IS SET" => AttributeTest::IsSet,
        "NOT SET" => AttributeTest::NotSet,
        upper if upper.starts_with("IN") => AttributeTest::In(values(&rest[2..])?),
        upper if upper.starts_with("NOT IN") => {
            let after = rest.to_ascii_uppercase().find("IN").map_or("", |at| &rest[at + 2..]);
            AttributeTest::NotIn(values(after)?)
        }
        _ => comparison(rest)?,
    };
    let is_ordered = rest.starts_with(['<', '>']);
    for literal in test.values_mut() {
        match &custom {
            Some(name) => {
                let value = custom_value(literal)?;
                names.attr_config.get(name).copied().unwrap_or_default().check_type(name, &value)?;
                *literal = AttributeValue::Custom(value);
            }
            None if attribute == PUBLIC_ADDRESS && is_ordered => return Err(ConditionError::OrderedAddress),
            None if attribute == PUBLIC_ADDRESS => *literal = addresses(literal, names)?,
            // Numbers for reported attributes are versions.
            None if matches!(literal, AttributeValue::Number(text) if text.starts_with('-')) => {
                return Err(ConditionError::InvalidValue(literal.to_string()));
            }
            None => {}
        }
    }
    Ok(Condition { attribute: attribute.into(), test })
}

fn addresses(literal: &AttributeValue, names: &Names) -> Result<AttributeValue, ConditionError> {
    let invalid = || ConditionError::InvalidAddress(literal.to_string());
    let AttributeValue::Text(text) = literal else { return Err(invalid()) };
    let prefix =
        network(text).map(|net| Arc::new(IpSet::new([Range::from(net)].into_iter().collect(), Default::default())));
    Ok(AttributeValue::Addresses(text.clone(), prefix.or_else(|| names.ipsets.get(text).cloned()).ok_or_else(invalid)?))
}

fn comparison(text: &str) -> Result<AttributeTest, ConditionError> {
    type Make = fn(AttributeValue) -> AttributeTest;
    let operators: [(&str, Make); 6] = [
        ("==", |attr_value| AttributeTest::In(vec![attr_value])),
        ("!=", |attr_value| AttributeTest::NotIn(vec![attr_value])),
        (">=", AttributeTest::AtLeast),
        ("<=", AttributeTest::AtMost),
        (">", AttributeTest::Above),
        ("<", AttributeTest::Below),
    ];
    let found = operators.into_iter().find_map(|(sign, make)| Some((text.strip_prefix(sign)?, make)));
    let Some((rest, make)) = found else {
        return Err(ConditionError::MissingOperator);
    };
    Ok(make(attr_value(rest.trim())?))
}

/// Parses a list such as `['a', 'b']`.
fn values(text: &str) -> Result<Vec<AttributeValue>, ConditionError> {
    let inner = text.trim().strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let inner = inner.ok_or(ConditionError::MissingList)?;
    inner.split(',').map(|part| attr_value(part.trim())).collect()
}

/// Parses a string in single or double quotes, a number, `true` or `false`.
fn attr_value(text: &str) -> Result<AttributeValue, ConditionError> {
    for quote in ['\'', '"'] {
        let inner = text.strip_prefix(quote).and_then(|rest| rest.strip_suffix(quote));
        if let Some(inner) = inner.filter(|inner| !inner.contains(quote)) {
            return Ok(AttributeValue::Text(inner.into()));
        }
    }
    let digits = text.strip_prefix('-').unwrap_or(text);
    match text {
        "true" => Ok(AttributeValue::Bool(true)),
        "false" => Ok(AttributeValue::Bool(false)),
        _ if !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit() || b == b'.') => {
            Ok(AttributeValue::Number(text.into()))
        }
        _ => Err(ConditionError::InvalidValue(text.into())),
    }
}
