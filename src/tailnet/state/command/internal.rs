//! The commands with which replicas record their observations.

use crate::*;
use serde::{Deserialize, Serialize};

/// A command without a caller, an audit entry or an idempotency key. It is stored like a [`Command`], so the two must
/// not have a variant name in common.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, strum::IntoStaticStr, strum::VariantNames)]
pub enum InternalCommand {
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
    /// Records the addresses that nodes connect from.
    RecordPublicAddresses(Vec<(NodeId, std::net::IpAddr)>),
    /// Hands a pending login to the tailnet that its user has chosen.
    MoveLogin { auth_id: AuthId, to: TailnetId },
}

impl InternalCommand {
    /// The names of all variants.
    pub const NAMES: &[&str] = <Self as strum::VariantNames>::VARIANTS;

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
        }
    }
}
