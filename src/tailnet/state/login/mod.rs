//! Permits for interactive logins to take over a tagged node.
//!
//! Anyone who can run `tailscale login` on a server has its machine key, so that key gives no right to the server's
//! identity. The right comes from the policy, which the state machine cannot evaluate, so the replica that approves a
//! login writes a permit first.

pub(crate) mod audit;
pub(crate) mod former_url;
pub(crate) mod key_login;
pub(crate) mod register;
pub(crate) mod replacement;
pub(crate) mod retry;
pub(crate) mod revoked;
pub(crate) mod self_service;

use crate::apply::Transaction;
use crate::table::{Logins, TakeoverPermits};
use crate::{
    AuthId, Credential, Done, LockCredentials, Node, NodeConflict, NodeId, Outcome, Owner, Refused, RegisterMethod,
    State, Time, UserId, joining, user,
};
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use register::{AddressSeed, JoiningMachine, Registrant, RegistrationOptions};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// An interactive login that is waiting for approval (docs/contributing/protocol.md, "Interactive logins").
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingLogin {
    pub id: AuthId,
    pub machine_key: MachineKey,
    pub node_key: NodeKey,
    pub hostinfo: Hostinfo,
    pub cap_ver: CapVer,
    /// The expiry that the client requested.
    pub expiry: Option<Time>,
    /// The client's address. Pending logins are limited per address.
    pub source: IpAddr,
    pub created: Time,
    /// When the login is deleted, whether or not it has been decided.
    pub deadline: Time,
    pub verdict: LoginDecision,
    /// See [`Registration::ephemeral`](crate::Registration::ephemeral).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ephemeral: bool,
    /// Stored until the login is approved, because the client's follow-up requests have no signature.
    #[serde(default, skip_serializing_if = "LockCredentials::is_empty")]
    pub lock: LockCredentials,
}

/// The status of a pending login.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LoginDecision {
    Waiting,
    /// The login registered this node.
    Registered(NodeId),
    /// Approved by `auth approve` without registering a node. The client starts a new login, as with Headscale.
    Approved,
    Rejected,
}

/// The facts that a permit was based on. It is void if any of them has changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakeoverPermit {
    pub login: AuthId,
    pub user: UserId,
    pub owner: Owner,
    pub policy_version: u64,
}

impl TakeoverPermit {
    pub fn new(state: &State, node: &Node, login: &AuthId, user: UserId) -> Self {
        Self { login: login.clone(), user, owner: node.owner.clone(), policy_version: state.policy_version() }
    }
}

impl State {
    pub(crate) fn may_take_over(&self, node: &Node, login: &AuthId, user: UserId) -> bool {
        self.tables
            .takeover_permits
            .get(&node.id)
            .is_some_and(|permit| **permit == TakeoverPermit::new(self, node, login, user))
    }
}

impl State {
    /// Returns the pending logins, including decided ones that have not been deleted yet.
    pub fn logins(&self) -> impl Iterator<Item = &Arc<PendingLogin>> + '_ {
        self.tables.logins.values()
    }

    pub fn login(&self, id: &AuthId) -> Option<&Arc<PendingLogin>> {
        self.tables.logins.get(id)
    }

    /// Returns how many seconds after `now` another login from `source` (see [`login_source`](crate::login_source)) can
    /// be accepted, or `None` if it can be accepted now. `per_source` limits the source's undecided logins, and `total`
    /// limits all stored logins.
    pub fn wait_for_login(&self, now: Time, source: IpAddr, per_source: usize, total: usize) -> Option<u64> {
        let first = (source, Time(i64::MIN), AuthId::lowest());
        let of_source = self.indexes.waiting_login.range(first..).take_while(|(other, _, _)| *other == source);
        let deadlines = of_source.map(|(_, deadline, _)| *deadline).chain(joining::superseded::deadlines(self, source));
        let mut waiting = 0;
        let oldest = deadlines.take(per_source).inspect(|_| waiting += 1).min();
        let free_at = match self.tables.logins.len() {
            _ if waiting >= per_source => oldest,
            kept if kept >= total => self.indexes.login_deadline.get_min().map(|(deadline, _)| *deadline),
            _ => return None,
        };
        // With a limit of zero, there may be no login to wait for.
        let free_at = free_at.unwrap_or(now);
        Some(free_at.since(now).as_secs() + 1)
    }
}

