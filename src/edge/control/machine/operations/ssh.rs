//! Decides whether an SSH session may start, and starts the checks that need approval.

use crate::machine::ClientMachine;
use crate::machine::login_waiters::LoginWaiters;
use crate::machine::lookup_limiter::{LookupLimiter, RetryLater};
use crate::machine::node_lookup::now;
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_policy::{
    CompiledPolicies, Forwarding, NO_RECORDER_MESSAGE, NO_RECORDER_URL, RecorderAction, SessionRecording, SshAnswer,
};
use quorumscale_state::people::accounts;
use quorumscale_state::{AuthId, Authorized, Command, NodeId, Owner, Refused, SshCheck, SshVerdict, State, Time};
use quorumscale_util::live::Live;
use serde::{Deserialize, Serialize};
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

/// How long a check remains pending. Matches the default lifetime of a login.
const LIFETIME: Duration = Duration::from_secs(15 * 60);
/// How long a request is held before the client is asked to repeat it, which it does immediately. This is below typical
/// proxy timeouts.
pub const TIMEOUT: Duration = Duration::from_secs(75);

/// Handles SSH action requests.
pub struct SshSessions {
    pub cluster: Cluster,
    pub policies: Arc<CompiledPolicies>,
    /// This replica's URL, without a trailing slash.
    pub server_url: Live<String>,
    pub logins: Arc<LoginWaiters>,
    /// Whether users log in through an identity provider.
    pub by_provider: Live<bool>,
    pub lookups: LookupLimiter,
    /// [`TIMEOUT`], except in tests.
    pub time_limit: Duration,
}

#[derive(Deserialize)]
pub struct SshActionQuery {
    #[serde(default)]
    pub local_user: String,
    #[serde(default)]
    auth_id: String,
}

/// The fields of `tailcfg.SSHAction` that this server uses.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SshAction {
    #[serde(skip_serializing_if = "String::is_empty")]
    message: String,
    #[serde(skip_serializing_if = "is_false")]
    reject: bool,
    #[serde(skip_serializing_if = "is_false")]
    accept: bool,
    #[serde(skip_serializing_if = "is_false")]
    allow_agent_forwarding: bool,
    #[serde(skip_serializing_if = "is_false")]
    allow_local_port_forwarding: bool,
    #[serde(skip_serializing_if = "is_false")]
    allow_remote_port_forwarding: bool,
    #[serde(skip_serializing_if = "String::is_empty")]
    hold_and_delegate: String,
    #[serde(flatten)]
    recording: Option<RecorderAction>,
}

fn is_false(flag: &bool) -> bool {
    !flag
}

/// An error from handling an action request.
pub enum SshActionError {
    /// The destination node does not exist.
    NoSuchNode,
    /// The destination node belongs to another machine.
    MachineMismatch,
    /// The machine is not registered, and its address is rate-limited.
    RateLimited(RetryLater),
    Unavailable(String),
}

/// Why a session may not start. The user's terminal shows the message.
#[derive(Debug, thiserror::Error)]
enum Denied {
    #[error("The policy does not allow this session.")]
    NotAllowed,
    #[error("The {0} node has no access to the tailnet.")]
    NoAccess(&'static str),
    #[error("This session was rejected by an administrator.")]
    Rejected,
}

impl SshSessions {
    pub async fn action(
        &self,
        peer: &ClientMachine,
        source: NodeId,
        destination: NodeId,
        query: &SshActionQuery,
    ) -> Result<SshAction, SshActionError> {
        self.lookups.record(peer).map_err(SshActionError::RateLimited)?;
        let view = self.cluster.linearizable().await.map_err(|error| SshActionError::Unavailable(error.to_string()))?;
        let node = view.node(destination).ok_or(SshActionError::NoSuchNode)?;
        if node.machine_key != peer.machine_key {
            return Err(SshActionError::MachineMismatch);
        }
        let session = SshSession { source, destination, local_user: &query.local_user };
        let ends = match session.authorize(&view) {
            Ok(ends) => ends,
            Err(reason) => return Ok(refuse(reason)),
        };
        if let Some(id) = self.matching_check(&view, &session, &query.auth_id) {
            session.log(&id, "SSH action follow-up");
            let view = self.logins.ssh_decided(&self.cluster, &id, self.time_limit).await;
            let ends = match session.authorize(&view) {
                Ok(ends) => ends,
                Err(reason) => return Ok(refuse(reason)),
            };
            return match view.ssh_check(&id).map(|check| check.verdict) {
                Some(SshVerdict::Waiting) => {
                    Ok(SshAction { hold_and_delegate: session.url(&id), ..SshAction::default() })
                }
                Some(SshVerdict::Rejected) => Ok(refuse(Denied::Rejected)),
                // The policy may have changed while the request waited.
                Some(SshVerdict::Approved) => self.decide(&view, &session, ends, true).await,
                None => self.decide(&view, &session, ends, false).await,
            };
        }
        self.decide(&view, &session, ends, false).await
    }

    /// Returns the ID of the check named in the request, if the check belongs to this session.
    fn matching_check(&self, view: &State, session: &SshSession, auth_id: &str) -> Option<AuthId> {
        let id: AuthId = auth_id.parse().ok()?;
        let check = view.ssh_check(&id)?;
        let is_same_session = check.source == session.source
            && check.destination == session.destination
            && check.local_user == session.local_user;
        is_same_session.then_some(id)
    }

