//! Limits a hosted tailnet's writes by their number and by the work that they cause.
//!
//! Every replica applies every entry, so each one charges the work of writes that came through the others too.

use crate::{Cluster, Unavailable, WriteError};
use quorumscale_limits::Pacer;
use quorumscale_state::{Command, Envelope, Removal, Row, State, TailnetId};
use std::time::Duration;
use tokio::sync::SemaphorePermit;

/// How long a write waits for its tailnet's quota before it is refused.
const MAX_WAIT: Duration = Duration::from_secs(5);
/// How long a write waits if it must not be refused.
const MAX_DELAY: Duration = Duration::from_millis(500);
/// For how long a tailnet can save up its quota.
const WRITE_BURST: Duration = Duration::from_secs(10);
const WORK_BURST: Duration = Duration::from_secs(30);
/// The time for which earlier work can block a tailnet.
const MAX_DEBT: Duration = Duration::from_secs(120);
/// The records and bytes that count as one write.
const ROWS_PER_WRITE: usize = 16;
const BYTES_PER_WRITE: usize = 8 << 10;
/// All tailnets wait while an entry is applied. Longer steps must be too rare to affect their 99th percentile.
const LONG_STEP: Duration = Duration::from_millis(10);
/// The writes that each further millisecond counts as, which allows 0.1% of the time at the default quota.
const WRITES_PER_LONG_MILLI: f64 = 20.0;
/// They also wait while a large entry is replicated and synced, which the time in `apply` leaves out.
const BYTES_PER_LONG_MILLI: usize = 10 << 10;
const LONG_STEP_BURST: Duration = Duration::from_secs(300);
/// Allows a refused large request every three seconds at the default quota.
const WRITES_PER_REFUSAL: f64 = 60.0;
/// Less than the CLI's timeout.
const MAX_REFUSAL_DELAY: Duration = Duration::from_secs(3);
/// A reserve has room for two requests, and then for one at this interval.
const RESERVE_INTERVAL: Duration = Duration::from_secs(10);

/// The writes that share a limit on their work, so that a tailnet's admins and nodes cannot block each other.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Source {
    Admins,
    Nodes,
}

impl Source {
    /// Returns `None` for a write that is not charged. An operator must be able to intervene in any tailnet.
    pub fn of(envelope: &Envelope) -> Option<Self> {
        let source = if envelope.caller.credential.is_some() { Self::Admins } else { Self::Nodes };
        (!envelope.tailnet.is_default() && envelope.caller.operator.is_none()).then_some(source)
    }
}

