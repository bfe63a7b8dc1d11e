//! Keeps a new cluster empty while another server's data may still have to be imported. The first user or node would
//! take an old one's name or address, and make the import impossible.
//!
//! Each replica judges the files that it can see, and reports its decision. This module applies the strictest one to
//! every write, and tracks whether any client can have received the Noise key from this replica. A replica that has not
//! reported may have any evidence.

use crate::{Cluster, Unavailable};
use quorumscale_state::{AdmissionHold, AuditAuthor, Command, Proposal, ReplicaId, State};
use std::net::IpAddr;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;
use tokio::sync::watch;

/// How often a waiting write checks for the missing reports.
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// Whether clients can know the public half of a Noise key that this server did not generate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyExposure {
    Unpublished,
    /// A client is waiting for the key.
    Requested,
    Published,
    /// A client at this address used the key before it was published, so another server must have had it. This is the
    /// only claim of an unknown client that cannot be forged.
    UsedEarlier(IpAddr),
}

impl KeyExposure {
    pub fn is_secret(self) -> bool {
        matches!(self, Self::Unpublished | Self::Requested)
    }
}

#[derive(Default)]
pub(crate) struct ImportHold {
    hold: Mutex<Option<AdmissionHold>>,
    key: OnceLock<watch::Sender<KeyExposure>>,
    /// How long a write waits for missing reports. Unset if the replicas run without a server, and never report.
    report_timeout: OnceLock<Duration>,
}

/// Returns true if the tailnet has no import, and nothing that one would conflict with.
pub fn is_empty(state: &State) -> bool {
    state.imported().is_none() && !conflicts(state).contains(&true)
}

/// Returns true if it is too late to keep nodes out.
pub fn is_in_service(state: &State) -> bool {
    state.imported().is_some() || state.node_count() > 0 || state.has_hosted()
}

/// Returns true if the cluster has never been in service. One with only ephemeral nodes has none at times.
pub(crate) fn is_new(state: &State) -> bool {
    !is_in_service(state) && !state.has_had_nodes()
}

fn conflicts(state: &State) -> [bool; 5] {
    [
        state.users().next().is_some(),
        state.pre_auth_keys().next().is_some(),
        state.node_count() > 0,
        state.service_count() > 0,
        // An import replaces the Noise key, which their clients use too.
        state.has_hosted(),
    ]
}

impl Cluster {
    pub fn hold_for_import(&self, hold: Option<AdmissionHold>) {
        *self.replica.import_hold.hold.lock().unwrap_or_else(PoisonError::into_inner) = hold;
    }

    /// Admits no one to a new cluster until every replica has reported. A write waits up to `timeout` for that.
    pub fn require_import_reports(&self, timeout: Duration) {
        _ = self.replica.import_hold.report_timeout.set(timeout);
    }

