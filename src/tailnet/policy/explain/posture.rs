//! Explains the part that postures play in a decision.

use super::super::budget::OverBudget;
use super::super::posture::{self, Posture, Postures};
use super::subject::Subject;
use super::{Explainer, MAX_NEAR_MISSES, NearMiss, Place, shortened};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum number of a rule's postures that are described.
const MAX_POSTURES: usize = 3;

impl NearMiss {
    pub(super) fn of_posture(rule: Place, unmet: &str) -> Self {
        Self { rule, why: shortened(format!("the rule matches, but {unmet}")), is_posture_unmet: true }
    }
}

impl Explainer<'_> {
    /// Describes why a source meets none of a rule's postures. Returns `None` if the postures accept the source.
    pub(super) fn unmet_postures(&self, postures: &Postures, source: &Subject) -> Result<Option<String>, OverBudget> {
        if postures.is_empty() {
            return Ok(None);
        }
        let Some(device) = source.device.as_ref().filter(|_| !source.routed) else {
            return Ok(Some("the source is not a node, so it cannot meet a posture".into()));
        };
        let attributes = &device.posture_attrs;
        let lookups = MAX_POSTURES * self.policy.names.postures.len();
        self.budget.spend(20 * posture::weight(postures) * attributes.weight() + lookups)?;
        if device.has_posture(postures) {
            return Ok(None);
        }
        let describe = |posture: &Arc<Posture>| {
            let (name, _) = self.policy.names.postures.iter().find(|(_, known)| Arc::ptr_eq(known, posture))?;
            let condition = posture.iter().find(|condition| !attributes.meets(condition))?;
            let actual = attributes.0.get(&condition.attribute).map_or_else(|| "not set".into(), ToString::to_string);
            Some(format!("{name} (it requires {condition}, and the attribute is {actual})"))
        };
        let mut unmet: Vec<String> = postures.iter().take(MAX_POSTURES).filter_map(describe).collect();
        unmet.extend((postures.len() > MAX_POSTURES).then(|| format!("{} more", postures.len() - MAX_POSTURES)));
        Ok(Some(format!("{} does not meet {}", source.show(self, None).node, unmet.join(" or "))))
    }

    /// Returns notes about the sources' expiring attributes that the named rules test.
    pub(super) fn expiry_notes(&self, rules: &BTreeSet<&str>, sources: &[Subject]) -> Vec<String> {
        let packets = self.policy.rules.iter().flatten().map(|rule| (rule.number, &rule.postures));
        let ssh = self.policy.ssh.iter().enumerate().map(|(number, rule)| (("ssh", number), &rule.postures));
        let named = packets.chain(ssh).filter(|((section, number), postures)| {
            !postures.is_empty() && rules.contains(format!("{section}[{number}]").as_str())
        });
        let conditions = named.flat_map(|(_, postures)| postures.iter()).flat_map(|posture| posture.iter());
        let tested: BTreeSet<&str> = conditions.map(|condition| condition.attribute.as_str()).collect();
        let devices = sources.iter().filter(|source| !source.routed).filter_map(|source| source.device.as_ref());
        let nodes = devices.filter_map(|device| self.state.node(device.id));
        let notes = nodes.flat_map(|node| {
            let attributes = self.state.posture_attributes(node.id).filter(|(name, _)| tested.contains(name.as_str()));
            attributes.filter_map(move |(name, attribute)| {
                Some(format!("the attribute {name} of {} expires at {}", node.given_name, attribute.expiry?))
            })
        });
        notes.take(MAX_NEAR_MISSES).collect()
    }
}
