//! Suggests the intended name for a misspelled one.

use std::cell::Cell;

/// Longer names get no suggestion.
const MAX_NAME: usize = 100;
/// The number of comparisons for one policy, which may have very many names and very many errors.
const MAX_COMPARISONS: usize = 100_000;

/// Finds near misses, within a limit on the total work.
#[derive(Debug, Default)]
pub(super) struct Speller {
    comparisons: Cell<usize>,
}

impl Speller {
    /// Returns the candidate that is closest to `name`, if it is close enough and `name` is not a candidate itself.
    pub fn nearest<'c>(&self, name: &str, candidates: impl IntoIterator<Item = &'c str>) -> Option<&'c str> {
        if name.len() > MAX_NAME {
            return None;
        }
        // Two edits turn a short name into an unrelated one.
        let distinctive = name.rsplit(':').next().unwrap_or(name).trim_end_matches('@');
        let max_edits = if distinctive.len() > 5 { 2 } else { 1 };
        let mut nearest = None;
        for candidate in candidates.into_iter().take(MAX_COMPARISONS - self.comparisons.get()) {
            self.comparisons.set(self.comparisons.get() + 1);
            if candidate == name {
                return None;
            }
            let limit = nearest.map_or(max_edits + 1, |(edits, _)| edits);
            if let Some(edits) = (0..limit).find(|edits| is_within(name.as_bytes(), candidate.as_bytes(), *edits)) {
                nearest = Some((edits, candidate));
            }
        }
        nearest.map(|(_, candidate)| candidate)
    }
}

/// Returns whether at most `edits` insertions, deletions, replacements and swaps turn `a` into `b`, ignoring case.
fn is_within(a: &[u8], b: &[u8], edits: usize) -> bool {
    if a.len().abs_diff(b.len()) > edits {
        return false;
    }
    let common = a.iter().zip(b).take_while(|(a, b)| a.eq_ignore_ascii_case(b)).count();
    let (a, b) = (&a[common..], &b[common..]);
    if a.is_empty() || b.is_empty() {
        return true;
    }
    let is_swap = matches!((a, b), ([a0, a1, ..], [b0, b1, ..]) if a0 == b1 && a1 == b0);
    let mut skips = [(1, 1), (1, 0), (0, 1)].into_iter().chain(is_swap.then_some((2, 2)));
    edits > 0 && skips.any(|(in_a, in_b)| is_within(&a[in_a..], &b[in_b..], edits - 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_only_close_names() {
        let names = ["tag:db", "tag:servers", "tag:server", "alice@", "grants"];
        for (name, expected) in [
            ("tag:sever", Some("tag:server")),
            ("tag:Server", Some("tag:server")),
            ("tag:srevres", Some("tag:servers")),
            ("alcie@", Some("alice@")),
            ("grant", Some("grants")),
            ("tag:ci", None),
            ("tag:server", None),
            ("", None),
        ] {
            assert_eq!(Speller::default().nearest(name, names), expected, "{name}");
        }
    }

    #[test]
    fn work_is_limited() {
        let speller = Speller::default();
        assert_eq!(speller.nearest("a", std::iter::repeat("unrelated")), None);
        assert_eq!(speller.nearest("grant", ["grants"]), None);
    }
}
