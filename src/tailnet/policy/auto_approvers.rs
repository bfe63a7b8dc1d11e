//! `autoApprovers`: routes and hosts of services that are approved without an administrator.

use super::Policy;
use super::document_rules::Approver;
use super::tailnet::Tailnet;
use ipnet::IpNet;
use quorumscale_state::{Node, Owner, ServiceName, Tag, UserId};
use std::collections::BTreeSet;

impl Policy {
    /// Returns whether a subnet or exit route is approved automatically for this owner. An entry for a prefix also
    /// covers its subnets. The exceptions are `0.0.0.0/0` and `::/0`, which cover subnets only for app connectors,
    /// whose routes are not known in advance.
    pub(super) fn approves(&self, tailnet: &Tailnet, owner: &Owner, route: IpNet, is_connector: bool) -> bool {
        let mut seen_groups = BTreeSet::new();
        let is_user =
            |user: Option<UserId>| matches!((owner, user), (Owner::User(owner), Some(user)) if *owner == user);
        let is_match = |approver: &Approver| match approver {
            Approver::User(token) => is_user(token.find(&tailnet.users).map(|policy_user| policy_user.id)),
            Approver::Group(group) => {
                let members = self.names.groups.get(group);
                let is_assigned =
                    || tailnet.users.iter().any(|user| is_user(Some(user.id)) && user.groups.contains(group));
                members.into_iter().flatten().any(|token| is_user(token.find(&tailnet.users).map(|user| user.id)))
                    || ((members.is_none() || super::alias::is_requested(group)) && is_assigned())
            }
            Approver::Member => matches!(owner, Owner::User(_)),
            Approver::Tagged => matches!(owner, Owner::Tags(_)),
            Approver::Role(role) => tailnet.users.iter().any(|policy_user| {
                is_user(Some(policy_user.id)) && policy_user.roles.iter().any(|other| other == role)
            }),
            Approver::Tag(tag) => matches!(owner, Owner::Tags(tags) if tags.contains(tag)),
        };
        let is_new = |approver: &&Approver| match approver {
            Approver::Group(group) => seen_groups.insert(group.clone()),
            _ => true,
        };
        self.approvers_of(route, is_connector).into_iter().filter(is_new).any(is_match)
    }

    /// Returns the entries of `autoApprovers` that apply to a route.
    pub(super) fn approvers_of(&self, route: IpNet, is_connector: bool) -> Vec<&Approver> {
        let Some(approvers) = &self.approvers else { return Vec::new() };
        if route.prefix_len() == 0 {
            return approvers.exit.iter().collect();
        }
        let covering = approvers
            .routes
            .iter()
            .filter(|(prefix, _)| (is_connector || prefix.prefix_len() > 0) && prefix.contains(&route));
        covering.flat_map(|(_, approvers)| approvers).collect()
    }

    /// Returns the entries of `autoApprovers` that apply to a service with these names and these tags, with their keys.
    pub(super) fn service_approvers<'p>(
        &'p self,
        names: &'p [ServiceName],
        tags: impl IntoIterator<Item = &'p Tag>,
    ) -> impl Iterator<Item = (&'p str, &'p [Approver])> {
        let keys = names.iter().map(ServiceName::as_str).chain(tags.into_iter().map(Tag::as_str));
        keys.filter_map(|key| Some((key, self.approvers.as_ref()?.services.get(key)?.as_slice())))
    }
}

/// Returns whether an approver of a service matches a node. Users and groups never do, because hosts must be tagged.
pub(super) fn approves_host(approver: &Approver, node: &Node) -> bool {
    match (approver, &node.owner) {
        (Approver::Tag(tag), Owner::Tags(tags)) => tags.contains(tag),
        (Approver::Tagged, Owner::Tags(_)) => true,
        _ => false,
    }
}
