//! Fuzz tests for input from providers and browsers.

use super::access_rules;
use super::claims::{Claims, ExpectedClaims};
use super::testing::rules;
use quorumscale_state::{Time, user_name_fault};
use quorumscale_testing::fuzzing::{Mutation, mutate_json};
use serde_json::json;

#[test]
fn fuzz_claims() {
    let valid = [json!({
        "iss": "https://id.example.com", "aud": ["a", "b"], "azp": "a", "exp": 2_000_000_000, "nbf": 1, "nonce": "n",
        "sub": "carol", "name": "Carol", "preferred_username": "carol", "email": "carol@example.com",
        "email_verified": true, "picture": "https://example.com/c.png", "groups": ["staff"],
    })];
    let rules = rules("https://id.example.com");
    bolero::check!().with_type::<Mutation>().for_each(|input| {
        let json = mutate_json(&valid, input).to_string();
        let expected = ExpectedClaims {
            issuer: "https://id.example.com",
            client_id: "a",
            nonce: Some("n"),
            groups_claim: "groups",
            now: Time(1_000),
        };
        let Ok(mut claims) = Claims::of_id_token(json.as_bytes(), &expected) else { return };
        let _ = claims.add_user_info(json.as_bytes(), "groups");
        let _ = access_rules::check(&claims, &rules);
        let user = claims.to_user(&rules);
        assert!(user.provider_id.starts_with("https://id.example.com/") && user.provider_id.len() > 23);
        assert!(user.name.is_none_or(|name| user_name_fault(&name).is_none()));
    });
}
