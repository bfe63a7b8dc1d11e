//! Registers, reconnects and logs out nodes.

use super::stale_map;
use crate::machine::auth_key::AuthKey;
use crate::machine::identity::response_for;
use crate::machine::login_waiters::LoginWaiters;
use crate::machine::lookup_limiter::LookupLimiter;
use crate::machine::node_lookup::{find, is_logged_in, now};
use crate::machine::register::auth_id;
use crate::machine::register_error::RegisterError;
use crate::machine::registration_order::RegistrationOrder;
use crate::machine::tka::LockRegistrar;
use crate::machine::{ClientMachine, home_relay};
use ipnet::Ipv4Net;
use quorumscale_cluster::{Cluster, WriteContext, WriteError};
use quorumscale_limits::{FailureLimiter, Limits, SourceNetwork};
use quorumscale_operations::first_use;
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::joining::{JoiningEdit, superseded};
#[allow(clippy::disallowed_types, reason = "a pending login can move to another tailnet")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::tailnets::Claim;
use quorumscale_state::{
    AdoptedKey, AuthId, Caller, Command, Done, LoginDecision, MAX_LOGINS, MAX_LOGINS_PER_SOURCE, Node, NodeAccess,
    Origin, Owner, PendingLogin, Refused, Registration, State, Tag, Time, login_source,
};
use quorumscale_tailcfg::{AuthKeyText, NodeKey, RegisterRequest, RegisterResponse};
use quorumscale_util::live::Live;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// The maximum size of a pending login's `Hostinfo`. Unauthenticated clients can create pending logins.
const MAX_WAITING_HOSTINFO: usize = 64 * 1024;
/// How long a followup request is held before the same login URL is returned. This is below typical proxy timeouts, but
/// still long because Tailscale's Rust client retries immediately.
pub const FOLLOWUP_TIMEOUT: Duration = Duration::from_secs(75);
/// Keeps clones that supersede each other's logins from using up their address's limit.
const RESTART_DELAY: Duration = Duration::from_secs(30);
/// How many logins, logouts and expiry changes a registered machine can send to one replica.
pub const RENEWALS_PER_MINUTE: u32 = 30;

/// Handles registrations.
pub struct Registrar {
    pub cluster: Cluster,
    pub policies: Arc<CompiledPolicies>,
    /// This replica's URL, without a trailing slash.
    pub server_url: Live<String>,
    pub logins: Arc<LoginWaiters>,
    pub limits: Limits,
    /// Rate-limits invalid auth keys per client address.
    pub failed_keys: FailureLimiter,
    pub lookups: LookupLimiter,
    /// Rate-limits registered machines, whose requests can each cost a write, an audit entry and webhook events.
    pub renewals: FailureLimiter<quorumscale_tailcfg::MachineKey>,
    pub order: RegistrationOrder,
    pub notified: stale_map::Notified,
    pub tailnet_lock: LockRegistrar,
    /// [`FOLLOWUP_TIMEOUT`], except in tests.
    pub time_limit: Duration,
}

impl Registrar {
    /// Processes a registration request.
    pub async fn register(
        &self,
        peer: &ClientMachine,
        request: RegisterRequest,
    ) -> Result<RegisterResponse, RegisterError> {
        let requested_expiry = request.expiry.map(Time::from_jiff);
        let is_logout = requested_expiry.is_some_and(|expiry| expiry <= Time::cluster_now());
        if self.needs_leader_lookup(&request, is_logout) {
            self.lookups.record(peer)?;
        }
        if requested_expiry.is_some() || request.auth_key.is_some() {
            self.count_renewal(peer)?;
        }
        if is_logout {
            return self.log_out(peer, &request.node_key).await;
        }
        let (node_key, nl_key, is_followup) = (request.node_key, request.nl_key, request.followup.is_some());
        let mut response = self.log_in(peer, request, requested_expiry).await?;
        if !response.node_key_expired {
            self.tailnet_lock.remember_key(peer, node_key, nl_key);
        } else if !is_followup {
            response.node_key_signature = self.tailnet_lock.signature_of_expired(peer, &node_key, nl_key);
        }
        Ok(response)
    }

    fn count_renewal(&self, peer: &ClientMachine) -> Result<(), RegisterError> {
        if self.cluster.view().nodes_of_machine(&peer.machine_key).next().is_none() {
            return Ok(());
        }
        self.renewals.try_spend(peer.machine_key).map_err(|wait| {
            quorumscale_util::work::count_refusal("renewals");
            let seconds = wait.as_secs() + 1;
            let text = format!("too many logins or expiry changes from this machine: try again in {seconds} seconds");
            RegisterError::Busy { text, seconds }
        })
    }

