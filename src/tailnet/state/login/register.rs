//! Registers nodes with an auth key or an approved login.

use super::{revoked, self_service};
use crate::apply::Transaction;
use crate::credential::{keys, retired_tags};
use crate::node::{names, posture, session};
use crate::people::{assets::AssetId, suspension};
use crate::table::Nodes;
use crate::user::provider;
use crate::{
    AuthKeyId, Done, ExpirySwitch, Node, NodeId, Outcome, Owner, PreAuthKey, Refused, RegisterMethod, Registration,
    State, Time, login, node, service, trash, user,
};
use ipnet::Ipv4Net;
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How long a newly registered ephemeral node has to send its first poll before it counts as inactive. Clients normally
/// poll within seconds, but may have to wait for a reachable server.
const FIRST_POLL_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

/// The values that a registering client supplies.
pub(crate) struct JoiningMachine<'a> {
    pub node_key: NodeKey,
    pub hostinfo: &'a Hostinfo,
    pub cap_ver: CapVer,
    /// The expiry that the client requested.
    pub expiry: Option<Time>,
    /// The expiry of the identity provider's token, which replaces `node.expiry`.
    pub provider_expiry: Option<Time>,
}

impl<'a> From<&'a Registration> for JoiningMachine<'a> {
    fn from(registration: &'a Registration) -> Self {
        let Registration { node_key, hostinfo, cap_ver, expiry, .. } = registration;
        Self { node_key: *node_key, hostinfo, cap_ver: *cap_ver, expiry: *expiry, provider_expiry: None }
    }
}

/// The authority with which a node is registered.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Registrant {
    Admin,
    /// The node's own user.
    User,
    AuthKey,
}

/// The owner and options that a node is registered with.
pub(crate) struct RegistrationOptions {
    pub owner: Owner,
    /// Only for display.
    pub method: RegisterMethod,
    pub registrant: Registrant,
    pub auth_key: Option<AuthKeyId>,
    pub ephemeral: bool,
}

impl RegistrationOptions {
    /// Returns true if an admin has already approved the node, by registering it or by issuing a pre-approved key.
    pub fn are_approved(&self, state: &State) -> bool {
        let key = self.auth_key.and_then(|id| state.pre_auth_key(id));
        self.registrant == Registrant::Admin || key.is_some_and(|key| key.preapproved) && !self.have_exposed_key(state)
    }

    fn have_exposed_key(&self, state: &State) -> bool {
        self.auth_key.is_some_and(|key| revoked::knows_key(state, key))
    }

    /// Returns true if these options approve a node that is waiting for approval.
    pub fn approve(&self, state: &State, node: &Node) -> bool {
        node.awaits_approval && self.are_approved(state) && (self.auth_key.is_none() || node.never_approved)
    }

    /// Returns true if a machine needs approval when it joins with these options. A machine whose approval was revoked
    /// cannot bypass this by logging in as another owner.
    fn need_approval(&self, state: &State, machine: &MachineKey) -> bool {
        if is_revoked(state, machine) {
            return self.registrant != Registrant::Admin;
        }
        (state.requires_approval() || self.have_exposed_key(state)) && !self.are_approved(state)
    }

    /// Returns true if no admin is involved: the user approved the login, or created the key.
    fn are_self_service(&self, state: &State) -> bool {
        self.registrant == Registrant::User
            || self.auth_key.and_then(|id| state.pre_auth_key(id)).is_some_and(|key| key.is_self_service())
    }
}

/// Returns true if an admin has revoked the approval of one of the machine's nodes.
fn is_revoked(state: &State, machine: &MachineKey) -> bool {
    state.nodes_of_machine(machine).any(|node| node.is_revoked())
}

/// The inputs for allocating a new node's addresses.
pub(crate) struct AddressSeed<'a> {
    pub seed: u64,
    /// See [`Registration::v4_pools`].
    pub v4_pools: &'a [Ipv4Net],
}

