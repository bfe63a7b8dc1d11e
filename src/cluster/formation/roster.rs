//! The servers that should be members, according to the configuration.

use super::addresses::{self, AddressError};
use super::client::{CallError, Client};
use super::decide::{self, Obstacle};
use super::size::{MAX_REPLICAS, Size, SizeError};
use super::survey::Survey;
use super::{Servers, StatefulSet, is_host_port, volume};
use crate::wire::Pod;
use crate::{InitialState, NEW_CLUSTER, Options};
use quorumscale_state::{ReplicaId, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// How often a member introduces itself to the listed servers that are not in contact with it.
const INTRODUCTION_INTERVAL: Duration = Duration::from_secs(2);
/// The same with a DNS name, which takes a lookup each time.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(5);
/// Limits the number of calls in a survey.
const MAX_KNOWN: u64 = 4 * MAX_REPLICAS;

/// This server's view of which servers exist.
pub struct Roster {
    own_address: String,
    data_dir: PathBuf,
    source: Source,
}

enum Source {
    Pods(StatefulSet, Arc<Size>),
    Servers(List),
}

struct List {
    /// Empty for a replica that has its ID from `cluster.id`.
    servers: Servers,
    /// The result of the last successful lookup.
    listed: Mutex<Vec<String>>,
    /// Other addresses at which there may be members.
    known: Mutex<BTreeSet<String>>,
    initial_state: InitialState,
}

impl List {
    fn listed(&self) -> MutexGuard<'_, Vec<String>> {
        self.listed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn known(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Roster {
    pub fn new(options: &Options) -> Result<Self, SizeError> {
        let source = match &options.stateful_set {
            Some(set) => Source::Pods(set.clone(), Arc::new(Size::open(&set.replicas_path)?)),
            None => {
                let peers = options.peers.iter().map(|(_, address)| address.clone());
                let known = Mutex::new(peers.chain(volume::former_members(&options.data_dir)).collect());
                let servers = options.servers.clone().unwrap_or_default();
                Source::Servers(List { servers, listed: Mutex::default(), known, initial_state: options.initial_state })
            }
        };
        Ok(Self { own_address: options.advertise_addr.clone(), data_dir: options.data_dir.clone(), source })
    }

    /// Returns the StatefulSet and its number of replicas, if this server is a pod.
    pub fn pods(&self) -> Option<(&StatefulSet, &Arc<Size>)> {
        match &self.source {
            Source::Pods(set, size) => Some((set, size)),
            Source::Servers(_) => None,
        }
    }

    /// Returns a description of the servers that have yet to become voters. A member's flag is true if it votes.
    pub fn awaited(
        &self,
        members: &BTreeMap<ReplicaId, (String, bool)>,
        removed: &BTreeSet<ReplicaId>,
    ) -> Option<String> {
        let voters = members.values().filter(|(_, is_voter)| *is_voter).count() as u64;
        let (expected, alternative) = match &self.source {
            Source::Pods(_, size) => (size.get(), "lower the number of replicas"),
            Source::Servers(list) => {
                // A server that an administrator has removed stays out, although it may still be listed.
                let is_vacant = |ordinal: &u64| members.keys().all(|id| id.pod_ordinal() != *ordinal);
                let vacated: BTreeSet<u64> = removed.iter().map(|id| id.pod_ordinal()).filter(is_vacant).collect();
                let key = match list.servers.dns_name() {
                    Some(_) => "lower cluster.bootstrap_expect",
                    None => "remove them from cluster.servers",
                };
                (list.servers.expected.saturating_sub(vacated.len()) as u64, key)
            }
        };
        (voters < expected)
            .then(|| format!("only {voters} of {expected} servers have joined: start the others, or {alternative}"))
    }

    /// Resolves `cluster.servers` again. Keeps the previous addresses if that fails.
    pub async fn resolve(&self) -> Result<(), AddressError> {
        if let Source::Servers(list) = &self.source {
            let listed = addresses::listed(&list.servers).await?;
            *list.listed() = listed;
        }
        Ok(())
    }

    /// Includes a member that has introduced itself in all later surveys.
    pub fn add_member(&self, address: &str) {
        if let Source::Servers(list) = &self.source
            && is_host_port(address)
        {
            let mut known = list.known();
            if (known.len() as u64) < MAX_KNOWN {
                known.insert(address.to_owned());
            }
        }
    }

    /// Returns the time between two introductions. It is zero for pods, which need none.
    pub fn introduction_interval(&self) -> Duration {
        match &self.source {
            Source::Pods(..) => Duration::ZERO,
            Source::Servers(list) if list.servers.dns_name().is_some() => LOOKUP_INTERVAL,
            Source::Servers(_) => INTRODUCTION_INTERVAL,
        }
    }

    /// Returns the part of this server's description that comes from its configuration.
    pub fn describe(&self) -> Pod {
        let own = Pod { address: self.own_address.clone(), ..Pod::default() };
        match &self.source {
            Source::Pods(set, size) => Pod { ordinal: set.ordinal, replicas: size.get(), ..own },
            Source::Servers(list) => Pod { listed: list.listed().clone(), ..own },
        }
    }

    /// Describes this server while it has no replica.
    pub fn describe_empty(&self) -> Pod {
        let had_data = match &self.source {
            // Pods have a deadline instead.
            Source::Pods(..) => false,
            Source::Servers(list) => list.initial_state == InitialState::Existing || volume::had_data(&self.data_dir),
        };
        Pod { had_data, may_create: self.data_dir.join(NEW_CLUSTER).exists(), ..self.describe() }
    }

    /// Asks all other servers to describe themselves. `own` describes this one.
    pub async fn survey(&self, client: &Client, own: Pod) -> Survey {
        let list = match &self.source {
            Source::Pods(set, _) => return client.survey_pods(&set.peer_address, own).await,
            Source::Servers(list) => list,
        };
        let resolved = self.resolve().await;
        let listed = list.listed().clone();
        let known: Vec<String> = list.known().iter().cloned().collect();
        let seeds = [listed.as_slice(), known.as_slice()].concat();
        let mut survey = client.survey_servers(&seeds, Pod { listed: listed.clone(), ..own }).await;
        survey.excuse_unlisted(&listed);
        // The name may have more servers by now, so it counts as one that doesn't respond.
        if let Err(error) = resolved {
            survey.responses.insert(list.servers.entries.concat(), Err(CallError::Address(error)));
        }
        survey
    }

    /// Checks whether this server is the one to create the cluster, provided that all servers are empty.
    #[allow(clippy::disallowed_methods, reason = "there is no cluster yet")]
    pub fn check_founder(&self, survey: &Survey) -> Result<(), Obstacle> {
        match &self.source {
            Source::Pods(set, _) => {
                let is_in_time = set.bootstrap_until.is_some_and(|until| Time::now() < until);
                decide::check_founding_pod(set.ordinal, is_in_time || self.data_dir.join(NEW_CLUSTER).exists())
            }
            Source::Servers(list) => decide::check_founding_server(&self.own_address, list.servers.expected, survey),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn awaited(voters: &[u64], learners: &[u64], removed: &[u64]) -> Option<String> {
        let entries = Vec::from_iter((1..=3).map(|host| format!("192.0.2.{host}:7946")));
        let options = Options {
            servers: Some(Servers { entries, expected: 3, finds_own_address: true }),
            ..Options::for_tests(ReplicaId(1), "missing".into(), crate::testing::settings())
        };
        let members = voters.iter().chain(learners).map(|id| (ReplicaId(*id), (String::new(), voters.contains(id))));
        Roster::new(&options).unwrap().awaited(&members.collect(), &removed.iter().copied().map(ReplicaId).collect())
    }

    #[test]
    fn listed_server_is_awaited_until_it_votes_or_is_removed() {
        assert!(awaited(&[1], &[], &[]).unwrap().starts_with("only 1 of 3 servers have joined"));
        assert!(awaited(&[1, 2], &[3], &[]).unwrap().starts_with("only 2 of 3"));
        assert!(awaited(&[1, 2], &[13], &[3]).unwrap().starts_with("only 2 of 3"));
        assert_eq!(awaited(&[1, 2, 13], &[], &[3]), None);
        assert_eq!(awaited(&[1, 2], &[], &[3, 13]), None);
    }
}
