//! Custom posture attributes: named values on a node that the policy's postures can test.
//!
//! # Lifetime and limits
//!
//! The leader deletes an attribute within a second of its expiry, and the affected nodes receive new rules. If the
//! leader fails, its successor deletes the attribute. The audit log records the expiry time when the attribute is set,
//! and gets no second entry when the attribute expires.
//!
//! | Event | Custom attributes |
//! |---|---|
//! | The node logs in again with the same user or tags, or its key expires | Kept |
//! | An admin changes the node's tags | Kept |
//! | A login changes the node's user or tags, or an admin assigns it to a user | Deleted, because they were granted to the previous owner |
//! | The node is deleted | Deleted. If the machine registers again, it starts without attributes |
//!
//! | Resource | Limit |
//! |---|---|
//! | Name | 128 characters, including `custom:`; letters, digits, underscores and colons. Names are case-sensitive |
//! | Value | `true` or `false`, an integer within ±(2^53 − 1), or a string of up to 128 printable ASCII characters |
//! | Comment | 200 characters |
//! | Custom attributes per node | 64 |
//! | Changes in one API v2 batch | 5,000. A batch has one audit log entry |
//! | Requests from a node | 20 per minute on each replica, then 429 with `Retry-After` |

use crate::apply::Transaction;
use crate::audit::event::{AuditEvent, Subject, event};
use crate::table::PostureAttributeTable;
use crate::{Done, Limit, NodeConflict, NodeId, Outcome, Refused, State, Time, table};
use quorumscale_tailcfg::NodeKey;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The maximum number of custom attributes on one node.
pub const MAX_POSTURE_ATTRIBUTES: usize = 64;

/// The name of a custom attribute, such as `custom:oncall`. The rules are the same as Tailscale's.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct PostureName(String);

/// The value of a custom attribute.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "Value", into = "Value")]
pub enum PostureValue {
    Text(String),
    Number(i64),
    Bool(bool),
}

/// An invalid attribute name or value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PostureError {
    #[error("attribute name {0:?} must start with \"custom:\"")]
    Namespace(String),
    #[error(
        "attribute name {0:?} is not valid: use only letters, digits, underscores and colons after \"custom:\", and \
         at most {max} characters in total",
        max = PostureName::MAX_LENGTH
    )]
    Name(String),
    #[error("attribute value {0:?} must have at most {max} printable ASCII characters", max = PostureValue::MAX_LENGTH)]
    Text(String),
    #[error("attribute value {0} must be an integer between -{max} and {max}", max = PostureValue::MAX_NUMBER)]
    Number(String),
    #[error("an attribute value must be a string, an integer, true or false")]
    Type,
}

/// A custom attribute of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PostureAttribute {
    pub value: PostureValue,
    /// When the leader deletes the attribute.
    pub expiry: Option<Time>,
    pub comment: String,
    /// Whether the node set the value itself. Postures use such a value only while the policy lets nodes set it.
    pub set_by_node: bool,
    pub updated: Time,
}

type AttributeMap = BTreeMap<PostureName, PostureAttribute>;

/// The custom attributes of a node, sorted by name and stored as a map. A node without attributes has no record.
///
/// Most nodes have few, and a `BTreeMap` would take more than a kilobyte even for one.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(from = "AttributeMap")]
pub(crate) struct PostureAttributes(Box<[(PostureName, PostureAttribute)]>);

impl PostureAttributes {
    pub fn iter(&self) -> impl Iterator<Item = (&PostureName, &PostureAttribute)> {
        self.0.iter().map(|(name, attribute)| (name, attribute))
    }

    pub fn values(&self) -> impl Iterator<Item = &PostureAttribute> {
        self.0.iter().map(|(_, attribute)| attribute)
    }

    fn get(&self, name: &str) -> Option<&PostureAttribute> {
        let position = self.0.binary_search_by(|(other, _)| other.as_str().cmp(name)).ok()?;
        Some(&self.0[position].1)
    }
}

impl From<AttributeMap> for PostureAttributes {
    fn from(attributes: AttributeMap) -> Self {
        let mut sorted = Vec::with_capacity(attributes.len());
        sorted.extend(attributes);
        Self(sorted.into_boxed_slice())
    }
}

impl Serialize for PostureAttributes {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

/// The changes to one node's attributes. `None` deletes an attribute, and attributes that are not listed are kept.
pub type PostureUpdate = BTreeMap<PostureName, Option<PostureSetting>>;

/// The new value of an attribute.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PostureSetting {
    pub value: PostureValue,
    pub expiry: Option<Time>,
}