/// Creates a node.
pub(crate) fn create(
    txn: &mut Transaction,
    machine_key: MachineKey,
    machine: &JoiningMachine,
    options: RegistrationOptions,
    address_seed: AddressSeed,
) -> Result<NodeId, Refused> {
    if options.are_self_service(txn) {
        self_service::check_node_limit(txn, &options.owner)?;
    }
    let awaits_approval = options.need_approval(txn, &machine_key);
    let never_approved = awaits_approval && !is_revoked(txn, &machine_key);
    let id = NodeId(txn.update_counters(|c| {
        c.nodes += 1;
        c.nodes
    }));
    let now = txn.now();
    let expiry = expiry(txn, &options.owner, machine);
    let node = Node {
        id,
        machine_key,
        node_key: machine.node_key,
        disco_key: None,
        awaits_approval,
        never_approved,
        expiry_set_by_admin: false,
        expiry_switch: None,
        notice_expiry: None,
        rejected: false,
        rejected_routes: Default::default(),
        given_name: txn.choose_name(&names::sanitize(&machine.hostinfo.hostname), &options.owner),
        owner: options.owner,
        renamed: false,
        ipv4: node::apply::allocate_v4(txn, address_seed.seed, address_seed.v4_pools)?,
        ipv6: node::apply::allocate_v6(txn, address_seed.seed)?,
        hostinfo: machine.hostinfo.clone(),
        endpoints: Vec::new(),
        cap_ver: machine.cap_ver,
        created: now,
        expiry,
        expired: false,
        last_seen: Some(now),
        register_method: options.method,
        auth_key: options.auth_key,
        ephemeral: options.ephemeral,
        idle_since: options.ephemeral.then(|| first_poll_due(txn)),
        approved_routes: BTreeSet::new(),
        silent_in: None,
        last_failure: None,
        version: txn.index(),
        wireguard: None,
        ingress: false,
    };
    txn.put::<Nodes>(id, node);
    if let Some(key) = options.auth_key {
        keys::count_use(txn, key);
    }
    Ok(id)
}

/// Reauthenticates an existing node. The node keeps its ID, addresses, name and endpoints. It keeps its approval,
/// approved routes, approved services and posture attributes only if its owner is unchanged, because they were granted
/// to that owner.
pub(crate) fn renew(
    txn: &mut Transaction,
    id: NodeId,
    machine: &JoiningMachine,
    options: RegistrationOptions,
) -> Result<NodeId, Refused> {
    let expiry = expiry(txn, &options.owner, machine);
    let idle_since = (options.ephemeral && !txn.is_online(id)).then(|| first_poll_due(txn));
    let old = txn.node(id).cloned().ok_or(Refused::NodeNotFound)?;
    let changes_owner = old.owner != options.owner;
    if changes_owner && options.are_self_service(txn) {
        self_service::check_node_limit(txn, &options.owner)?;
    }
    let awaits_approval = match changes_owner {
        true => options.need_approval(txn, &old.machine_key),
        false => old.awaits_approval && !options.approve(txn, &old),
    };
    let never_approved = awaits_approval && !is_revoked(txn, &old.machine_key);
    login::retry::end(txn, id);
    if let Some(key) = options.auth_key.filter(|key| old.auth_key != Some(*key)) {
        keys::count_use(txn, key);
    }
    if changes_owner {
        posture::clear(txn, id);
        service::approvals::revoke_approvals(txn, id);
        trash::decisions::follow_owner(txn, id);
    }
    session::merge_hostinfo(txn, id, machine.hostinfo)?;
    txn.edit_node(id, |node| {
        node.node_key = machine.node_key;
        node.cap_ver = machine.cap_ver;
        node.owner = options.owner;
        (node.expiry, node.notice_expiry) = (expiry, None);
        node.expired = false;
        node.register_method = options.method;
        node.auth_key = options.auth_key;
        node.ephemeral = options.ephemeral;
        node.idle_since = idle_since;
        node.expiry_set_by_admin = false;
        // The disabled expiry belonged to the previous key.
        node.expiry_switch.take_if(|switch| matches!(switch, ExpirySwitch::Disabled { .. }));
        node.never_approved = never_approved;
        node.awaits_approval = awaits_approval;
        node.rejected &= awaits_approval;
        if changes_owner {
            node.approved_routes.clear();
        }
    })?;
    Ok(id)
}

