//! Determines whether a restarted server is healthy or keeps crashing.

use super::host::Host;
use std::time::Duration;

/// How long a server must stay healthy.
const STEADY: Duration = Duration::from_secs(10);
/// A single exit can have another cause, such as a repair.
const MAX_CRASHES: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// The server was healthy for a while, and has not crashed since.
    Steady,
    /// The server crashed several times without being steady in between.
    Crashing,
    Unknown,
}

pub struct Watch {
    started_at: Duration,
    restarts: u64,
    crashes: u64,
    healthy_since: Option<Duration>,
    is_steady: bool,
}

impl Watch {
    pub fn start(host: &mut dyn Host) -> Self {
        let restarts = host.automatic_restarts().unwrap_or(0);
        Self { started_at: host.uptime(), restarts, crashes: 0, healthy_since: None, is_steady: false }
    }

    pub fn age(&self, host: &dyn Host) -> Duration {
        host.uptime() - self.started_at
    }

    pub fn observe(&mut self, host: &mut dyn Host) -> Health {
        // A manual restart resets systemd's counter.
        let restarts = host.automatic_restarts().unwrap_or(self.restarts);
        let new_crashes = restarts.saturating_sub(std::mem::replace(&mut self.restarts, restarts));
        if new_crashes > 0 {
            (self.crashes, self.healthy_since, self.is_steady) = (self.crashes + new_crashes, None, false);
        }
        if self.crashes >= MAX_CRASHES {
            return Health::Crashing;
        }
        if !self.is_steady {
            self.healthy_since = host.is_healthy().then(|| self.healthy_since.unwrap_or(host.uptime()));
            self.is_steady = self.healthy_since.is_some_and(|since| host.uptime() - since >= STEADY);
        }
        if !self.is_steady {
            return Health::Unknown;
        }
        self.crashes = 0;
        Health::Steady
    }
}
