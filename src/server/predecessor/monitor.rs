//! Reports data of Headscale that this server lacks, and keeps everyone out while it can still be imported.

use super::Takeover;
use super::earlier_clients::EarlierClients;
use quorumscale_cluster::import_hold::{is_empty, is_in_service};
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::HeadscaleDatabase;
use quorumscale_import::headscale::{self, Found, ReadError, Summary};
use quorumscale_state::{AdmissionHold, State, Time};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// How often the files' times are checked. A restore may finish, or Headscale may run, after this server has started.
const INTERVAL: Duration = Duration::from_secs(5);
/// Limits how often a database that keeps changing is read once the tailnet is in service.
const INTERVAL_IN_SERVICE: Duration = Duration::from_secs(60);
const START_WITHOUT: &str = "To start without that data, set import_on_start to false, and restart";

pub struct Monitor {
    takeover: Takeover,
    cluster: Cluster,
    clients: EarlierClients,
    found: Result<Found, ReadError>,
    is_marked: bool,
}

struct Finding {
    text: String,
    hold: Option<AdmissionHold>,
}

impl Finding {
    fn warning(text: String) -> Self {
        Self { text, hold: None }
    }

    fn closed(text: &str) -> Self {
        Self { text: format!("no one can join, because {text}. {START_WITHOUT}"), hold: Some(AdmissionHold::Everyone) }
    }
}

impl Monitor {
    /// Applies the first finding before it returns.
    pub fn start(
        takeover: Takeover,
        cluster: Cluster,
        clients: EarlierClients,
        found: Result<Found, ReadError>,
    ) -> Self {
        let mut monitor = Self { takeover, cluster, clients, found, is_marked: false };
        monitor.publish();
        monitor
    }

    /// Runs until the future is dropped.
    pub async fn run(mut self) {
        let (mut applied, mut client, mut surveyed) = (self.cluster.applied(), self.clients.first(), None);
        loop {
            let state = self.cluster.view();
            if !self.takeover.is_in_place && !is_empty(&state) && !self.is_import_blocked(&state) {
                self.publish();
                return std::future::pending().await;
            }
            let (is_in_service, written) = (is_in_service(&state), self.last_write());
            let imported = state.imported().map(|imported| UNIX_EPOCH + imported.at.since(Time(0)));
            drop(state);
            if std::mem::replace(&mut surveyed, written) != written && written > imported {
                self.found = headscale::survey(&self.takeover.sources).await;
            }
            self.publish();
            let metronome = self.cluster.metronome();
            tokio::select! {
                _ = metronome.tick(if is_in_service { INTERVAL_IN_SERVICE } else { INTERVAL }) => {}
                Ok(()) = applied.changed(), if !is_in_service => {}
                Ok(()) = client.changed() => {}
            }
        }
    }

    /// Returns true if only users or keys that were created before this replica's report prevent a manual import.
    fn is_import_blocked(&self, state: &State) -> bool {
        let has_database = matches!(self.found, Ok(Found::Database(_)));
        has_database && self.takeover.awaits_manual_import() && !is_empty(state) && !is_in_service(state)
    }

    /// Returns when any program last wrote to the database, which is known only for SQLite.
    fn last_write(&self) -> Option<SystemTime> {
        let HeadscaleDatabase::Sqlite(Some(path)) = &self.takeover.sources.config.database else { return None };
        let path = path.display();
        let files = ["", "-wal"].into_iter().filter_map(|suffix| std::fs::metadata(format!("{path}{suffix}")).ok());
        files.filter(|file| file.len() > 0).filter_map(|file| file.modified().ok()).max()
    }

    fn publish(&mut self) {
        let state = self.cluster.view();
        if is_in_service(&state) || !self.takeover.is_wanted {
            self.clients.forget();
        }
        if let (Some(marker), Some(imported)) = (&self.takeover.marker, state.imported())
            && !std::mem::replace(&mut self.is_marked, true)
        {
            marker.write(imported.at, None);
        }
        let finding = match state.imported() {
            Some(imported) => self.after_import(imported.at),
            None => self.before_import(&state),
        };
        self.cluster.hold_for_import(finding.as_ref().and_then(|finding| finding.hold));
        let text = finding.map(|finding| finding.text);
        if let Some(text) = text.as_ref().filter(|_| text != self.cluster.reported(Concern::NotImported)) {
            tracing::warn!("{text}");
        }
        self.cluster.report(Concern::NotImported, text);
    }

