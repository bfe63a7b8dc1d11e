//! Device posture: conditions that a rule places on its sources, based on what their clients report and on their
//! custom attributes.

use super::Policy;
use super::ipset::IpSet;
use quorumscale_state::{Node, PostureValue, State};
use serde_json::Value;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// The address from which a node connects to the cluster.
pub const PUBLIC_ADDRESS: &str = "ip:publicAddress";

/// The built-in attributes, as spelled in policies.
pub(super) const ATTRIBUTES: [&str; 7] = [
    "node:os",
    "node:osVersion",
    "node:tsAutoUpdate",
    "node:tsReleaseTrack",
    "node:tsStateEncrypted",
    "node:tsVersion",
    PUBLIC_ADDRESS,
];

/// Conditions that must all hold.
pub(super) type Posture = Vec<Condition>;

/// Alternative postures, of which a node must meet one. An empty list accepts every node.
pub(super) type Postures = Arc<[Arc<Posture>]>;

/// Returns the number of comparisons needed to evaluate the postures. A long value counts as several.
pub(super) fn weight(postures: &[Arc<Posture>]) -> usize {
    let of_condition = |condition: &Condition| match &condition.test {
        AttributeTest::IsSet | AttributeTest::NotSet => 1,
        AttributeTest::In(values) | AttributeTest::NotIn(values) => values.iter().map(AttributeValue::weight).sum(),
        AttributeTest::Below(value)
        | AttributeTest::AtMost(value)
        | AttributeTest::AtLeast(value)
        | AttributeTest::Above(value) => value.weight(),
    };
    postures.iter().flat_map(|posture| posture.iter()).map(of_condition).sum()
}

/// A condition, such as `node:os == 'macos'`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Condition {
    pub attribute: String,
    pub test: AttributeTest,
}

/// The test that a condition applies to an attribute.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AttributeTest {
    IsSet,
    NotSet,
    In(Vec<AttributeValue>),
    NotIn(Vec<AttributeValue>),
    /// This and the following variants compare versions, or the numbers in custom attributes.
    Below(AttributeValue),
    AtMost(AttributeValue),
    AtLeast(AttributeValue),
    Above(AttributeValue),
}

/// The value of an attribute.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AttributeValue {
    Text(String),
    /// A number in its original spelling.
    Number(String),
    Bool(bool),
    /// The value of a custom attribute. Unlike reported values, two of these are equal only if they are identical.
    Custom(PostureValue),
    /// An address, a prefix or an IP set, in its original spelling. It equals each address that it contains.
    Addresses(String, Arc<IpSet>),
}

/// The posture attributes of a node. Cloning is cheap.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MachineAttributes(pub Arc<BTreeMap<String, AttributeValue>>);

/// Returns the `node:` attributes that a node's client reported, as postures see them.
pub fn reported_attributes(node: &Node) -> BTreeMap<String, Value> {
    let attributes = MachineAttributes::reported(node).into_iter();
    attributes.filter_map(|(name, value)| Some((name, value.to_json()?))).collect()
}

impl MachineAttributes {
    /// Returns the attributes of a node that the policy can test.
    pub fn of(state: &State, node: &Node, policy: &Policy) -> Self {
        let mut all = Self::reported(node);
        if let Some(address) = state.public_address(node.id).filter(|_| policy.tests_public_address) {
            all.insert(PUBLIC_ADDRESS.into(), AttributeValue::Text(address.to_string()));
        }
        for (name, attribute) in state.posture_attributes(node.id) {
            if policy.tested_attributes.get(name).is_some_and(|config| config.trusts(attribute)) {
                all.insert(name.to_string(), AttributeValue::Custom(attribute.value.clone()));
            }
        }
        Self(Arc::new(all))
    }

