//! Compares our verification with PyJWT's. `pyjwt_vectors.py` generated the keys and tokens, and recorded the exception
//! that PyJWT raised for each invalid token.

use crate::{ClaimError, KeySet, RegisteredClaims, TokenError};
use quorumscale_util::time::Time;
use serde_json::Value;

#[test]
fn agrees_with_pyjwt() {
    let json = include_bytes!("pyjwt_vectors.json");
    let (keys, vectors) = (KeySet::parse(json).unwrap(), serde_json::from_slice::<Value>(json).unwrap());
    let (now, tokens) = (Time(vectors["now"].as_i64().unwrap() * 1000), vectors["tokens"].as_array().unwrap());
    assert_eq!(tokens.len(), 40);
    for vector in tokens {
        let payload = keys.verify(vector["token"].as_str().unwrap(), |_| true);
        let exception = match payload.map(|it| RegisteredClaims::validate(&it, "https://idp.test", "vpn", now)) {
            Ok(Ok(_)) => None,
            Ok(Err(ClaimError::Form(_))) => Some("MissingRequiredClaimError"),
            Ok(Err(ClaimError::Issuer(_))) => Some("InvalidIssuerError"),
            Ok(Err(ClaimError::Audience { .. })) => Some("InvalidAudienceError"),
            Ok(Err(ClaimError::Expired(_))) => Some("ExpiredSignatureError"),
            Ok(Err(ClaimError::NotYet(_))) => Some("ImmatureSignatureError"),
            Err(TokenError::Signature) => Some("InvalidSignatureError"),
            Err(error) => panic!("{}: {error}", vector["name"]),
        };
        assert_eq!(exception, vector["error"].as_str(), "{}", vector["name"]);
    }
}
