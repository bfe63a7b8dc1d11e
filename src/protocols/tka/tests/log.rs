//! Validity, forks, limits and sync.

use super::*;

/// Returns a log that trusts two keys, with one and two votes.
fn start() -> (Log, Signer, Signer) {
    let [a, b] = [1, 2].map(Signer::new);
    (Log::new(&a.genesis_with(vec![a.trusted(1), b.trusted(2)], 1)).unwrap(), a, b)
}

fn extend(log: &mut Log, signer: &Signer, action: Action) -> Aum {
    let entry = signer.update(log.head(), action);
    log.insert(&entry).unwrap();
    entry
}

/// Returns a checkpoint with as many keys and as much metadata as possible.
fn largest_checkpoint(signer: &Signer) -> Action {
    let key = |n: usize| TrustedKey { public: LockKey(cbor::hash(&n.to_be_bytes())), votes: 1, meta: meta(509) };
    checkpoint((1..MAX_KEYS).map(key).chain([signer.trusted(1)]).collect(), 1)
}

#[test]
fn genesis_is_a_self_signed_checkpoint() {
    let (log, a, b) = start();
    assert_eq!(Log::new(&a.genesis_with(vec![b.trusted(1)], 1)), Err(LogError::UntrustedSigner(a.key())));
    assert_eq!(Log::new(&aum(None, NO_OP, &[&a])), Err(LogError::NotGenesis));
    assert_eq!(Log::new(&a.update(log.head(), checkpoint(vec![a.trusted(1)], 1))), Err(LogError::NotGenesis));
}

#[test]
fn entry_must_be_valid_at_its_parent() {
    let (mut log, a, b) = start();
    let head = extend(&mut log, &a, Action::RemoveKey(b.key())).hash();
    for (entry, expected) in [
        (aum(Some(head), NO_OP, &[&a, &b]), LogError::UntrustedSigner(b.key())),
        (b.update(head, Action::AddKey(b.trusted(1))), LogError::UntrustedSigner(b.key())),
        (a.update(head, Action::AddKey(a.trusted(1))), LogError::KeyExists(a.key())),
        (a.update(head, Action::RemoveKey(b.key())), LogError::UnknownKey(b.key())),
        (a.update(head, Action::RemoveKey(a.key())), LogError::LastKey(a.key())),
        (a.update(head, checkpoint(vec![a.trusted(1)], 2)), LogError::OtherLog),
        (a.genesis(), LogError::UnknownParent(a.genesis().hash())),
    ] {
        assert_eq!(log.with(&[entry]), Err(expected));
    }
    let head = extend(&mut log, &a, largest_checkpoint(&a)).hash();
    assert_eq!(log.with(&[a.update(head, Action::AddKey(b.trusted(1)))]), Err(LogError::TooManyKeys));
}

#[test]
fn forks_rank_by_votes_removal_and_hash() {
    let (log, a, b) = start();
    let mut ascending: Vec<_> = (6..10).map(|kind| a.update(log.head(), Action::NoOp { kind })).collect();
    ascending.sort_by_key(|entry| std::cmp::Reverse(entry.hash()));
    ascending.push(a.update(log.head(), Action::RemoveKey(b.key())));
    ascending.push(b.update(log.head(), NO_OP));
    ascending.push(aum(Some(log.head()), checkpoint(vec![a.trusted(1)], 1), &[&a, &b]));
    for (position, winner) in ascending.iter().enumerate() {
        for loser in &ascending[..position] {
            let child = a.update(loser.hash(), NO_OP);
            for order in [[loser, &child, winner], [winner, loser, &child]] {
                let forked = log.with(&order.map(Aum::clone)).unwrap();
                assert_eq!((forked.head(), forked.entry_count()), (winner.hash(), 4));
            }
        }
    }
}

#[test]
fn rearranged_signatures_cannot_fork() {
    let (log, a, b) = start();
    let signed_by = |signers: &[&Signer]| aum(Some(log.head()), NO_OP, signers);
    let cosigned = log.with(&[signed_by(&[&a]), signed_by(&[&a, &b])]).unwrap();
    for copy in [signed_by(&[&b, &a]), signed_by(&[&b])] {
        assert_eq!(cosigned.with(&[copy]), Err(LogError::Replay(cosigned.head())));
    }
}

#[test]
fn losing_branches_cannot_fill_the_log() {
    let (mut log, a, b) = start();
    let losing = [a.update(log.head(), NO_OP)];
    while log.entry_count() < MAX_LOG_ENTRIES - 1 {
        extend(&mut log, &b, NO_OP);
    }
    assert_eq!(log.with(&losing).err(), Some(LogError::NoRoomForBranch));
    let last = [a.update(log.head(), NO_OP)];
    let full = log.with(&last).unwrap();
    assert!(full.with(&last).is_ok(), "a known entry needs no room");
    assert_eq!(full.with(&[a.update(full.head(), NO_OP)]).err(), Some(LogError::Full));
}

#[test]
fn offer_starts_after_common_entry() {
    let (mut log, a, b) = start();
    let genesis = log.head();
    let lost = extend(&mut log, &a, NO_OP).hash();
    let fork = b.update(genesis, checkpoint(vec![b.trusted(1)], 1));
    log.insert(&fork).unwrap();
    let last = extend(&mut log, &b, NO_OP);
    let expected = Offer { head: last.hash(), ancestors: vec![fork.hash(), genesis], missing: vec![fork, last] };
    assert_eq!(log.offer([lost, genesis]), expected);
    assert_eq!(log.offer([log.head(), genesis]).missing, []);
    assert_eq!(log.offer([AumHash([0; 32])]).missing, []);
}

#[test]
fn large_offer_is_split() {
    let (mut log, a, _) = start();
    let entries: Vec<_> = (0..25).map(|_| extend(&mut log, &a, largest_checkpoint(&a))).collect();
    let first = log.offer([log.genesis().hash()]).missing;
    let second = log.offer(first.last().map(Aum::hash)).missing;
    assert!(!second.is_empty());
    assert_eq!([first, second].concat(), entries);
}

#[test]
fn long_chain_bootstraps_from_checkpoint() {
    let (mut log, a, b) = start();
    // Clients cannot start from this checkpoint, because it removes its own signer.
    extend(&mut log, &a, checkpoint(vec![b.trusted(1)], 1));
    let usable = extend(&mut log, &b, checkpoint(vec![b.trusted(1)], 1));
    while log.entry_count() < 1000 {
        extend(&mut log, &b, NO_OP);
    }
    assert_eq!(log.bootstrap(), log.genesis());
    for _ in 0..5 {
        extend(&mut log, &b, NO_OP);
        assert_eq!(log.bootstrap(), &usable);
    }
}
