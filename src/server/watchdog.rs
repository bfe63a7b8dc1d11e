//! Gets a frozen replica restarted. The kernel accepts connections on its behalf, so clients would keep choosing it.
//!
//! A thread checks that each runtime still runs tasks, and exits the process if one doesn't. The same thread feeds
//! systemd's watchdog, which covers a process that is stopped as a whole.

use super::deflector::Deflector;
use quorumscale_util::boxed::SpawnBoxed;
use quorumscale_util::process::end_stuck_process;
use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

/// The limits count checks rather than time, so that a process that was paused gets the chance to continue.
const INTERVAL: Duration = Duration::from_secs(1);
const CHECKS_BEFORE_DEFLECTING: u32 = 3;
/// Generous, because a change that keeps one replica busy does the same to all.
const CHECKS_BEFORE_EXITING: u32 = 45;

/// Runs until it is dropped.
pub struct Watchdog(mpsc::Sender<Watched>);

struct Watched {
    runtimes: Vec<Pulse>,
    deflector: Deflector,
}

impl Watchdog {
    pub fn start() -> io::Result<Self> {
        let (sender, receiver) = mpsc::channel();
        std::thread::Builder::new().name("watchdog".into()).spawn(move || run(&receiver))?;
        Ok(Self(sender))
    }

    /// Starts checking the runtimes.
    pub fn watch(&self, runtimes: [(&'static str, Handle); 2], deflector: Deflector) {
        let runtimes = runtimes.into_iter().map(|(name, runtime)| Pulse::new(name, runtime)).collect();
        let _ = self.0.send(Watched { runtimes, deflector });
    }
}

fn run(updates: &mpsc::Receiver<Watched>) {
    let (mut watched, mut was_stalled) = (None, false);
    loop {
        super::systemd::feed_watchdog();
        match updates.recv_timeout(INTERVAL) {
            Ok(update) => watched = Some(update),
            Err(RecvTimeoutError::Disconnected) => return,
            Err(RecvTimeoutError::Timeout) => {}
        }
        let Some(Watched { runtimes, deflector }) = &mut watched else { continue };
        let Some((missed, name)) = runtimes.iter_mut().map(|pulse| (pulse.check(), pulse.name)).max() else { continue };
        if missed >= CHECKS_BEFORE_EXITING {
            end_stuck_process(
                format!("the {name} runtime has not run any task for {:?}", INTERVAL * missed),
                "systemd will restart it; if this happens again, check the disk and the program that reads this log",
            );
        }
        let is_stalled = missed >= CHECKS_BEFORE_DEFLECTING;
        if std::mem::replace(&mut was_stalled, is_stalled) || is_stalled {
            deflector.set(is_stalled);
        }
    }
}

/// Checks one runtime by giving it a task.
struct Pulse {
    name: &'static str,
    runtime: Handle,
    task: JoinHandle<()>,
    missed: u32,
}

impl Pulse {
    fn new(name: &'static str, runtime: Handle) -> Self {
        Self { name, task: runtime.spawn_boxed(async {}), runtime, missed: 0 }
    }

    /// Returns the number of consecutive checks at which the task had not run.
    fn check(&mut self) -> u32 {
        match self.task.is_finished() {
            true => *self = Self::new(self.name, self.runtime.clone()),
            false => self.missed += 1,
        }
        self.missed
    }
}
