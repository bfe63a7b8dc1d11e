//! The error of an operation, and the kind of each refusal.

use crate::error_text::{scrub, scrub_value};
use quorumscale_cluster::{MembershipError, Unavailable, WriteError};
use quorumscale_limits::workers::WorkError;
use quorumscale_policy::Diagnostic;
use quorumscale_state::lookup::UserLookupError;
use quorumscale_state::{NodeId, Refused, ServiceConflict, tagged_devices};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt::Display;

/// How long a client should wait while the cluster is unavailable, which is roughly the duration of an election.
const RETRY_AFTER_SECONDS: u64 = 2;

/// The maximum number of causes in one error. The rest are counted.
const MAX_CAUSES: usize = 25;
/// The maximum size of a rejected value that an error returns, in bytes of JSON.
const MAX_VALUE: usize = 256;

/// The reason for a failure, which each edge translates for its protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    InvalidInput,
    InvalidFields,
    TooLarge,
    Unauthenticated,
    Forbidden,
    NotFound,
    NotApplicable,
    NotImplemented,
    Conflict,
    PreconditionFailed,
    RateLimited,
    Unavailable,
    NodeFailed,
    UpstreamFailed,
    UpstreamTimedOut,
    Internal,
}

/// The error of an operation. Its texts are short and free of secrets.
#[derive(Debug)]
pub struct OperationError {
    kind: ErrorKind,
    /// The action that failed, or the complete message if there are no causes.
    pub detail: String,
    pub causes: Vec<ProblemDetail>,
    /// The number of causes beyond the limit.
    omitted: usize,
    /// When to retry, in seconds.
    pub retry_after: Option<u64>,
    pub reason: Option<Box<Reason>>,
}

/// What a program needs to handle an error, so that it doesn't have to read the message.
#[derive(Debug, schemars::JsonSchema, serde::Serialize)]
#[serde(tag = "type", rename_all = "camelCase")]
#[schemars(rename = "ProblemReason")]
pub enum Reason {
    /// The tailnet is suspended or does not exist.
    TailnetClosed,
    InvalidPolicy {
        errors: Vec<Diagnostic>,
    },
    FailedPolicyTests {
        errors: Vec<Diagnostic>,
    },
}

impl From<WorkError> for OperationError {
    fn from(error: WorkError) -> Self {
        Self::new(
            if matches!(error, WorkError::Busy(..)) { ErrorKind::Unavailable } else { ErrorKind::Internal },
            error.to_string(),
        )
    }
}

impl From<UserLookupError> for OperationError {
    fn from(error: UserLookupError) -> Self {
        match error {
            UserLookupError::Unknown(_) => Self::not_found(error.to_string()),
            UserLookupError::Ambiguous { .. } => Self::conflict(error.to_string()),
        }
    }
}

impl OperationError {
    /// Converts a failed lookup for one of Headscale's operations, whose tools match on its words for an unknown user.
    pub fn user_lookup(action: &str, error: UserLookupError) -> Self {
        match error {
            UserLookupError::Unknown(_) => Self::refused(action, &Refused::UserNotFound),
            UserLookupError::Ambiguous { .. } => error.into(),
        }
    }

    /// Creates an error without a cause.
    pub fn new(kind: ErrorKind, detail: impl Into<String>) -> Self {
        let retry_after = (kind == ErrorKind::Unavailable).then_some(RETRY_AFTER_SECONDS);
        Self { kind, detail: scrub(&detail.into()), causes: Vec::new(), omitted: 0, retry_after, reason: None }
    }

    pub fn with_reason(self, mut reason: Reason) -> Self {
        if let Reason::InvalidPolicy { errors } | Reason::FailedPolicyTests { errors } = &mut reason {
            for text in errors.iter_mut().flat_map(|error| error.subject.iter_mut().chain([&mut error.message])) {
                *text = scrub(text);
            }
        }
        Self { reason: Some(reason.into()), ..self }
    }

    pub fn bad_request(detail: impl Into<String>) -> Self {
        Self::new(ErrorKind::InvalidInput, detail)
    }

