//! Models a fleet: a large tailnet in which each node has a few hundred peers.
//!
//! Every 1,000 nodes form a site with one tag and 50 users. A quarter of the site's nodes are tagged, and each user
//! owns 15. A site has four teams whose nodes can see each other: the tagged nodes together with two users, and three
//! groups of 16 users. An `autogroup:self` rule forces the policy to distinguish between all users.

use super::report::PolicyChange;
use super::token_watch::TokenWatch;
use super::{Progress, Swarm};
use serde_json::{Map, json};
use std::ops::Range;
use std::sync::Arc;

const SITE_NODES: usize = 1000;
const SITE_USERS: usize = 50;
/// The range of a site's users that belongs to each team.
const TEAMS: [Range<usize>; 4] = [0..2, 2..18, 18..34, 34..SITE_USERS];

/// The owner of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FleetOwner {
    User(String),
    Tag(String),
}

/// Returns the owner of the node with this number.
pub fn owner(node: usize) -> FleetOwner {
    let site = node / SITE_NODES;
    user_in_site(node).map_or_else(|| FleetOwner::Tag(tag(site)), |user| FleetOwner::User(user_name(site, user)))
}

/// Returns the initial policy for a fleet of the given size.
pub fn first_policy(nodes: usize) -> String {
    policy(nodes, |_| 443)
}

/// Returns the node's team. Nodes on the same team can see each other.
pub(super) fn team(node: usize) -> usize {
    let in_site = user_in_site(node).and_then(|user| TEAMS.iter().position(|users| users.contains(&user)));
    node / SITE_NODES * TEAMS.len() + in_site.unwrap_or(0)
}

/// Returns the sort key for registration order. Sites take turns, so that a team's IDs are scattered as they would be
/// in a tailnet that grew over time.
pub(super) fn join_order(node: usize) -> usize {
    node % SITE_NODES
}

fn user_in_site(node: usize) -> Option<usize> {
    let slot = node % SITE_NODES;
    (slot % 4).checked_sub(1).map(|rest| (slot / 4 * 3 + rest) % SITE_USERS)
}

fn tag(site: usize) -> String {
    format!("tag:site{site}")
}

fn user_name(site: usize, user: usize) -> String {
    format!("site{site}-user{user}")
}

fn policy(nodes: usize, port_of_site: impl Fn(usize) -> u16) -> String {
    let (mut groups, mut tags) = (Map::new(), Map::new());
    let mut grants = vec![json!({ "src": ["autogroup:member"], "dst": ["autogroup:self"], "ip": ["22"] })];
    for site in 0..nodes.div_ceil(SITE_NODES) {
        tags.insert(tag(site), json!([]));
        for (team, users) in TEAMS.into_iter().enumerate() {
            let group = format!("group:site{site}-team{team}");
            groups.insert(group.clone(), users.map(|user| user_name(site, user) + "@").collect());
            let members: Vec<String> = [group].into_iter().chain((team == 0).then(|| tag(site))).collect();
            grants.push(json!({ "src": members, "dst": members, "ip": [port_of_site(site).to_string()] }));
        }
    }
    json!({ "groups": groups, "tagOwners": tags, "grants": grants }).to_string()
}

/// Changes a port in one site's rules and then in every site's rules, and measures how long the affected nodes take to
/// receive their new packet filters.
pub(super) async fn change_policy(
    swarm: &Arc<Swarm>,
    set_policy: &super::SetPolicy<'_>,
    progress: &Progress,
) -> PolicyChange {
    let bar = progress.start("policy", 2);
    let change = async |sites: usize, port: u16| {
        let text = policy(swarm.plan.nodes, |site| if site < sites { port } else { 443 });
        let watch =
            Arc::new(TokenWatch::among(swarm, &[format!("\"First\":{port},")], |node| node / SITE_NODES < sites));
        swarm.watch.store(Some(watch.clone()));
        match set_policy(text).await {
            Ok(()) => watch.wait(swarm.plan.time_limit).await,
            Err(error) => swarm.record_error(format!("a policy update failed: {error}")),
        }
        swarm.watch.store(None);
        bar.advance();
        tokio::time::sleep(swarm.plan.settle).await;
        watch.slowest_s()
    };
    PolicyChange { one_site_s: change(1, 8443).await, all_sites_s: change(usize::MAX, 9443).await }
}
