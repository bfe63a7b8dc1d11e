//! `POST /machine/register`: a node joins, comes back, logs in anew or logs out
//! (docs/contributing/protocol.md, "Registration" and "Order of decisions").

use super::ClientMachine;
use super::auth_key::AuthKey;
use super::home_relay;
use super::identity::answer_for;
use super::login_waiters::LoginWaiters;
use super::lookup_limiter::LookupLimiter;
use super::node_lookup::{find, is_logged_in, now};
use super::register_error::{RegisterError, refusal};
use axum::extract;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use bytes::Bytes;
use http::StatusCode;
use ipnet::Ipv4Net;
use quorumscale_cluster::first_use;
use quorumscale_cluster::{Cluster, RequestContext, Unavailable, WriteError};
use quorumscale_limits::{FailureLimiter, Limits, SourceNetwork};
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::{
    AdoptedKey, AuthId, Command, Done, LoginDecision, MAX_LOGINS, MAX_LOGINS_PER_SOURCE, Node, NodeAccess, Origin,
    Owner, PendingLogin, Refused, Registration, State, Tag, Time, login_source,
};
use quorumscale_tailcfg::{AuthKeyText, NodeKey, RegisterRequest, RegisterResponse, RequestError};
use quorumscale_util::live::Live;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// The largest `Hostinfo` of a login that waits: anybody can have some of those.
const MAX_WAITING_HOSTINFO: usize = 64 * 1024;
/// How long a followup is held before it is answered with the same URL: shorter
/// than proxies give up, and long, since Tailscale's Rust client asks again at once.
pub(super) const FOLLOWUP_TIMEOUT: Duration = Duration::from_secs(75);
/// What a registration needs.
pub(super) struct Registrar {
    pub cluster: Cluster,
    pub policies: Arc<CompiledPolicies>,
    /// This replica's own, without a slash at its end.
    pub server_url: Live<String>,
    pub logins: Arc<LoginWaiters>,
    pub limits: Limits,
    /// Keys that opened nothing, by the address that they came from.
    pub failed_keys: FailureLimiter,
    pub lookups: LookupLimiter,
    /// [`FOLLOWUP_TIMEOUT`], but for tests.
    pub time_limit: Duration,
}

/// Reads a registration, and answers it.
pub(super) async fn endpoint(
    extract::State(registrar): extract::State<Arc<Registrar>>,
    Extension(peer): Extension<ClientMachine>,
    body: Bytes,
) -> Response {
    let request = match RegisterRequest::parse(&body) {
        Ok(request) => request,
        Err(error) => {
            tracing::info!(machine = ?peer.machine_key, ip = %peer.ip, %error, "refused a registration");
            // The client shows only the error of a successful response, and its user can fix this one.
            return match error {
                RequestError::Limit { .. } => refusal(&error.to_string()),
                _ => bad_request(&error),
            };
        }
    };
    let version = request.version;
    match registrar.register(&peer, request).await {
        Ok(answer) => Json(answer).into_response(),
        Err(error) => {
            tracing::info!(machine = ?peer.machine_key, ip = %peer.ip, error = %error, "refused a registration");
            error.answer(version)
        }
    }
}

/// For map requests too: an error that is the client's, as text.
pub(super) fn bad_request(error: &RequestError) -> Response {
    (StatusCode::BAD_REQUEST, error.to_string()).into_response()
}

impl Registrar {
    /// Decides about one request.
    pub async fn register(
        &self,
        peer: &ClientMachine,
        request: RegisterRequest,
    ) -> Result<RegisterResponse, RegisterError> {
        let asked = request.expiry.map(Time::from_jiff);
        let logs_out = asked.is_some_and(|expiry| expiry <= Time::now());
        if self.asks_the_leader(&request, logs_out) {
            self.lookups.ask(peer)?;
        }
        if logs_out {
            return self.log_out(peer, &request.node_key).await;
        }
        let is_new = self.cluster.view().node_by_key(&request.node_key).is_none();
        if is_new && request.auth_key.is_none() && request.followup.is_none() {
            return self.start_first_login(peer, request, asked).await;
        }
        if request.auth_key.is_none()
            && let Some(answer) = self.known(peer, &request.node_key, asked).await?
        {
            return Ok(answer);
        }
        if let Some(url) = &request.followup
            && let Some(answer) = self.follow_up(peer, &request.node_key, url).await?
        {
            return Ok(answer);
        }
        match request.auth_key.clone() {
            Some(key) => self.with_key(peer, request, &key).await,
            None => self.start_login(peer, request).await,
        }
    }

