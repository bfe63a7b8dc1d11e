//! Further tailnets on the same cluster.
//!
//! The root [`State`] is the default tailnet, and also has the cluster's own records. Every other tailnet is *hosted*:
//! it is a complete `State` inside the root, so the same commands and queries work on it, and its view has no data of
//! any other tailnet.
//!
//! | Module | Contents |
//! |---|---|
//! | `directory` | the hosted states, their stored rows, and the indexes that span them |
//! | `claim` | the names and keys that are unique across tailnets, by which requests are routed |
//! | `apply` | runs a command in a hosted tailnet, and enforces its restrictions and quotas |
//! | `edit`, `export` | the commands of cluster operators, and a tailnet's portable form |
//! | `login_names` | keeps a former login address from leading to another tailnet |
//! | [`transfer`] | keeps one cluster's terms out of another's |
//! | [`usage`] | the resources that each tailnet has used |
//!
//! A hosted state has its own copy of the replicas' records, which commands about replicas update in every tailnet. Its
//! index only advances when it changes. The leader's tick reaches it only when one of its own deadlines is due.

pub(crate) mod apply;
mod claim;
mod directory;
mod edit;
mod export;
pub(crate) mod login_names;
mod reports;
pub mod transfer;
pub mod usage;

pub use apply::check_move;
pub use claim::Claim;
#[allow(clippy::disallowed_types, reason = "the definition")]
pub use directory::AcrossTailnets;
pub(crate) use directory::{Directory, ROW_PREFIX};
pub use edit::{NewTailnet, TailnetEdit};
pub(crate) use edit::{purge_deleted, restore_deleted};
pub use export::{ExportError, PackedTailnet};

use crate::{Change, Limit, NodeId, Refused, State, StoredValue, TailnetConflict, Time, UserId, outbox, trash};
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::time::Duration;

/// The maximum number of hosted tailnets, including those in the trash.
pub const MAX_TAILNETS: usize = 10_000;

/// The name of the tailnet that every cluster starts with.
pub const DEFAULT_NAME: &str = "default";

/// The changes that a command made in hosted tailnets. A tailnet is listed whenever any of its records was written.
pub type HostedChanges = Vec<(TailnetId, Vec<Change>)>;

/// A tailnet. Each hosted one has its own range of user and node IDs, so that IDs stay unique when it moves to another
/// cluster. With equal user IDs, a client would accept files from a stranger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct TailnetId(pub u64);

impl TailnetId {
    pub const DEFAULT: Self = Self(1);

    /// The IDs of hosted tailnets. All their user and node IDs are below 2^53, so JavaScript reads them exactly.
    pub const HOSTED: Range<u64> = 100_000..900_000;

    /// The size of each hosted tailnet's range.
    pub(crate) const RANGE: u64 = 10_000_000_000;

    pub fn is_default(self) -> bool {
        self == Self::DEFAULT
    }

    /// Returns the number after which the tailnet's user and node IDs start.
    pub fn id_base(self) -> u64 {
        if self.is_default() { 0 } else { self.0 * Self::RANGE }
    }

    /// Returns the tailnet whose range contains an ID.
    pub fn owning(id: u64) -> Self {
        Some(id / Self::RANGE).filter(|number| Self::HOSTED.contains(number)).map_or(Self::DEFAULT, Self)
    }

    pub fn of_node(node: NodeId) -> Self {
        Self::owning(node.0)
    }

    pub fn of_user(user: UserId) -> Self {
        Self::owning(user.0)
    }
}

impl std::fmt::Display for TailnetId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

/// The record of a hosted tailnet, which only cluster operators can change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tailnet {
    pub id: TailnetId,
    /// A DNS label that is unique among the tailnets outside the trash.
    pub name: String,
    pub display_name: String,
    pub created: Time,
    pub is_suspended: bool,
    pub deletion: Option<Deletion>,
    pub quotas: Quotas,
    /// The key for the tailnet's own secrets, encrypted with the cluster's data key.
    pub sealed_key: String,
    /// Whether a deleted tailnet's machines may still use the name. The login address then has the ID instead.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_reused_name: bool,
}

/// Marks a tailnet that is in the trash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deletion {
    pub time: Time,
    pub by: String,
    pub retention: Duration,
}

/// The limits of a hosted tailnet. Each replica applies the rates to the work that it does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quotas {
    pub nodes: u32,
    pub storage_mib: u32,
    pub writes_per_second: u32,
    pub policy_seconds_per_minute: u32,
    pub relay_mbit_per_second: u32,
}

impl Default for Quotas {
    fn default() -> Self {
        Self {
            nodes: 1000,
            storage_mib: 64,
            writes_per_second: 20,
            policy_seconds_per_minute: 10,
            relay_mbit_per_second: 100,
        }
    }
}

impl Tailnet {
    /// Names the quota that caused a refusal, if one did.
    pub fn exceeded_quota(&self, refused: &Refused) -> Option<&'static str> {
        let (name, quotas) = (&self.name, self.quotas);
        let limits = [
            ("tailnet nodes", Limit::TailnetNodes { name: name.into(), limit: quotas.nodes }),
            ("tailnet storage", Limit::TailnetStorage { name: name.into(), limit: quotas.storage_mib }),
        ];
        limits.into_iter().find_map(|(quota, limit)| (*refused == limit.into()).then_some(quota))
    }

    pub fn is_active(&self) -> bool {
        !self.is_suspended && self.deletion.is_none()
    }
}

