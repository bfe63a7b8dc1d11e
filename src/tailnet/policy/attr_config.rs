//! `attrConfig`: the types of custom posture attributes, and which of them nodes may set themselves.
//!
//! # Attributes that nodes set
//!
//! | Field | Meaning |
//! |---|---|
//! | `type` | `string`, `number` or `bool`. New values and conditions of another type are rejected. Existing values are kept |
//! | `allowSetByNode` | Allows every node to set, replace and delete its own value. The default is false |
//! | `broadcastToPeers` | Ignored with a warning |
//!
//! Tailscale's client has only an experimental interface for this: a `PATCH` request to `alpha-set-device-attrs` in its
//! local API, with a body such as `{"custom:build": 7}`. A value of `null` deletes the attribute.
//!
//! Anyone who controls a node can choose these values, so don't let them decide access to anything sensitive. If you
//! remove `allowSetByNode`, postures ignore the values that nodes have already set. The CLI and the console mark these
//! values as ignored, and API v2 omits them.

use super::view::PolicyView;
use quorumscale_state::{PostureAttribute, PostureName, PostureUpdate, PostureValue};
use std::fmt;

/// An entry of `attrConfig`. The default applies to attributes that have no entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct AttrConfig {
    /// The type that all values must have, if there is one.
    pub value_type: Option<AttributeType>,
    pub allow_set_by_node: bool,
}

/// The type of a custom attribute's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttributeType {
    String,
    Number,
    Bool,
}

/// `attrConfig` does not allow a change to an attribute.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AttributeDenied {
    #[error("nodes cannot change {0}: an admin must set \"allowSetByNode\" for it in the policy's \"attrConfig\"")]
    NotByNode(PostureName),
    #[error(
        "{name} has the type \"{expected}\" in the policy's \"attrConfig\", but {value} is a {}: use {}",
        AttributeType::of(value),
        expected.values()
    )]
    WrongType { name: PostureName, expected: AttributeType, value: PostureValue },
}

impl AttributeType {
    pub(super) const ALL: [Self; 3] = [Self::String, Self::Number, Self::Bool];

    fn of(value: &PostureValue) -> Self {
        match value {
            PostureValue::Text(_) => Self::String,
            PostureValue::Number(_) => Self::Number,
            PostureValue::Bool(_) => Self::Bool,
        }
    }

    /// Describes the type's values for error messages.
    fn values(self) -> &'static str {
        match self {
            Self::String => "a string",
            Self::Number => "an integer",
            Self::Bool => "true or false",
        }
    }

    /// Returns the type's name in `attrConfig`.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::String => "string",
            Self::Number => "number",
            Self::Bool => "bool",
        }
    }
}

impl fmt::Display for AttributeType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl AttrConfig {
    /// Returns whether postures may use a stored value. Removing `allowSetByNode` also withdraws the values that nodes
    /// have already set.
    pub fn trusts(self, attribute: &PostureAttribute) -> bool {
        self.allow_set_by_node || !attribute.set_by_node
    }

    /// Rejects a value of the wrong type.
    pub fn check_type(self, name: &PostureName, value: &PostureValue) -> Result<(), AttributeDenied> {
        match self.value_type {
            Some(expected) if expected != AttributeType::of(value) => {
                Err(AttributeDenied::WrongType { name: name.clone(), expected, value: value.clone() })
            }
            _ => Ok(()),
        }
    }
}

impl PolicyView {
    /// Checks an admin's changes to custom attributes against `attrConfig`.
    pub fn check_attribute_update(&self, update: &PostureUpdate) -> Result<(), AttributeDenied> {
        let mut values = update.iter().filter_map(|(name, setting)| Some((name, &setting.as_ref()?.value)));
        values.try_for_each(|(name, value)| self.attr_config(name).check_type(name, value))
    }

    /// Checks a node's changes to its own attributes against `attrConfig`. Deletions need permission too.
    pub fn check_attribute_update_by_node(&self, update: &PostureUpdate) -> Result<(), AttributeDenied> {
        match update.keys().find(|name| !self.attr_config(name).allow_set_by_node) {
            Some(name) => Err(AttributeDenied::NotByNode(name.clone())),
            None => self.check_attribute_update(update),
        }
    }

    /// Returns false if postures ignore a stored attribute, because a node set it and is no longer allowed to.
    pub fn trusts_attribute(&self, name: &PostureName, attribute: &PostureAttribute) -> bool {
        self.attr_config(name).trusts(attribute)
    }

    fn attr_config(&self, name: &PostureName) -> AttrConfig {
        self.policy.names.attr_config.get(name).copied().unwrap_or_default()
    }
}
