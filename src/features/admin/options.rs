//! The parts of a tailnet that operations use, and the context of a request.

use crate::auth::OutageSessions;
use futures::future::BoxFuture;
use quorumscale_cluster::Cluster;
use quorumscale_dns::DnsSettings;
use quorumscale_policy::{CompiledPolicies, FunnelTarget};
use quorumscale_state::{DnsName, Time};
use quorumscale_tailcfg::DerpMap;
use quorumscale_util::live::Live;
use std::sync::Arc;
use tokio::sync::watch;

/// The dependencies and settings of the API.
#[derive(Clone)]
pub struct Options {
    /// The cluster that serves reads and writes.
    pub cluster: Cluster,
    /// The compiled policies, used to check tag ownership.
    pub policies: Arc<CompiledPolicies>,
    /// Whether the API may change the policy.
    pub policy_mode: PolicyMode,
    /// Whether this replica serves its clients over TLS.
    pub has_tls: bool,
    /// The server URL that clients and browsers use.
    pub server_url: Live<String>,
    /// The server's own names, from [`crate::own_names::all`].
    pub server_names: Live<Vec<DnsName>>,
    /// Whether people can sign in to the console through an OpenID provider.
    pub has_provider: Live<bool>,
    pub settings: quorumscale_settings::TailnetSettings,
    /// The events that this replica has observed but not yet replicated.
    pub journal: quorumscale_cluster::journal::Journal,
    /// The cluster's recent activity, and the traffic of the nodes of all tailnets.
    pub history: Arc<quorumscale_history::History>,
    /// The read-only console sessions that were created through the Unix socket during an outage.
    pub outage_sessions: OutageSessions,
    /// The guard for requests to URLs that callers supply.
    pub outbound: quorumscale_util::outbound::Outbound,
    /// `None` in a tailnet that cannot use Funnel.
    pub funnel_probe: Option<FunnelProbe>,
}

/// Returns whether a node accepts public connections for any of the names and ports, or `None` if that is unknown.
pub type FunnelProbe = Arc<dyn Fn(FunnelTarget, Vec<(String, u16)>) -> BoxFuture<'static, Option<bool>> + Send + Sync>;

impl Options {
    /// Returns the current value of a setting.
    pub fn setting<T: quorumscale_config::SettingValue>(&self, key: quorumscale_config::Key<T>) -> T {
        self.settings.get(&self.cluster.view(), key)
    }

    /// Returns options whose writes add values to their audit entries.
    pub fn noting(&self, values: quorumscale_state::AuditValues) -> Arc<Self> {
        self.acting_as(self.cluster.caller_noting(values))
    }

    /// Returns the options for a request, all of whose writes are made as `caller`.
    pub fn acting_as(&self, caller: impl Into<quorumscale_state::Caller>) -> Arc<Self> {
        let cluster = self.cluster.acting_as(caller);
        Arc::new(Self { settings: self.settings.through(&cluster), cluster, ..self.clone() })
    }
}

/// The source of this replica's policy (`policy.mode`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PolicyMode {
    /// The policy is set through the API.
    Database,
    /// The policy is read from a file, and the API refuses to change it.
    File,
}

/// The replica-local state that `GET /network` and `GET /cluster` report. Passed as a request extension.
#[derive(Clone)]
pub struct LocalSettings {
    pub dns: watch::Receiver<Arc<DnsSettings>>,
    pub derp_map: watch::Receiver<Arc<DerpMap>>,
    /// Returns the expiry of the main listener's current certificate.
    pub certificate_end: Arc<dyn Fn() -> Option<Time> + Send + Sync>,
    pub messages: quorumscale_util::live::Live<quorumscale_policy::client_messages::MessageSettings>,
    /// The reason, if any, that certificate authorities cannot find this replica's name server.
    pub delegation_problem: watch::Receiver<Option<quorumscale_dns::delegation::Problem>>,
}
