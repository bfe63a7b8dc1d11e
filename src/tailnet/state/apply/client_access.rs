//! Applies changes to how clients reach the cluster.

use super::super::table::{ReplicaAccessTable, VirtualIpTable, Withdrawals};
use super::super::*;
use super::transaction::Transaction;

pub(super) fn edit(txn: &mut Transaction, edit: &ClientAccessEdit) -> Outcome {
    if let ClientAccessEdit::Report { replica, access } = edit {
        // Ignore reports from removed replicas, because nothing would ever delete them.
        if txn.replica(*replica).is_some() {
            super::former_url::follow(txn, *replica, &access.server_url);
            txn.put::<ReplicaAccessTable>(*replica, access.clone());
        }
    } else if let Some(lease) = next_lease(txn.virtual_ip_lease(), edit) {
        txn.put::<VirtualIpTable>((), lease);
    }
    Ok(Done::Nothing)
}

pub(super) fn withdraw(txn: &mut Transaction, id: ReplicaId, withdrawal: &Withdrawal) -> Outcome {
    if *withdrawal == Withdrawal::default() || txn.replica(id).is_none() {
        txn.delete::<Withdrawals>(&id);
    } else {
        txn.put::<Withdrawals>(id, withdrawal.clone());
    }
    Ok(Done::Nothing)
}

pub(super) fn remove_replica(txn: &mut Transaction, id: ReplicaId) {
    txn.delete::<Withdrawals>(&id);
    txn.delete::<ReplicaAccessTable>(&id);
}

/// Returns the lease after `edit`, or `None` if the edit does not apply to the current lease.
fn next_lease(current: Option<&VirtualIpLease>, edit: &ClientAccessEdit) -> Option<VirtualIpLease> {
    let of_epoch = |epoch: u64| current.filter(|lease| lease.epoch == epoch).cloned();
    match *edit {
        ClientAccessEdit::Report { .. } => None,
        ClientAccessEdit::Assign { replaces, address, holder } => (current.map_or(0, |lease| lease.epoch) == replaces)
            .then(|| VirtualIpLease {
                epoch: replaces + 1,
                address,
                holder,
                phase: LeasePhase::Assigned,
                predecessor: current.map_or(Predecessor::None, |lease| predecessor(lease, holder)),
            }),
        ClientAccessEdit::Acquire { epoch } => {
            let lease = of_epoch(epoch).filter(|lease| lease.phase == LeasePhase::Assigned)?;
            Some(VirtualIpLease { phase: LeasePhase::Held, predecessor: Predecessor::None, ..lease })
        }
        ClientAccessEdit::Release { epoch, by } => {
            let lease = of_epoch(epoch).filter(|lease| lease.awaits_release_by(by))?;
            Some(match lease.holder == by {
                true => VirtualIpLease { phase: LeasePhase::Released, ..lease },
                false => VirtualIpLease { predecessor: Predecessor::None, ..lease },
            })
        }
    }
}

/// Returns the holders that `next` has to wait for when it replaces `lease`. It never waits for itself.
fn predecessor(lease: &VirtualIpLease, next: LeaseHolder) -> Predecessor {
    let earlier = if lease.predecessor == Predecessor::One(next) { Predecessor::None } else { lease.predecessor };
    match earlier {
        _ if lease.phase == LeasePhase::Released || lease.holder == next => earlier,
        Predecessor::None => Predecessor::One(lease.holder),
        Predecessor::One(_) | Predecessor::Several => Predecessor::Several,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ClientAccessEdit::Acquire;

    fn run(replica: u64) -> LeaseHolder {
        LeaseHolder { replica: ReplicaId(replica), incarnation: 7 }
    }

    fn assign(replaces: u64, replica: u64) -> ClientAccessEdit {
        ClientAccessEdit::Assign { replaces, address: [192, 0, 2, 100].into(), holder: run(replica) }
    }

    fn release(epoch: u64, replica: u64) -> ClientAccessEdit {
        ClientAccessEdit::Release { epoch, by: run(replica) }
    }

    /// Returns the lease after replica 1 has acquired epoch 1 and `edits` were applied.
    fn after(edits: &[ClientAccessEdit]) -> VirtualIpLease {
        let first = [assign(0, 1), Acquire { epoch: 1 }];
        first.iter().chain(edits).fold(None, |lease, edit| next_lease(lease.as_ref(), edit).or(lease)).unwrap()
    }

    #[test]
    fn outdated_edits_have_no_effect() {
        let moved = after(&[assign(1, 2)]);
        for edit in [assign(0, 3), assign(1, 3), Acquire { epoch: 1 }, release(1, 2), release(2, 3)] {
            assert_eq!(after(&[assign(1, 2), edit]), moved);
        }
        assert_eq!(after(&[release(1, 1), Acquire { epoch: 1 }]).phase, LeasePhase::Released);
    }

    #[test]
    fn successor_waits_until_release() {
        assert_eq!(after(&[assign(1, 2)]).predecessor, Predecessor::One(run(1)));
        assert_eq!(after(&[assign(1, 2), release(2, 1)]).predecessor, Predecessor::None);
        assert_eq!(after(&[release(1, 1), assign(1, 2)]).predecessor, Predecessor::None);
        assert_eq!(after(&[assign(1, 1)]).predecessor, Predecessor::None);
    }

    #[test]
    fn reassignment_keeps_earlier_holders() {
        assert_eq!(after(&[assign(1, 2), release(2, 2), assign(2, 3)]).predecessor, Predecessor::One(run(1)));
        assert_eq!(after(&[assign(1, 2), assign(2, 3), release(3, 2)]).predecessor, Predecessor::Several);
        assert_eq!(after(&[assign(1, 2), assign(2, 1)]).predecessor, Predecessor::One(run(2)));
    }
}
