//! Restores and recovers clusters on a simulated disk. The commands themselves need backup files, RocksDB and sockets.

use super::{Credentials, SimDisk};
use crate::Options;
use crate::keys::Keyring;
use crate::keys::new_identity::renew;
use crate::store::{Disk, InitialContents, OfflineStore};
use quorumscale_state::restoration::{self, CopyStatus};
use quorumscale_state::{ReplicaId, State, Time};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The data from which a copy is created.
pub enum CopySource {
    /// A state that was saved in a term. The disk is empty.
    Backup(Arc<State>, u64),
    /// The data of a stopped replica, which is on the disk.
    Survivor,
}

/// Makes a stopped replica the only member of a new cluster. Returns its applied index and its state.
pub async fn create_copy(
    options: Options,
    credentials: Credentials,
    disk: SimDisk,
    (source, status): (CopySource, CopyStatus),
) -> (u64, State) {
    let Options { id, data_dir, advertise_addr: address, .. } = options;
    let store = OfflineStore::on(Disk::simulated(disk), &data_dir, id).expect("the store opens");
    let (state, index, term, removed) = match source {
        CopySource::Backup(state, term) => {
            let mut state = State::clone(&state);
            restoration::prepare(&mut state, id, "a backup".into(), Time::cluster_now()).expect("a valid backup");
            let index = state.index();
            (state, index, term, BTreeSet::new())
        }
        CopySource::Survivor => {
            let (contents, state) = store.read().await.expect("the store is readable");
            let others = contents.membership.nodes().map(|(id, _)| ReplicaId(*id)).filter(|other| *other != id);
            let removed = others.chain(contents.removed.iter().copied()).collect();
            (state, contents.last.map_or(0, |last| last.index), contents.term, removed)
        }
    };
    let keys = state.server_keys().expect("the state has keys");
    let (keyring, slot) = Keyring::open(&credentials.secrets, keys).expect("the secret is the cluster's");
    let previous = keys.previous_cluster_ids.iter().chain([&keys.cluster_id]).cloned().collect();
    let state = renew(&state, &keyring, credentials.secrets.get(slot), previous, status).expect("a new identity");
    let contents = InitialContents { state: state.clone(), index: index + 1, term: term + 1, address, removed };
    store.replace(contents).await.expect("the store is writable");
    (index + 1, state)
}