    /// Returns the hold that this replica's own evidence calls for.
    pub fn own_import_hold(&self) -> Option<AdmissionHold> {
        let ImportHold { hold, key, .. } = &self.replica.import_hold;
        let has_earlier_clients = key.get().is_some_and(|key| matches!(*key.borrow(), KeyExposure::UsedEarlier(_)));
        has_earlier_clients.then_some(AdmissionHold::Everyone).or(*hold.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Withholds the Noise key from clients until the returned value is no longer secret.
    pub fn withhold_noise_key(&self) -> watch::Sender<KeyExposure> {
        self.replica.import_hold.key.get_or_init(|| watch::Sender::new(KeyExposure::Unpublished)).clone()
    }

    pub fn withholds_noise_key(&self) -> bool {
        self.replica.import_hold.key.get().is_some_and(|key| key.borrow().is_secret())
    }

    /// Waits until a client may receive the public Noise key.
    pub async fn request_noise_key(&self) {
        let Some(key) = self.replica.import_hold.key.get() else { return };
        key.send_if_modified(|it| *it == KeyExposure::Unpublished && replace(it, KeyExposure::Requested));
        _ = key.subscribe().wait_for(|it| !it.is_secret()).await;
    }

    /// Records that a client has sent a request that was encrypted for the Noise key.
    pub fn observe_client(&self, ip: IpAddr) {
        // Another replica may have published the key.
        if let Some(key) = self.replica.import_hold.key.get().filter(|key| key.borrow().is_secret())
            && self.is_only_member()
        {
            key.send_if_modified(|it| it.is_secret() && replace(it, KeyExposure::UsedEarlier(ip)));
        }
    }

    /// Returns a description of a server whose evidence is needed and unknown, with the remedy.
    pub(crate) fn missing_evidence(&self) -> Option<String> {
        self.replica.import_hold.report_timeout.get()?;
        let state = self.root_view();
        // Reports have no hold until an upgrade is finished.
        if !is_new(&state) || !state.has_current_rules() {
            return None;
        }
        let is_unreported = |id: &ReplicaId| *id != self.id() && state.replica_access(*id).is_none();
        if let Some(id) = self.replica.node.members().into_keys().find(is_unreported) {
            return Some(format!("replica {id} has not finished starting: start it, or run \"cluster remove {id}\""));
        }
        // A restored or recovered cluster must be able to serve before its other servers are back.
        self.awaited_servers().filter(|_| state.server_keys().is_some_and(|keys| keys.previous_cluster_ids.is_empty()))
    }

    pub(crate) async fn check_import_hold(&self, command: &Command) -> Result<(), Unavailable> {
        // In this order, a report that arrives between the two checks is not overlooked.
        let is_complete = self.missing_evidence().is_none();
        self.check_known_evidence(command)?;
        if is_complete || matches!(command, Command::Import { .. }) {
            return Ok(());
        }
        if !self.is_login(command) && !self.adds_conflict(&self.root_view(), command) {
            return Ok(());
        }
        let timeout = self.replica.import_hold.report_timeout.get().copied().unwrap_or_default();
        let deadline = tokio::time::Instant::now() + timeout;
        while let Some(missing) = self.missing_evidence() {
            if tokio::time::Instant::now() >= deadline {
                return Err(Unavailable::Refused(format!("{missing}. A new cluster admits no one until then")));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        self.check_known_evidence(command)
    }

    fn is_login(&self, command: &Command) -> bool {
        matches!(command, Command::StartLogin(_) | Command::StartBoundedLogin { .. })
            || self.author() == Some(AuditAuthor::ProviderUser)
    }

    fn check_known_evidence(&self, command: &Command) -> Result<(), Unavailable> {
        let state = self.root_view();
        if is_in_service(&state) || matches!(command, Command::Import { .. }) {
            return Ok(());
        }
        // This replica's own report may be from before a restart.
        let of_others = state.access_reports().filter(|(id, _)| *id != self.id()).map(|(_, access)| access.import_hold);
        let Some(hold) = of_others.fold(self.own_import_hold(), Ord::max) else { return Ok(()) };
        let is_login = self.is_login(command);
        let alternative = match hold {
            AdmissionHold::Everyone if is_login || self.adds_conflict(&state, command) => {
                "set import_on_start to false"
            }
            AdmissionHold::Logins if is_login && is_empty(&state) => "create a user",
            _ => return Ok(()),
        };
        // Unauthenticated clients see this, so the paths are only in the status.
        Err(Unavailable::Refused(format!(
            "an admin must first import Headscale's data, or {alternative} to start without it: see \
             \"quorumscale cluster status\""
        )))
    }

    /// Tries the command on a copy of the state, so that no list of commands has to be maintained.
    fn adds_conflict(&self, state: &State, command: &Command) -> bool {
        let mut after = state.clone();
        _ = after.apply(state.index() + 1, &Proposal::after(state, self.now(), command.clone()));
        conflicts(&after).into_iter().zip(conflicts(state)).any(|(after, before)| after && !before)
    }
}

/// Returns true if that is a change.
fn replace(old: &mut KeyExposure, new: KeyExposure) -> bool {
    std::mem::replace(old, new) != new
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{TIMEOUT, eventually, settings, user};
    use quorumscale_state::testing::replica;
    use quorumscale_state::{ClientAccessEdit, ReplicaAccess};

    async fn with_silent_member(timeout: Duration) -> Cluster {
        let cluster = Cluster::in_memory(settings());
        cluster.require_import_reports(timeout);
        assert_eq!(cluster.formation_obstacle(), None);
        cluster.add_silent(ReplicaId(2));
        eventually("replica 2 is a member", || cluster.formation_obstacle().is_some()).await;
        cluster
    }

    async fn report(cluster: &Cluster, import_hold: Option<AdmissionHold>) {
        cluster.write(Command::ReplicaUp(replica(2, 1))).await.unwrap();
        let server_url = "https://vpn.example.com".to_owned();
        let access =
            ReplicaAccess { server_url, virtual_ip: None, is_witness: false, has_named_clients: false, import_hold };
        let edit = ClientAccessEdit::Report { replica: ReplicaId(2), access };
        cluster.write(Command::EditClientAccess { edit }).await.unwrap();
    }

    #[tokio::test]
    async fn first_write_waits_for_every_members_evidence() {
        for hold in [None, Some(AdmissionHold::Everyone)] {
            let cluster = with_silent_member(TIMEOUT).await;
            let (created, ()) = tokio::join!(cluster.write(user("alice")), report(&cluster, hold));
            let is_held = created.is_err_and(|error| error.to_string().contains("first import Headscale's data"));
            assert_eq!((is_held, is_empty(&cluster.view())), (hold.is_some(), hold.is_some()));
        }
    }

    #[tokio::test]
    async fn silent_member_keeps_everyone_out_until_it_reports() {
        let cluster = with_silent_member(Duration::ZERO).await;
        let error = cluster.write(user("alice")).await.unwrap_err().to_string();
        assert!(error.contains("start it, or run \"cluster remove 2\""), "{error}");
        report(&cluster, None).await;
        cluster.write(user("alice")).await.unwrap();
    }
}
