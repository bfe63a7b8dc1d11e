//! Fuzz tests for tokens and key sets.

use crate::KeySet;
use quorumscale_testing::fuzzing::{Mutation, mutate};
use serde_json::Value;

#[test]
fn fuzz_tokens_and_keys() {
    let vectors: Value = serde_json::from_str(include_str!("vectors.json")).unwrap();
    let keys = vectors["keys"].to_string().into_bytes();
    let valid = KeySet::parse(format!("{{\"keys\":{}}}", vectors["keys"]).as_bytes()).unwrap();
    let tokens: Vec<String> =
        vectors["tokens"].as_object().unwrap().values().map(|token| token.as_str().unwrap().to_owned()).collect();
    let inputs: Vec<Vec<u8>> = tokens.iter().map(|token| token.clone().into_bytes()).chain([keys]).collect();
    bolero::check!().with_type::<Mutation>().for_each(|input| {
        let bytes = mutate(&inputs, input);
        let _ = KeySet::parse(&bytes);
        let text = String::from_utf8_lossy(&bytes);
        if let Ok(content) = valid.verify(&text, |_| true) {
            // If the signature still verifies, the signed content must be unchanged.
            assert_eq!(content, br#"{"sub":"7"}"#, "{text}");
        }
    });
}
