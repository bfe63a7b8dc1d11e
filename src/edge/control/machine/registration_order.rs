//! Keeps a canceled registration from undoing the machine's next one.
//!
//! `tailscale up` starts a login, cancels it, and starts another with a new node key. A write continues after its
//! request is canceled. If it were applied last, the node would be left with a key that its client has discarded.

use futures::FutureExt;
use futures::future::BoxFuture;
use quorumscale_tailcfg::MachineKey;
use quorumscale_util::boxed::SpawnBoxed;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use tokio::runtime::Handle;

/// Serializes the writes of each machine on this replica.
#[derive(Default)]
pub(super) struct RegistrationOrder {
    queues: Mutex<HashMap<MachineKey, Weak<Queue>>>,
}

type Queue = tokio::sync::Mutex<()>;

impl RegistrationOrder {
    /// Runs `write` after the machine's earlier writes. Once started, it finishes even if the caller is canceled.
    pub async fn run<T: Send + 'static>(
        &self,
        machine: MachineKey,
        write: impl Future<Output = T> + Send + 'static,
    ) -> T {
        let turn = self.queue_of(machine).lock_owned().await;
        let mut started = FinishOnDrop(None);
        let result = started.0.insert(write.inspect(|_| drop(turn)).boxed()).await;
        started.0 = None;
        result
    }

    fn queue_of(&self, machine: MachineKey) -> Arc<Queue> {
        let mut queues = self.queues.lock().unwrap_or_else(PoisonError::into_inner);
        // Prune only when the map is about to grow, to amortize the cost of the scan.
        if queues.len() == queues.capacity() {
            queues.retain(|_, queue| queue.strong_count() > 0);
        }
        queues.get(&machine).and_then(Weak::upgrade).unwrap_or_else(|| {
            let queue = Arc::default();
            queues.insert(machine, Arc::downgrade(&queue));
            queue
        })
    }
}

/// Moves an unfinished future to its own task when dropped.
struct FinishOnDrop<T: Send + 'static>(Option<BoxFuture<'static, T>>);

impl<T: Send + 'static> Drop for FinishOnDrop<T> {
    fn drop(&mut self) {
        if let (Some(future), Ok(runtime)) = (self.0.take(), Handle::try_current()) {
            runtime.spawn_boxed(future);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::oneshot;

    #[tokio::test]
    async fn canceled_write_holds_up_only_its_machine() {
        let order = RegistrationOrder::default();
        let (one, other) = (MachineKey([1; 32]), MachineKey([2; 32]));
        let (finish, finished) = oneshot::channel::<()>();
        assert!(order.run(one, finished).now_or_never().is_none());
        tokio::task::yield_now().await;
        assert!(order.run(other, async {}).now_or_never().is_some());
        assert!(order.run(one, async {}).now_or_never().is_none());
        finish.send(()).expect("the canceled write is still running");
        order.run(one, async {}).await;
    }

    #[tokio::test]
    async fn idle_machines_are_pruned() {
        let order = RegistrationOrder::default();
        for byte in 0..=255 {
            order.run(MachineKey([byte; 32]), async {}).await;
        }
        assert!(order.queues.lock().unwrap().len() < 16);
    }
}