    /// Returns the attributes that the node's client reported (docs/contributing/protocol.md, "Hostinfo").
    fn reported(node: &Node) -> BTreeMap<String, AttributeValue> {
        let reported = node.hostinfo.fields(&["OSVersion", "AllowsUpdate", "StateEncrypted"]);
        let mut posture_attrs = BTreeMap::new();
        let mut add = |name: &str, attr_value: Option<AttributeValue>| {
            attr_value.map(|attr_value| posture_attrs.insert(name.to_owned(), attr_value))
        };
        let text = |text: &str| (!text.is_empty()).then(|| AttributeValue::Text(text.to_owned()));
        // Clients report `macOS` and `iOS`, but policies use lowercase.
        add("node:os", text(&node.hostinfo.os.to_lowercase()));
        add("node:osVersion", text(reported["OSVersion"].as_str().unwrap_or_default()));
        let version = node.hostinfo.ipn_version.split(['-', '+']).next().unwrap_or_default();
        add("node:tsVersion", text(version));
        add("node:tsReleaseTrack", release_track(version).and_then(text));
        add("node:tsAutoUpdate", Some(AttributeValue::Bool(reported["AllowsUpdate"].as_bool().unwrap_or(false))));
        add("node:tsStateEncrypted", reported["StateEncrypted"].as_bool().map(AttributeValue::Bool));
        posture_attrs
    }

    /// Returns the relative cost of comparing the longest attribute.
    pub fn weight(&self) -> usize {
        self.0.values().map(AttributeValue::weight).max().unwrap_or(1)
    }

    /// Returns whether all conditions hold.
    pub fn satisfies(&self, posture: &Posture) -> bool {
        posture.iter().all(|condition| self.meets(condition))
    }

    /// Returns whether a condition holds. A missing attribute satisfies only `NOT SET`.
    pub fn meets(&self, condition: &Condition) -> bool {
        let Some(actual) = self.0.get(&condition.attribute) else { return condition.test == AttributeTest::NotSet };
        match &condition.test {
            AttributeTest::IsSet => true,
            AttributeTest::NotSet => false,
            AttributeTest::In(values) => values.iter().any(|value| actual.equals(value)),
            AttributeTest::NotIn(values) => !values.iter().any(|value| actual.equals(value)),
            AttributeTest::Below(value) => actual.compare(value).is_some_and(Ordering::is_lt),
            AttributeTest::AtMost(value) => actual.compare(value).is_some_and(Ordering::is_le),
            AttributeTest::AtLeast(value) => actual.compare(value).is_some_and(Ordering::is_ge),
            AttributeTest::Above(value) => actual.compare(value).is_some_and(Ordering::is_gt),
        }
    }
}

impl AttributeTest {
    /// Returns the values that the attribute is compared with.
    pub fn values_mut(&mut self) -> &mut [AttributeValue] {
        match self {
            Self::IsSet | Self::NotSet => &mut [],
            Self::In(values) | Self::NotIn(values) => values,
            Self::Below(value) | Self::AtMost(value) | Self::AtLeast(value) | Self::Above(value) => {
                std::slice::from_mut(value)
            }
        }
    }
}

/// Formats a condition in the syntax of a policy.
impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |values: &[AttributeValue]| values.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        write!(f, "{} ", self.attribute)?;
        match &self.test {
            AttributeTest::IsSet => write!(f, "IS SET"),
            AttributeTest::NotSet => write!(f, "NOT SET"),
            AttributeTest::In(values) if values.len() == 1 => write!(f, "== {}", values[0]),
            AttributeTest::NotIn(values) if values.len() == 1 => write!(f, "!= {}", values[0]),
            AttributeTest::In(values) => write!(f, "IN [{}]", list(values)),
            AttributeTest::NotIn(values) => write!(f, "NOT IN [{}]", list(values)),
            AttributeTest::Below(value) => write!(f, "< {value}"),
            AttributeTest::AtMost(value) => write!(f, "<= {value}"),
            AttributeTest::AtLeast(value) => write!(f, ">= {value}"),
            AttributeTest::Above(value) => write!(f, "> {value}"),
        }
    }
}

impl fmt::Display for AttributeValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) | Self::Addresses(text, _) | Self::Custom(PostureValue::Text(text)) => {
                write!(f, "'{}'", text.escape_debug())
            }
            Self::Number(text) => f.write_str(text),
            Self::Bool(flag) => write!(f, "{flag}"),
            Self::Custom(value) => write!(f, "{value}"),
        }
    }
}

/// Returns the release track of a version. Odd minor versions are unstable.
fn release_track(version: &str) -> Option<&'static str> {
    let minor: u64 = version.split('.').nth(1)?.parse().ok()?;
    Some(if minor.is_multiple_of(2) { "stable" } else { "unstable" })
}

