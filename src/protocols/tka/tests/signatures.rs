//! Chains of node key signatures.

use super::*;

fn verify(signature: &NodeKeySignature) -> Result<NodeKeySignature, Invalid> {
    NodeKeySignature::verify(signature.as_bytes())
}

#[test]
fn chain_has_at_most_16_layers() {
    let [admin, own] = [1, 2].map(Signer::new);
    let longest = (2..=16).fold(admin.sign_node(node(1), Some(own.key())), |old, n| own.rotate(&old, node(n)));
    let longest = verify(&longest).unwrap();
    assert_eq!(
        (longest.node_key(), longest.signer(), longest.wrapping_key()),
        (node(16), admin.key(), Some(own.key()))
    );
    assert_eq!(longest.previous_keys(), (1..16).rev().map(node).collect::<Vec<_>>());
    assert!(longest.as_bytes().len() < MAX_SIGNATURE_BYTES / 2);
    let nested = Box::new(Layer::parse(longest.as_bytes()).unwrap());
    let too_long = own.layer(Claim::Rotation { node_key: node(17), nested }, None);
    assert_eq!(NodeKeySignature::verify(&too_long.to_value().encode()), Err(Invalid::Cbor));
}

#[test]
fn rotation_needs_the_wrapping_key() {
    let [admin, own, other] = [1, 2, 3].map(Signer::new);
    let forged = other.rotate(&admin.sign_node(node(1), Some(own.key())), node(2));
    assert_eq!(verify(&forged), Err(Invalid::Signature(own.key())));
    assert_eq!(verify(&own.rotate(&forged, node(3))), Err(Invalid::Signature(own.key())));
    for absent in [None, Some(LockKey([0; 32]))] {
        let direct = verify(&admin.sign_node(node(1), absent)).unwrap();
        assert_eq!(verify(&own.rotate(&direct, node(2))), Err(Invalid::NoRotationKey));
    }
}

#[test]
fn credential_is_valid_only_in_rotation() {
    let [admin, holder] = [1, 2].map(Signer::new);
    let signature = verify(&admin.sign_with_credential(&holder, node(1))).unwrap();
    assert!(signature.signer() == admin.key() && !signature.is_direct() && signature.previous_keys().is_empty());
    let credential = admin.layer(Claim::Credential { signer: admin.key() }, Some(holder.key()));
    assert_eq!(NodeKeySignature::verify(&credential.to_value().encode()), Err(Invalid::Field("node key")));
}

#[test]
fn cached_credential_does_not_validate_altered_ones() {
    let [admin, holder, other] = [1, 2, 3].map(Signer::new);
    let present = |holder: &Signer, credential: &Layer| {
        let rotation = holder.layer(Claim::Rotation { node_key: node(1), nested: credential.clone().into() }, None);
        NodeKeySignature::verify(&rotation.to_value().encode())
    };
    let valid = admin.layer(Claim::Credential { signer: admin.key() }, Some(holder.key()));
    let invalid = [
        (&other, valid.clone()),
        (&other, Layer { wrapping_key: Some(other.key()), ..valid.clone() }),
        (&holder, Layer { signature: [1; 64], ..valid.clone() }),
        (&holder, Layer { claim: Claim::Credential { signer: other.key() }, ..valid.clone() }),
    ];
    for (presenter, credential) in invalid {
        present(&holder, &valid).unwrap();
        for _ in 0..2 {
            assert!(matches!(present(presenter, &credential), Err(Invalid::Signature(_))));
        }
    }
}
