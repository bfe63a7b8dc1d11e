//! Declares every kind of problem that `cluster status` can report.
//!
//! A warning cannot be reported without a [`Concern`]. Each concern is a series of `quorumscale_status_problem`, and a
//! test fails until `packaging/monitoring/alerts.yaml` has an alert for it.

use crate::{ClientAccess, ClusterStatus, ProblemKind};
use std::collections::BTreeSet;
use strum::VariantArray;

/// A kind of problem. Its name is a metric label, so it cannot change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Concern {
    /// The leader cannot obtain or renew an application's certificate.
    AppCertificates,
    /// The leader cannot update an application's DNS records.
    AppRecords,
    /// This replica cannot serve an application, because of its ingress or the targets.
    AppUnavailable,
    Archive,
    Backup,
    /// This replica fails to store or apply the leader's log, and has handed its clients over.
    Behind,
    Certificate,
    /// This replica cannot load the changed files of its certificate.
    CertificateFiles,
    /// This replica's own listener fails the join check.
    ClientPort,
    ClockOff,
    /// A task or a map stream has panicked.
    Crashed,
    CutOff,
    Delegation,
    Differs,
    /// A sync doesn't return, so this replica cannot acknowledge writes.
    DiskHung,
    DiskLow,
    DiskSlow,
    /// Replicas have committed different log entries.
    Diverged,
    DnsProvider,
    /// The leader cannot update the records of `server_url`.
    DnsRecords,
    /// dpkg has not recorded the release that `cluster upgrade start` installed.
    Dpkg,
    FormatHeld,
    FormerUrl,
    IdentityProviders,
    InitialSettings,
    Invitation,
    /// Clients can join at only some addresses of `server_url`.
    JoinsDegraded,
    JoinsFail,
    JoinsUnverified,
    LogStream,
    Mail,
    MixedReleases,
    NameServer,
    /// `upgrade.release_url` has a newer release, or cannot be read.
    NewRelease,
    NoMajority,
    NoQuorum,
    /// Cloned nodes, nodes that use a former `server_url`, and tagged nodes that are about to expire.
    Nodes,
    /// The tailnet lacks the data of the Headscale database that the configuration names.
    NotImported,
    /// Offline alerts or the cleanup of absent nodes cannot do what their settings ask for.
    OfflineNodes,
    OidcRefresh,
    /// This replica refuses connections, because it has run out of file descriptors.
    OpenFiles,
    /// A SCIM token is suspended, the upgrade is about to suspend credentials, or a leaver has a second user.
    OrphanedCredentials,
    OtherSecret,
    /// This replica cannot connect to a service that another replica reaches.
    Outbound,
    Outside,
    /// One of this replica's names is in a tailnet's domain, or is a Funnel domain.
    OwnNames,
    /// Clients of a plain HTTP URL cannot reconnect on port 443.
    PlainHttp,
    PolicyFile,
    PolicyNotDelivered,
    PreferredLeader,
    Probes,
    /// Clients don't get all the records in `dns.extra_records_path`, or keep earlier ones.
    RecordsFile,
    RelayMaps,
    /// This server replaced its corrupt replica within the last day.
    Repaired,
    /// A replica responds, but is behind, withdrawn or rolled back.
    ReplicaUnhealthy,
    ReplicaUnreachable,
    Settings,
    SettingsDiffer,
    Sharing,
    SinglePointOfFailure,
    SnapshotTransfer,
    /// A log entry panics.
    Stalled,
    StatefulSetMembership,
    StatefulSetQuorum,
    StatefulSetSize,
    /// Clients have to log in again after a restore.
    Stranded,
    TwoSecrets,
    /// A restored or recovered cluster is not confirmed as production.
    Unconfirmed,
    Unstable,
    /// `cluster upgrade start` has failed, or is rolling back.
    Upgrade,
    UpgradeDropped,
    VirtualIp,
    /// The leader has a quorum, but no majority stores its entries.
    WritesStalled,
}

/// Where `cluster status` shows a reported concern.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Placement {
    /// In a warning that names the replica.
    ReplicaNote,
    /// In the replica's problems, which makes the cluster degraded.
    ReplicaProblem,
    /// In one warning about the cluster. Every replica makes this observation, so it isn't sent to the others.
    ClusterNote,
}

