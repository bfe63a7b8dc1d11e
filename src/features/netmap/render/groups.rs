//! Adds the users' groups to their profiles, for nodes that the policy shows them to.

use super::RenderContext;
use super::message::Message;
use super::profile::profile;
use super::sent_state::{SentState, fingerprint};
use quorumscale_state::UserId;
use quorumscale_tailcfg::plain;
use std::collections::{BTreeMap, BTreeSet};

/// Completes the message's profiles. If `may_differ` is set, also adds the known users whose groups have changed.
pub(super) fn add(context: &RenderContext, may_differ: bool, sent: &mut SentState, message: &mut Message) {
    let visible = context.policy.visible_groups(context.viewer.id);
    if visible.is_none() && sent.groups.is_empty() {
        return;
    }
    let included: BTreeSet<u64> = message.profiles.iter().map(|profile| profile.id).collect();
    let mut shown = BTreeMap::new();
    for id in if may_differ { sent.users.iter().collect() } else { included.clone() } {
        let groups = visible.as_ref().zip(context.state.user(UserId(id))).map(|(groups_of, user)| groups_of(user));
        let has_changed = match groups.filter(|groups| !groups.is_empty()) {
            Some(groups) => {
                let now = fingerprint(&groups);
                shown.insert(id, groups);
                sent.groups.insert(id, now) != Some(now)
            }
            None => sent.groups.remove(&id).is_some(),
        };
        if has_changed && !included.contains(&id) {
            message.profiles.extend(profile(context.state, UserId(id)));
        }
    }
    for profile in &mut message.profiles {
        if let Some(groups) = shown.get(&profile.id) {
            profile.groups = groups.iter().map(|name| plain(name)).collect();
        }
    }
}
