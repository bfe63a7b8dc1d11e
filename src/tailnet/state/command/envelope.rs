//! The unit of the log: a command, the tailnet that it applies to, and its caller.

use crate::revision::Seen;
use crate::{AuditAuthor, AuditValues, Command, Credential, TailnetId, people};

/// A command with everything that decides whether it may be applied.
#[derive(Clone, Debug, PartialEq)]
pub struct Envelope {
    pub tailnet: TailnetId,
    pub caller: Caller,
    pub command: Command,
}

/// The rights that a command is written with. The state machine checks them again when it applies the command.
///
/// The default is for writers that have no credential: the cluster's tasks, nodes and the admin socket.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Caller {
    /// The credential in the command's own tailnet.
    pub credential: Option<Credential>,
    /// Set for a cluster operator who visits a hosted tailnet.
    pub operator: Option<OperatorAccess>,
    /// The policy version in which the user of a registration's auth key owns the tags that the node requests.
    pub owns_tags_at: Option<u64>,
    /// The identity providers, for a login or a directory that claims addresses.
    pub providers: Vec<people::addresses::Provider>,
    /// The values for the audit entry that the command itself doesn't have.
    pub values: AuditValues,
    /// The revision that the caller read, for a conditional write.
    pub seen: Option<Seen>,
    /// The entry of a tailnet file, if `apply` creates a resource for it.
    pub entry: Option<crate::managed::Entry>,
}

/// The access of a cluster operator, who is an admin of the default tailnet.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct OperatorAccess {
    /// The credential in the default tailnet, or `None` for the admin socket.
    pub credential: Option<Credential>,
}

impl Envelope {
    /// Returns the command if it applies to the default tailnet.
    pub fn at_root(&self) -> Option<&Command> {
        self.tailnet.is_default().then_some(&self.command)
    }
}

impl From<Command> for Envelope {
    fn from(command: Command) -> Self {
        Self { tailnet: TailnetId::DEFAULT, caller: Caller::default(), command }
    }
}

impl Caller {
    pub fn operator(credential: Option<Credential>) -> Self {
        Self { operator: Some(OperatorAccess { credential }), ..Self::default() }
    }

    /// Returns the kind of caller for the audit log, if there is a credential.
    pub fn author(&self) -> Option<AuditAuthor> {
        self.credential.as_ref().or_else(|| self.operator.as_ref()?.credential.as_ref()).map(Credential::author)
    }
}

impl From<Credential> for Caller {
    fn from(credential: Credential) -> Self {
        Self { credential: Some(credential), ..Self::default() }
    }
}

impl From<AuditAuthor> for Caller {
    fn from(author: AuditAuthor) -> Self {
        Credential::Verified(author).into()
    }
}