impl Concern {
    pub fn name(self) -> &'static str {
        self.into()
    }

    pub(crate) fn placement(self) -> Placement {
        match self {
            Self::Behind
            | Self::ClientPort
            | Self::DiskHung
            | Self::Diverged
            | Self::Outbound
            | Self::OpenFiles
            | Self::SnapshotTransfer
            | Self::Stalled => Placement::ReplicaProblem,
            Self::Delegation
            | Self::FormatHeld
            | Self::JoinsDegraded
            | Self::JoinsFail
            | Self::JoinsUnverified
            | Self::NewRelease
            | Self::OrphanedCredentials
            | Self::PolicyNotDelivered
            | Self::Upgrade
            | Self::WritesStalled => Placement::ClusterNote,
            _ => Placement::ReplicaNote,
        }
    }
}

impl From<ProblemKind> for Concern {
    fn from(kind: ProblemKind) -> Self {
        match kind {
            ProblemKind::Differs => Self::Differs,
            ProblemKind::NoMajority => Self::NoMajority,
            ProblemKind::DiskLow => Self::DiskLow,
            ProblemKind::DiskSlow => Self::DiskSlow,
            ProblemKind::ClockOff => Self::ClockOff,
            ProblemKind::OtherSecret => Self::OtherSecret,
            ProblemKind::LeaderUnreachable | ProblemKind::CutOff => Self::CutOff,
            ProblemKind::Other => Self::ReplicaUnhealthy,
        }
    }
}

/// Returns the problems that a status shows outside of its warnings. A refusal of writes is also a member's problem.
pub fn in_fields(status: &ClusterStatus) -> impl Iterator<Item = Concern> {
    let access = status.client_access.as_ref();
    let lacks_holder = |access: &ClientAccess| access.virtual_ip.is_some() && access.virtual_ip_holder.is_none();
    let findings = [
        (Concern::NoQuorum, !status.has_quorum),
        (Concern::Outside, status.outside.is_some()),
        (Concern::Unstable, status.unstable.is_some()),
        (Concern::ReplicaUnhealthy, status.members.iter().any(|member| member.term.is_some() && !member.healthy)),
        (Concern::SinglePointOfFailure, access.is_some_and(|access| access.single_point_of_failure.is_some())),
        (Concern::VirtualIp, access.is_some_and(|it| lacks_holder(it) || !it.virtual_ip_problems.is_empty())),
    ];
    findings.into_iter().filter_map(|(concern, is_present)| is_present.then_some(concern))
}

/// Sets the metric of every concern.
pub fn export(present: &BTreeSet<Concern>) {
    for concern in Concern::VARIANTS {
        metrics::gauge!("quorumscale_status_problem", "kind" => concern.name())
            .set(u8::from(present.contains(concern)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The concerns whose alert uses a more specific metric.
    const OWN_METRICS: [(Concern, &str); 6] = [
        (Concern::Differs, "quorumscale_replica_differs"),
        (Concern::DiskLow, "quorumscale_disk_low"),
        (Concern::DiskSlow, "quorumscale_disk_slow"),
        (Concern::NoMajority, "quorumscale_writes_halted"),
        (Concern::NoQuorum, "quorumscale_cluster_quorum"),
        (Concern::SinglePointOfFailure, "quorumscale_single_point_of_failure"),
    ];

    #[test]
    fn every_concern_has_an_alert() {
        let path = quorumscale_testing::project_root().join("packaging/monitoring/alerts.yaml");
        let alerts = std::fs::read_to_string(path).unwrap();
        let selectors = alerts.split("quorumscale_status_problem{").skip(1);
        let kinds = selectors.map(|rest| rest.split_once("kind=").unwrap().1.split('"').nth(1).unwrap());
        let mut covered: BTreeSet<_> = kinds.flat_map(|kinds| kinds.split('|')).collect();
        let has_alert = |(_, metric): &&(Concern, &str)| alerts.contains(&format!("{metric}{{"));
        covered.extend(OWN_METRICS.iter().filter(has_alert).map(|(concern, _)| concern.name()));
        let declared: BTreeSet<_> = Concern::VARIANTS.iter().map(|concern| concern.name()).collect();
        let unmatched: Vec<_> = declared.symmetric_difference(&covered).collect();
        assert!(unmatched.is_empty(), "these lack an alert or are not concerns: {unmatched:?}");
    }
}
