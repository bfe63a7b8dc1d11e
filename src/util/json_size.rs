//! Bounds JSON before it is parsed. A parsed value can take a hundred times the memory of its text.

/// The number of list items and properties in one request.
pub const MAX_VALUES: usize = 100_000;

#[derive(Debug, thiserror::Error)]
#[error("the request has more than {0} values: split it into smaller requests")]
pub struct TooManyValues(usize);

/// Counts the values without allocating. Text that is not JSON is left for the parser to reject.
pub fn check(json: &[u8], limit: usize) -> Result<(), TooManyValues> {
    let (mut values, mut is_in_string, mut bytes) = (0, false, json.iter());
    while values + bytes.len() > limit {
        match bytes.next() {
            _ if values > limit => return Err(TooManyValues(limit)),
            Some(b'"') => is_in_string = !is_in_string,
            Some(b'\\') => _ = bytes.next(),
            Some(b',' | b'[' | b'{') if !is_in_string => values += 1,
            _ => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn counts_values_outside_of_strings() {
        for (json, values) in [("[1,2,3]", 3), (r#"{"a,[":"\\\",{","b":[[0]]}"#, 4), ("[[[", 3)] {
            assert!(
                super::check(json.as_bytes(), values).is_ok() && super::check(json.as_bytes(), values - 1).is_err(),
                "{json}"
            );
        }
    }
}
