//! The cluster's history and invitations.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The history of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterEventList {
    pub answered_by: u64,
    /// Set without a quorum: events that other replicas recorded after this time may be missing.
    pub stale_since: Option<String>,
    /// The events that are `ongoing`, regardless of the limit.
    pub faults: Vec<ClusterEvent>,
    /// Newest first.
    pub events: Vec<ClusterEvent>,
}

/// A change in the health, leadership, membership or backups of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterEvent {
    pub time: String,
    /// `replica-down`, `replica-back`, `replica-started`, `leader-elected`, `quorum-lost`, `quorum-restored`,
    /// `member-listed`, `member-added`, `member-changed`, `member-moved`, `member-removed`, `backup-failed`,
    /// `backup-recovered`, `replica-repaired`, `cluster-restored` or `clock-corrected`. Later releases may add more.
    pub kind: String,
    /// The replica that the event is about.
    pub replica: Option<u64>,
    pub text: String,
    pub observed_by: u64,
    /// Whether the event is the start of a fault that is not over.
    pub ongoing: bool,
    /// False while only the responding replica has the event.
    pub replicated: bool,
}

/// A newly created invitation for a replica, including its token.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NewInvitation {
    pub expiration: String,
    pub id: String,
    /// The dead replica that the new one replaces.
    pub replaces: Option<u64>,
    /// The secret that the new replica joins with. Anyone who has it can join the cluster.
    pub token: String,
}

/// An invitation, without its token.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct Invitation {
    /// The address of the replica that accepted the invitation.
    pub address: Option<String>,
    pub created: String,
    pub expiration: String,
    pub id: String,
    /// The dead replica that the new one replaces.
    pub replaces: Option<u64>,
    /// The replica that accepted the invitation.
    pub replica: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct InvitationList {
    pub invitations: Vec<Invitation>,
}
