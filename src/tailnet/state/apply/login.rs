//! Interactive logins that wait for approval (docs/contributing/protocol.md, "Interactive logins").

use super::super::table::{Logins, TakeoverPermits};
use super::super::*;
use super::register::{self, AddressSeed, JoiningMachine, Registrant, RegistrationOptions};
use super::transaction::Transaction;
use crate::refusal::NodeConflict;
use std::sync::Arc;
use std::time::Duration;

/// The default limit on pending logins per address. It is enough for an office behind NAT, but keeps one address from
/// exhausting the global limit.
pub const MAX_LOGINS_PER_SOURCE: usize = 64;
/// The default limit on stored logins, including decided ones. At the limit, they use a few megabytes.
pub const MAX_LOGINS: usize = 10_000;
/// The highest per-address limit that [`Command::StartBoundedLogin`] can set. It is bounded because each registration
/// counts the address's pending logins.
pub const LOGINS_PER_SOURCE_BOUND: usize = 1000;
/// The highest global limit that can be set. This many logins take a few hundred megabytes.
pub const LOGINS_BOUND: usize = 100_000;
/// The maximum lifetime of a pending login, regardless of its deadline.
pub const LONGEST_LOGIN: Duration = Duration::from_secs(60 * 60);

/// Stores a pending login. At the limit, new logins are rejected and existing ones are never evicted.
pub(super) fn start(txn: &mut Transaction, login: &PendingLogin) -> Outcome {
    start_within(txn, login, MAX_LOGINS_PER_SOURCE, MAX_LOGINS)
}

/// Stores a pending login under custom limits, which are capped to bound memory use.
pub(super) fn start_bounded(txn: &mut Transaction, login: &PendingLogin, per_source: u64, total: u64) -> Outcome {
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

/// The parameters of an approved login.
pub(super) struct Approval<'a> {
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
pub(super) fn approve(txn: &mut Transaction, id: &AuthId, approval: Approval) -> Outcome {
    let login = waiting(txn, id)?;
    if approval.policy_version != txn.policy_version() {
        return Err(Refused::Stale);
    }
    let owner_exists = match approval.owner {
        Owner::User(owner) => txn.user(*owner).is_some(),
        Owner::Tags(tags) if tags.is_empty() => return Err(Refused::NoTags),
        Owner::Tags(_) => true,
    };
    if txn.user(approval.user).is_none() || !owner_exists {
        return Err(Refused::UserNotFound);
    }
    super::users::check_enabled(txn, approval.user)?;
    let existing = node_for_login(txn, &login, &approval);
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

pub(super) fn permit_takeover(txn: &mut Transaction, node: NodeId, permit: &TakeoverPermit) -> Outcome {
    if txn.node(node).is_some() {
        txn.put::<TakeoverPermits>(node, permit.clone());
    }
    Ok(Done::Nothing)
}

pub(super) fn decide(txn: &mut Transaction, id: &AuthId, approve: bool) -> Outcome {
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
