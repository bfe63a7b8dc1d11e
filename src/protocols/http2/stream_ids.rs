//! Classifies the IDs of streams that are not open (RFC 9113, section 5.1), without keeping state for each of them.

/// The stream IDs that a client has used.
#[derive(Default)]
pub struct StreamIds {
    /// The highest ID that the client has opened.
    last: u32,
    /// The highest ID that the client has skipped.
    last_skipped: u32,
    /// The highest ID that the server has reset.
    last_reset: u32,
}

/// The state of a stream that is not open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Inactive {
    Idle,
    /// The server may have reset the stream, so frames that were already in flight have to be discarded.
    MaybeReset,
    /// The client has either closed or skipped the stream.
    MaybeSkipped,
    /// The client has ended or reset the stream.
    Closed,
}

impl StreamIds {
    /// Records that the client has opened an idle stream, which closes all lower ones that are still idle.
    pub fn open(&mut self, id: u32) {
        if id > self.last + 2 {
            self.last_skipped = id - 2;
        }
        self.last = id;
    }

    /// Records that the server has reset a stream.
    pub fn reset(&mut self, id: u32) {
        self.last_reset = self.last_reset.max(id);
    }

    /// Returns the state of a stream, assuming that it is not open. Even IDs stay idle, because the server never pushes.
    pub fn state(&self, id: u32) -> Inactive {
        match id {
            _ if id > self.last || id.is_multiple_of(2) => Inactive::Idle,
            _ if id <= self.last_reset => Inactive::MaybeReset,
            _ if id <= self.last_skipped => Inactive::MaybeSkipped,
            _ => Inactive::Closed,
        }
    }
}