    pub fn forbidden(detail: impl Into<String>) -> Self {
        Self::new(ErrorKind::Forbidden, detail)
    }

    pub fn not_found(detail: impl Into<String>) -> Self {
        Self::new(ErrorKind::NotFound, detail)
    }

    /// Creates an error for a well-formed request that conflicts with the current state.
    pub fn conflict(detail: impl Into<String>) -> Self {
        Self::new(ErrorKind::Conflict, detail)
    }

    /// Creates a validation error. The caller adds the invalid fields as causes.
    pub fn invalid() -> Self {
        Self::new(ErrorKind::InvalidFields, "validation failed")
    }

    /// Creates an error for a request that can be retried after `wait`.
    pub fn too_many_requests(limit: &str, wait: std::time::Duration) -> Self {
        let seconds = wait.as_secs() + 1;
        let error = Self::new(ErrorKind::RateLimited, format!("{limit}: try again in {seconds} seconds"));
        Self { retry_after: Some(seconds), ..error }
    }

    /// Adds a cause, which appears in `errors` as it does in Headscale.
    pub fn because(self, cause: impl Display) -> Self {
        self.at("", cause.to_string(), serde_json::Value::Null)
    }

    /// Adds a cause that refers to a specific field of the request.
    pub fn at(mut self, location: impl Into<String>, message: impl Into<String>, value: serde_json::Value) -> Self {
        if self.causes.len() >= MAX_CAUSES {
            self.omitted += 1;
            if let Some(last) = self.causes.last_mut() {
                *last = ProblemDetail { message: format!("and {} more", self.omitted + 1), ..ProblemDetail::default() };
            }
            return self;
        }
        let location = location.into();
        let value =
            if value.to_string().len() <= MAX_VALUE { scrub_value(&location, value) } else { serde_json::Value::Null };
        self.causes.push(ProblemDetail { message: scrub(&message.into()), location: scrub(&location), value });
        self
    }

    /// Converts a rejected command to an error about `action`, with a kind based on Headscale's mapping.
    pub fn refused(action: &str, refused: &Refused) -> Self {
        match refused {
            // Headscale reports these without the action.
            Refused::UserExists | Refused::NoTags => Self::new(kind_of(refused), refused.to_string()),
            // Strip the principal that was appended to the stored key, because the caller did not send it.
            Refused::IdempotencyKeyReused(stored) => {
                let key = stored.split(' ').next().unwrap_or_default();
                Self::conflict(action).because(Refused::IdempotencyKeyReused(key.into()))
            }
            _ => Self::new(kind_of(refused), action).because(refused),
        }
    }

    /// Converts a failed write to an error about `action`.
    pub fn write(action: &str, error: WriteError) -> Self {
        match error {
            WriteError::Refused(refused) => Self::refused(action, &refused),
            WriteError::Unavailable(unavailable) => unavailable.into(),
        }
    }

    /// Works like [`OperationError::write`], but includes the ID of a missing node.
    pub fn write_node(action: &str, id: NodeId, error: WriteError) -> Self {
        match error {
            WriteError::Refused(Refused::NodeNotFound) => {
                Self::not_found(action).because(format!("node not found: no node has ID {id}"))
            }
            other => Self::write(action, other),
        }
    }

    pub fn kind(&self) -> ErrorKind {
        self.kind
    }
}

/// Formats the action and its causes on one line.
impl Display for OperationError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.detail)?;
        let mut causes = self.causes.iter().filter(|cause| cause.message != self.detail);
        causes.try_for_each(|cause| write!(f, ": {}", cause.message))
    }
}

impl From<Unavailable> for OperationError {
    fn from(error: Unavailable) -> Self {
        Self::new(ErrorKind::Unavailable, error.to_string())
    }
}

impl From<MembershipError> for OperationError {
    fn from(error: MembershipError) -> Self {
        match error {
            MembershipError::Unavailable(unavailable) => unavailable.into(),
            MembershipError::Refused(reason) => Self::conflict(reason),
        }
    }
}

