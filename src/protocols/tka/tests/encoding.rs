//! Encodings from a stock client, and malformed entries.

use super::*;

// Captured from `tailscale lock init` 1.102.5.
const GENESIS: &str = "\
    a4010502f605a501f602815820cacd11748e0bbb45f1b8402363bc47368127d3c5bf1ce2741f9083ebb0d93c820381a3010102010358202b\
    a5f6aada4d5f09f9591a174f66f3738f08fd5d91aca35b32d9f02babd84ddb041b4f07d318d68efa07051bc1e0d1852c6b8a681781a20158\
    202ba5f6aada4d5f09f9591a174f66f3738f08fd5d91aca35b32d9f02babd84ddb025840051ac8a7df7efe2bd31465c1e91a1cfe607ef30b\
    030f2db1d3596f25ec7ecb6c97e776ccdd6624d329d2ff88b958cf8f2a1e84d01b1e833d0ed6ccb7b3436605";
const SIGNATURE: &str = "\
    a501010258226e70b615e3c8f65b8cce9c249e09c6d988a5331546dc01d30b3a03397ba9e16883340358202ba5f6aada4d5f09f9591a174f\
    66f3738f08fd5d91aca35b32d9f02babd84ddb045840f7ad9c64d40edde2dc021ea65d684f4360b05dc5922cc6f56278377b979b84bf6903\
    23c457a1dadc9417cf29567e9671eff5e2d56a270268a735579781e43201065820c2d461071d6e007a2065ccc0262fb3427a3551a64ed10b\
    6a849b94a281af0471";
const HEAD: &str = "FUEUZRHAWSUHN32F6BRL6IYSUCYESM6ZM4LL5O75GZRDHGNMBUCQ";

#[test]
fn accepts_data_from_stock_client() {
    let log = Log::new(&Aum::verify(&hex::decode(GENESIS).unwrap()).unwrap()).unwrap();
    assert_eq!((log.head().to_string(), HEAD.parse()), (HEAD.into(), Ok(log.head())));
    let signature = NodeKeySignature::verify(&hex::decode(SIGNATURE).unwrap()).unwrap();
    assert!(signature.is_direct() && log.trusts(&signature.signer()));
    assert!(signature.node_key().to_string().starts_with("nodekey:b615e3c8"));
    assert!(signature.wrapping_key().unwrap().to_string().starts_with("tlpub:c2d46107"));
    assert_eq!(Disablement::derive(&SECRET), Ok(disablement()));
    assert!(log.accepts(&disablement()) && !log.accepts(&Disablement::derive(b"wrong").unwrap()));
}

#[test]
fn every_byte_is_protected() {
    for valid in [GENESIS, SIGNATURE].map(|text| hex::decode(text).unwrap()) {
        for position in 0..valid.len() {
            let mut bytes = valid.clone();
            bytes[position] ^= 1;
            assert!(Aum::verify(&bytes).is_err() && NodeKeySignature::verify(&bytes).is_err(), "byte {position}");
        }
    }
}

#[test]
fn rejects_non_canonical_encodings() {
    let rest = GENESIS.strip_prefix("a4010502f6").unwrap();
    for (case, text, expected) in [
        ("long integer", format!("a401180502f6{rest}"), Invalid::NotCanonical),
        ("unsorted fields", format!("a402f60105{rest}"), Invalid::NotCanonical),
        ("duplicate field", format!("a50105010502f6{rest}"), Invalid::NotCanonical),
        ("unknown field", format!("a5010502f6{rest}181800"), Invalid::NotCanonical),
        ("omitted parent", format!("a30105{rest}"), Invalid::NotCanonical),
        ("trailing byte", format!("{GENESIS}00"), Invalid::NotCanonical),
        ("indefinite length", format!("bf010502f6{rest}ff"), Invalid::Cbor),
        ("tag", format!("c1{GENESIS}"), Invalid::Cbor),
        ("huge array", "9bffffffffffffffff00".into(), Invalid::Cbor),
        ("deep nesting", "81".repeat(100_000), Invalid::Cbor),
    ] {
        assert_eq!(Aum::verify(&hex::decode(text).unwrap()), Err(expected), "{case}");
    }
}

#[test]
fn rejects_malformed_entries() {
    let a = Signer::new(1);
    for (action, signers, expected) in [
        (Action::AddKey(a.trusted(0)), 1, "votes is 0"),
        (Action::AddKey(a.trusted(4097)), 1, "votes is 4097"),
        (Action::AddKey(TrustedKey { meta: meta(510), ..a.trusted(1) }), 1, "metadata is 513"),
        (Action::UpdateKey { key: a.key(), votes: None, meta: None }, 1, "key update is missing"),
        (checkpoint(Vec::new(), 1), 1, "keys is 0"),
        (checkpoint(vec![a.trusted(1), a.trusted(2)], 1), 1, "same key"),
        (NO_OP, 0, "signatures is 0"),
        (NO_OP, 2, "same signer"),
    ] {
        let error = Aum::verify(&encode_aum(None, action, &vec![&a; signers])).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn keys_parse_with_either_prefix() {
    for (prefix, length, is_valid) in [("tlpub", 32, true), ("nlpub", 32, true), ("tlpub", 31, false), ("x", 32, false)]
    {
        let parsed = format!("{prefix}:{}", "ab".repeat(length)).parse::<LockKey>();
        assert_eq!(parsed.ok(), is_valid.then_some(LockKey([0xab; 32])));
    }
}