    /// Whether this replica has never heard of what the request is about. Keys that open
    /// nothing are counted by themselves.
    fn asks_the_leader(&self, request: &RegisterRequest, logs_out: bool) -> bool {
        let view = self.cluster.view();
        if view.node_by_key(&request.node_key).is_some() {
            return false;
        }
        let followup = request.followup.as_deref().and_then(auth_id);
        match followup {
            Some(id) => view.login(&id).is_none(),
            None => logs_out || request.auth_key.is_none(),
        }
    }

    /// A time in the past: the client logs out. Who is not known is out already, so
    /// that a repetition after a lost answer is answered in the same way, and does
    /// not bring back the node with the auth key that clients send along.
    async fn log_out(&self, peer: &ClientMachine, node_key: &NodeKey) -> Result<RegisterResponse, RegisterError> {
        let logged_out = || RegisterResponse { node_key_expired: true, ..RegisterResponse::default() };
        let (_, node) = find(&self.cluster, node_key, |_, _| true).await?;
        if node.is_none() {
            return Ok(logged_out());
        }
        let command = Command::Logout { node_key: *node_key, machine_key: peer.machine_key };
        let by = format!("machine {}", peer.machine_key);
        match self.cluster.write_once(origin(peer, by), command).await {
            Ok(Done::Node(id)) => {
                let view = self.cluster.view();
                Ok(view.node(id).map_or_else(logged_out, |node| answer_for(&view, node)))
            }
            Ok(_) | Err(WriteError::Refused(Refused::NodeNotFound | Refused::NodeKeyUnknown)) => Ok(logged_out()),
            Err(error) => Err(error.into()),
        }
    }

    /// A client that comes back with a key that it had, and nothing else to say.
    /// `None`: nobody knows the key.
    async fn known(
        &self,
        peer: &ClientMachine,
        node_key: &NodeKey,
        asked: Option<Time>,
    ) -> Result<Option<RegisterResponse>, RegisterError> {
        let (view, node) =
            find(&self.cluster, node_key, |view, node| is_logged_in(view, node, &peer.machine_key)).await?;
        let Some(node) = node else { return Ok(None) };
        if node.machine_key != peer.machine_key {
            return Err(RegisterError::Refused(Refused::MachineMismatch.to_string()));
        }
        let (Some(expiry), false) = (asked, view.needs_login(&node, now(&view))) else {
            return Ok(Some(answer_for(&view, &node)));
        };
        let command = Command::ShortenExpiry { node_key: *node_key, machine_key: peer.machine_key, expiry };
        self.cluster.write(command).await?;
        let view = self.cluster.view();
        Ok(view.node_by_key(node_key).map(|node| answer_for(&view, node)))
    }

