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
    let plan = Plan::new(&policies.in_force(&view), &view, login, user.id, Intent::Assign).ok();
    let node =
        plan.and_then(|plan| plan.node.filter(|node| matches!(node.owner, Owner::Tags(_)) && node.owner != plan.owner));
    if let Some(node) = node {
        let permit = TakeoverPermit::new(&view, &node, id, user.id);
        cluster.submit(Default::default(), Command::PermitTakeover { node: node.id, permit }).await?;
    }
    Ok(())
}

/// What an approval means for a tagged machine whose login requests no tags.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Intent {
    /// An admin has named the user who gets the machine.
    Assign,
    /// A user has only confirmed the login, so the machine keeps its tags.
    Confirm,
}

/// The result that approving a login for a user would have.
pub struct Plan {
    pub owner: Owner,
    /// The node that the login renews or converts. Without one, it creates a node.
    node: Option<Arc<Node>>,
    /// Whether the machine has any node.
    is_known: bool,
    /// Whether the owner differs from the one that the login requested.
    keeps_tags: bool,
}

impl Plan {
    pub fn new(
        policy: &PolicyView,
        view: &State,
        login: &PendingLogin,
        user: UserId,
        intent: Intent,
    ) -> Result<Self, Refused> {
        let requested = owner_of_login(policy, view, user, login)?;
        let is_admin = view.user(user).is_some_and(|user| user.access.role == Role::Admin);
        let may_take_over = |node: &Node| match &node.owner {
            Owner::Tags(tags) => is_admin || tags.iter().all(|tag| policy.may_own(view, user, tag)),
            Owner::User(_) => false,
        };
        let nodes = || view.nodes_of_machine(&login.machine_key);
        let node = nodes()
            .find(|node| node.owner == requested)
            .or_else(|| nodes().find(|node| may_take_over(node)))
            .or_else(|| nodes().find(|node| node.owner == Owner::User(user)));
        let owner = match (node, &requested, intent) {
            (Some(node), Owner::User(_), Intent::Confirm) => node.owner.clone(),
            _ => requested.clone(),
        };
        Ok(Self { keeps_tags: owner != requested, owner, node: node.cloned(), is_known: nodes().next().is_some() })
    }

    /// Describes the effect on a registered machine, unless it only logs in again as requested. Names no other user,
    /// because members see this.
    pub fn effect(&self, view: &State) -> Option<String> {
        let new = owner_name(view, &self.owner);
        match &self.node {
            Some(node) if node.owner != self.owner => Some(format!(
                "The owner of {} changes from {} to {new}. It loses its approved routes, services and attributes.",
                node.given_name,
                owner_name(view, &node.owner)
            )),
            Some(node) => self.keeps_tags.then(|| {
                format!("{} keeps its tags ({new}), and does not become a personal machine.", node.given_name)
            }),
            None => self.is_known.then(|| {
                format!(
                    "This machine is already registered to another user or with other tags. It joins separately as \
                     {new}, with a new name and new addresses."
                )
            }),
        }
    }
}

/// Returns a user's name, or a list of tags.
pub fn owner_name(view: &State, owner: &Owner) -> String {
    match owner {
        Owner::User(id) => view.user(*id).map_or_else(|| format!("user {id}"), |user| user.name.clone()),
        Owner::Tags(tags) => tags.iter().map(Tag::as_str).collect::<Vec<_>>().join(", "),
    }
}

/// Returns the command that logs a node in again with its current user or tags.
pub fn renewal(view: &State, login: &PendingLogin, node: &Node) -> Command {
    Command::ApproveLogin {
        auth_id: login.id.clone(),
        user: if let Owner::User(user) = node.owner { user } else { UserId::TAGGED_DEVICES },
        owner: node.owner.clone(),
        method: RegisterMethod::Cli,
        policy_version: view.policy_version(),
        seed: 0,
        v4_pools: Vec::new(),
        provider_expiry: None,
    }
}

/// The approval of a pending login, by its user or by an admin.
pub struct Approval {
    pub user: UserId,
    pub intent: Intent,
    pub method: RegisterMethod,
    /// Selects the node's addresses. A retry must use the same one.
    pub seed: u64,
    pub provider_expiry: Option<Time>,
}

impl Approval {
    /// Returns the command, which is valid only with the policy of `view`.
    pub fn command(self, policies: &CompiledPolicies, view: &State, login: &PendingLogin) -> Result<Command, Refused> {
        let (Self { user, intent, method, seed, provider_expiry }, policy) = (self, policies.in_force(view));
        let owner = Plan::new(&policy, view, login, user, intent)?.owner;
        let (auth_id, v4_pools, policy_version) = (login.id.clone(), policy.ip_pools(&owner), view.policy_version());
        Ok(Command::ApproveLogin { auth_id, user, v4_pools, owner, method, policy_version, seed, provider_expiry })
    }
}

/// Returns the owner of a new node: the tags that it requested, or else the user. The user must own every requested
/// tag.
fn owner_of_login(policy: &PolicyView, view: &State, user: UserId, login: &PendingLogin) -> Result<Owner, Refused> {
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