    /// Writes a command after the machine's earlier ones.
    async fn write(&self, peer: &ClientMachine, context: WriteContext, command: Command) -> Result<Done, WriteError> {
        let cluster = self.cluster.clone();
        self.order.run(peer.machine_key, async move { cluster.submit(context, command).await }).await
    }

    /// Processes any request other than a logout.
    async fn log_in(
        &self,
        peer: &ClientMachine,
        request: RegisterRequest,
        requested_expiry: Option<Time>,
    ) -> Result<RegisterResponse, RegisterError> {
        let is_plain = request.auth_key.is_none() && request.followup.is_none();
        if is_plain
            && let Some(response) = stale_map::admit(&self.cluster, &self.notified, peer, &request.node_key).await?
        {
            return Ok(response);
        }
        let is_new = self.cluster.view().node_by_key(&request.node_key).is_none();
        if is_new && is_plain {
            return self.start_first_login(peer, request, requested_expiry).await;
        }
        if request.auth_key.is_none()
            && let Some(response) = self.reconnect(peer, &request.node_key, requested_expiry).await?
        {
            if is_plain && !response.node_key_expired {
                self.supersede_logins(peer).await;
            }
            return Ok(response);
        }
        if let Some(url) = &request.followup
            && let Some(response) = self.follow_up(peer, &request.node_key, url).await?
        {
            return Ok(response);
        }
        let followup = request.followup.as_deref().and_then(auth_id);
        let login_tailnet = followup.and_then(|id| self.cluster.view().claimant(&Claim::Request(id)));
        if login_tailnet.is_some_and(|id| id != self.cluster.tailnet()) {
            // The dispatcher repeats the request there.
            return Err(RegisterError::Unavailable("the login has moved to another tailnet".into()));
        }
        match request.auth_key.clone() {
            Some(key) => self.with_key(peer, request, &key).await,
            None => self.start_login(peer, request).await,
        }
    }

    /// Cancels the logins of a client that has restarted with its old key. A failure must not keep it from connecting.
    async fn supersede_logins(&self, peer: &ClientMachine) {
        if self.cluster.has_pending_login(&peer.machine_key) {
            let (cluster, edit) = (self.cluster.clone(), JoiningEdit::SupersedeLogins(peer.machine_key));
            let write = async move { cluster.submit(Default::default(), Command::Joining(edit)).await };
            _ = self.order.run(peer.machine_key, write).await;
        }
    }

    /// Returns true if the request refers to a node or login that is unknown locally and so needs a leader lookup.
    /// Invalid auth keys have their own limit.
    fn needs_leader_lookup(&self, request: &RegisterRequest, is_logout: bool) -> bool {
        let view = self.cluster.view();
        if view.node_by_key(&request.node_key).is_some() {
            return false;
        }
        let followup = request.followup.as_deref().and_then(auth_id);
        match followup {
            Some(id) => view.login(&id).is_none(),
            None => is_logout || request.auth_key.is_none(),
        }
    }

    /// Logs out a node, which clients request by sending an expiry in the past. An unknown node counts as logged out.
    /// This makes retries idempotent, and keeps the auth key that clients include from recreating the node.
    async fn log_out(&self, peer: &ClientMachine, node_key: &NodeKey) -> Result<RegisterResponse, RegisterError> {
        let logged_out = || RegisterResponse { node_key_expired: true, ..RegisterResponse::default() };
        let (_, node) = find(&self.cluster, node_key, |_, _| true).await?;
        if node.is_none() {
            return Ok(logged_out());
        }
        let command = Command::Logout { node_key: *node_key, machine_key: peer.machine_key };
        let actor = format!("machine {}", peer.machine_key);
        match self.write(peer, origin(peer, actor), command).await {
            Ok(Done::Node(id)) => {
                let view = self.cluster.view();
                Ok(view.node(id).map_or_else(logged_out, |node| response_for(&view, node)))
            }
            Ok(_) | Err(WriteError::Refused(Refused::NodeNotFound | Refused::NodeKeyUnknown)) => Ok(logged_out()),
            Err(error) => Err(error.into()),
        }
    }