/// An atomic change to the attributes of one or more nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PostureEdit {
    pub nodes: BTreeMap<NodeId, PostureUpdate>,
    pub comment: String,
    /// Set if a node changes its own attributes. The node must still have this key, and must have access.
    pub by_node: Option<NodeKey>,
    /// The version of the policy whose `attrConfig` allowed the change.
    pub policy_version: u64,
}

impl PostureName {
    /// The namespace of custom attributes.
    pub const PREFIX: &str = "custom:";
    /// The maximum length, including the prefix.
    pub const MAX_LENGTH: usize = 128;

    /// Returns the name, including the prefix.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl std::str::FromStr for PostureName {
    type Err = PostureError;
    fn from_str(text: &str) -> Result<Self, PostureError> {
        let name = text.strip_prefix(Self::PREFIX).ok_or_else(|| PostureError::Namespace(text.into()))?;
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b':';
        if name.is_empty() || text.len() > Self::MAX_LENGTH || !name.bytes().all(is_allowed) {
            return Err(PostureError::Name(text.into()));
        }
        Ok(Self(text.into()))
    }
}

impl TryFrom<String> for PostureName {
    type Error = PostureError;
    fn try_from(text: String) -> Result<Self, PostureError> {
        text.parse()
    }
}

impl From<PostureName> for String {
    fn from(name: PostureName) -> String {
        name.0
    }
}

impl std::borrow::Borrow<str> for PostureName {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for PostureName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl PostureValue {
    /// The maximum length of a string.
    pub const MAX_LENGTH: usize = 128;
    /// The largest integer that Go's and JavaScript's JSON parsers read exactly.
    pub const MAX_NUMBER: i64 = (1 << 53) - 1;
}

impl TryFrom<Value> for PostureValue {
    type Error = PostureError;
    fn try_from(value: Value) -> Result<Self, PostureError> {
        match value {
            Value::Bool(flag) => Ok(Self::Bool(flag)),
            Value::String(text) => {
                let is_printable = text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
                if is_printable && text.len() <= Self::MAX_LENGTH {
                    Ok(Self::Text(text))
                } else {
                    Err(PostureError::Text(text))
                }
            }
            Value::Number(number) => {
                let is_exact = |float: &f64| float.fract() == 0.0 && float.abs() <= Self::MAX_NUMBER as f64;
                let integer = number.as_f64().filter(is_exact).map(|float| Self::Number(float as i64));
                integer.ok_or_else(|| PostureError::Number(number.to_string()))
            }
            Value::Null | Value::Array(_) | Value::Object(_) => Err(PostureError::Type),
        }
    }
}

impl From<PostureValue> for Value {
    fn from(value: PostureValue) -> Value {
        match value {
            PostureValue::Text(text) => text.into(),
            PostureValue::Number(number) => number.into(),
            PostureValue::Bool(flag) => flag.into(),
        }
    }
}

/// Formats the value as JSON. Audit log entries contain this text, so it must not change between releases.
impl fmt::Display for PostureValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", Value::from(self.clone()))
    }
}

impl State {
    /// Returns a node's custom attributes, sorted by name. An expired attribute is included until the leader deletes
    /// it.
    pub fn posture_attributes(&self, node: NodeId) -> impl Iterator<Item = (&PostureName, &PostureAttribute)> {
        self.tables.posture_attributes.get(&node).into_iter().flat_map(|attributes| attributes.iter())
    }

    /// Returns one of a node's custom attributes.
    pub fn posture_attribute(&self, node: NodeId, name: &str) -> Option<&PostureAttribute> {
        self.tables.posture_attributes.get(&node)?.get(name)
    }

    /// Returns the address that a node last connected from while a posture tested it.
    pub fn public_address(&self, node: NodeId) -> Option<std::net::IpAddr> {
        self.tables.public_addresses.get(&node).map(|address| **address)
    }

    /// Returns the nodes whose stored attributes differ between two states. The cost is proportional to the
    /// differences.
    pub fn nodes_with_differing_attributes(&self, other: &Self) -> Vec<NodeId> {
        let differences = self.tables.posture_attributes.diff(&other.tables.posture_attributes);
        let moved =
            self.tables.public_addresses.diff(&other.tables.public_addresses).into_iter().map(|(node, ..)| node);
        differences.into_iter().map(|(node, ..)| node).chain(moved).collect()
    }
}