/// The default limit on pending logins per address. It is enough for an office behind NAT, but keeps one address from
/// exhausting the global limit.
pub const MAX_LOGINS_PER_SOURCE: usize = 64;
/// The default limit on stored logins, including decided ones. At the limit, they use a few megabytes.
pub const MAX_LOGINS: usize = 10_000;
/// The highest per-address limit that [`Command::StartBoundedLogin`](crate::Command::StartBoundedLogin) can set. It is
/// bounded because each registration counts the address's pending logins.
pub const LOGINS_PER_SOURCE_BOUND: usize = 1000;
/// The highest global limit that can be set. This many logins take a few hundred megabytes.
pub const LOGINS_BOUND: usize = 100_000;
/// The maximum lifetime of a pending login, regardless of its deadline.
pub const LONGEST_LOGIN: Duration = Duration::from_secs(60 * 60);

/// Stores a pending login. At the limit, new logins are rejected and existing ones are never evicted.
pub(crate) fn start(txn: &mut Transaction, login: &PendingLogin) -> Outcome {
    start_within(txn, login, MAX_LOGINS_PER_SOURCE, MAX_LOGINS)
}

/// Stores a pending login under custom limits, which are capped to bound memory use.
pub(crate) fn start_bounded(txn: &mut Transaction, login: &PendingLogin, per_source: u64, total: u64) -> Outcome {
    let cap = |requested: u64, max: usize| usize::try_from(requested).unwrap_or(max).min(max);
    start_within(txn, login, cap(per_source, LOGINS_PER_SOURCE_BOUND), cap(total, LOGINS_BOUND))
}

fn start_within(txn: &mut Transaction, login: &PendingLogin, per_source: usize, total: usize) -> Outcome {
    if txn.login(&login.id).is_some() {
        return Err(Refused::LoginDecided);
    }
    let now = txn.now();
    if let Some(seconds) = txn.wait_for_login(now, login.source, per_source, total) {
        return Err(Refused::TooManyLogins(seconds));
    }
    // The timestamps come from another replica's clock, so use only their difference.
    let wait = login.deadline.since(login.created).min(LONGEST_LOGIN);
    let login = PendingLogin { created: now, deadline: now + wait, verdict: LoginDecision::Waiting, ..login.clone() };
    txn.put::<Logins>(login.id.clone(), login);
    Ok(Done::Nothing)
}

/// The parameters of an approved login. `user` is [`UserId::TAGGED_DEVICES`] if an admin renews a tagged node as it is.
pub(crate) struct Approval<'a> {
    pub user: UserId,
    pub owner: &'a Owner,
    pub method: RegisterMethod,
    pub policy_version: u64,
    pub provider_expiry: Option<Time>,
    pub address_seed: AddressSeed<'a>,
}