    /// Handles a client that reconnects with an existing node key. Returns `None` if the key is unknown.
    async fn reconnect(
        &self,
        peer: &ClientMachine,
        node_key: &NodeKey,
        requested_expiry: Option<Time>,
    ) -> Result<Option<RegisterResponse>, RegisterError> {
        let (view, node) =
            find(&self.cluster, node_key, |view, node| is_logged_in(view, node, &peer.machine_key)).await?;
        let Some(node) = node else { return Ok(None) };
        if node.machine_key != peer.machine_key {
            return Err(RegisterError::Refused(Refused::MachineMismatch.to_string()));
        }
        let (Some(expiry), false) = (requested_expiry, view.needs_login(&node, now(&view))) else {
            return Ok(Some(response_for(&view, &node)));
        };
        let command = Command::ShortenExpiry { node_key: *node_key, machine_key: peer.machine_key, expiry };
        self.write(peer, WriteContext::default(), command).await?;
        let view = self.cluster.view();
        Ok(view.node_by_key(node_key).map(|node| response_for(&view, node)))
    }

    /// Waits for the outcome of a pending login, which may have been started or decided on another replica. Returns
    /// `None` if the login no longer exists or belongs to another client.
    async fn follow_up(
        &self,
        peer: &ClientMachine,
        node_key: &NodeKey,
        url: &str,
    ) -> Result<Option<RegisterResponse>, RegisterError> {
        let Some(id) = auth_id(url) else { return Ok(None) };
        if self.cluster.view().login(&id).is_none() && self.cluster.linearizable().await?.login(&id).is_none() {
            return Ok(None);
        }
        let is_ours = |login: &PendingLogin| login.machine_key == peer.machine_key && login.node_key == *node_key;
        if !self.cluster.view().login(&id).is_some_and(|login| is_ours(login)) {
            return Ok(None);
        }
        if superseded::contains(&self.cluster.view(), &id) {
            // The client is still waiting, so its requests were applied out of order, or it has a clone.
            tokio::time::sleep(RESTART_DELAY.min(self.time_limit)).await;
            return Ok(None);
        }
        let view = self.logins.decided(&self.cluster, &id, self.time_limit).await;
        let Some(login) = view.login(&id) else { return Ok(None) };
        match login.verdict {
            LoginDecision::Waiting => Ok(Some(self.login_url_response(&id))),
            // This request may have been abandoned, so only a further one starts a new login.
            LoginDecision::Rejected if superseded::contains(&view, &id) => Ok(Some(self.login_url_response(&id))),
            LoginDecision::Registered(node) => {
                let node = view.node(node).filter(|node| node.node_key == *node_key);
                node.map(|node| response_for_new_key(&view, node)).transpose()
            }
            LoginDecision::Rejected => {
                Err(RegisterError::Refused("this login was rejected by an administrator".into()))
            }
            LoginDecision::Approved => Ok(None),
        }
    }

    /// Registers a node with an auth key. Invalid keys count against the client's address, while valid keys are never
    /// counted or delayed. A machine that is already logged in does not need a valid key, since its key may have been
    /// deleted or may come from another server.
    async fn with_key(
        &self,
        peer: &ClientMachine,
        request: RegisterRequest,
        key: &AuthKeyText,
    ) -> Result<RegisterResponse, RegisterError> {
        let source = SourceNetwork::of(peer.ip);
        let (node_key, requested_expiry) = (request.node_key, request.expiry.map(Time::from_jiff));
        let registered = match AuthKey::parse(key) {
            Ok(key) => {
                let is_known = |key: &AuthKey| self.cluster.view().pre_auth_key_by_prefix(&key.prefix).is_some();
                let migrated = if is_known(&key) { None } else { key.as_migrated().filter(is_known) };
                self.try_key(peer, request, migrated.unwrap_or(key)).await
            }
            Err(error) => Err(RegisterError::BadKey(error.to_string())),
        };
        let Err(refused @ (RegisterError::BadKey(_) | RegisterError::Busy { .. })) = registered else {
            return registered;
        };
        if let Some(response) = self.without_key(peer, &node_key, requested_expiry).await? {
            return Ok(response);
        }
        if let RegisterError::BadKey(_) = refused {
            self.check_failure_limit(source)?;
            self.failed_keys.spend(source);
        }
        Err(refused)
    }

    /// Returns true if the node key belongs to this machine and the node is logged in.
    fn is_node_logged_in(&self, peer: &ClientMachine, node_key: &NodeKey) -> bool {
        let view = self.cluster.view();
        view.node_by_key(node_key).is_some_and(|node| is_logged_in(&view, node, &peer.machine_key))
    }