/// Applies an edit to all of its nodes, or to none.
pub(crate) fn edit(txn: &mut Transaction, edit: &PostureEdit) -> Outcome {
    if edit.policy_version != txn.policy_version() {
        return Err(Refused::Stale);
    }
    for (&id, update) in &edit.nodes {
        let node = txn.node(id).ok_or(Refused::NodeNotFound)?;
        if edit.by_node.is_some_and(|key| key != node.node_key) {
            return Err(Refused::NodeKeyUnknown);
        }
        if edit.by_node.is_some() && txn.authorize(node, txn.now()).is_err() {
            return Err(Refused::CredentialRevoked);
        }
        let attributes = updated(txn, id, update, edit)?;
        store(txn, id, attributes);
    }
    Ok(Done::Nothing)
}

/// Returns a node's attributes after an update.
fn updated(
    txn: &Transaction,
    node: NodeId,
    update: &PostureUpdate,
    edit: &PostureEdit,
) -> Result<AttributeMap, Refused> {
    let mut attributes = attributes_of(txn, node);
    for (name, setting) in update {
        let Some(PostureSetting { value, expiry }) = setting.clone() else {
            attributes.remove(name);
            continue;
        };
        if let Some(expiry) = expiry.filter(|expiry| *expiry <= txn.now()) {
            return Err(NodeConflict::PastAttributeExpiry { name: name.clone(), expiry }.into());
        }
        let (comment, set_by_node) = (edit.comment.clone(), edit.by_node.is_some());
        let new = PostureAttribute { value, expiry, comment, set_by_node, updated: txn.now() };
        // Tools that synchronize attributes repeat the same values, which must not fill the audit log.
        if attributes.get(name).is_none_or(|old| PostureAttribute { updated: new.updated, ..old.clone() } != new) {
            attributes.insert(name.clone(), new);
        }
    }
    if attributes.len() > MAX_POSTURE_ATTRIBUTES {
        return Err(Limit::Attributes { node, count: attributes.len(), limit: MAX_POSTURE_ATTRIBUTES }.into());
    }
    Ok(attributes)
}

pub(crate) fn record_addresses(txn: &mut Transaction, addresses: &[(NodeId, std::net::IpAddr)]) -> Outcome {
    for &(node, address) in addresses {
        if txn.node(node).is_some() {
            txn.put::<table::PublicAddresses>(node, address);
        }
    }
    Ok(Done::Nothing)
}

/// Deletes all attributes that are due.
pub(crate) fn expire(txn: &mut Transaction) {
    let now = txn.now();
    while let Some((_, node)) = txn.indexes.posture_expiry.get_min().filter(|(time, _)| *time <= now).copied() {
        let mut attributes = attributes_of(txn, node);
        attributes.retain(|_, attribute| attribute.expiry.is_none_or(|expiry| expiry > now));
        store(txn, node, attributes);
    }
}

/// Deletes all attributes of a node.
pub(crate) fn clear(txn: &mut Transaction, node: NodeId) {
    txn.delete::<PostureAttributeTable>(&node);
}

fn attributes_of(state: &State, node: NodeId) -> AttributeMap {
    state.posture_attributes(node).map(|(name, attribute)| (name.clone(), attribute.clone())).collect()
}

fn store(txn: &mut Transaction, node: NodeId, attributes: AttributeMap) {
    if attributes.is_empty() {
        clear(txn, node);
    } else {
        txn.put::<PostureAttributeTable>(node, PostureAttributes::from(attributes));
    }
}

/// Describes an applied edit for the audit log, unless it changed nothing.
pub(crate) fn describe(txn: &Transaction, edit: &PostureEdit) -> Option<AuditEvent> {
    let (mut nodes, mut changes) = (BTreeSet::new(), BTreeSet::new());
    for (&node, update) in &edit.nodes {
        let before = txn.record_before::<PostureAttributeTable>(&node);
        for name in update.keys() {
            let after = txn.posture_attribute(node, name.as_str());
            if before.as_ref().and_then(|before| before.get(name.as_str())) == after {
                continue;
            }
            nodes.insert(node);
            changes.insert(match after {
                None => format!("{name} deleted"),
                Some(PostureAttribute { value, expiry: None, .. }) => format!("{name} = {value}"),
                Some(PostureAttribute { value, expiry: Some(end), .. }) => format!("{name} = {value} until {end}"),
            });
        }
    }
    let subject = match Vec::from_iter(nodes).as_slice() {
        [] => return None,
        [node] => Subject::node(txn, txn.node(*node)?.id),
        all => {
            format!("{} nodes: {}", all.len(), all.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ")).into()
        }
    };
    let comment = if edit.comment.is_empty() { String::new() } else { format!("; comment: {}", edit.comment) };
    event("node.attributes", subject, Vec::from_iter(changes).join(", ") + &comment)
}
