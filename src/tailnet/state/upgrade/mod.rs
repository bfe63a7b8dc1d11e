//! The progress of `cluster upgrade start`.
//!
//! The record describes what each replica should do now, so any leader can continue an upgrade, and a replica that
//! restarts finds its task again. The leader advances it with the steps that [`decide()`] returns. The data format is
//! held for as long as the upgrade is active, so that every replica can go back.
//!
//! Two releases read and write this record during each upgrade. It has no deadlines: the leader measures time with its
//! monotonic clock, so neither a wrong clock nor a power failure can roll an upgrade back or finish it.

mod decide;

pub use decide::{LOCAL_ROLLBACK, Member, Report, Timers, decide};

use crate::apply::{Edited, Transaction};
use crate::table::UpgradeTable;
use crate::{Conflict, Done, Refused, ReplicaId, State, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The release that an admin has chosen, and how to install it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    pub version: String,
    /// The release of the replica that accepted the plan. If it equals `version`, the plan installs another build.
    pub from_version: String,
    /// The release's `SHA256SUMS` file. Each replica verifies its signature before it stages a file.
    pub checksums: String,
    pub signature: String,
    /// Where the replicas download their files. `None` if the admin uploads them.
    pub url: Option<String>,
    /// How long all replicas run the release before the upgrade is finished.
    pub wait_seconds: u64,
    pub skips_backup: bool,
}

/// The current or latest upgrade.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upgrade {
    /// The serial number of the command that started the upgrade.
    pub id: u64,
    /// That of the last change. A step or a report that is based on an earlier one is ignored.
    pub revision: u64,
    pub plan: Plan,
    pub phase: Phase,
    /// No step depends on these two times.
    pub started: Time,
    pub changed: Time,
    /// The path of the backup from before the first restart.
    pub backup: Option<String>,
    /// The replicas that were instructed to install the release.
    pub upgraded: BTreeSet<ReplicaId>,
    /// The replicas that were instructed to go back.
    pub reverted: BTreeSet<ReplicaId>,
    /// Why the upgrade failed. `None` if it was canceled.
    pub failure: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    Staging,
    BackingUp,
    Installing(ReplicaId),
    Waiting,
    RollingBack,
    /// The replicas discard their previous release. Until all have, one could go back, so the format is still held.
    Finishing,
    Finished,
    /// Every replica runs the release that it ran before.
    RolledBack,
    /// The upgrade has ended, and the replicas may run different releases.
    Abandoned,
}

/// A decision of the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    BackUp,
    RecordBackup(String),
    Install(ReplicaId),
    Wait,
    Commit,
    Finish,
    Fail(String),
    Abandon(String),
    Revert(ReplicaId),
    EndRollback,
}

