//! Shared helpers for fuzz targets. A target is a test that ends in `bolero::check!()`. `cargo test fuzz` runs each one
//! on a thousand inputs, and `make fuzz` runs it for a fixed time.

use serde_json::Value;

/// A mutation of a seed input: the position, the kind of edit, and a byte.
pub type Edit = (u16, u8, u8);

/// The index of a seed input and the mutations to apply to it.
pub type Mutation = (u8, Vec<Edit>);

/// The maximum number of JSON edits. More would leave little of the seed intact.
const MAX_JSON_EDITS: usize = 6;

/// Edge-case values that tend to expose bugs.
const EDGE_CASES: [&str; 16] = [
    "null",
    "true",
    "0",
    "-1",
    "1e308",
    "18446744073709551615",
    "-9223372036854775808",
    "9223372036854775807",
    "\"\"",
    "\"\\u0000\"",
    "\"../x\"",
    "\"0001-01-01T00:00:00Z\"",
    "\"9999-12-31T23:59:59Z\"",
    "\"nodekey:00\"",
    "[]",
    "{}",
];

/// Returns a mutated seed. Index 255 ignores the seeds and returns the raw bytes of the edits.
pub fn mutate(seeds: &[Vec<u8>], (seed_index, edits): &Mutation) -> Vec<u8> {
    let mut bytes = seeds[usize::from(*seed_index) % seeds.len()].clone();
    if *seed_index == u8::MAX {
        return edits.iter().flat_map(|(_, kind, byte)| [*kind, *byte]).collect();
    }
    for (at, kind, byte) in edits {
        let at = if bytes.is_empty() { 0 } else { usize::from(*at) % bytes.len() };
        match kind % 6 {
            0 => bytes.insert(at, *byte),
            1 => bytes.truncate(at),
            2 if !bytes.is_empty() => drop(bytes.remove(at)),
            3 => bytes.extend_from_within(at..(at + usize::from(*byte)).min(bytes.len())),
            4 => bytes.splice(at..at, EDGE_CASES[usize::from(*byte) % EDGE_CASES.len()].bytes()).for_each(drop),
            _ => bytes.get_mut(at).into_iter().for_each(|place| *place = *byte),
        }
    }
    bytes
}

/// Like [`mutate`], but replaces JSON values instead of bytes, so the result is still valid JSON.
pub fn mutate_json(seeds: &[Value], (seed_index, edits): &Mutation) -> Value {
    let mut value = seeds[usize::from(*seed_index) % seeds.len()].clone();
    for (at, kind, byte) in edits.iter().take(MAX_JSON_EDITS) {
        let mut left = usize::from(*at) % leaves(&value).max(1);
        let new = match kind % 3 {
            0 => Value::from(u64::from(*byte)),
            1 => Value::from("x".repeat(usize::from(*byte))),
            _ => serde_json::from_str(EDGE_CASES[usize::from(*byte) % EDGE_CASES.len()]).unwrap(),
        };
        replace(&mut value, &mut left, &new);
    }
    value
}

fn leaves(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.iter().map(leaves).sum::<usize>() + 1,
        Value::Object(fields) => fields.values().map(leaves).sum::<usize>() + 1,
        _ => 1,
    }
}

fn replace(value: &mut Value, left: &mut usize, new: &Value) {
    if *left == 0 {
        *left = usize::MAX;
        *value = new.clone();
        return;
    }
    *left -= 1;
    let inner: Box<dyn Iterator<Item = &mut Value>> = match value {
        Value::Array(items) => Box::new(items.iter_mut()),
        Value::Object(fields) => Box::new(fields.values_mut()),
        _ => return,
    };
    for item in inner {
        if *left == usize::MAX {
            return;
        }
        replace(item, left, new);
    }
}
