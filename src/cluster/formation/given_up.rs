//! Checks whether an administrator has given up a replica whose data cannot be read.

use super::client::Client;
use super::roster::Roster;
use super::volume;
use crate::Options;
use crate::keys::secret::Secrets;
use quorumscale_state::ReplicaId;

/// Returns true if this server would rejoin even with intact data: a confirmed copy has replaced its cluster, or its
/// replica was removed while the server is still listed.
pub async fn is_given_up(options: &Options, id: ReplicaId, cluster_id: &str) -> bool {
    if !options.is_automatic() {
        return false;
    }
    let Ok(secrets) = Secrets::load_existing(&options.secret_path, options.previous_secret_path.as_deref()) else {
        return false;
    };
    let (Ok(client), Ok(roster)) = (Client::new(&secrets), Roster::new(options)) else { return false };
    let survey = roster.survey(&client, roster.describe_empty()).await;
    let finds_own_address = options.servers.as_ref().is_some_and(|servers| servers.finds_own_address);
    let found = volume::last_address(&options.data_dir).filter(|_| finds_own_address);
    let address = found.as_ref().unwrap_or(&options.advertise_addr);
    let is_removed = survey.leader().is_some_and(|leader| {
        let is_listed = roster.pods().is_some() || leader.listed.contains(address);
        is_listed && leader.cluster_id == cluster_id && leader.removed.contains(&id.0)
    });
    is_removed || survey.is_replaced(cluster_id)
}
