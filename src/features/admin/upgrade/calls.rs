//! The requests that replicas send to each other during an upgrade.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures::future::join_all;
use quorumscale_cluster::calls::Call;
use quorumscale_cluster::{Cluster, ClusterStatus, MemberStatus};
use quorumscale_state::ReplicaId;
use quorumscale_state::upgrade::{Member, Report};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The size of a part, which has to reach another replica within a call's timeout.
pub const PART_SIZE: usize = 192 << 10;
const MAX_PART_TEXT: usize = PART_SIZE / 3 * 4;

#[derive(Deserialize, Serialize)]
pub struct GetReport {}

impl Call for GetReport {
    const NAME: &str = "upgrade-report";
    type Response = Report;
}

/// Asks a replica whether it can install a release. The response is the version, or the reason why it cannot.
#[derive(Deserialize, Serialize)]
pub struct CheckRelease {
    pub checksums: String,
    pub signature: String,
}

impl Call for CheckRelease {
    const NAME: &str = "upgrade-check";
    type Response = Result<String, String>;
}

/// A part of a release's package.
#[derive(Deserialize, JsonSchema, Serialize)]
pub struct ReleasePart {
    /// The name of the package, as in a replica's `missingFile`.
    pub file: String,
    /// The position of the part in the package. Parts must be sent in order, and can be repeated.
    pub offset: u32,
    /// Up to 192 KiB in base64. An empty part ends the package.
    #[schemars(length(max = MAX_PART_TEXT))]
    pub data: String,
}

impl ReleasePart {
    pub fn new(file: &str, offset: u32, bytes: &[u8]) -> Self {
        Self { file: file.into(), offset, data: STANDARD.encode(bytes) }
    }

    /// Returns `None` if the data is not valid base64, or is too long.
    pub fn bytes(&self) -> Option<Vec<u8>> {
        STANDARD.decode(&self.data).ok().filter(|bytes| bytes.len() <= PART_SIZE)
    }
}

impl Call for ReleasePart {
    const NAME: &str = "upgrade-part";
    type Response = Result<(), String>;
}

/// Polls every member for its health and its part in the upgrade.
pub async fn observe(cluster: &Cluster) -> (ClusterStatus, Vec<Member>) {
    let (status, request) = (cluster.status().await, GetReport {});
    let calls: Vec<_> = status.members.iter().map(|member| cluster.call(ReplicaId(member.id), &request)).collect();
    let reports = join_all(calls).await.into_iter().map(Result::ok);
    let members = status.members.iter().zip(reports).map(|(status, report)| member(status, report)).collect();
    (status, members)
}

fn member(status: &MemberStatus, report: Option<Report>) -> Member {
    let (is_voter, is_leader) = (status.role != "learner", status.role == "leader");
    Member { id: ReplicaId(status.id), is_voter, is_leader, is_up: status.healthy, report }
}
