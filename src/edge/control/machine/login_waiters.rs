//! Waits for decisions on pending logins and SSH checks
//! (docs/contributing/protocol.md, "Interactive logins" and "SSH checks").

use quorumscale_cluster::{Cluster, FeedEvent, Subscription};
use quorumscale_state::{AuthId, Change, LoginDecision, SshVerdict, State};
use quorumscale_util::boxed;
use quorumscale_util::supervisor::supervised;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until, timeout};

/// How often a waiter polls the state, in addition to being notified.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Notifies waiters when their login is decided on any replica. A single task watches the cluster's changes, so each
/// change wakes only the waiters that it affects.
pub(super) struct LoginWaiters {
    waiting: Mutex<HashMap<AuthId, Waiting>>,
}

#[derive(Default)]
struct Waiting {
    waiters: usize,
    notify: Arc<Notify>,
}

impl LoginWaiters {
    /// Spawns the watcher task, which exits after the returned value is dropped.
    pub fn spawn(cluster: &Cluster) -> Arc<Self> {
        let logins = Arc::new(Self { waiting: Mutex::default() });
        boxed::spawn(supervised(wake(Arc::downgrade(&logins), cluster.changes())));
        logins
    }

    /// Waits up to `time_limit` for the login to be decided or removed. Returns a view that includes the outcome.
    pub async fn decided(&self, cluster: &Cluster, id: &AuthId, time_limit: Duration) -> Arc<State> {
        let is_pending = |view: &State| view.login(id).is_some_and(|login| login.verdict == LoginDecision::Waiting);
        self.wait_while(cluster, id, time_limit, is_pending).await
    }

    /// Waits for an SSH check in the same way as [`LoginWaiters::decided`].
    pub async fn ssh_decided(&self, cluster: &Cluster, id: &AuthId, time_limit: Duration) -> Arc<State> {
        let is_pending = |view: &State| view.ssh_check(id).is_some_and(|check| check.verdict == SshVerdict::Waiting);
        self.wait_while(cluster, id, time_limit, is_pending).await
    }

    async fn wait_while(
        &self,
        cluster: &Cluster,
        id: &AuthId,
        time_limit: Duration,
        is_pending: impl Fn(&State) -> bool,
    ) -> Arc<State> {
        let waiter = self.enter(id);
        let deadline = Instant::now() + time_limit;
        loop {
            let mut notified = pin!(waiter.notify.notified());
            // Register for notifications before reading the state, so that no decision is missed.
            notified.as_mut().enable();
            let view = cluster.view();
            if !is_pending(&view) || Instant::now() >= deadline {
                return view;
            }
            let next = deadline.min(Instant::now() + POLL_INTERVAL);
            tokio::select! {
                () = notified => {}
                () = sleep_until(next) => {}
            }
        }
    }

    fn enter(&self, id: &AuthId) -> Waiter<'_> {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let entry = waiting.entry(id.clone()).or_default();
        entry.waiters += 1;
        Waiter { logins: self, id: id.clone(), notify: entry.notify.clone() }
    }

    fn wake_one(&self, id: &AuthId) {
        let waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(entry) = waiting.get(id) {
            entry.notify.notify_waiters();
        }
    }

    fn wake_all(&self) {
        let waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        waiting.values().for_each(|entry| entry.notify.notify_waiters());
    }
}

struct Waiter<'a> {
    logins: &'a LoginWaiters,
    id: AuthId,
    notify: Arc<Notify>,
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        let mut waiting = self.logins.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        if let Entry::Occupied(mut entry) = waiting.entry(self.id.clone()) {
            entry.get_mut().waiters -= 1;
            if entry.get().waiters == 0 {
                entry.remove();
            }
        }
    }
}

async fn wake(logins: Weak<LoginWaiters>, mut changes: Subscription) {
    loop {
        let next = timeout(POLL_INTERVAL, changes.recv()).await;
        let Some(logins) = logins.upgrade() else { return };
        match next {
            Ok(Some(FeedEvent::Batch(batch))) => {
                for change in &batch.changes {
                    if let Change::LoginDecided(id) = change {
                        logins.wake_one(id);
                    }
                }
            }
            Ok(Some(FeedEvent::Resync)) => logins.wake_all(),
            Ok(None) => return logins.wake_all(),
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::Batch;
    use tokio::sync::broadcast;

    fn decided(id: &AuthId) -> FeedEvent {
        let changes = vec![Change::LoginDecided(id.clone())];
        FeedEvent::Batch(Arc::new(Batch { index: 1, view: Arc::default(), changes }))
    }

    #[tokio::test]
    async fn decision_wakes_only_its_waiters() {
        let logins = Arc::new(LoginWaiters { waiting: Mutex::default() });
        let (sender, receiver) = broadcast::channel(4);
        tokio::spawn(wake(Arc::downgrade(&logins), receiver.into()));
        let (one, other) = (AuthId::generate(), AuthId::generate());
        let (first, second, unrelated) = (logins.enter(&one), logins.enter(&one), logins.enter(&other));
        let (first, second) = (first.notify.notified(), second.notify.notified());
        let mut unrelated = pin!(unrelated.notify.notified());
        assert!(!unrelated.as_mut().enable());
        sender.send(decided(&one)).unwrap();
        timeout(POLL_INTERVAL, async { tokio::join!(first, second) }).await.unwrap();
        assert!(!unrelated.as_mut().enable());
    }

    #[tokio::test]
    async fn resync_wakes_all_waiters() {
        let logins = Arc::new(LoginWaiters { waiting: Mutex::default() });
        let (sender, receiver) = broadcast::channel(1);
        let waiter = logins.enter(&AuthId::generate());
        let notified = waiter.notify.notified();
        for _ in 0..3 {
            sender.send(decided(&AuthId::generate())).unwrap();
        }
        tokio::spawn(wake(Arc::downgrade(&logins), receiver.into()));
        timeout(POLL_INTERVAL, notified).await.unwrap();
    }

    #[tokio::test]
    async fn dropped_waiters_are_removed() {
        let logins = LoginWaiters { waiting: Mutex::default() };
        let id = AuthId::generate();
        let (one, two) = (logins.enter(&id), logins.enter(&id));
        drop(one);
        assert_eq!(logins.waiting.lock().unwrap().len(), 1);
        drop(two);
        assert!(logins.waiting.lock().unwrap().is_empty());
    }
}
