//! The unit of the log: a command, the tailnet that it applies to, and its caller.

use crate::*;

/// A command with everything that decides whether it may be applied.
#[derive(Clone, Debug, PartialEq)]
pub struct Envelope {
    pub tailnet: TailnetId,
    pub caller: Caller,
    pub command: AnyCommand,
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
}

/// The access of a cluster operator, who is an admin of the default tailnet.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct OperatorAccess {
    /// The credential in the default tailnet, or `None` for the admin socket.
    pub credential: Option<Credential>,
}

/// Any command. Callers match on the released [`Command`], so it cannot get more variants.
#[derive(Clone, Debug, PartialEq)]
#[allow(clippy::large_enum_variant, reason = "nearly all commands are the large variant")]
pub enum AnyCommand {
    Core(Command),
    Edit(FeatureEdit),
    Internal(InternalCommand),
}

/// An entry of the log.
pub type AnyProposal = Proposal<Envelope>;

impl Envelope {
    /// See [`Command::format`].
    pub fn format(&self) -> u32 {
        let own = match &self.command {
            AnyCommand::Core(command) => command.format(),
            AnyCommand::Edit(edit) => edit.format(),
            AnyCommand::Internal(command) => command.format(),
        };
        let own = if self.caller.providers.is_empty() && self.caller.values.0.is_empty() {
            own
        } else {
            own.max(JOIN_RULES_FORMAT)
        };
        if self.tailnet.is_default() && self.caller == Caller::default() { own } else { own.max(FEATURE_FORMAT) }
    }

    /// Returns the command if it is a [`Command`] for the default tailnet.
    pub fn at_root(&self) -> Option<&Command> {
        self.command.core().filter(|_| self.tailnet.is_default())
    }
}

impl<C: Into<AnyCommand>> From<C> for Envelope {
    fn from(command: C) -> Self {
        Self { tailnet: TailnetId::DEFAULT, caller: Caller::default(), command: command.into() }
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

impl AnyCommand {
    /// See [`Command::name`].
    pub fn name(&self) -> &'static str {
        match self {
            Self::Core(command) => command.name(),
            Self::Edit(_) => "Edit",
            Self::Internal(command) => command.into(),
        }
    }

    /// Like [`Self::name`], which stored refusals depend on, but distinguishes the features' edits.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Edit(FeatureEdit::People(edit) | FeatureEdit::Salted { edit, .. }) => edit.into(),
            Self::Edit(edit) => edit.into(),
            Self::Core(_) | Self::Internal(_) => self.name(),
        }
    }

    pub fn core(&self) -> Option<&Command> {
        if let Self::Core(command) = self { Some(command) } else { None }
    }
}

impl From<Command> for AnyCommand {
    fn from(command: Command) -> Self {
        Self::Core(command)
    }
}

impl From<FeatureEdit> for AnyCommand {
    fn from(edit: FeatureEdit) -> Self {
        Self::Edit(edit)
    }
}

impl From<InternalCommand> for AnyCommand {
    fn from(command: InternalCommand) -> Self {
        Self::Internal(command)
    }
}

impl<C> Proposal<C> {
    /// Replaces the command, and also returns the previous one.
    pub fn with_command<D>(self, new: D) -> (Proposal<D>, C) {
        let Self { format, request, deadline, time, idempotency_key, origin, command } = self;
        (Proposal { format, request, deadline, time, idempotency_key, origin, command: new }, command)
    }

    pub fn into_any(self) -> AnyProposal
    where
        C: Into<Envelope>,
    {
        let (header, command) = self.with_command(());
        header.with_command(command.into()).0
    }
}

impl State {
    /// Applies any command, like [`State::apply`].
    pub fn apply_any(&mut self, index: u64, proposal: AnyProposal) -> Applied {
        self.apply_with_hosted(index, proposal).0
    }

    /// Like [`State::apply_any`], and also returns the changes in hosted tailnets.
    pub fn apply_with_hosted(&mut self, index: u64, proposal: AnyProposal) -> (Applied, tailnets::HostedChanges) {
        apply::apply(self, index, &proposal)
    }

    /// Returns true from the first entry that was written after all members had been upgraded to 0.4.0.
    pub fn has_feature_format(&self) -> bool {
        self.command_format() >= FEATURE_FORMAT
    }

    /// Like [`Self::has_feature_format`], for 0.5.0.
    pub(crate) fn has_join_rules(&self) -> bool {
        self.command_format() >= JOIN_RULES_FORMAT
    }
}