/// What a replica has to do now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Duty {
    Stage,
    Install,
    Revert,
    /// Keep the installed release, because the data format is about to change.
    Commit,
    Nothing,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum UpgradeEdit {
    /// Does nothing if the same release is already being installed.
    Start(Plan),
    Advance {
        revision: u64,
        step: Step,
    },
    /// Rolls back an active upgrade, or dismisses the warning about one that failed.
    Cancel {
        abandons: bool,
    },
    /// Ends the waiting period early.
    Finish,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum UpgradeConflict {
    #[error("the upgrade to {0} is still active: wait for it, or run \"quorumscale cluster upgrade cancel\"")]
    Active(String),
    #[error("no upgrade is active: see \"quorumscale cluster upgrade status\"")]
    Inactive,
    #[error("the upgrade to {0} is past its waiting period: to go back, restore its backup with the previous release")]
    Committed(String),
    #[error("not all replicas run {0}, so the upgrade cannot be finished: see \"quorumscale cluster upgrade status\"")]
    Incomplete(String),
    #[error("the upgrade to {0} is not rolling back: cancel it without --abandon first")]
    NotRollingBack(String),
}

/// Returns the current or latest upgrade. `state` must be the default tailnet's.
pub fn latest(state: &State) -> Option<&Arc<Upgrade>> {
    state.tables.upgrade.get(&())
}

/// Returns the upgrade that is in progress, which holds the data format.
pub fn active(state: &State) -> Option<&Arc<Upgrade>> {
    latest(state).filter(|upgrade| upgrade.is_active())
}

impl Upgrade {
    pub fn is_active(&self) -> bool {
        !matches!(self.phase, Phase::Finished | Phase::RolledBack | Phase::Abandoned)
    }

    pub fn duty(&self, replica: ReplicaId) -> Duty {
        match self.phase {
            Phase::Installing(id) if id == replica => Duty::Install,
            // A replica that joins during the upgrade still needs the release.
            Phase::Staging | Phase::BackingUp | Phase::Installing(_) | Phase::Waiting => Duty::Stage,
            Phase::RollingBack if self.reverted.contains(&replica) => Duty::Revert,
            Phase::Finishing | Phase::Finished | Phase::Abandoned => Duty::Commit,
            Phase::RollingBack | Phase::RolledBack => Duty::Nothing,
        }
    }

    /// Returns the warning for `cluster status`.
    pub fn warning(&self) -> Option<String> {
        let (version, failure) = (&self.plan.version, self.failure.as_deref());
        match self.phase {
            Phase::RollingBack => Some(format!(
                "the upgrade to {version} is rolling back, because {}. See \"quorumscale cluster upgrade status\"",
                failure.unwrap_or("it was canceled")
            )),
            Phase::RolledBack => Some(format!(
                "the upgrade to {version} failed, and all replicas run their previous release: {}. Start it again, or \
                 dismiss this warning with \"quorumscale cluster upgrade cancel\"",
                failure?
            )),
            Phase::Abandoned => Some(format!(
                "the upgrade to {version} is incomplete, because {}. Start it again, or dismiss this warning with \
                 \"quorumscale cluster upgrade cancel\"",
                failure?
            )),
            _ => None,
        }
    }

    /// Returns the audit entry's action and detail, if the step has one.
    fn take(&mut self, step: &Step) -> AuditEntry {
        match step {
            Step::BackUp => self.phase = Phase::BackingUp,
            Step::RecordBackup(path) => self.backup = Some(path.clone()),
            Step::Install(replica) => {
                self.phase = Phase::Installing(*replica);
                self.upgraded.insert(*replica);
            }
            Step::Wait => self.phase = Phase::Waiting,
            Step::Commit => {
                self.phase = Phase::Finishing;
                return Some(("upgrade.finish", String::new()));
            }
            Step::Finish => self.phase = Phase::Finished,
            Step::Abandon(reason) => {
                (self.phase, self.failure) = (Phase::Abandoned, Some(reason.clone()));
                return Some(("upgrade.fail", reason.clone()));
            }
            Step::Fail(reason) => {
                self.roll_back(Some(reason.clone()));
                return Some(("upgrade.fail", reason.clone()));
            }
            Step::Revert(replica) => _ = self.reverted.insert(*replica),
            Step::EndRollback => {
                self.phase = Phase::RolledBack;
                return Some(("upgrade.rollback", String::new()));
            }
        }
        None
    }

    fn roll_back(&mut self, failure: Option<String>) {
        self.phase = if self.upgraded.is_empty() { Phase::RolledBack } else { Phase::RollingBack };
        self.failure = failure;
    }
}

impl UpgradeEdit {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        let Some((mut upgrade, entry)) = self.edited(txn)? else { return Ok(Edited::UNAUDITED) };
        (upgrade.revision, upgrade.changed) = (txn.serial(), txn.now());
        let version = upgrade.plan.version.clone();
        txn.put::<UpgradeTable>((), upgrade);
        Ok(entry.map_or(Edited::UNAUDITED, |(action, detail)| Edited::audited(Done::Nothing, action, version, detail)))
    }

    /// Returns `None` if nothing changes.
    fn edited(&self, txn: &Transaction) -> Result<Option<(Upgrade, AuditEntry)>, Conflict> {
        let audited = |upgrade, action| Ok(Some((upgrade, Some((action, String::new())))));
        match (self, latest(txn).map(|upgrade| Upgrade::clone(upgrade))) {
            (Self::Start(plan), Some(old)) if old.is_active() => {
                let is_repeated = old.plan.checksums == plan.checksums && old.phase != Phase::RollingBack;
                if is_repeated { Ok(None) } else { Err(UpgradeConflict::Active(old.plan.version).into()) }
            }
            (Self::Start(plan), _) => {
                let upgrade = Upgrade {
                    id: txn.serial(),
                    revision: txn.serial(),
                    plan: plan.clone(),
                    phase: Phase::Staging,
                    started: txn.now(),
                    changed: txn.now(),
                    backup: None,
                    upgraded: BTreeSet::new(),
                    reverted: BTreeSet::new(),
                    failure: None,
                };
                audited(upgrade, "upgrade.start")
            }
            (Self::Advance { revision, step }, Some(mut upgrade)) if upgrade.revision == *revision => {
                let entry = upgrade.take(step);
                Ok(Some((upgrade, entry)))
            }
            (Self::Advance { .. }, _) => Ok(None),
            (Self::Cancel { abandons }, Some(mut upgrade)) => {
                match (upgrade.phase, *abandons) {
                    (Phase::RolledBack | Phase::Abandoned, _) if upgrade.failure.is_some() => upgrade.failure = None,
                    (Phase::RolledBack | Phase::Abandoned, _) | (Phase::RollingBack, false) => return Ok(None),
                    (Phase::Finishing | Phase::Finished, _) => {
                        return Err(UpgradeConflict::Committed(upgrade.plan.version).into());
                    }
                    (Phase::RollingBack, true) => {
                        (upgrade.phase, upgrade.failure) = (Phase::Abandoned, None);
                        return audited(upgrade, "upgrade.abandon");
                    }
                    (_, true) => return Err(UpgradeConflict::NotRollingBack(upgrade.plan.version).into()),
                    (_, false) => upgrade.roll_back(None),
                }
                audited(upgrade, "upgrade.cancel")
            }
            (Self::Finish, Some(mut upgrade)) if upgrade.is_active() && upgrade.phase != Phase::Finishing => {
                if upgrade.phase != Phase::Waiting {
                    return Err(UpgradeConflict::Incomplete(upgrade.plan.version).into());
                }
                let entry = upgrade.take(&Step::Commit);
                Ok(Some((upgrade, entry)))
            }
            (Self::Finish, _) => Ok(None),
            (Self::Cancel { .. }, None) => Err(UpgradeConflict::Inactive.into()),
        }
    }
}

type AuditEntry = Option<(&'static str, String)>;
