//! Frames rendered messages, and caches the frames that many streams send.

use super::address_lists::{self, AddressListCache};
use super::filter_json;
use super::message::Message;
use super::peer_blocks::PeerBlock;
use super::shared_list::{Object, SharedList};
use crate::meters::METERS;
use crate::splice;
use crate::{frame, lock};
use bytes::Bytes;
use quorumscale_policy::SourceList;
use quorumscale_state::Time;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// The cache's limits, in frames and in total JSON size. A change produces the same message for every stream, and few
/// changes are in flight at once. After a reconnect storm, a single message may hold thousands of changes.
const MAX_FRAMES: usize = 64;
const MAX_BYTES: usize = 8 << 20;
/// The maximum age of a cached message's timestamp, which clients use to evaluate expiry.
const MAX_AGE: Duration = Duration::from_secs(1);

/// A rendered message that is not framed yet.
#[derive(Debug)]
pub struct MessageDraft {
    /// The JSON without the shared parts.
    json: Vec<u8>,
    /// The shared parts and their offsets in `json`, in ascending order.
    shared: Vec<(usize, SharedPart)>,
    /// Other streams may send the same message at the same time.
    is_common: bool,
}

/// A part of a message that is compressed once for all streams.
#[derive(Debug)]
enum SharedPart {
    Addresses(Arc<SourceList>),
    List(Arc<SharedList>),
    Peers { block: Arc<PeerBlock>, is_first: bool },
}

impl MessageDraft {
    /// Creates a draft for an incremental message.
    pub fn of_change(message: &Message) -> Self {
        METERS.generated_change.increment(1);
        if message.has_shared_parts() {
            return Self::new(message);
        }
        Self { json: message.encode(None), shared: Vec::new(), is_common: true }
    }