pub(crate) struct WriteQuotas {
    writes: Pacer<TailnetId>,
    removals: Pacer<TailnetId>,
    refusals: Pacer<(TailnetId, String)>,
    work: Pacer<(TailnetId, Source)>,
    /// For each kind of command, so that a large change blocks only others like it.
    long_steps: Pacer<(TailnetId, &'static str)>,
    reserves: Pacer<(TailnetId, &'static str)>,
}

/// Returns how long an entry keeps the other tailnets waiting, even if it changes nothing.
pub(crate) fn delay_by(entry: &[u8], apply_time: Duration) -> Duration {
    apply_time.max(Duration::from_millis((entry.len() / BYTES_PER_LONG_MILLI) as u64))
}

fn rate(state: &State) -> f64 {
    state.tailnet().map(|tailnet| tailnet.quotas).unwrap_or_default().writes_per_second.into()
}

impl WriteQuotas {
    pub fn new() -> Self {
        Self {
            writes: Pacer::new(WRITE_BURST),
            removals: Pacer::new(WRITE_BURST),
            refusals: Pacer::new(WRITE_BURST),
            work: Pacer::new(WORK_BURST),
            long_steps: Pacer::new(LONG_STEP_BURST),
            reserves: Pacer::new(RESERVE_INTERVAL),
        }
    }

    /// Charges the records that an entry has written, or else one write for each millisecond. The replicas measure
    /// different times, which is harmless, because this only affects the writes that they propose later.
    pub fn charge(&self, state: &State, source: Source, kind: &'static str, rows: &[Row], time: Duration) {
        let bytes: usize = rows.iter().filter_map(|row| row.value.as_ref()).map(Vec::len).sum();
        let work = (rows.len() / ROWS_PER_WRITE + bytes / BYTES_PER_WRITE).max(time.as_millis() as usize) as f64;
        // Otherwise, admins could multiply their quota by writing through several replicas. A stored response
        // belongs to a write that has been charged.
        let is_change = source == Source::Admins && kind != "RememberResponse";
        let work = work.max(f64::from(is_change)).min(MAX_DEBT.as_secs_f64() * rate(state));
        _ = self.work.reserve((state.tailnet_id(), source), work, rate(state), MAX_DEBT);
        if let Some(excess) = time.checked_sub(LONG_STEP).filter(|_| source == Source::Admins) {
            let writes = (excess.as_millis() as f64 * WRITES_PER_LONG_MILLI).min(MAX_DEBT.as_secs_f64() * rate(state));
            _ = self.long_steps.reserve((state.tailnet_id(), kind), writes, rate(state), MAX_DEBT);
        }
    }
}

impl Cluster {
    fn quotas(&self) -> &WriteQuotas {
        &self.replica.node.feed().hosted().quotas
    }

    /// Admits a request that can take access away, although a quota is exhausted. Each kind has its own reserve.
    pub fn use_reserve(&self, kind: &'static str) -> Result<(), Duration> {
        self.quotas()
            .reserves
            .reserve((self.tailnet(), kind), RESERVE_INTERVAL.as_secs_f64(), 1.0, Duration::ZERO)
            .map(drop)
    }

    /// Charges a write that is expensive to prepare and can take access away. Returns the handle to write it with.
    pub async fn prepay(&self, kind: &'static str) -> Result<Self, Unavailable> {
        if self.scope.is_some() && !self.is_operator() {
            tokio::time::sleep(self.charge(Source::Admins, Removal::Possible, kind, 1, false)?).await;
        }
        Ok(Self { is_prepaid: true, ..self.clone() })
    }

    /// Charges a command to a hosted tailnet's quota, and waits for its turn.
    pub(crate) async fn wait_for_quota(&self, envelope: &Envelope) -> Result<Option<SemaphorePermit<'_>>, Unavailable> {
        let Some((scope, source)) = self.scope.as_ref().zip(Source::of(envelope)) else { return Ok(None) };
        let rules = envelope.rules(&self.root_view());
        let wait = if self.is_prepaid {
            Duration::ZERO
        } else {
            self.charge(
                source,
                rules.removal,
                rules.reserve.unwrap_or(envelope.command.name()),
                rules.cost,
                rules.is_large,
            )?
        };
        // Even an elapsed timer would take up to a millisecond.
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        if rules.cost > 0 {
            scope.account.count(|usage| usage.writes += 1);
        }
        Ok(scope.in_flight.acquire().await.ok())
    }

    /// Counts the refusals by the quotas that the state machine enforces.
    pub(crate) fn count_if_full(&self, error: &WriteError) {
        if let (Some(account), WriteError::Refused(refused)) = (self.account(), error)
            && let Some(quota) = self.view().tailnet().and_then(|tailnet| tailnet.exceeded_quota(refused))
        {
            account.count_refusal(quota);
        }
    }

    /// Returns how long a write has to wait.
    fn charge(
        &self,
        source: Source,
        removal: Removal,
        kind: &'static str,
        cost: usize,
        is_large: bool,
    ) -> Result<Duration, Unavailable> {
        let (id, rate, quotas) = (self.tailnet(), rate(&self.view()), self.quotas());
        if removal == Removal::Only {
            return Ok(quotas.removals.reserve(id, 1.0, rate, MAX_DELAY).unwrap_or(MAX_DELAY));
        }
        let debt = match source {
            // After a long wait, writes would all start together, before the first one's work is known.
            Source::Admins => quotas.work.reserve((id, source), 0.0, rate, MAX_DELAY),
            Source::Nodes => quotas.work.reserve((id, source), 0.0, rate, MAX_DELAY).or(Ok(MAX_DELAY)),
        };
        let long_steps = match source {
            Source::Admins => quotas.long_steps.reserve((id, kind), 0.0, rate, Duration::ZERO),
            Source::Nodes => Ok(Duration::ZERO),
        };
        let wait = long_steps
            .and(debt)
            .and_then(|debt| Ok(debt.max(quotas.writes.reserve(id, cost as f64, rate, MAX_WAIT)?)));
        let from_reserve = |wait| match removal {
            // The budget for long steps is per command kind, so it already acts as a reserve.
            Removal::Possible if is_large && long_steps.is_err() => Err(wait),
            Removal::Possible => self.use_reserve(kind).map(|()| Duration::ZERO),
            Removal::Never | Removal::Only => Err(wait),
        };
        wait.or_else(from_reserve).map_err(|wait| self.refuse_write(wait))
    }

    /// Refuses a large command that the quota would not admit, so that its caller can skip validating it. Charges nothing.
    pub fn check_large(&self, command: Command) -> Result<(), Unavailable> {
        let envelope = self.envelope(&Default::default(), command);
        if Source::of(&envelope).is_none() || !envelope.rules(&self.root_view()).is_large {
            return Ok(());
        }
        let wait =
            self.quotas().long_steps.reserve((self.tailnet(), envelope.command.name()), 0.0, 1.0, Duration::ZERO);
        wait.map(drop).map_err(|wait| self.refuse_write(wait))
    }

    /// Charges a large request that has failed, and returns how long its response has to wait. This slows down a client
    /// that retries in a loop.
    pub fn charge_refusal(&self, principal: &str) -> Duration {
        if self.scope.is_none() || self.is_operator() {
            return Duration::ZERO;
        }
        let wait = self.quotas().refusals.reserve(
            (self.tailnet(), principal.into()),
            WRITES_PER_REFUSAL,
            rate(&self.view()),
            MAX_REFUSAL_DELAY,
        );
        wait.unwrap_or(MAX_REFUSAL_DELAY)
    }

    fn refuse_write(&self, wait: Duration) -> Unavailable {
        self.account_of(self.tailnet()).count_refusal("tailnet writes");
        Unavailable::Refused(format!(
            "this tailnet is limited to {} writes per second, and a large change counts as many: try again in {} s, or \
             ask a cluster operator to raise its quota",
            rate(&self.view()),
            wait.as_secs() + 1
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_entries_are_long_steps_however_fast_they_are_applied() {
        let (quotas, state) = (WriteQuotas::new(), State::default());
        for admits_another in [true, true, false] {
            quotas.charge(&state, Source::Admins, "large", &[], delay_by(&vec![0; 2 << 20], Duration::ZERO));
            let next = quotas.long_steps.reserve((state.tailnet_id(), "large"), 0.0, 1.0, Duration::ZERO);
            assert_eq!(next.is_ok(), admits_another);
        }
    }

    #[test]
    fn long_steps_block_only_their_own_kind() {
        let (quotas, state) = (WriteQuotas::new(), State::default());
        let charge = |kind, millis, times| {
            (0..times).for_each(|_| quotas.charge(&state, Source::Admins, kind, &[], Duration::from_millis(millis)));
            quotas.long_steps.reserve((state.tailnet_id(), kind), 0.0, 1.0, Duration::ZERO)
        };
        assert!(charge("large", 100, 3).is_ok());
        assert!(charge("large", 100, 1).is_err());
        assert!(charge("small", 10, 1000).is_ok());
        assert!(charge("large", 10_000, 100).unwrap_err() <= 2 * MAX_DEBT);
    }
}
