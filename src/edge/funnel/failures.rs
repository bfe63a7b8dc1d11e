//! Remembers the hosts that have just failed, so that visitors don't each wait for them before they get a standby.

use crate::connections::{Owner, Route};
use quorumscale_state::NodeId;
use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

const MEMORY: Duration = Duration::from_secs(30);

#[derive(Default)]
pub struct RecentFailures(Mutex<HashMap<(Owner, String, u16), Instant>>);

impl RecentFailures {
    pub fn add(&self, route: &Route) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, time| time.elapsed() < MEMORY);
        all.insert((route.owner, route.name.clone(), route.port), Instant::now());
    }

    pub fn has(&self, node: NodeId, name: &str, port: u16) -> bool {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(&(Owner::Node(node), name.into(), port)).is_some_and(|time| time.elapsed() < MEMORY)
    }
}