    fn before_import(&self, state: &State) -> Option<Finding> {
        let Takeover { is_in_place, is_wanted, has_noise_key, has_old_key, .. } = self.takeover;
        let (database, client) = (self.takeover.database(), *self.clients.first().borrow());
        let missing = "is missing or empty. Check its path and the mounts, or restore it, and restart";
        Some(match (&self.found, client) {
            _ if self.is_import_blocked(state) => Finding::closed(&format!(
                "Headscale's database {database} has not been imported. Delete this cluster's users and auth keys, \
                 stop Headscale, and run \"{}\"",
                self.takeover.command()
            )),
            (Ok(Found::Database(_)), _) if is_in_place && !is_empty(state) => Finding {
                text: format!(
                    "Headscale's database {database} was never imported, and this server already has other users or \
                     keys. To import it instead, {}. To keep this server's data, set import_on_start to false, and restart",
                    self.discard_steps()
                ),
                hold: client.map(|_| AdmissionHold::Everyone),
            },
            (Ok(Found::Nothing | Found::Trace(_)), Some(ip)) => Finding::closed(&format!(
                "a client at {ip} has used this Noise key with an earlier server, but Headscale's database {database} \
                 {missing}"
            )),
            (_, None) if !is_empty(state) => return None,
            (Ok(Found::Nothing), None) if is_wanted && has_old_key => Finding {
                text: format!(
                    "no one can log in, because the Noise key is older than this server, and Headscale's database \
                     {database} {missing}. To start without that data, create a user"
                ),
                hold: Some(AdmissionHold::Logins),
            },
            (Ok(Found::Nothing), None) if is_wanted && has_noise_key => Finding::warning(format!(
                "the tailnet is empty, and has an existing Noise key. If you are replacing Headscale: its database \
                 {database} {missing}"
            )),
            (Ok(Found::Trace(trace)), None) if is_wanted => Finding::closed(&format!(
                "{trace:?} is from an earlier server, but Headscale's database {database} {missing}"
            )),
            (Ok(Found::Nothing | Found::Trace(_)), None) => return None,
            (found, _) => self.not_imported(found.as_ref().err()),
        })
    }

    fn not_imported(&self, error: Option<&ReadError>) -> Finding {
        let step = match self.takeover.is_in_place {
            true => "Restart this server to import it".into(),
            false => format!("Stop Headscale, and run \"{}\"", self.takeover.command()),
        };
        let cause = error.map(|error| format!(" ({error})")).unwrap_or_default();
        let text = format!("Headscale's database {} has not been imported{cause}. {step}", self.takeover.database());
        match self.takeover.is_wanted {
            true => Finding::closed(&text),
            false => Finding {
                text: format!("no one can log in, because {text}. To start without that data, create a user"),
                hold: Some(AdmissionHold::Logins),
            },
        }
    }

    /// Returns a warning if Headscale has run again since the import, as it does during a rollback.
    fn after_import(&self, imported: Time) -> Option<Finding> {
        let (Some(marker), Ok(Found::Database(Summary { digest, last_change, .. }))) =
            (&self.takeover.marker, &self.found)
        else {
            return None;
        };
        marker.digest().map_or(*last_change > Some(imported), |recorded| recorded != *digest).then(|| {
            Finding::warning(format!(
                "Headscale's database {} has changed since its import at {imported}, and this server lacks those \
                 changes. To import it again, {}, and delete {}. To keep this server's data instead, set \
                 import_on_start to false",
                self.takeover.database(),
                self.discard_steps(),
                marker.0.display()
            ))
        })
    }

    fn discard_steps(&self) -> String {
        format!("stop the server, move \"store\" and \"snapshots\" out of {}", self.takeover.data_dir.display())
    }
}
