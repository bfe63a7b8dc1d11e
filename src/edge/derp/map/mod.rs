//! The relay regions from the configuration: `derp.urls` and `derp.paths`.

mod cache;
mod update;

use bytes::Bytes;
use cache::MapCache;
use parse::ParsedMap;
pub use parse::check_map;
use quorumscale_tailcfg::DerpMap;
use quorumscale_tailcfg::derp_map_file as parse;
use quorumscale_util::http_client::{HttpClient, RequestError, RequestLimits};
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::io::AsyncReadExt;

pub use parse::{Mistake, NodeError, ParseError};
pub use update::{keep_current, load_and_publish};

/// The maximum size of a map. Tailscale's default map is about 30 KiB.
const MAX_MAP: usize = 4 * 1024 * 1024;
/// The maximum number of mistakes to report for each source.
const MAX_MISTAKES: usize = 5;
const FETCH: RequestLimits = RequestLimits { time: Duration::from_secs(15), body: MAX_MAP };

/// The sources of maps. They are merged in this order: URLs, then files.
#[derive(Clone, Default)]
pub struct MapSources {
    /// The HTTP or HTTPS URLs in `derp.urls`, which serve JSON.
    pub urls: Vec<String>,
    /// The files in `derp.paths`, which contain YAML or JSON.
    pub paths: Vec<PathBuf>,
}

quorumscale_util::redacted_debug!(MapSources: urls, paths);

/// One source of a map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MapSource {
    Url(String),
    Path(PathBuf),
    /// The text of `derp.map`.
    Setting(String),
}

impl fmt::Display for MapSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MapSource::Url(url) => f.write_str(&quorumscale_util::redact::relay_map(url)),
            MapSource::Path(path) => path.display().fmt(f),
            MapSource::Setting(_) => f.write_str("derp.map"),
        }
    }
}

/// An error from loading the map from one source.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("failed to load DERP map from {from}: {reason}")]
pub struct MapError {
    pub from: MapSource,
    pub reason: String,
}

