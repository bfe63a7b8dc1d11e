//! Custom domains for Funnel, each with a node and its standbys.

use crate::apply::{Edited, Transaction};
use crate::refusal::Limit;
use crate::table::FunnelDomains;
use crate::{DnsName, Done, Node, NodeId, Owner, Refused, State, UserId};
use serde::{Deserialize, Serialize};

const MAX_DOMAINS: usize = 200;

/// A host can get the domain's certificate, so it counts only while it has the owner that the admin chose it with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DomainHost {
    pub node: NodeId,
    owner: Owner,
}

/// Replaces a domain's hosts, or deletes the domain if there are none.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SetFunnelDomain {
    pub domain: DnsName,
    pub nodes: Vec<NodeId>,
}

impl DomainHost {
    /// Returns `None` if the node is deleted, belongs to another user, or has lost a tag.
    pub fn resolve<'s>(&self, state: &'s State) -> Option<&'s Node> {
        state.node(self.node).map(AsRef::as_ref).filter(|node| match (&self.owner, &node.owner) {
            (Owner::Tags(then), Owner::Tags(now)) => then.is_subset(now),
            (then, now) => then == now,
        })
    }
}

pub fn all(state: &State) -> impl Iterator<Item = (&String, &[DomainHost])> {
    state.tables.funnel_domains.iter().map(|(domain, hosts)| (domain, &hosts[..]))
}

/// Returns the hosts of a lowercase name, in order of preference.
pub fn hosts<'s>(state: &'s State, domain: &str) -> &'s [DomainHost] {
    state.tables.funnel_domains.get(domain).map_or(&[], |hosts| hosts)
}

impl SetFunnelDomain {
    pub(super) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        let domain = self.domain.to_string();
        if self.nodes.is_empty() {
            hosts(txn, &domain).first().ok_or_else(|| Refused::Missing(format!("{domain} is not a Funnel domain")))?;
            txn.delete::<FunnelDomains>(&domain);
            return Ok(Edited::audited(Done::Nothing, "funnel_domain.delete", domain, ""));
        }
        let hosts = self.nodes.iter().map(|id| Some(DomainHost { node: *id, owner: txn.node(*id)?.owner.clone() }));
        let hosts = hosts.collect::<Option<_>>().ok_or(Refused::NodeNotFound)?;
        txn.put::<FunnelDomains>(domain.clone(), hosts);
        if txn.tables.funnel_domains.len() > MAX_DOMAINS {
            return Err(Limit::FunnelDomains(MAX_DOMAINS).into());
        }
        Ok(Edited::audited(Done::Nothing, "funnel_domain.set", domain, ""))
    }
}

pub(crate) fn follow_merge(txn: &mut Transaction, from: UserId, into: UserId) {
    for (domain, hosts) in txn.tables.funnel_domains.clone().iter() {
        let mut hosts = hosts.to_vec();
        hosts.iter_mut().filter(|host| host.owner == Owner::User(from)).for_each(|host| host.owner = Owner::User(into));
        txn.put::<FunnelDomains>(domain.clone(), hosts);
    }
}