    /// Handles a logged-in machine whose auth key is malformed, or was rejected because a replica runs an older
    /// release. Leaves the node unchanged, except to shorten its expiry. Returns `None` if the machine is not logged
    /// in.
    async fn without_key(
        &self,
        peer: &ClientMachine,
        node_key: &NodeKey,
        requested_expiry: Option<Time>,
    ) -> Result<Option<RegisterResponse>, RegisterError> {
        let view = self.cluster.view();
        let Some(node) = view.node_by_key(node_key).filter(|node| is_logged_in(&view, node, &peer.machine_key)) else {
            return Ok(None);
        };
        let is_sooner = |time: &Time| node.expiry.is_none_or(|expiry| *time < expiry);
        let sooner = requested_expiry.filter(|time| matches!(node.owner, Owner::User(_)) && is_sooner(time));
        self.reconnect(peer, node_key, sooner).await
    }

    async fn try_key(
        &self,
        peer: &ClientMachine,
        request: RegisterRequest,
        key: AuthKey,
    ) -> Result<RegisterResponse, RegisterError> {
        if !self.looks_usable(peer, &key) {
            // Checking this key costs a leader lookup or a failed write, so apply the rate limit first.
            let checked = match self.check_failure_limit(SourceNetwork::of(peer.ip)) {
                Ok(()) => self.exists(peer, &key).await,
                Err(busy) => Err(busy),
            };
            if !self.is_node_logged_in(peer, &request.node_key) {
                checked?;
            }
        }
        if let Some(response) = self.tailnet_lock.request_rotation(peer, &request).await? {
            return Ok(response);
        }
        let lock = self.tailnet_lock.credentials(peer, &request).await?;
        let is_new_key = self.cluster.view().node_by_key(&request.node_key).is_none();
        let hostinfo = home_relay::complete(&self.cluster.view(), peer, &request.node_key, request.hostinfo);
        let registration = Registration {
            expiry: request.expiry.map(Time::from_jiff),
            seed: rand::random(),
            v4_pools: self.pools(&key, &hostinfo.request_tags),
            lock,
            ephemeral: request.ephemeral,
            ..Registration::new(peer.machine_key, request.node_key, hostinfo, request.version)
        };
        match self.write_registration(peer, &key, registration).await {
            Ok(done) => self.registered(done, is_new_key),
            // The node key belongs to another owner's node on this machine. Reporting it as expired makes the client
            // generate a new one and retry with the same auth key, which must therefore still be usable.
            Err(WriteError::Refused(refused @ Refused::NodeKeyOfOtherOwner)) => match self.accepts_new_machine(&key) {
                true => Ok(RegisterResponse { node_key_expired: true, ..RegisterResponse::default() }),
                false => Err(RegisterError::BadKey(refused.to_string())),
            },
            Err(error) => Err(error.into()),
        }
    }

    async fn write_registration(
        &self,
        peer: &ClientMachine,
        key: &AuthKey,
        registration: Registration,
    ) -> Result<Done, WriteError> {
        let owned_at = self.policy_granting_tags(key, &registration.hostinfo.request_tags);

        let actor = format!("pre-auth key {}", key.prefix);
        let command = Command::RegisterWithKey { prefix: key.prefix.clone(), hash: key.hash, registration };
        let Some(policy_version) = owned_at else {
            return self.write(peer, origin(peer, actor), command).await;
        };
        let caller = Caller { owns_tags_at: Some(policy_version), ..Caller::default() };
        let (cluster, context) = (self.cluster.acting_as(caller), origin(peer, actor));
        self.order.run(peer.machine_key, async move { cluster.submit(context, command).await }).await
    }

    /// Returns the policy's version if a node requests tags with a personal key, and the key's user owns all of them.
    fn policy_granting_tags(&self, key: &AuthKey, requested: &[String]) -> Option<u64> {
        let view = (!requested.is_empty()).then(|| self.cluster.view())?;
        let Owner::User(user) = view.pre_auth_key_by_prefix(&key.prefix)?.owner else { return None };
        let policy = self.policies.in_force(&view);
        let owns = |tag: &String| tag.parse().is_ok_and(|tag| policy.may_own(&view, user, &tag));
        requested.iter().all(owns).then(|| view.policy_version())
    }

