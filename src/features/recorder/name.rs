//! Names recordings. A name comes from the recorder's clock and the caller's identity, and never from the upload.

use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;
use std::fmt;
use std::str::FromStr;

const TIME_FORMAT: &str = "%Y%m%dT%H%M%SZ";
/// The maximum length of a DNS label.
const MAX_NODE: usize = 63;

/// Identifies a recording, as in `20260102T150405Z-web-1a2b3c4d`. IDs sort by time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordingId {
    /// In UTC.
    started: DateTime,
    node: String,
    random: u32,
}

/// The text is not a [`RecordingId`].
#[derive(Debug, thiserror::Error)]
#[error("must be an ID from \"recordings list\", such as 20260102T150405Z-web-1a2b3c4d")]
pub struct InvalidId;

/// How much of its session a recording contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Progress {
    /// The session is still being recorded.
    Active,
    /// The recording broke off.
    Partial,
    Complete,
}

/// The name of a file or an object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordingName {
    pub id: RecordingId,
    pub progress: Progress,
}

impl RecordingId {
    /// Creates an ID for a session that starts now on the node with this DNS name.
    #[allow(clippy::disallowed_methods, reason = "the recorder is not a replica")]
    pub(crate) fn generate(node: &str) -> Self {
        let node = node.chars().take_while(|c| is_label_char(*c)).take(MAX_NODE).collect();
        Self { started: TimeZone::UTC.to_datetime(Timestamp::now()), node, random: rand::random() }
    }

    /// Returns the start of the session in UTC.
    pub fn started(&self) -> DateTime {
        self.started
    }

    /// Returns the name of the session's destination, without the tailnet's domain.
    pub fn node(&self) -> &str {
        &self.node
    }

    pub(crate) fn day(&self) -> Date {
        self.started.date()
    }
}

fn is_label_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '-'
}

impl fmt::Display for RecordingId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{:08x}", self.started.strftime(TIME_FORMAT), self.node, self.random)
    }
}

impl FromStr for RecordingId {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let (time, rest) = text.split_once('-').ok_or(InvalidId)?;
        let (node, random) = rest.rsplit_once('-').ok_or(InvalidId)?;
        let id = Self {
            started: DateTime::strptime(TIME_FORMAT, time).map_err(|_| InvalidId)?,
            node: node.into(),
            random: u32::from_str_radix(random, 16).map_err(|_| InvalidId)?,
        };
        (node.chars().all(is_label_char) && id.to_string() == text).then_some(id).ok_or(InvalidId)
    }
}

impl Progress {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Partial => "partial",
            Self::Complete => "complete",
        }
    }

    fn extension(self) -> &'static str {
        match self {
            Self::Active => "active.cast",
            Self::Partial => "partial.cast",
            Self::Complete => "cast",
        }
    }
}

impl RecordingName {
    /// Returns the path relative to the directory or the prefix.
    pub fn path(&self) -> String {
        format!("{}/{}.{}", self.id.day(), self.id, self.progress.extension())
    }

    /// Parses the result of [`Self::path`]. Returns `None` for unrelated files.
    pub(crate) fn parse(path: &str) -> Option<Self> {
        let id: RecordingId = path.split(['/', '.']).nth(1)?.parse().ok()?;
        let names =
            [Progress::Complete, Progress::Partial, Progress::Active].map(|progress| Self { id: id.clone(), progress });
        names.into_iter().find(|name| name.path() == path)
    }
}