impl AttributeValue {
    /// Converts the value to JSON. Returns `None` for a number that JSON cannot express, such as `1.2.3`.
    pub fn to_json(&self) -> Option<Value> {
        match self {
            Self::Text(text) | Self::Addresses(text, _) => Some(text.as_str().into()),
            Self::Number(text) => text.parse().ok().map(Value::Number),
            Self::Bool(flag) => Some((*flag).into()),
            Self::Custom(value) => Some(value.clone().into()),
        }
    }

    fn weight(&self) -> usize {
        match self {
            Self::Text(text) | Self::Number(text) | Self::Custom(PostureValue::Text(text)) => 1 + text.len() / 32,
            Self::Bool(_) | Self::Custom(_) => 1,
            Self::Addresses(_, set) => 1 + set.len() / 32,
        }
    }

    fn equals(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Text(a), Self::Text(b)) => a == b || is_version(a) && is_version(b) && versions(a, b).is_eq(),
            (Self::Text(address), Self::Addresses(_, set)) => {
                address.parse().is_ok_and(|ip| set.plain.contains(ip) || set.internet.contains(ip))
            }
            (Self::Bool(a), Self::Bool(b)) => a == b,
            (Self::Custom(a), Self::Custom(b)) => a == b,
            (Self::Text(a) | Self::Number(a), Self::Text(b) | Self::Number(b)) => a == b || versions(a, b).is_eq(),
            _ => false,
        }
    }

    /// Compares two versions or two custom numbers. Returns `None` for all other values.
    fn compare(&self, other: &Self) -> Option<Ordering> {
        match (self, other) {
            (Self::Custom(PostureValue::Number(a)), Self::Custom(PostureValue::Number(b))) => Some(a.cmp(b)),
            (Self::Text(a) | Self::Number(a), Self::Text(b) | Self::Number(b))
            | (Self::Custom(PostureValue::Text(a)), Self::Custom(PostureValue::Text(b))) => {
                (is_version(a) && is_version(b)).then(|| versions(a, b))
            }
            _ => None,
        }
    }
}

fn is_version(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_digit())
}

/// Compares the leading dot-separated numbers: `10.9` is less than `10.15`, and `6.8.0-45-generic` equals `6.8`.
fn versions(a: &str, b: &str) -> Ordering {
    let numbers = |text: &str| -> Vec<u64> {
        let plain = text.split(|c: char| !c.is_ascii_digit() && c != '.').next().unwrap_or_default();
        let mut numbers: Vec<u64> = plain.split('.').map_while(|part| part.parse().ok()).collect();
        while numbers.last() == Some(&0) {
            numbers.pop();
        }
        numbers
    };
    numbers(a).cmp(&numbers(b))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: &str) -> AttributeValue {
        AttributeValue::Text(text.into())
    }

    #[test]
    fn versions_are_compared_by_number() {
        for (a, b, expected) in [
            ("10.9", "10.15", Ordering::Less),
            ("13.4.0", "13.4", Ordering::Equal),
            ("1.102.5", "1.102.5", Ordering::Equal),
            ("6.8.0-45-generic", "6.8", Ordering::Equal),
            ("14", "13.9.9", Ordering::Greater),
        ] {
            assert_eq!(text(a).compare(&text(b)), Some(expected), "{a} and {b}");
        }
        assert_eq!(text("stable").compare(&text("1")), None);
        assert_eq!(text("1").compare(&AttributeValue::Bool(true)), None);
    }

    #[test]
    fn missing_attribute_meets_only_not_set() {
        let condition = |test: AttributeTest| vec![Condition { attribute: "node:os".into(), test }];
        let (none, mac) =
            (MachineAttributes::default(), MachineAttributes(Arc::new([("node:os".to_owned(), text("macos"))].into())));
        for (test, of_none, of_mac) in [
            (AttributeTest::IsSet, false, true),
            (AttributeTest::NotSet, true, false),
            (AttributeTest::In(vec![text("macos"), text("ios")]), false, true),
            (AttributeTest::NotIn(vec![text("windows")]), false, true),
            (AttributeTest::NotIn(vec![text("macos")]), false, false),
            (AttributeTest::AtLeast(text("1")), false, false),
        ] {
            let posture = condition(test.clone());
            assert_eq!((none.satisfies(&posture), mac.satisfies(&posture)), (of_none, of_mac), "{test:?}");
        }
    }
}
