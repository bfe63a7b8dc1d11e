//! The commands of format 11 and later. Callers match on the released [`Command`], so it cannot get more variants.

use super::{Command, Proposal};
use crate::*;
use serde::{Deserialize, Serialize};

/// The first format with [`FeatureCommand`]s and the rules of 0.4.0.
pub const FEATURE_FORMAT: u32 = 11;
/// The first format with the rules of 0.5.0.
pub const JOIN_RULES_FORMAT: u32 = 12;

/// A command of format 11 or later. Only those that wrap another command have an audit entry and an idempotency
/// key. They are stored like a [`Command`], and the two must not have a variant name in common.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, strum::IntoStaticStr, strum::VariantNames)]
pub enum FeatureCommand {
    /// Moves cluster time back to the proposal's time.
    CorrectClock { observer: ReplicaId },
    /// Withdraws or restores the services of a replica.
    SetWithdrawal { replica: ReplicaId, withdrawal: Withdrawal },
    /// Queues an alert for each condition that has begun, unless it has already been reported.
    ReportConditions { group: ConditionGroup, begun: Vec<(String, AlertData)>, ended: Vec<String> },
    /// Records that a session's client still responds, although another client has taken over its node.
    FlagDuplicate { session: SessionId },
    /// Records whether a node connects through a former `server_url`.
    RecordLoginUrl { node: NodeId, is_former: bool },
    /// Lets a pending login retag or untag a tagged node on its machine, instead of creating a new node.
    PermitTakeover { node: NodeId, permit: TakeoverPermit },
    /// Records a replica's identity providers.
    ReportProviders(ProviderReport),
    /// Applies a command if the credential of its request is still valid.
    AsCaller { credential: Credential, command: Box<Command> },
    /// Applies a registration whose auth key belongs to an owner of the tags that the node requests.
    WithOwnedTags { policy_version: u64, command: Box<Command> },
    /// Records the addresses that nodes connect from.
    RecordPublicAddresses(Vec<(NodeId, std::net::IpAddr)>),
    /// Applies a feature's own command, with the same credential check, effects and audit entry as a [`Command`].
    Edit { credential: Option<Credential>, edit: FeatureEdit },
    /// Applies a command in a hosted tailnet.
    InTailnet { tailnet: TailnetId, operator: Option<tailnets::OperatorAccess>, command: Box<tailnets::TailnetCommand> },
    /// Hands a pending login to the tailnet that its user has chosen.
    MoveLogin { auth_id: AuthId, to: TailnetId },
}

/// Any command in the log.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
#[allow(clippy::large_enum_variant, reason = "nearly all commands are the large variant")]
pub enum AnyCommand {
    Core(Command),
    Feature(FeatureCommand),
}

/// A proposal with any command.
pub type AnyProposal = Proposal<AnyCommand>;

impl FeatureCommand {
    /// The names of all variants.
    pub const NAMES: &[&str] = <Self as strum::VariantNames>::VARIANTS;

    /// See [`Command::name`].
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::AsCaller { command, .. } => command.name(),
            Self::InTailnet { command, .. } => command.name(),
            command => command.into(),
        }
    }

    /// See [`Command::format`].
    pub(crate) fn format(&self) -> u32 {
        match self {
            Self::CorrectClock { .. }
            | Self::SetWithdrawal { .. }
            | Self::ReportConditions { .. }
            | Self::FlagDuplicate { .. }
            | Self::RecordLoginUrl { .. }
            | Self::PermitTakeover { .. }
            | Self::ReportProviders(_)
            | Self::RecordPublicAddresses(_)
            | Self::MoveLogin { .. } => 11,
            Self::AsCaller { command, .. } | Self::WithOwnedTags { command, .. } => command.format().max(11),
            Self::Edit { edit, .. } => edit.format(),
            Self::InTailnet { command, .. } => command.format().max(11),
        }
    }
}

impl AnyCommand {
    /// See [`Command::format`].
    pub fn format(&self) -> u32 {
        match self {
            Self::Core(command) => command.format(),
            Self::Feature(command) => command.format(),
        }
    }

    /// See [`Command::name`].
    pub fn name(&self) -> &'static str {
        match self {
            Self::Core(command) => command.name(),
            Self::Feature(command) => command.name(),
        }
    }
}

impl From<Command> for AnyCommand {
    fn from(command: Command) -> Self {
        Self::Core(command)
    }
}

impl From<FeatureCommand> for AnyCommand {
    fn from(command: FeatureCommand) -> Self {
        Self::Feature(command)
    }
}

#[doc(hidden)]
impl<C> Proposal<C> {
    /// Replaces the command, and also returns the previous one.
    pub fn with_command<D>(self, new: D) -> (Proposal<D>, C) {
        let Self { format, request, deadline, time, idempotency_key, origin, command } = self;
        (Proposal { format, request, deadline, time, idempotency_key, origin, command: new }, command)
    }

    pub fn into_any(self) -> AnyProposal
    where
        C: Into<AnyCommand>,
    {
        let (header, command) = self.with_command(());
        header.with_command(command.into()).0
    }
}

#[doc(hidden)]
impl AnyProposal {
    /// Parses a proposal. Serde's untagged enums would buffer every command, and cannot contain raw JSON.
    pub fn decode(json: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice::<Proposal>(json).map(Proposal::into_any).or_else(|error| {
            serde_json::from_slice::<Proposal<FeatureCommand>>(json).map(Proposal::into_any).map_err(|_| error)
        })
    }
}

#[doc(hidden)]
impl State {
    /// Applies any command, like [`State::apply`].
    pub fn apply_any(&mut self, index: u64, proposal: AnyProposal) -> Applied {
        self.apply_with_hosted(index, proposal).0
    }

    /// Like [`State::apply_any`], and also returns the changes in hosted tailnets.
    pub fn apply_with_hosted(&mut self, index: u64, proposal: AnyProposal) -> (Applied, tailnets::HostedChanges) {
        match proposal.with_command(()) {
            (header, AnyCommand::Core(command)) => apply::apply(self, index, &header.with_command(command).0),
            (header, AnyCommand::Feature(command)) => apply::apply_feature(self, index, &header, command),
        }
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
