//! Publishes this replica's configuration whenever the stored settings change.

use super::TailnetSettings;
use super::examples::first_few;
use quorumscale_cluster::Concern;
use quorumscale_config::settings::SettingValues;
use quorumscale_config::{Config, LiveConfig};
use quorumscale_state::State;
use std::sync::Arc;
use tokio::sync::watch;

impl TailnetSettings {
    /// Returns the current configuration, and a task that keeps it up to date. The task never returns.
    pub fn follow(&self) -> (LiveConfig, impl Future<Output = ()> + Send + use<>) {
        let (settings, mut batches) = (self.clone(), self.cluster.changes());
        let (sender, receiver) = watch::channel(self.file.clone());
        let identity = |view: &State| (view.settings_version(), view.settings().cloned(), view.allow_lists().cloned());
        let view = self.cluster.view();
        let mut published = identity(&view);
        self.publish(&view, &sender);
        let task = async move {
            while batches.recv().await.is_some() {
                let view = settings.cluster.view();
                if identity(&view) != published {
                    published = identity(&view);
                    settings.publish(&view, &sender);
                }
            }
            std::future::pending().await
        };
        (receiver, task)
    }

    fn publish(&self, view: &State, sender: &watch::Sender<Arc<Config>>) {
        let stored = self.stored(view);
        let mut resolved = self.resolve_over(&stored, view);
        // A replica may start without a setting that its file requires, in case the cluster stores it.
        let missing =
            self.resolve(&SettingValues::new()).problems.into_iter().find(|it| resolved.problems.contains(it));
        // The cluster's core settings apply even if this replica's configuration file differs.
        let record: SettingValues =
            view.settings().map(|record| super::core_record::values(record)).unwrap_or_default();
        let tolerated = self.resolve(&record).problems;
        let conflict = domain_conflict_warning(&resolved.problems);
        resolved.problems.retain(|problem| !tolerated.contains(problem));
        if !resolved.problems.is_empty() {
            let note = format!(
                "the cluster's settings conflict with this replica's file, so the latest changes are not applied \
                 here ({}). Correct the setting, or correct the file and restart the replica",
                first_few(&resolved.problems).join("; ")
            );
            tracing::error!("{note}");
            return self.cluster.report(Concern::Settings, Some(note));
        }
        let missing = missing.map(|problem| format!("{problem}. Set it with \"quorumscale settings set\""));
        let note = missing.or_else(|| self.restored_lists_warning(view)).or(conflict);
        self.cluster.report(Concern::Settings, note.or_else(|| invalid_dns_warning(&resolved.ignored)));
        if **sender.borrow() != resolved.config {
            tracing::info!(version = view.settings_version(), "applying the cluster's settings");
        }
        // Also if it is the same, because some settings are not part of it.
        sender.send_replace(Arc::new(resolved.config));
    }
}

/// Describes the keys that conflict with the cluster's domain. The file itself is valid, so the replica still starts.
fn domain_conflict_warning(problems: &[String]) -> Option<String> {
    const KEYS: [&str; 2] = ["dns.rfc2136.zone", "dns.authoritative.name_servers"];
    let conflicts: Vec<_> = problems.iter().filter(|problem| KEYS.iter().any(|key| problem.starts_with(key))).collect();
    (!conflicts.is_empty()).then(|| {
        format!(
            "this replica's file conflicts with the cluster's dns.base_domain, so nodes may not get certificates \
             ({}). Correct the file and restart the replica, or run \"quorumscale dns set-domain DOMAIN\"",
            first_few(&conflicts).join("; ")
        )
    })
}

/// Describes the invalid records, name servers and domains, which don't prevent a replica from starting.
fn invalid_dns_warning(ignored: &[String]) -> Option<String> {
    const KEYS: [&str; 3] = ["dns.extra_records", "dns.nameservers", "dns.search_domains"];
    let problems: Vec<_> = ignored.iter().filter(|problem| KEYS.iter().any(|key| problem.starts_with(key))).collect();
    // The problems quote the values, and the status is sent to the other replicas.
    (!problems.is_empty()).then(|| {
        format!(
            "clients cannot use some DNS settings ({:.1000}). Correct the setting, or correct the file and restart \
             the replica",
            first_few(&problems).join("; ")
        )
    })
}

/// Runs `task` with a part of the configuration, and restarts it whenever that part changes. Never returns.
pub async fn restart_on_change<T: Clone + PartialEq, F: Future<Output = ()>>(
    mut config: LiveConfig,
    part: impl Fn(&Config) -> T,
    mut task: impl FnMut(T) -> F,
) {
    loop {
        let current = part(&config.borrow_and_update());
        let running = task(current.clone());
        let changed = async {
            if config.wait_for(|config| part(config) != current).await.is_err() {
                std::future::pending().await
            }
        };
        tokio::select! {
            () = changed => {}
            () = async { running.await; std::future::pending().await } => {}
        }
    }
}