/// The cause of a [`MapError`].
#[derive(Debug, thiserror::Error)]
enum SourceError {
    #[error(transparent)]
    Fetch(#[from] RequestError),
    #[error(transparent)]
    Read(#[from] std::io::Error),
    #[error(transparent)]
    Parse(#[from] ParseError),
}

/// The result of [`MapLoader::load`].
#[derive(Clone, Debug)]
pub struct LoadedMap {
    /// The merged map of all sources. For a source that failed, its last valid map is used.
    pub map: DerpMap,
    /// The sources that failed during this load.
    pub failed: Vec<MapError>,
}

type Observer = Box<dyn Fn(&LoadedMap) + Send + Sync>;

/// Loads maps from their sources, and keeps the last valid map from each source.
pub struct MapLoader {
    sources: Vec<(MapSource, Option<ParsedMap>)>,
    http: HttpClient,
    cache: MapCache,
    observer: Option<Observer>,
}

impl MapLoader {
    /// Creates a loader that has not read anything yet.
    pub fn new(sources: MapSources) -> Self {
        Self::with_http(sources, HttpClient::new(FETCH).exempt_from_gate())
    }

    /// Caches the maps from URLs in `file` and loads its contents, so that the last map is used if a URL is unreachable
    /// at startup.
    pub fn remembering(mut self, file: PathBuf) -> Self {
        self.cache = MapCache::open(file);
        for (source, last_good) in &mut self.sources {
            if let MapSource::Url(url) = source {
                *last_good = self.cache.get(url);
            }
        }
        self
    }

    /// Adds a map that is given as YAML text. It is merged last.
    pub fn with_text(mut self, text: Option<String>) -> Self {
        self.sources.extend(text.map(|text| (MapSource::Setting(text), None)));
        self
    }

    /// Calls `observer` with the result of every load.
    pub fn observed_by(self, observer: impl Fn(&LoadedMap) + Send + Sync + 'static) -> Self {
        Self { observer: Some(Box::new(observer)), ..self }
    }

    fn with_http(sources: MapSources, http: HttpClient) -> Self {
        let urls = sources.urls.into_iter().map(MapSource::Url);
        let paths = sources.paths.into_iter().map(MapSource::Path);
        let sources = urls.chain(paths).map(|source| (source, None)).collect();
        Self { sources, http, cache: MapCache::default(), observer: None }
    }

    /// Reads all sources. A region in a later source replaces an earlier one with the same ID, and `null` removes it.
    /// If one source fails, the others are still used.
    pub async fn load(&mut self) -> LoadedMap {
        let mut failed = Vec::new();
        let mut map = DerpMap::default();
        for (source, last_good) in &mut self.sources {
            match read(&self.http, source).await {
                Ok((part, text)) => {
                    if let MapSource::Url(url) = &*source {
                        self.cache.insert(url, &text);
                    }
                    if let Some(warning) = warning(source, &part) {
                        tracing::warn!("{warning}");
                    }
                    *last_good = Some(part);
                }
                Err(error) => failed.push(MapError { from: source.clone(), reason: error.to_string() }),
            }
            if let Some(part) = last_good {
                merge(&mut map, part);
            }
        }
        let sources = self.sources.iter();
        self.cache.save(sources.filter_map(|(it, _)| if let MapSource::Url(url) = it { Some(url) } else { None }));
        let loaded = LoadedMap { map, failed };
        if let Some(observer) = &self.observer {
            observer(&loaded);
        }
        loaded
    }

    /// Returns a warning for each loaded source that has mistakes.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        self.sources.iter().filter_map(|(source, part)| warning(source, part.as_ref()?))
    }
}

fn warning(source: &MapSource, part: &ParsedMap) -> Option<String> {
    let describe = |mistake: &Mistake| format!("{mistake} ({})", mistake.consequence());
    let mut shown: Vec<_> = part.mistakes.iter().take(MAX_MISTAKES).map(describe).collect();
    if part.mistakes.len() > MAX_MISTAKES {
        shown.push(format!("and {} more", part.mistakes.len() - MAX_MISTAKES));
    }
    (!shown.is_empty()).then(|| format!("DERP map {source}: {}", shown.join("; ")))
}

/// Returns the map and its text.
async fn read(http: &HttpClient, source: &MapSource) -> Result<(ParsedMap, Bytes), SourceError> {
    match source {
        MapSource::Url(url) => {
            let text = http.get(url).await.map_err(|mut error| {
                if let quorumscale_util::http_client::RequestError::Redirect { location: Some(to), .. } = &mut error {
                    let (origin, _) = quorumscale_util::redact::split_origin(to);
                    // The rest usually repeats the token of the configured URL.
                    *to = format!("{origin}/...");
                }
                error
            })?;
            Ok((parse::json(&text)?, text))
        }
        MapSource::Path(path) => {
            let text = read_file(path).await?;
            Ok((parse::yaml(&text)?, text.into()))
        }
        MapSource::Setting(text) => Ok((parse::yaml(text)?, text.clone().into())),
    }
}

async fn read_file(path: &Path) -> std::io::Result<String> {
    // Opening a pipe would block.
    if std::os::unix::fs::FileTypeExt::is_fifo(&tokio::fs::metadata(path).await?.file_type()) {
        return Err(std::io::Error::other("the path is a pipe: use a regular file"));
    }
    let mut bytes = Vec::new();
    let file = tokio::fs::File::open(path).await?;
    file.take(MAX_MAP as u64 + 1).read_to_end(&mut bytes).await?;
    if bytes.len() > MAX_MAP {
        return Err(std::io::Error::other(format!("file exceeds {MAX_MAP} bytes")));
    }
    quorumscale_util::text_file::decode(bytes)
}

fn merge(map: &mut DerpMap, part: &ParsedMap) {
    map.omit_default_regions |= part.omit_default_regions;
    for (id, region) in &part.regions {
        match region {
            Some(region) => drop(map.regions.insert(*id, region.clone())),
            None => drop(map.regions.remove(id)),
        }
    }
}

#[cfg(test)]
mod tests;
