//! Gives updates precedence over reconnecting clients.

use tokio::sync::watch;

/// Pauses handshakes and full maps while a round of updates is sent during a reconnect storm. Each of them costs as
/// much as updating many streams, and there are pauses between those rounds. Cloning is cheap.
#[derive(Clone, Debug, Default)]
pub struct RoundGate {
    is_closed: watch::Sender<bool>,
}

impl RoundGate {
    /// Waits until no such round is in progress.
    pub async fn pass(&self) {
        // The sender outlives this call, so waiting cannot fail.
        let _ = self.is_closed.subscribe().wait_for(|is_closed| !is_closed).await;
    }

    pub(super) fn set_closed(&self, is_closed: bool) {
        self.is_closed.send_replace(is_closed);
    }
}
