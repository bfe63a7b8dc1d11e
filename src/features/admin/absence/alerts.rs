//! Reports nodes that stay offline, and their return.

use super::Selection;
use crate::{Options, mail};
use quorumscale_config::key;
use quorumscale_state::absence::{self, AbsenceEdit};
use quorumscale_state::outbox::{Message, Topic};
use quorumscale_state::{Command, NodeId, State as View};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// How long a node must be back before that is reported, and the time between reports, unless the delay is shorter.
const PAUSE: Duration = Duration::from_secs(60);
/// How long clients cache the server's name, whatever its TTL. The last one finds a new address this much later.
const NAME_CACHE: Duration = Duration::from_secs(10 * 60);
/// The number of nodes in one report, and of names in an email.
const MAX_REPORTED: usize = 500;
const MAX_NAMED: usize = 50;

#[derive(Default)]
pub struct Watch {
    /// Since when each node has differed from its last report.
    changed: BTreeMap<NodeId, Instant>,
    last_report: Option<Instant>,
    /// Since when any client has been connected.
    reached_since: Option<Instant>,
    /// The nodes that were connected after the cluster's last fault, which therefore doesn't explain their absence.
    pub reconnected: BTreeSet<NodeId>,
}

impl Watch {
    pub fn note_connected(&mut self, view: &View) {
        self.reconnected.extend(view.sessions().map(|session| session.node).filter(|node| view.is_reached(*node)));
    }

    /// Sends the alerts that are due. `min_delay` applies to the nodes that have not reconnected.
    pub async fn round(&mut self, options: &Options, min_delay: Duration) {
        let (view, delay) = (options.cluster.view(), options.setting(key::NODE_OFFLINE_ALERTS_DELAY));
        let selection = Selection::of_nodes(&view, &options.setting(key::NODE_OFFLINE_ALERTS_NODES));
        self.reached_since = absence::has_clients(&view).then(|| self.reached_since.unwrap_or_else(Instant::now));
        let is_found = self.reached_since.is_some_and(|since| since.elapsed() >= NAME_CACHE);
        let mut unwatched: BTreeSet<_> = absence::alerted(&view).collect();
        let (before, mut offline, mut online) = (std::mem::take(&mut self.changed), Vec::new(), Vec::new());
        for node in view.nodes().filter(|node| node.wireguard.is_none() && !node.ephemeral && selection.includes(node))
        {
            let is_online = absence::is_reachable(&view, node);
            if is_online != unwatched.remove(&node.id) {
                continue;
            }
            let is_awaited = || absence::is_awaited(&view, options.cluster.takeover(), node, options.cluster.now());
            if !is_found && !view.is_online(node.id) && is_awaited() {
                continue;
            }
            // The node may have connected and left between two rounds.
            let seen =
                node.last_seen.filter(|_| !view.is_online(node.id)).map(|time| options.cluster.now().since(time));
            let since =
                *self.changed.entry(node.id).or_insert(before.get(&node.id).copied().unwrap_or_else(Instant::now));
            let min_delay = if self.reconnected.contains(&node.id) { Duration::ZERO } else { min_delay };
            let (list, wait) =
                if is_online { (&mut online, delay.min(PAUSE)) } else { (&mut offline, delay.max(min_delay)) };
            if since.elapsed().min(seen.unwrap_or(Duration::MAX)) >= wait && list.len() < MAX_REPORTED {
                list.push(node.id);
            }
        }
        let is_paused = self.last_report.is_some_and(|time| time.elapsed() < delay.min(PAUSE));
        if is_paused || offline.is_empty() && online.is_empty() && unwatched.is_empty() {
            return;
        }
        let emails =
            [emails(options, &view, &offline, "offline"), emails(options, &view, &online, "back online")].concat();
        let reported = [&offline[..], &online].concat();
        let edit = AbsenceEdit::Alert {
            offline,
            online,
            unwatched: unwatched.into_iter().take(MAX_REPORTED).collect(),
            emails,
        };
        match options.cluster.submit(Default::default(), Command::Absence(edit)).await {
            Ok(_) => {
                reported.iter().for_each(|node| _ = self.changed.remove(node));
                self.last_report = Some(Instant::now());
            }
            Err(error) => tracing::debug!(%error, "cannot queue an offline alert yet"),
        }
    }
}

pub fn recipients(options: &Options, view: &View) -> Vec<String> {
    let mut all = options.setting(key::NODE_OFFLINE_ALERTS_EMAILS);
    all.retain(|to| !view.users().any(|user| user.is_disabled() && user.email.eq_ignore_ascii_case(to)));
    all
}

/// Returns one message for each recipient, however many nodes there are.
fn emails(options: &Options, view: &View, nodes: &[NodeId], state: &str) -> Vec<Message> {
    let names: Vec<_> =
        nodes.iter().take(MAX_NAMED).filter_map(|id| Some(view.node(*id)?.given_name.as_str())).collect();
    let subject = match (&names[..], mail::mailer(options)) {
        ([], _) | (_, None) => return Vec::new(),
        ([name], _) => format!("{name} is {state}"),
        _ => format!("{} machines are {state}", nodes.len()),
    };
    let more = if nodes.len() > MAX_NAMED { "\n  and more" } else { "" };
    let text = format!(
        "Now {state} in {}:\n\n  {}{more}\n\n{}\n",
        view.base_domain(),
        names.join("\n  "),
        mail::console_url(options, "/machines")
    );
    recipients(options, view).iter().flat_map(|to| mail::message(options, Topic::Notice, to, &subject, &text)).collect()
}