/// Approves a login and registers its node. Reuses the machine's existing node if the owner matches, so that a node
/// keeps its identity when it logs in again. Requesting tags converts a personal node to a tagged one. A tagged node
/// is retagged or returned to the user only with a [`TakeoverPermit`].
pub(crate) fn approve(txn: &mut Transaction, id: &AuthId, approval: Approval) -> Outcome {
    let login = waiting(txn, id)?;
    if approval.policy_version != txn.policy_version() {
        return Err(Refused::Stale);
    }
    let owner_exists = match approval.owner {
        Owner::User(owner) => txn.user(*owner).is_some(),
        Owner::Tags(tags) if tags.is_empty() => return Err(Refused::NoTags),
        Owner::Tags(_) => true,
    };
    let existing = node_for_login(txn, &login, &approval);
    let keeps_tags = txn.has_current_rules()
        && approval.user == UserId::TAGGED_DEVICES
        && existing.as_ref().is_some_and(|node| node.owner == *approval.owner);
    if !owner_exists || (txn.user(approval.user).is_none() && !keeps_tags) {
        return Err(Refused::UserNotFound);
    }
    user::check_enabled(txn, approval.user)?;
    register::check_node_key(txn, login.node_key, login.machine_key, existing.as_deref())?;
    let machine = JoiningMachine {
        node_key: login.node_key,
        hostinfo: &login.hostinfo,
        cap_ver: login.cap_ver,
        expiry: login.expiry,
        provider_expiry: approval.provider_expiry,
    };
    let options = RegistrationOptions {
        owner: approval.owner.clone(),
        method: approval.method,
        registrant: registrant(txn, approval.method),
        auth_key: None,
        ephemeral: login.ephemeral,
    };
    let node = match existing {
        Some(node) => register::renew(txn, node.id, &machine, options)?,
        None => register::create(txn, login.machine_key, &machine, options, approval.address_seed)?,
    };
    txn.put::<Logins>(
        id.clone(),
        PendingLogin { verdict: LoginDecision::Registered(node), ..PendingLogin::clone(&login) },
    );
    txn.delete::<TakeoverPermits>(&node);
    Ok(Done::Node(node))
}

/// Returns the authority of the caller that approves a login. Only the admin socket and an identity provider's login have
/// no role, and the method distinguishes those two.
fn registrant(txn: &Transaction, method: RegisterMethod) -> Registrant {
    let credential = txn.caller.credential.as_ref().filter(|it| !matches!(it, Credential::Verified(_)));
    match (credential.map(Credential::is_admin), method) {
        (Some(true), _) | (None, RegisterMethod::Cli) => Registrant::Admin,
        (Some(false), _) | (None, RegisterMethod::Oidc) => Registrant::User,
        (None, RegisterMethod::AuthKey) => Registrant::AuthKey,
    }
}

pub(crate) fn permit_takeover(txn: &mut Transaction, node: NodeId, permit: &TakeoverPermit) -> Outcome {
    if txn.node(node).is_some() {
        txn.put::<TakeoverPermits>(node, permit.clone());
    }
    Ok(Done::Nothing)
}

pub(crate) fn decide(txn: &mut Transaction, id: &AuthId, approve: bool) -> Outcome {
    let login = waiting(txn, id)?;
    let verdict = if approve { LoginDecision::Approved } else { LoginDecision::Rejected };
    txn.put::<Logins>(id.clone(), PendingLogin { verdict, ..PendingLogin::clone(&login) });
    Ok(Done::Nothing)
}

pub(crate) fn waiting(txn: &Transaction, id: &AuthId) -> Result<Arc<PendingLogin>, Refused> {
    let login = txn.login(id).filter(|login| login.deadline > txn.now()).ok_or(Refused::LoginNotFound)?;
    if joining::superseded::contains(txn, id) {
        return Err(NodeConflict::SupersededLogin.into());
    }
    if login.verdict != LoginDecision::Waiting {
        return Err(Refused::LoginDecided);
    }
    Ok(login.clone())
}

fn node_for_login(txn: &Transaction, login: &PendingLogin, approval: &Approval) -> Option<Arc<Node>> {
    let nodes: Vec<_> = txn.nodes_of_machine(&login.machine_key).cloned().collect();
    let of_user = nodes.iter().find(|node| node.owner == Owner::User(approval.user)).cloned();
    // The user owns the tags that the login requests, so a node with the same tags needs no permit.
    let is_permitted =
        |node: &Arc<Node>| node.owner == *approval.owner || txn.may_take_over(node, &login.id, approval.user);
    let tagged = register::tagged_node(&nodes.into_iter().filter(is_permitted).collect::<Vec<_>>(), &login.node_key);
    match approval.owner {
        Owner::User(_) => of_user.or(tagged),
        Owner::Tags(_) => tagged.or(of_user),
    }
}
