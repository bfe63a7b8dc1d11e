//! Shortens long lists of problems and warnings.

/// The maximum number of items to show.
const SHOWN: usize = 5;

/// Returns the first few items, followed by the number of the remaining ones.
pub(super) fn first_few(items: &[impl ToString]) -> Vec<String> {
    let rest = (items.len() > SHOWN).then(|| format!("and {} more", items.len() - SHOWN));
    items.iter().take(SHOWN).map(ToString::to_string).chain(rest).collect()
}