const LOGIN_PREFIX: &str = "/t/";

/// Splits a path below a tailnet's login address into the tailnet's name and the rest.
pub fn split_login_path(path: &str) -> Option<(&str, &str)> {
    let rest = path.strip_prefix(LOGIN_PREFIX)?;
    Some(rest.split_at(rest.find('/').unwrap_or(rest.len())))
}

/// Who can change a setting of a hosted tailnet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingScope {
    Tailnet,
    /// The setting reaches the replicas' files or networks, or names outside the tailnet.
    Operator,
    /// The setting exists only once for the whole cluster.
    Cluster,
}

impl SettingScope {
    /// Returns the scope of a key. A setting belongs to the cluster unless it is listed here.
    pub fn of(key: &str) -> Self {
        const SCOPES: [(SettingScope, &[&str]); 3] = [
            (SettingScope::Cluster, &["dns.authoritative."]),
            (
                SettingScope::Operator,
                &[
                    "dns.base_domain",
                    "dns.certificates.",
                    "dns.challenge.",
                    "dns.rfc2136.",
                    "smtp.",
                    "outbound.",
                    "recordings.",
                    "trash.max_size_mib",
                ],
            ),
            (
                SettingScope::Tailnet,
                &[
                    "access_requests.",
                    "auto_update.",
                    "devices.",
                    "dns.",
                    "id_tokens.",
                    "logtail.",
                    "node.",
                    "oidc.",
                    "policy.",
                    "prefixes.",
                    "taildrop.",
                    "trash.",
                    "users.",
                ],
            ),
        ];
        let found = SCOPES.iter().find(|(_, prefixes)| prefixes.iter().any(|prefix| key.starts_with(prefix)));
        found.map_or(Self::Cluster, |(scope, _)| *scope)
    }

    /// Checks that a caller may change a setting of a hosted tailnet.
    pub fn check(key: &str, is_operator: bool) -> Result<(), Refused> {
        match Self::of(key) {
            Self::Operator if !is_operator => Err(TailnetConflict::OperatorSetting(key.into()).into()),
            Self::Cluster => Err(TailnetConflict::ClusterSetting(key.into()).into()),
            Self::Tailnet | Self::Operator => Ok(()),
        }
    }
}

impl State {
    /// Returns this tailnet's record, or `None` for the default tailnet.
    pub fn tailnet(&self) -> Option<&Tailnet> {
        self.tables.tailnet.get(&()).map(AsRef::as_ref)
    }

    pub fn tailnet_id(&self) -> TailnetId {
        self.tailnet().map_or(TailnetId::DEFAULT, |tailnet| tailnet.id)
    }

    pub fn tailnet_name(&self) -> &str {
        self.tailnet().map_or(DEFAULT_NAME, |tailnet| &tailnet.name)
    }

    /// Returns the flag that a command needs to apply to this tailnet, with a leading space.
    pub fn tailnet_flag(&self) -> String {
        self.tailnet().map(|tailnet| format!(" --tailnet {}", tailnet.name)).unwrap_or_default()
    }

    /// Returns false if this tailnet is suspended or in the trash.
    pub fn is_active(&self) -> bool {
        self.tailnet().is_none_or(Tailnet::is_active)
    }

    /// Returns true if `text` is this tailnet's ID, name or domain.
    pub fn is_named(&self, text: &str) -> bool {
        text.parse() == Ok(self.tailnet_id().0)
            || !text.is_empty()
                && [self.tailnet_name(), self.base_domain()].iter().any(|name| name.eq_ignore_ascii_case(text))
    }

    /// Returns the URL with which clients log in to this tailnet.
    pub fn login_server(&self, server_url: &str) -> String {
        let path = self.tailnet().map(|tailnet| match tailnet.has_reused_name {
            true => format!("{LOGIN_PREFIX}{}", tailnet.id),
            false => format!("{LOGIN_PREFIX}{}", tailnet.name),
        });
        format!("{}{}", server_url.trim_end_matches('/'), path.unwrap_or_default())
    }

    /// Returns the path of the console for this tailnet. The fragment follows it.
    pub fn console_path(&self) -> String {
        self.tailnet().map_or("/console/".into(), |tailnet| format!("/console/?tailnet={}", tailnet.id))
    }

    /// Returns true if the leader has work in this tailnet that no further change would trigger. A hosted
    /// tailnet's tasks stop when it is idle, so every task that waits for a timer needs a condition here.
    pub fn has_background_work(&self) -> bool {
        use crate::setting_names::{NODE_CLEANUP_OWNERS, NODE_OFFLINE_ALERTS_NODES};
        let has_entries = |key| matches!(self.stored_setting(key), Some(StoredValue::Json(list)) if list != "[]");
        self.is_active()
            && (self.webhooks_including_deleted().any(|webhook| self.webhook_queue(webhook.id).pending() > 0)
                || self.pending_log_entries().next().is_some()
                || self.refresh_tokens().next().is_some()
                || outbox::waiting(self).next().is_some()
                || self.challenged_names().next().is_some()
                || [NODE_OFFLINE_ALERTS_NODES, NODE_CLEANUP_OWNERS].into_iter().any(has_entries))
    }

    /// Returns when this tailnet is purged, if it is in the trash.
    pub fn purge_time(&self) -> Option<Time> {
        let deletion = self.tailnet()?.deletion.as_ref()?;
        Some(trash::end_of(self, deletion.time, deletion.retention))
    }
}
