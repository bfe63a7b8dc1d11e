//! Decides who owns the node that an interactive login creates or takes over.

use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_policy::{CompiledPolicies, PolicyView};
use quorumscale_state::{
    AuthId, Command, Node, Owner, PendingLogin, Refused, RegisterMethod, Role, State, Tag, TakeoverPermit, Time, UserId,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Writes a permit if the login's user is an admin or owns all of the node's tags. Call this before approving a login,
/// which otherwise creates a new node. An unknown login or user is left for the approval to report.
pub async fn permit_takeover(
    cluster: &Cluster,
    policies: &CompiledPolicies,
    id: &AuthId,
    find_user: impl FnOnce(&State) -> Option<UserId>,
) -> Result<(), WriteError> {
    // Most machines have no node yet, which needs no round trip to the leader.
    let is_new =
        |view: &State| view.login(id).is_some_and(|login| view.nodes_of_machine(&login.machine_key).next().is_none());
    let view = cluster.view_for_write(is_new).await?;
    let (Some(login), Some(user)) = (view.login(id), find_user(&view).and_then(|user| view.user(user))) else {
        return Ok(());
    };
    let is_entitled = |node: &&Arc<Node>| match &node.owner {
        Owner::Tags(_) if user.access.role == Role::Admin => true,
        Owner::Tags(tags) => tags.iter().all(|tag| policies.in_force(&view).may_own(&view, user.id, tag)),
        Owner::User(_) => false,
    };
    let node = view.nodes_of_machine(&login.machine_key).find(is_entitled);
    if let Some(node) = node {
        let permit = TakeoverPermit::new(&view, node, id, user.id);
        cluster.submit(Default::default(), Command::PermitTakeover { node: node.id, permit }).await?;
    }
    Ok(())
}

/// The approval of a pending login, by its user or by an admin.
pub struct Approval {
    pub user: UserId,
    pub method: RegisterMethod,
    /// Selects the node's addresses. A retry must use the same one.
    pub seed: u64,
    pub provider_expiry: Option<Time>,
}

impl Approval {
    /// Returns the command, which is valid only with the policy of `view`.
    pub fn command(self, policies: &CompiledPolicies, view: &State, login: &PendingLogin) -> Result<Command, Refused> {
        let (Self { user, method, seed, provider_expiry }, policy) = (self, policies.in_force(view));
        let owner = owner_of_login(&policy, view, user, login)?;
        let (auth_id, v4_pools, policy_version) = (login.id.clone(), policy.ip_pools(&owner), view.policy_version());
        Ok(Command::ApproveLogin { auth_id, user, v4_pools, owner, method, policy_version, seed, provider_expiry })
    }
}

/// Returns the owner of a new node: the tags that it requested, or else the user. The user must own every requested
/// tag.
pub fn owner_of_login(policy: &PolicyView, view: &State, user: UserId, login: &PendingLogin) -> Result<Owner, Refused> {
    let mut tags = BTreeSet::new();
    let mut refused = Vec::new();
    for text in &login.hostinfo.request_tags {
        match text.parse::<Tag>() {
            Ok(tag) if policy.may_own(view, user, &tag) => drop(tags.insert(tag)),
            _ => refused.push(text.as_str()),
        }
    }
    if !refused.is_empty() {
        return Err(Refused::TagsNotPermitted(format!("[{}]", refused.join(" "))));
    }
    if tags.is_empty() { Ok(Owner::User(user)) } else { Ok(Owner::Tags(tags)) }
}

/// Moves a pending login from the default tailnet to this one. Knowing the login's ID is the permission to do so.
pub async fn adopt(cluster: &Cluster, id: &AuthId) -> Result<(), WriteError> {
    cluster.linearizable().await?;
    cluster.adopt_login(id).await.map(drop)
}