    /// Returns true if the key looks usable in the local view. The write makes the final decision. A registered machine
    /// may reuse a key that it has already used up.
    fn looks_usable(&self, peer: &ClientMachine, key: &AuthKey) -> bool {
        let view = self.cluster.view();
        let is_known = view.pre_auth_key_by_prefix(&key.prefix).is_some_and(|stored| stored.hash.is(&key.hash));
        is_known && (self.accepts_new_machine(key) || view.nodes_of_machine(&peer.machine_key).next().is_some())
    }

    /// Returns true if a new machine could register with the key, according to the local view.
    fn accepts_new_machine(&self, key: &AuthKey) -> bool {
        let view = self.cluster.view();
        let stored = view.pre_auth_key_by_prefix(&key.prefix).filter(|stored| stored.hash.is(&key.hash));
        stored.is_some_and(|stored| !stored.used && stored.expiration.is_none_or(|end| now(&view) < end))
    }

    /// Returns an error if the address has sent too many invalid keys recently.
    fn check_failure_limit(&self, source: SourceNetwork) -> Result<(), RegisterError> {
        let Some(wait) = self.failed_keys.wait(source) else { return Ok(()) };
        quorumscale_util::work::count_refusal("auth keys");
        let seconds = wait.as_secs() + 1;
        let text = format!("too many invalid auth keys from this address: try again in {seconds} seconds");
        Err(RegisterError::Busy { text, seconds })
    }

    /// Returns the IP pools that the policy assigns to a new node's owner.
    fn pools(&self, key: &AuthKey, requested: &[String]) -> Vec<Ipv4Net> {
        let view = self.cluster.view();
        if self.policy_granting_tags(key, requested).is_some() {
            let tags = requested.iter().filter_map(|tag| tag.parse().ok()).collect();
            return self.policies.in_force(&view).ip_pools(&Owner::Tags(tags));
        }
        let stored = view.pre_auth_key_by_prefix(&key.prefix);
        stored.map(|stored| self.policies.in_force(&view).ip_pools(&stored.owner)).unwrap_or_default()
    }

    /// Checks that the key exists. Unknown keys are rejected without a write, so that unauthenticated clients cannot
    /// fill the Raft log.
    async fn exists(&self, peer: &ClientMachine, key: &AuthKey) -> Result<(), RegisterError> {
        let is_known =
            |view: &State| view.pre_auth_key_by_prefix(&key.prefix).is_some_and(|stored| stored.hash.is(&key.hash));
        if is_known(&self.cluster.view()) {
            return Ok(());
        }
        let view = self.cluster.linearizable().await?;
        if is_known(&view) || self.is_first_use(peer, &view, key).await? {
            return Ok(());
        }
        Err(RegisterError::BadKey(Refused::AuthKeyInvalid.to_string()))
    }

    /// Verifies and adopts an imported key on its first use. Returns true if the secret matches.
    async fn is_first_use(&self, peer: &ClientMachine, view: &State, key: &AuthKey) -> Result<bool, RegisterError> {
        let Some(stored) = view.pre_auth_key_by_prefix(&key.prefix) else { return Ok(false) };
        let Some(slow) = stored.hash.slow() else { return Ok(false) };
        // Check the limit again: the hash is expensive, and other requests from this address may have started since.
        let source = SourceNetwork::of(peer.ip);
        self.check_failure_limit(source)?;
        let adopted = first_use::adopt(&self.cluster, AdoptedKey::PreAuth(stored.id), slow, &key.secret);
        self.failed_keys.attempt(source, adopted).await.map_err(|error| RegisterError::Unavailable(error.to_string()))
    }

    /// Builds the response to a successful registration write.
    fn registered(&self, done: Done, is_new_key: bool) -> Result<RegisterResponse, RegisterError> {
        let view = self.cluster.view();
        match done {
            Done::Node(id) => match view.node(id) {
                Some(node) if is_new_key => response_for_new_key(&view, node),
                Some(node) => Ok(response_for(&view, node)),
                // The node was deleted in the meantime. The client finds out on its next request.
                None => Ok(RegisterResponse { machine_authorized: true, ..RegisterResponse::default() }),
            },
            other => Err(RegisterError::Unavailable(format!("unexpected registration result: {other:?}"))),
        }
    }

