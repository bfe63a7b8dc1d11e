//! Decides when SSH port forwarding is withheld on a vulnerable client.
//!
//! Nodes from before an upgrade or an import may depend on forwarding, so they keep it during a notice period.

use crate::apply::Transaction;
use crate::table::ForwardingNotice;
use crate::{Node, State, Time};
use quorumscale_tailcfg::Vulnerability;
use std::time::Duration;

/// The number of tailnets that get a warning of their own in the status.
const NAMED_TAILNETS: usize = 20;
const NOTICE: Duration = Duration::from_secs(14 * 24 * 60 * 60);

/// Whether a node allows port forwarding under the SSH rules that don't grant root or set `forwarding`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SshForwarding {
    Allowed,
    /// The notice period starts when the upgrade is finished.
    EndsAfterUpgrade,
    Ends(Time),
    Withheld,
}

impl SshForwarding {
    /// Describes the restriction to admins and to the node's user.
    pub fn description(self) -> Option<String> {
        let when = match self {
            Self::Allowed => return None,
            Self::EndsAfterUpgrade => "stops 14 days after the server's upgrade is finished".into(),
            Self::Ends(end) => format!("stops on {}", end.to_jiff().strftime("%Y-%m-%d at %H:%M UTC")),
            Self::Withheld => "is off".into(),
        };
        Some(format!("SSH port forwarding (ssh -L and -R) {when}, unless the rule allows root or sets \"forwarding\""))
    }
}

impl State {
    pub fn ssh_forwarding(&self, node: &Node, now: Time) -> SshForwarding {
        if !Vulnerability::SocketForwarding.is_in(&node.hostinfo) {
            return SshForwarding::Allowed;
        }
        match self.tables.forwarding_notice.get(&()).map(|start| **start) {
            _ if !self.has_current_rules() => SshForwarding::EndsAfterUpgrade,
            Some(start) if node.created <= start && now < start + NOTICE => SshForwarding::Ends(start + NOTICE),
            _ => SshForwarding::Withheld,
        }
    }

    /// Returns a warning for each tailnet with SSH servers that are about to lose forwarding.
    #[allow(clippy::disallowed_types, reason = "the cluster's operators must be able to warn their tenants")]
    pub(crate) fn ssh_forwarding_warnings(&self) -> Vec<String> {
        let tailnets = crate::tailnets::AcrossTailnets::all_tailnets(self).filter(|it| it.is_active());
        let mut all = tailnets.filter_map(|it| it.ssh_forwarding_warning(self.clock()));
        let mut warnings: Vec<_> = all.by_ref().take(NAMED_TAILNETS).collect();
        let rest = all.count();
        warnings.extend((rest > 0).then(|| format!("Tailscale SSH is vulnerable in {rest} more tailnets")));
        warnings
    }

    fn ssh_forwarding_warning(&self, now: Time) -> Option<String> {
        let start = self.tables.forwarding_notice.get(&());
        if self.has_current_rules() && start.is_none_or(|start| **start + NOTICE <= now) {
            return None;
        }
        let ending = |node: &Node| match self.ssh_forwarding(node, now) {
            SshForwarding::Allowed | SshForwarding::Withheld => None,
            ending => node.hostinfo.runs_ssh().then_some((node.id, ending)),
        };
        let nodes: Vec<_> = self.nodes().filter_map(|node| ending(node)).collect();
        Some(format!(
            "Tailscale SSH is vulnerable on {}. There, {}. Update the clients that \"quorumscale nodes list --property \
             security-update{}\" shows",
            self.names(nodes.iter().map(|(id, _)| id), nodes.len())?,
            nodes.first()?.1.description()?,
            self.tailnet_flag()
        ))
    }
}

/// Starts the notice period, if any node needs it.
pub(crate) fn give_notice(txn: &mut Transaction) {
    let is_exposed = |node: &Node| Vulnerability::SocketForwarding.is_in(&node.hostinfo) && node.hostinfo.runs_ssh();
    if txn.has_current_rules() && txn.nodes().any(|node| is_exposed(node)) {
        txn.put::<ForwardingNotice>((), txn.now());
    }
}

/// Keeps a clock correction from prolonging the notice period.
pub(crate) fn rewind(txn: &mut Transaction) {
    if txn.tables.forwarding_notice.get(&()).is_some_and(|start| **start > txn.now()) {
        txn.put::<ForwardingNotice>((), txn.now());
    }
}