/// Rejects a node key that belongs to another node. Node keys are public, so anyone could otherwise use one to displace
/// its node.
pub(crate) fn check_node_key(
    txn: &Transaction,
    node_key: NodeKey,
    machine_key: MachineKey,
    existing: Option<&Node>,
) -> Result<(), Refused> {
    match txn.node_by_key(&node_key) {
        Some(holder) if holder.machine_key != machine_key => Err(Refused::NodeKeyInUse),
        Some(holder) if existing.is_none_or(|node| node.id != holder.id) => Err(Refused::NodeKeyOfOtherOwner),
        _ => Ok(()),
    }
}

/// Returns a machine's tagged node. If there are several, prefers the one with this node key, and then the oldest.
pub(crate) fn tagged_node(nodes: &[Arc<Node>], node_key: &NodeKey) -> Option<Arc<Node>> {
    let tagged = || nodes.iter().filter(|node| matches!(node.owner, Owner::Tags(_)));
    tagged().find(|node| node.node_key == *node_key).or_else(|| tagged().next()).cloned()
}

/// Updates a node that registered again unchanged. `requested_expiry` replaces its expiry only if it is earlier.
pub(crate) fn refresh(
    txn: &mut Transaction,
    id: NodeId,
    machine: &JoiningMachine,
    requested_expiry: Option<Time>,
) -> Outcome {
    session::merge_hostinfo(txn, id, machine.hostinfo)?;
    let first_poll_due = first_poll_due(txn);
    let now = txn.now();
    txn.edit_node(id, |node| {
        let is_earlier = |time: &Time| *time > now && node.expiry.is_none_or(|expiry| *time < expiry);
        if let Some(expiry) = requested_expiry.filter(is_earlier) {
            (node.expiry, node.notice_expiry) = (Some(expiry), None);
        }
        node.cap_ver = machine.cap_ver;
        node.idle_since = node.idle_since.map(|since| since.max(first_poll_due));
    })?;
    Ok(Done::Node(id))
}

/// Returns the time at which a newly registered ephemeral node becomes inactive if it never polls.
pub(crate) fn first_poll_due(txn: &Transaction) -> Time {
    txn.leader_time() + FIRST_POLL_TIMEOUT
}

pub(crate) fn check_key(txn: &Transaction, key: &PreAuthKey) -> Result<(), Refused> {
    if key.revoked.is_some() {
        return Err(Refused::AuthKeyRevoked);
    }
    if key.expiration.is_some_and(|expiration| expiration <= txn.now()) {
        return Err(Refused::AuthKeyExpired);
    }
    if key.used && !key.reusable {
        return Err(Refused::AuthKeyUsed);
    }
    txn.check_auth_key_owner(key)
}

impl State {
    /// Fails if an auth key is suspended because its user, its creator or one of its tags has lost access.
    pub fn check_auth_key_owner(&self, key: &PreAuthKey) -> Result<(), Refused> {
        match &key.owner {
            Owner::User(user) => user::check_enabled(self, *user).and(provider::check_key(self, *user, key.id)),
            Owner::Tags(tags) => retired_tags::check_key(self, tags, key.id),
        }?;
        suspension::check(self, &AssetId::AuthKey(key.id))
    }
}

/// Returns the key expiry for a login. Tagged nodes don't expire. A client can shorten the expiry set by the identity
/// provider or `node.expiry`, but cannot extend it.
pub(crate) fn expiry(txn: &Transaction, owner: &Owner, machine: &JoiningMachine) -> Option<Time> {
    if matches!(owner, Owner::Tags(_)) {
        return None;
    }
    let now = txn.now();
    let default = txn.settings().map(|settings| settings.node_expiry).filter(|expiry| !expiry.is_zero());
    let limit = machine.provider_expiry.filter(|time| *time > now).or(default.map(|expiry| now + expiry));
    match (machine.expiry.filter(|time| *time > now), limit) {
        (Some(requested), Some(limit)) => Some(requested.min(limit)),
        (requested, limit) => requested.or(limit),
    }
}