    /// Creates a draft for a full map whose peers are in `blocks`.
    pub fn full(message: &Message, blocks: Vec<Arc<PeerBlock>>) -> Self {
        METERS.generated_full.increment(1);
        let mut draft = Self::new(message);
        draft.add_peers(r#""Peers":["#, blocks);
        draft
    }

    fn add_peers(&mut self, start: &str, blocks: Vec<Arc<PeerBlock>>) {
        if !blocks.is_empty() {
            let at = self.add_field(start, "]");
            let part = |(n, block)| (at, SharedPart::Peers { block, is_first: n == 0 });
            self.shared.extend(blocks.into_iter().enumerate().map(part));
        }
    }

    fn new(message: &Message) -> Self {
        let mut draft = Self { json: message.encode(Some(Time::cluster_now())), shared: Vec::new(), is_common: false };
        for (name, object) in [("Node", &message.node), ("DNSConfig", &message.dns)] {
            if let Some(Object::Spliced { head, list, tail }) = object {
                let at = draft.add_field(&format!(r#""{name}":{head}"#), tail);
                draft.shared.push((at, SharedPart::List(list.clone())));
            }
        }
        if let Some(filter) = message.large_filter() {
            let rules = filter_json(&filter.json);
            let start = draft.add_field(r#""PacketFilters":{"base":"#, &[rules.get(), "}"].concat());
            // An invalid filter was replaced by a fallback, to which the lists' offsets don't apply.
            let lists = filter.lists.iter().filter(|_| rules.get().len() == filter.json.len());
            draft.shared.extend(lists.map(|(at, list)| (start + at, SharedPart::Addresses(list.clone()))));
        }
        draft.add_peers(r#""PeersChanged":["#, message.shared_changed());
        draft
    }

    /// Appends a field and returns the offset of `rest`.
    fn add_field(&mut self, start: &str, rest: &str) -> usize {
        assert_eq!(self.json.pop(), Some(b'}'), "a message is an object");
        self.json.reserve(start.len() + rest.len() + 2);
        self.json.push(b',');
        self.json.extend_from_slice(start.as_bytes());
        let offset = self.json.len();
        self.json.extend_from_slice(rest.as_bytes());
        self.json.push(b'}');
        offset
    }
}

/// Frames messages and caches those common to many streams, newest first.
#[derive(Debug, Default)]
pub struct FrameCache {
    recent: Mutex<VecDeque<CachedFrame>>,
    addresses: Mutex<AddressListCache>,
}

#[derive(Debug)]
struct CachedFrame {
    json: Vec<u8>,
    zstd: bool,
    framed: Instant,
    frame: Bytes,
}

impl FrameCache {
    /// Drops the recent frames.
    pub fn clear(&self) {
        lock(&self.recent).clear();
    }

    /// Returns the framed message as a sequence of chunks.
    pub fn frame(&self, draft: MessageDraft, zstd: bool) -> Vec<Bytes> {
        let MessageDraft { json, shared, is_common } = draft;
        METERS.rendered_bytes.increment(json.len() as u64);
        if is_common {
            return vec![self.common(json, zstd)];
        }
        if shared.is_empty() {
            return vec![frame::frame(&json, zstd)];
        }
        let (head, rest) = if zstd { self.compressed(&json, &shared) } else { (Vec::new(), plain(json, &shared)) };
        let mut parts = vec![frame::begin(&head, rest.iter().map(Bytes::len).sum())];
        parts.extend(rest);
        parts
    }

    /// Returns the header and the blocks of one zstd frame.
    fn compressed(&self, json: &[u8], shared: &[(usize, SharedPart)]) -> (Vec<u8>, Vec<Bytes>) {
        let (mut parts, mut from) = (Vec::with_capacity(2 * shared.len() + 1), 0);
        for (at, part) in shared {
            parts.extend((from < *at).then(|| frame::compress_part(&json[from..*at])));
            parts.push(match part {
                SharedPart::Addresses(list) => lock(&self.addresses).compressed(list),
                SharedPart::List(list) => list.compressed(),
                SharedPart::Peers { block, is_first } => block.compressed(*is_first),
            });
            from = *at;
        }
        let (rest, end) = json[from..].split_last_chunk::<1>().expect("a message ends with a brace");
        parts.push(frame::compress_part(rest));
        let head = splice::head(parts.iter().map(|part| part.length).sum::<usize>() + end.len());
        (head.into(), parts.into_iter().map(|part| part.blocks).chain([splice::last(end).into()]).collect())
    }

    fn common(&self, json: Vec<u8>, zstd: bool) -> Bytes {
        let now = Instant::now();
        let is_same =
            |cached: &&CachedFrame| cached.zstd == zstd && cached.json == json && now - cached.framed < MAX_AGE;
        if let Some(cached) = lock(&self.recent).iter().find(is_same) {
            return cached.frame.clone();
        }
        let frame = frame::frame(&with_time(&json), zstd);
        let mut recent = lock(&self.recent);
        recent.truncate(MAX_FRAMES - 1);
        recent.push_front(CachedFrame { json, zstd, framed: now, frame: frame.clone() });
        let mut bytes = 0;
        let mut fits = |cached: &CachedFrame| {
            bytes += cached.json.len();
            bytes <= MAX_BYTES
        };
        let kept = recent.iter().take_while(|cached| fits(cached)).count();
        recent.truncate(kept);
        frame
    }
}

/// Returns the JSON as a sequence of chunks.
fn plain(json: Vec<u8>, shared: &[(usize, SharedPart)]) -> Vec<Bytes> {
    let (json, mut parts, mut from) = (Bytes::from(json), Vec::new(), 0);
    for (at, part) in shared {
        parts.extend((from < *at).then(|| json.slice(from..*at)));
        parts.push(match part {
            SharedPart::Addresses(list) => address_lists::plain(list).into(),
            SharedPart::List(list) => list.plain(),
            SharedPart::Peers { block, is_first } => block.plain(*is_first),
        });
        from = *at;
    }
    parts.push(json.slice(from..));
    parts
}

/// Prepends the current time to a message.
fn with_time(message: &[u8]) -> Vec<u8> {
    let time = serde_json::to_vec(&Time::cluster_now().to_jiff()).expect("a timestamp serializes to a string");
    [b"{\"ControlTime\":", &time[..], b",", &message[1..]].concat()
}

#[cfg(test)]
mod tests {
    use super::super::Json;
    use super::*;
    use serde_json::{Value, json};

    fn body(parts: Vec<Bytes>, zstd: bool) -> Value {
        let all = parts.concat();
        let (length, body) = all.split_at(4);
        assert_eq!(u32::from_le_bytes(length.try_into().unwrap()) as usize, body.len());
        let json = if zstd { zstd::decode_all(body).unwrap() } else { body.to_vec() };
        serde_json::from_slice(&json).unwrap()
    }

    fn peers(ids: std::ops::Range<u64>) -> Vec<Json> {
        ids.map(|id| super::super::to_json(&json!({ "ID": id }))).collect()
    }

    #[test]
    fn blocks_decode_as_one_message() {
        for zstd in [false, true] {
            let blocks = [0..4, 4..9, 9..10].map(|ids| Arc::new(PeerBlock::new(peers(ids))));
            for (count, last) in [(3, 10), (2, 9), (1, 4)] {
                let draft = MessageDraft::full(&Message::default(), blocks[..count].to_vec());
                let map = body(FrameCache::default().frame(draft, zstd), zstd);
                assert_eq!(map["Peers"], (0..last).map(|id| json!({ "ID": id })).collect::<Value>());
            }
            let map =
                body(FrameCache::default().frame(MessageDraft::full(&Message::default(), Vec::new()), zstd), zstd);
            assert_eq!(map.get("Peers"), None);
        }
    }

    #[test]
    fn shared_message_is_framed_once() {
        let frames = FrameCache::default();
        let change = |id| MessageDraft::of_change(&Message { removed: vec![id], ..Message::default() });
        let first = frames.frame(change(1), true);
        let again = frames.frame(change(1), true);
        assert_eq!(first[0].as_ptr(), again[0].as_ptr());
        assert_eq!(body(frames.frame(change(2), true), true)["PeersRemoved"], json!([2]));
        assert_eq!(body(frames.frame(change(1), false), false)["PeersRemoved"], json!([1]));
        assert!(body(first, true)["ControlTime"].is_string());
    }
}
