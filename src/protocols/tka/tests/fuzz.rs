//! Fuzzes the decoders. A mutation must not cause a panic or pass verification.

use super::*;
use quorumscale_testing::fuzzing::{Mutation, mutate};
use std::panic::AssertUnwindSafe;

/// Applies one to three edits. With more, almost no input would still be CBOR.
fn mutate_slightly(valid: &[Vec<u8>], (seed, edits): &Mutation) -> Vec<u8> {
    mutate(valid, &(*seed, edits.iter().copied().take(1 + edits.len() % 3).collect()))
}

#[test]
fn fuzz_lock_entries() {
    let [a, b] = [1, 2].map(Signer::new);
    let log = AssertUnwindSafe(Log::new(&a.genesis()).unwrap());
    let valid = [
        Action::AddKey(TrustedKey { meta: meta(4), ..b.trusted(300) }),
        Action::RemoveKey(a.key()),
        Action::UpdateKey { key: a.key(), votes: Some(2), meta: Some(meta(1)) },
        checkpoint(vec![a.trusted(1), b.trusted(2)], 1),
        NO_OP,
    ]
    .map(|action| encode_aum(Some(log.head()), action, &[&a]));
    bolero::check!().with_type::<Mutation>().for_each(|input| {
        for bytes in [mutate(&valid, input), mutate_slightly(&valid, input)] {
            assert_eq!(Aum::verify(&bytes).is_ok(), valid.contains(&bytes));
            if let Ok(entry) = Aum::decode(&bytes) {
                let _ = (Log::new(&entry), log.with(&[entry]));
            }
        }
    });
}

#[test]
fn fuzz_node_key_signatures() {
    let [admin, own] = [1, 2].map(Signer::new);
    let direct = admin.sign_node(node(1), Some(own.key()));
    let rotated = own.rotate(&direct, node(2));
    let valid = [own.rotate(&rotated, node(3)), rotated, direct, admin.sign_with_credential(&own, node(1))]
        .map(|signature| signature.as_bytes().to_vec());
    bolero::check!().with_type::<Mutation>().for_each(|input| {
        for bytes in [mutate(&valid, input), mutate_slightly(&valid, input)] {
            assert_eq!(NodeKeySignature::verify(&bytes).is_ok(), valid.contains(&bytes));
        }
    });
}
