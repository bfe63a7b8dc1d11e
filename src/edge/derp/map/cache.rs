//! Caches the last map from each URL on disk, so that a replica still has those relays if the URLs are unreachable at
//! startup, for example after a power failure that also took down the network.

use super::parse::{self, ParsedMap};
use crate::files;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The maps as they were received, by a hash of the URL, which can contain a token.
#[derive(Default)]
pub(super) struct MapCache {
    /// The file, or `None` if nothing is stored.
    file: Option<PathBuf>,
    texts: BTreeMap<String, String>,
    changed: bool,
}

impl MapCache {
    /// Reads the cache from a file. Returns an empty cache if the file is missing or unreadable.
    pub(super) fn open(file: PathBuf) -> Self {
        let text = files::read(&file).inspect_err(|error| tracing::warn!("failed to load the DERP map cache: {error}"));
        let stored: BTreeMap<String, String> =
            text.ok().flatten().and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default();
        // Releases before 0.6.0 stored the URLs.
        let changed = stored.keys().any(|name| name.contains(':'));
        let texts = stored.into_iter().map(|(name, text)| (if name.contains(':') { key(&name) } else { name }, text));
        Self { file: Some(file), texts: texts.collect(), changed }
    }

    /// Returns the last map from this URL.
    pub(super) fn get(&self, url: &str) -> Option<ParsedMap> {
        parse::json(self.texts.get(&key(url))?.as_bytes()).ok()
    }

    /// Adds a valid map. [`MapCache::save`] writes it to the file.
    pub(super) fn insert(&mut self, url: &str, text: &[u8]) {
        let text = String::from_utf8_lossy(text);
        if self.texts.get(&key(url)).map(String::as_str) != Some(&*text) {
            self.texts.insert(key(url), text.into_owned());
            self.changed = true;
        }
    }

    /// Writes the file if it has changed, dropping URLs that are no longer configured.
    pub(super) fn save(&mut self, configured: impl Iterator<Item = impl AsRef<str>>) {
        let Some(file) = self.file.as_ref().filter(|_| self.changed) else { return };
        let keys: Vec<_> = configured.map(|url| key(url.as_ref())).collect();
        self.texts.retain(|name, _| keys.contains(name));
        let text = serde_json::to_string(&self.texts).expect("a map of strings serializes to JSON");
        match files::write(file, &text) {
            Ok(()) => self.changed = false,
            Err(error) => tracing::warn!("failed to save the DERP map cache: {error}"),
        }
    }
}

fn key(url: &str) -> String {
    hex::encode(Sha256::digest(url))
}