    /// Evaluates the session against the current policy and its approvals.
    async fn decide(
        &self,
        view: &State,
        session: &SshSession<'_>,
        [source, destination]: [Authorized<'_>; 2],
        approved: bool,
    ) -> Result<SshAction, SshActionError> {
        let policy = self.policies.in_force(view);
        let recording = match policy.ssh_recording(source.id, destination.id, session.local_user) {
            SessionRecording::Off => None,
            SessionRecording::To(recording) => Some(recording),
            SessionRecording::Impossible => {
                let (message, hold_and_delegate) = (NO_RECORDER_MESSAGE.into(), NO_RECORDER_URL.into());
                return Ok(SshAction { message, hold_and_delegate, ..SshAction::default() });
            }
        };
        let forwarding = policy.ssh_forwarding(view, source.id, &destination, session.local_user, now(view));
        match policy.ssh_answer(source.id, destination.id, session.local_user) {
            SshAnswer::Denied => Ok(refuse(Denied::NotAllowed)),
            SshAnswer::Accepted => Ok(accept(forwarding, recording)),
            SshAnswer::Checked(_) if approved => Ok(accept(forwarding, recording)),
            SshAnswer::Checked(period) if session.is_approved(view, period) => Ok(accept(forwarding, recording)),
            SshAnswer::Checked(period) => self.start_check(view, session, period).await,
        }
    }

    /// Starts a check, and returns an action that holds the session until the check is decided.
    async fn start_check(
        &self,
        view: &State,
        session: &SshSession<'_>,
        period: Duration,
    ) -> Result<SshAction, SshActionError> {
        let now = Time::cluster_now();
        let check = SshCheck {
            id: AuthId::generate(),
            source: session.source,
            destination: session.destination,
            local_user: session.local_user.into(),
            period,
            policy_version: view.policy_version(),
            created: now,
            deadline: now + LIFETIME,
            verdict: SshVerdict::Waiting,
        };
        let id = check.id.clone();
        let written = self.cluster.write(Command::StartSshCheck(check)).await;
        if written.is_ok() {
            session.log(&id, "SSH check pending, waiting for auth");
        }
        match written {
            Ok(_) => Ok(SshAction {
                message: format!(
                    "# {}\r\n#\r\n#    {}/auth/{id}\r\n#\r\n",
                    match self.by_provider.get() || has_account(view, session.source) {
                        true => "To continue this SSH session, log in at:",
                        false => "This SSH session requires approval. Send this link to an administrator:",
                    },
                    self.server_url
                ),
                hold_and_delegate: session.url(&id),
                ..SshAction::default()
            }),
            // Reject the session, because the client would retry an error indefinitely.
            Err(WriteError::Refused(
                refused @ (Refused::TooManySshChecks(_) | Refused::NodeNotFound | Refused::Conflict(_)),
            )) => Ok(refuse(refused)),
            Err(error) => Err(SshActionError::Unavailable(error.to_string())),
        }
    }
}

/// The session that a request refers to.
struct SshSession<'a> {
    source: NodeId,
    destination: NodeId,
    local_user: &'a str,
}

impl SshSession<'_> {
    /// Logs a check in Headscale's format. Scripts read `auth_id` from these lines and pass it to `auth approve`.
    fn log(&self, auth_id: &AuthId, message: &str) {
        let Self { source, destination, local_user } = self;
        tracing::info!(%auth_id, src_node_id = %source, dst_node_id = %destination, ?local_user, "{message}");
    }

    /// Returns the URL that the client polls for this check. Clients ignore its host.
    fn url(&self, id: &AuthId) -> String {
        let Self { source, destination, local_user } = self;
        let local_user: String = local_user.bytes().map(escape).collect();
        format!("https://unused/machine/ssh/action/{source}/to/{destination}?local_user={local_user}&auth_id={id}")
    }

    /// Returns the source and the destination, or the reason for a rejection that no rule or approval overrides.
    fn authorize<'v>(&self, view: &'v State) -> Result<[Authorized<'v>; 2], Denied> {
        let end = |name, id| {
            let node = view.node(id).ok_or(Denied::NotAllowed)?;
            view.authorize(node, now(view)).map_err(|_| Denied::NoAccess(name))
        };
        Ok([end("source", self.source)?, end("destination", self.destination)?])
    }

    /// Returns true if an earlier approval is still valid under the rule's current check period.
    fn is_approved(&self, view: &State, period: Duration) -> bool {
        let now = now(view);
        let approval = view.ssh_approval(self.source, self.destination);
        approval.is_some_and(|approval| now < approval.until && now < approval.approved + period)
    }
}

/// Percent-encodes a byte (RFC 3986). This also escapes `$`, which clients would expand as a variable.
fn escape(byte: u8) -> String {
    match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => char::from(byte).to_string(),
        other => format!("%{other:02X}"),
    }
}

fn accept(forwarding: Forwarding, recording: Option<RecorderAction>) -> SshAction {
    SshAction {
        recording,
        accept: true,
        allow_agent_forwarding: forwarding.agent,
        allow_local_port_forwarding: forwarding.ports,
        allow_remote_port_forwarding: forwarding.ports,
        ..SshAction::default()
    }
}

/// Returns true if the node's user can approve a check with their built-in account.
fn has_account(view: &State, node: NodeId) -> bool {
    view.node(node).is_some_and(|node| matches!(node.owner, Owner::User(user) if accounts::get(view, user).is_some()))
}

fn refuse(reason: impl Display) -> SshAction {
    SshAction { reject: true, message: format!("# {reason}\r\n"), ..SshAction::default() }
}

#[cfg(test)]
#[path = "../ssh_tests.rs"]
mod tests;