impl From<quorumscale_dns::values::ValueError> for OperationError {
    fn from(error: quorumscale_dns::values::ValueError) -> Self {
        Self::conflict(error.to_string())
    }
}

impl From<quorumscale_state::DnsValueError> for OperationError {
    fn from(error: quorumscale_state::DnsValueError) -> Self {
        Self::conflict(error.to_string())
    }
}

/// Maps a refusal to a kind, following Headscale's `errors.go` and adding the cluster's own errors.
fn kind_of(refused: &Refused) -> ErrorKind {
    match refused {
        // The name is well-formed but reserved.
        Refused::InvalidUserName { name, .. } if *name == tagged_devices().name => ErrorKind::Conflict,
        Refused::Conflict(quorumscale_state::Conflict::Changed(_)) => ErrorKind::PreconditionFailed,
        Refused::UserNotFound
        | Refused::AuthKeyNotFound
        | Refused::ApiKeyNotFound
        | Refused::OauthClientNotFound
        | Refused::ConsoleSessionNotFound
        | Refused::NodeNotFound
        | Refused::NodeKeyUnknown
        | Refused::LoginNotFound
        | Refused::SshCheckNotFound
        | Refused::Missing(_)
        | Refused::InvitationNotFound => ErrorKind::NotFound,
        Refused::SignInLinkInvalid | Refused::CredentialRevoked => ErrorKind::Unauthenticated,
        Refused::InvalidUserName { .. }
        | Refused::InvalidName(_)
        | Refused::NoTags
        | Refused::AuthKeyInvalid
        | Refused::AuthKeyExpired
        | Refused::AuthKeyRevoked
        | Refused::AuthKeyUsed
        | Refused::ExtendingKey
        | Refused::MachineMismatch => ErrorKind::InvalidInput,
        // Headscale treats the first three as invalid input.
        Refused::UserNotEmpty
        | Refused::NameTaken(_)
        | Refused::TagsNotPermitted(_)
        | Refused::UserExists
        | Refused::NodeKeyInUse
        | Refused::NodeKeyOfOtherOwner
        | Refused::KeyPrefixTaken
        | Refused::IdempotencyKeyReused(_)
        | Refused::AmbiguousOwnership
        | Refused::LoginDecided
        | Refused::SshCheckDecided
        | Refused::Stale
        | Refused::Bootstrapped
        | Refused::Conflict(_)
        | Refused::Lock(_)
        | Refused::ImportInvalid(_)
        | Refused::ImportNeedsEmpty { .. }
        | Refused::ImportedBefore { .. }
        | Refused::InvitationExpired(_)
        | Refused::InvitationSpent { .. }
        | Refused::TooManyInvitations(_) => ErrorKind::Conflict,
        Refused::Service(conflict) => service_kind(conflict),
        Refused::TooManyLogins(_) | Refused::TooManySshChecks(_) => ErrorKind::RateLimited,
        refused if refused.is_temporary() => ErrorKind::Unavailable,
        _ => ErrorKind::Internal,
    }
}

/// Logs an outcome that the command should never produce, and returns an internal error. This indicates a bug.
pub fn unexpected(action: &str, done: &quorumscale_state::Done) -> OperationError {
    tracing::error!(action, ?done, "command returned an unexpected result");
    OperationError::new(ErrorKind::Internal, action).because("internal error; see the server log for details")
}

/// Returns the kind for a rejected change of a service.
fn service_kind(conflict: &ServiceConflict) -> ErrorKind {
    match conflict {
        ServiceConflict::NotFound(_) => ErrorKind::NotFound,
        ServiceConflict::Invalid(_) | ServiceConflict::SameFamily(..) => ErrorKind::InvalidInput,
        _ => ErrorKind::Conflict,
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct ProblemDetail {
    pub message: String,
    /// The location in the request, such as `body.name` or `query.limit`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub location: String,
    /// The invalid value.
    #[serde(skip_serializing_if = "serde_json::Value::is_null")]
    pub value: serde_json::Value,
}