    /// A client that was sent to somebody for a decision asks what became of it,
    /// maybe on another replica than the one that sent it, or that decided.
    /// `None`: that login is gone, or not this client's.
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
        let view = self.logins.decided(&self.cluster, &id, self.time_limit).await;
        let Some(login) = view.login(&id) else { return Ok(None) };
        match login.verdict {
            LoginDecision::Waiting => Ok(Some(self.ask(&id))),
            LoginDecision::Registered(node) => {
                let node = view.node(node).filter(|node| node.node_key == *node_key);
                node.map(|node| answer_for_new_key(&view, node)).transpose()
            }
            LoginDecision::Rejected => {
                Err(RegisterError::Refused("this login was rejected by an administrator".into()))
            }
            LoginDecision::Approved => Ok(None),
        }
    }

    /// A key that opens nothing is counted for the address that it came from; a good one
    /// never is, and is never made to wait for those. A machine that is in needs none: its
    /// key may have been deleted, or never have been this cluster's.
    async fn with_key(
        &self,
        peer: &ClientMachine,
        request: RegisterRequest,
        key: &AuthKeyText,
    ) -> Result<RegisterResponse, RegisterError> {
        let source = SourceNetwork::of(peer.ip);
        let (node_key, asked) = (request.node_key, request.expiry.map(Time::from_jiff));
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
        if let Some(answer) = self.without_key(peer, &node_key, asked).await? {
            return Ok(answer);
        }
        if let RegisterError::BadKey(_) = refused {
            self.may_fail(source)?;
            self.failed_keys.spend(source);
        }
        Err(refused)
    }

    /// Whether the machine proves by its machine key and node key that a node is its own.
    fn is_in(&self, peer: &ClientMachine, node_key: &NodeKey) -> bool {
        let view = self.cluster.view();
        view.node_by_key(node_key).is_some_and(|node| is_logged_in(&view, node, &peer.machine_key))
    }

    /// A machine that is in, with a text that is no key, or while a replica runs an older release, which would want a
    /// good one. Its node stays as it is, but for an expiry that comes sooner. `None`: it is not in.
    async fn without_key(
        &self,
        peer: &ClientMachine,
        node_key: &NodeKey,
        asked: Option<Time>,
    ) -> Result<Option<RegisterResponse>, RegisterError> {
        let view = self.cluster.view();
        let Some(node) = view.node_by_key(node_key).filter(|node| is_logged_in(&view, node, &peer.machine_key)) else {
            return Ok(None);
        };
        let is_sooner = |time: &Time| node.expiry.is_none_or(|expiry| *time < expiry);
        let sooner = asked.filter(|time| matches!(node.owner, Owner::User(_)) && is_sooner(time));
        self.known(peer, node_key, sooner).await
    }

    async fn try_key(
        &self,
        peer: &ClientMachine,
        request: RegisterRequest,
        key: AuthKey,
    ) -> Result<RegisterResponse, RegisterError> {
        if !self.is_good(peer, &key) {
            // A look at the leader, or a write that comes to nothing.
            let known = match self.may_fail(SourceNetwork::of(peer.ip)) {
                Ok(()) => self.exists(peer, &key).await,
                Err(busy) => Err(busy),
            };
            if !self.is_in(peer, &request.node_key) {
                known?;
            }
        }
        let is_new_key = self.cluster.view().node_by_key(&request.node_key).is_none();
        let hostinfo = home_relay::complete(&self.cluster.view(), peer, &request.node_key, request.hostinfo);
        let registration = Registration {
            expiry: request.expiry.map(Time::from_jiff),
            seed: rand::random(),
            v4_pools: self.pools(&key),
            ephemeral: request.ephemeral,
            ..Registration::new(peer.machine_key, request.node_key, hostinfo, request.version)
        };
        match self.write_registration(peer, &key, registration).await {
            Ok(done) => self.registered(done, is_new_key),
            // Another owner's node on this machine has this node key. The client makes a new one when it hears
            // that this one has expired, and asks again with the same auth key, which has to be good for that.
            Err(WriteError::Refused(refused @ Refused::NodeKeyOfOtherOwner)) => match self.opens(&key) {
                true => Ok(RegisterResponse { node_key_expired: true, ..RegisterResponse::default() }),
                false => Err(RegisterError::BadKey(refused.to_string())),
            },
            Err(error) => Err(error.into()),
        }
    }

    /// Where a replica runs an older release, machines join by that one's rules.
    async fn write_registration(
        &self,
        peer: &ClientMachine,
        key: &AuthKey,
        registration: Registration,
    ) -> Result<Done, WriteError> {
        let write = async |registration: Registration| {
            let by = format!("pre-auth key {}", key.prefix);
            let command = Command::RegisterWithKey { prefix: key.prefix.clone(), hash: key.hash, registration };
            self.cluster.write_once(origin(peer, by), command).await
        };
        match write(registration.clone()).await {
            Err(WriteError::Unavailable(Unavailable::Mixed { .. })) => {
                write(Registration { applies_key: false, ..registration }).await
            }
            written => written,
        }
    }

    /// Whether this replica sees nothing against the key: what decides is the write. A
    /// machine that has a node may come back with the key that it used up.
    fn is_good(&self, peer: &ClientMachine, key: &AuthKey) -> bool {
        let view = self.cluster.view();
        let is_known = view.pre_auth_key_by_prefix(&key.prefix).is_some_and(|known| known.hash.is(&key.hash));
        is_known && (self.opens(key) || view.nodes_of_machine(&peer.machine_key).next().is_some())
    }

    /// Whether a new machine could join with the key, as far as this replica knows.
    fn opens(&self, key: &AuthKey) -> bool {
        let view = self.cluster.view();
        let known = view.pre_auth_key_by_prefix(&key.prefix).filter(|known| known.hash.is(&key.hash));
        known.is_some_and(|known| !known.used && known.expiration.is_none_or(|end| now(&view) < end))
    }

    /// Refuses who has failed too often just now.
    fn may_fail(&self, source: SourceNetwork) -> Result<(), RegisterError> {
        let Some(wait) = self.failed_keys.wait(source) else { return Ok(()) };
        metrics::counter!("quorumscale_limited_total", "what" => "auth keys").increment(1);
        let seconds = wait.as_secs() + 1;
        let text = format!("too many keys from this address opened nothing: try again in {seconds} seconds");
        Err(RegisterError::Busy { text, seconds })
    }

    /// Where the policy wants a new node's address to come from.
    fn pools(&self, key: &AuthKey) -> Vec<Ipv4Net> {
        let view = self.cluster.view();
        let known = view.pre_auth_key_by_prefix(&key.prefix);
        known.map(|known| self.policies.in_force(&view).ip_pools(&known.owner)).unwrap_or_default()
    }

    /// A key that was never made is refused without a write: anybody can send
    /// those, and the log is for what may change something.
    async fn exists(&self, peer: &ClientMachine, key: &AuthKey) -> Result<(), RegisterError> {
        let is_known =
            |view: &State| view.pre_auth_key_by_prefix(&key.prefix).is_some_and(|known| known.hash.is(&key.hash));
        if is_known(&self.cluster.view()) {
            return Ok(());
        }
        let view = self.cluster.linearizable().await?;
        if is_known(&view) || self.is_first_use(peer, &view, key).await? {
            return Ok(());
        }
        Err(RegisterError::BadKey(Refused::AuthKeyInvalid.to_string()))
    }

    /// Whether it is a key that was imported, and is used here for the first time.
    async fn is_first_use(&self, peer: &ClientMachine, view: &State, key: &AuthKey) -> Result<bool, RegisterError> {
        let Some(known) = view.pre_auth_key_by_prefix(&key.prefix) else { return Ok(false) };
        let Some(slow) = known.hash.slow() else { return Ok(false) };
        // Others of this address may have begun since it was looked at, and each check is much work.
        let source = SourceNetwork::of(peer.ip);
        self.may_fail(source)?;
        let adopted = first_use::adopt(&self.cluster, AdoptedKey::PreAuth(known.id), slow, &key.secret);
        self.failed_keys.attempt(source, adopted).await.map_err(|error| RegisterError::Unavailable(error.to_string()))
    }

    /// What to say about a node that a write gave.
    fn registered(&self, done: Done, is_new_key: bool) -> Result<RegisterResponse, RegisterError> {
        let view = self.cluster.view();
        match done {
            Done::Node(id) => match view.node(id) {
                Some(node) if is_new_key => answer_for_new_key(&view, node),
                Some(node) => Ok(answer_for(&view, node)),
                // It may be gone again by now, which the client will find out.
                None => Ok(RegisterResponse { machine_authorized: true, ..RegisterResponse::default() }),
            },
            other => Err(RegisterError::Unavailable(format!("unexpected outcome of a registration: {other:?}"))),
        }
    }

    /// Starts a login for a node key that is unknown here. The key may have just been registered on another replica.
    /// The write brings this replica up to date, so checking afterwards saves a round trip to the leader.
    async fn start_first_login(
        &self,
        peer: &ClientMachine,
        request: RegisterRequest,
        asked: Option<Time>,
    ) -> Result<RegisterResponse, RegisterError> {
        let node_key = request.node_key;
        match self.start_login(peer, request).await {
            Ok(response) if self.cluster.view().node_by_key(&node_key).is_none() => Ok(response),
            Err(error @ RegisterError::Unavailable(_)) => Err(error),
            started => self.known(peer, &node_key, asked).await?.map_or(started, Ok),
        }
    }

    /// Nobody has decided about this client yet: somebody has to.
    async fn start_login(
        &self,
        peer: &ClientMachine,
        request: RegisterRequest,
    ) -> Result<RegisterResponse, RegisterError> {
        // Whether its tags are allowed depends on who approves; whether they can be tags does not.
        for tag in &request.hostinfo.request_tags {
            tag.parse::<Tag>().map_err(|error| {
                RegisterError::Refused(format!("requested tags [{tag}] are invalid or not permitted: {error}"))
            })?;
        }
        let size = request.hostinfo.json.len();
        if size > MAX_WAITING_HOSTINFO {
            return Err(RegisterError::Refused(format!(
                "this machine says {size} bytes of itself, more than is kept for a login that waits: join without its \
                 routes, or with an auth key"
            )));
        }
        let now = Time::now();
        self.has_room(login_source(peer.ip), now)?;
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
            ephemeral: request.ephemeral,
        };
        let answer = self.ask(&login.id);
        self.cluster.write(self.bounded(login)).await?;
        Ok(answer)
    }

    /// All replicas have to decide alike about a login, so bounds above the usual ones are
    /// in the command.
    fn bounded(&self, login: PendingLogin) -> Command {
        let Limits { pending_logins_per_address: per_source, pending_logins: in_all, .. } = self.limits;
        match per_source <= MAX_LOGINS_PER_SOURCE && in_all <= MAX_LOGINS {
            true => Command::StartLogin(login),
            false => Command::StartBoundedLogin { login, per_source: per_source as u64, in_all: in_all as u64 },
        }
    }

    /// Refuses what would be refused, without a write: anybody can ask for logins.
    fn has_room(&self, source: IpAddr, now: Time) -> Result<(), RegisterError> {
        let Limits { pending_logins_per_address, pending_logins, .. } = self.limits;
        let view = self.cluster.view();
        match view.wait_for_login(now.max(view.clock()), source, pending_logins_per_address, pending_logins) {
            None => Ok(()),
            Some(seconds) => {
                metrics::counter!("quorumscale_limited_total", "what" => "logins").increment(1);
                Err(RegisterError::Busy { text: Refused::TooManyLogins(seconds).to_string(), seconds })
            }
        }
    }

    /// Sends the client's user to the page for this login, on this replica: the one
    /// that the client named before may be dead.
    fn ask(&self, id: &AuthId) -> RegisterResponse {
        RegisterResponse { auth_url: format!("{}/register/{id}", self.server_url), ..RegisterResponse::default() }
    }
}

/// Returns the response to a login that has just completed. If a disabled user's new key were reported as expired, the
/// client would keep generating keys without showing a reason.
fn answer_for_new_key(view: &State, node: &Node) -> Result<RegisterResponse, RegisterError> {
    match view.node_access(node, now(view)) {
        NodeAccess::UserDisabled => {
            Err(RegisterError::Refused("this node's user is disabled: ask an admin to enable the user".into()))
        }
        _ => Ok(answer_for(view, node)),
    }
}

/// For the record of registrations.
fn origin(peer: &ClientMachine, by: String) -> RequestContext {
    Origin::new(by, peer.ip.to_string()).into()
}

/// The id in a URL that some replica made.
fn auth_id(url: &str) -> Option<AuthId> {
    let path = url.split(['?', '#']).next()?;
    path.trim_end_matches('/').rsplit('/').next()?.parse().ok()
}