    /// Starts a login for a node key that is unknown here. The key may have just been registered on another replica.
    /// The write brings this replica up to date, so checking afterwards saves a round trip to the leader.
    async fn start_first_login(
        &self,
        peer: &ClientMachine,
        request: RegisterRequest,
        requested_expiry: Option<Time>,
    ) -> Result<RegisterResponse, RegisterError> {
        let node_key = request.node_key;
        match self.start_login(peer, request).await {
            Ok(response) if self.cluster.view().node_by_key(&node_key).is_none() => Ok(response),
            Err(error @ RegisterError::Unavailable(_)) => Err(error),
            started => self.reconnect(peer, &node_key, requested_expiry).await?.map_or(started, Ok),
        }
    }

    /// Creates a pending login and returns its URL.
    async fn start_login(
        &self,
        peer: &ClientMachine,
        request: RegisterRequest,
    ) -> Result<RegisterResponse, RegisterError> {
        // Validate only the syntax here. Whether the tags are permitted depends on who approves the login.
        for tag in &request.hostinfo.request_tags {
            tag.parse::<Tag>().map_err(|error| {
                RegisterError::Refused(format!("requested tags [{tag}] are invalid or not permitted: {error}"))
            })?;
        }
        let size = request.hostinfo.json.len();
        if size > MAX_WAITING_HOSTINFO {
            return Err(RegisterError::Refused(format!(
                "host information is too large for an interactive login ({size} bytes, limit {MAX_WAITING_HOSTINFO}): \
                 advertise fewer routes until you have logged in, or use an auth key"
            )));
        }
        let now = Time::cluster_now();
        self.check_login_limits(login_source(peer.ip), now)?;
        if let Some(response) = self.tailnet_lock.request_rotation(peer, &request).await? {
            return Ok(response);
        }
        let lock = self.tailnet_lock.credentials(peer, &request).await?;
        let login = PendingLogin {
            id: AuthId::generate(),
            machine_key: peer.machine_key,
            node_key: request.node_key,
            hostinfo: home_relay::complete(&self.cluster.view(), peer, &request.node_key, request.hostinfo),
            cap_ver: request.version,
            expiry: request.expiry.map(Time::from_jiff),
            source: login_source(peer.ip),
            created: now,
            deadline: now + self.limits.login_lifetime,
            verdict: LoginDecision::Waiting,
            lock,
            ephemeral: request.ephemeral,
        };
        let response = self.login_url_response(&login.id);
        self.write(peer, WriteContext::default(), self.start_login_command(login)).await?;
        Ok(response)
    }

    /// Returns the command that starts a login. Limits above the defaults are included in the command, so that all
    /// replicas apply it identically.
    fn start_login_command(&self, login: PendingLogin) -> Command {
        let Limits { pending_logins_per_address: per_source, pending_logins: in_all, .. } = self.limits;
        match per_source <= MAX_LOGINS_PER_SOURCE && in_all <= MAX_LOGINS {
            true => Command::StartLogin(login),
            false => Command::StartBoundedLogin { login, per_source: per_source as u64, in_all: in_all as u64 },
        }
    }

    /// Checks the pending login limits locally, so that a flood of unauthenticated requests causes no writes.
    fn check_login_limits(&self, source: IpAddr, now: Time) -> Result<(), RegisterError> {
        let Limits { pending_logins_per_address, pending_logins, .. } = self.limits;
        let view = self.cluster.view();
        match view.wait_for_login(now.max(view.clock()), source, pending_logins_per_address, pending_logins) {
            None => Ok(()),
            Some(seconds) => {
                quorumscale_util::work::count_refusal("logins");
                Err(RegisterError::Busy { text: Refused::TooManyLogins(seconds).to_string(), seconds })
            }
        }
    }

    /// Returns a response with the login URL. The URL points to this replica, because the one that issued the previous
    /// URL may be down.
    fn login_url_response(&self, id: &AuthId) -> RegisterResponse {
        RegisterResponse { auth_url: format!("{}/register/{id}", self.server_url), ..RegisterResponse::default() }
    }
}

/// Returns the response to a login that has just completed. If a disabled user's new key were reported as expired, the
/// client would keep generating keys without showing a reason.
fn response_for_new_key(view: &State, node: &Arc<Node>) -> Result<RegisterResponse, RegisterError> {
    match view.node_access(node, now(view)) {
        NodeAccess::UserDisabled => {
            Err(RegisterError::Refused("this node's user is disabled: ask an admin to enable the user".into()))
        }
        _ => Ok(response_for(view, node)),
    }
}

/// Returns the request context for the audit log.
fn origin(peer: &ClientMachine, actor: String) -> WriteContext {
    Origin::new(actor, peer.ip.to_string()).into()
}
