//! Keeps what clients report, such as their routes, within a hosted tailnet's storage quota.
//!
//! A report cannot be refused, because it also opens the node's session. Only its growth is ignored.

#[allow(clippy::disallowed_types, reason = "implements tailnets")]
use crate::tailnets::AcrossTailnets;
use crate::{ClientReport, Command, NodeUpdate, Proposal, ServiceEdit, State};
use quorumscale_tailcfg::Hostinfo;
use std::collections::{BTreeMap, BTreeSet};

/// Host info of this size is always stored, so that ordinary nodes stay up to date in a full tailnet.
const ORDINARY_HOSTINFO: usize = 8 << 10;

/// Returns the proposal without the routes that have no room, or `None` if all of them fit.
pub(super) fn within_quota(root: &State, hosted: &State, proposal: &Proposal) -> Option<Proposal> {
    let Command::Report(reports) = &proposal.envelope.command else { return None };
    let tailnet = hosted.tailnet().filter(|_| root.has_current_rules())?;
    let mut room = (u64::from(tailnet.quotas.storage_mib) << 20).saturating_sub(root.counted_bytes(tailnet.id));
    let mut fits = |update: &NodeUpdate| {
        let new = update.hostinfo.as_ref().map_or(0, size);
        let growth = new.saturating_sub(hosted.node(update.node).map_or(0, |node| size(&node.hostinfo))) as u64;
        room.checked_sub(growth).inspect(|rest| room = *rest).is_some() || new <= ORDINARY_HOSTINFO
    };
    let mut trimmed: Option<Vec<ClientReport>> = None;
    for (position, report) in reports.iter().enumerate() {
        if let ClientReport::Open { update, .. } | ClientReport::Update(update) = report
            && !fits(update)
            && let ClientReport::Open { update, .. } | ClientReport::Update(update) =
                &mut trimmed.get_or_insert_with(|| reports.clone())[position]
        {
            let stored = hosted.node(update.node).map(|node| &node.hostinfo);
            update.hostinfo = update.hostinfo.take().zip(stored).and_then(|(new, old)| without_new_routes(new, old));
        }
    }
    trimmed.map(|reports| {
        let mut proposal = proposal.clone();
        proposal.envelope.command = Command::Report(reports);
        proposal
    })
}

/// Keeps the rest of a report, such as withdrawn routes and the client's version, unless that is what has grown.
fn without_new_routes(mut new: Hostinfo, old: &Hostinfo) -> Option<Hostinfo> {
    let known: BTreeSet<_> = old.routable_ips.iter().collect();
    new.routable_ips.retain(|route| known.contains(route));
    let mut fields: BTreeMap<String, serde_json::Value> = serde_json::from_str(&new.json).ok()?;
    fields.insert("RoutableIPs".into(), serde_json::json!(new.routable_ips));
    new.json = serde_json::to_string(&fields).ok()?;
    let others = |it: &Hostinfo| it.json.len().saturating_sub(serde_json::json!(it.routable_ips).to_string().len());
    (others(&new) <= others(old).max(ORDINARY_HOSTINFO)).then_some(new)
}

/// Estimates the stored bytes. Routes are stored twice: in the JSON, and in a list of their own.
fn size(hostinfo: &Hostinfo) -> usize {
    hostinfo.json.len()
        + hostinfo.routable_ips.iter().map(|it| if it.addr().is_ipv4() { 21 } else { 46 }).sum::<usize>()
}

/// Returns true for the commands with which the server stores more of what a client has advertised.
pub(super) fn follows_report(root: &State, command: &Command) -> bool {
    root.has_current_rules()
        && matches!(
            command,
            Command::ApproveRoutes { .. } | Command::EditServices { edit: ServiceEdit::Advertise { .. } }
        )
}
