//! Suggests the intended name for a misspelled one.

use std::cell::Cell;

/// Longer names get no suggestion.
const MAX_NAME: usize = 100;
/// The number of character comparisons for one policy, which may have very many names and very many errors.
const MAX_COMPARISONS: usize = 10_000_000;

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
        for candidate in candidates {
            self.comparisons.set(self.comparisons.get() + MAX_NAME);
            if self.comparisons.get() > MAX_COMPARISONS {
                break;
            }
            if candidate == name {
                return None;
            }
            let limit = nearest.map_or(max_edits + 1, |(edits, _)| edits);
            if name.len().abs_diff(candidate.len()) >= limit {
                continue;
            }
            self.comparisons.set(self.comparisons.get() + name.len() * candidate.len());
            let edits = strsim::osa_distance(&name.to_ascii_lowercase(), &candidate.to_ascii_lowercase());
            if edits < limit {
                nearest = Some((edits, candidate));
            }
        }
        nearest.map(|(_, candidate)| candidate)
    }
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
