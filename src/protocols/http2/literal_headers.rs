//! Removes the header compression from a client's frames, before the `h2` crate reads them.
//!
//! That crate's table keeps some values as slices of its read buffers, so a client could make each of a hundred entries
//! hold 64 KiB for the life of the connection. Our table has copies, and leaves the crate's empty.
//!
//! The fields of trailers are dropped, because the crate would keep them for as long as their response is unread.

use super::error::ProtocolError;
use super::frame::{self, Frame};
use super::hpack::{self, Decoder};
use super::protocol::PREFACE;
use bytes::{Buf, Bytes};
use quorumscale_util::work::Debt;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncBufRead, AsyncRead, AsyncWrite, ReadBuf};

/// Bounds a header block that consists of empty frames.
const MAX_FRAMES: usize = 16;
/// A few bytes can expand to a whole oversized head, so only this many get a 431.
const MAX_OVERSIZED: usize = 4;
/// The size of the header fields that cost one unit of tokio's budget for a task.
const BYTES_PER_UNIT: usize = 512;

/// A server's side of a connection, whose input has only literal header fields.
pub struct LiteralHeaders<S> {
    stream: S,
    rewriter: Rewriter,
}

struct Rewriter {
    max_head: usize,
    decoder: Decoder,
    /// The number of bytes that pass unchanged before the next frame.
    unchanged: usize,
    /// The start of the next frame.
    input: Vec<u8>,
    block: Option<Block>,
    output: Bytes,
    oversized: usize,
    /// The highest stream that has had a head. Another block on such a stream contains trailers.
    last_stream: u32,
    /// One read from the socket can have hundreds of frames, and each can expand to a whole head.
    debt: Debt,
}

/// A header block that is not complete yet.
struct Block {
    stream: u32,
    ends_stream: bool,
    frames: usize,
    bytes: Vec<u8>,
}

impl<S> LiteralHeaders<S> {
    /// `max_head` is the server's limit on the size of a header list.
    pub fn new(stream: S, max_head: usize) -> Self {
        let (decoder, input, block, output, debt) = Default::default();
        let unchanged = PREFACE.len();
        let rewriter =
            Rewriter { max_head, decoder, unchanged, input, block, output, oversized: 0, last_stream: 0, debt };
        Self { stream, rewriter }
    }
}

impl Rewriter {
    /// Takes a part of a frame from `available`, and returns its length.
    fn take(&mut self, available: &[u8]) -> Result<usize, ProtocolError> {
        let length = |input: &[u8]| input.get(..3).map_or(0, frame::u31) as usize;
        let end = frame::HEADER + if self.input.len() < frame::HEADER { 0 } else { length(&self.input) };
        let taken = available.len().min(end - self.input.len());
        self.input.extend_from_slice(&available[..taken]);
        if self.input.len() < frame::HEADER {
            return Ok(taken);
        }
        let input = std::mem::take(&mut self.input);
        if input[3] != frame::HEADERS && self.block.is_none() {
            (self.unchanged, self.output) = (length(&input), input.into());
        } else if let Some(frame) = Frame::take(&mut &input[..])? {
            self.add(frame)?;
        } else {
            self.input = input;
        }
        Ok(taken)
    }

    fn add(&mut self, frame: Frame<'_>) -> Result<(), ProtocolError> {
        let mut block = match self.block.take() {
            None => {
                Block { stream: frame.stream, ends_stream: frame.has(frame::END_STREAM), frames: 0, bytes: Vec::new() }
            }
            Some(block) if frame.kind == frame::CONTINUATION && frame.stream == block.stream => block,
            Some(_) => return Err(ProtocolError::general("a header block was interrupted")),
        };
        block.frames += 1;
        block.bytes.extend_from_slice(frame.payload);
        if block.frames > MAX_FRAMES || block.bytes.len() > self.max_head + frame::MAX_PAYLOAD {
            return Err(ProtocolError::general("the header block is too large"));
        }
        if frame.has(frame::END_HEADERS) {
            return self.rewrite(&block);
        }
        self.block = Some(block);
        Ok(())
    }

    fn rewrite(&mut self, block: &Block) -> Result<(), ProtocolError> {
        let (mut fields, mut size) = (Vec::with_capacity(1024), 0);
        self.decoder.decode(&block.bytes, |name, value| {
            // The first field beyond the limit makes the server refuse the request.
            if size <= self.max_head {
                hpack::encode(&mut fields, &String::from_utf8_lossy(name), value);
                size += name.len() + value.len() + hpack::FIELD_OVERHEAD;
            }
        })?;
        self.debt.add(size / BYTES_PER_UNIT);
        self.oversized += usize::from(size > self.max_head);
        if self.oversized > MAX_OVERSIZED {
            return Err(ProtocolError::general("too many oversized requests"));
        }
        if block.stream <= self.last_stream {
            fields.clear();
        }
        self.last_stream = self.last_stream.max(block.stream);
        let (mut output, mut rest) = (Vec::new(), &fields[..]);
        let (mut kind, mut flags) = (frame::HEADERS, if block.ends_stream { frame::END_STREAM } else { 0 });
        while let Some(part) = rest.split_off(..frame::MAX_PAYLOAD) {
            frame::write(&mut output, kind, flags, block.stream, part);
            (kind, flags) = (frame::CONTINUATION, 0);
        }
        frame::write(&mut output, kind, flags | frame::END_HEADERS, block.stream, rest);
        self.output = output.into();
        Ok(())
    }
}

impl<S: AsyncBufRead + Unpin> AsyncRead for LiteralHeaders<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let (Self { stream, rewriter }, start) = (self.get_mut(), buffer.filled().len());
        while buffer.remaining() > 0 {
            if !rewriter.output.is_empty() {
                let count = rewriter.output.len().min(buffer.remaining());
                buffer.put_slice(&rewriter.output[..count]);
                rewriter.output.advance(count);
                continue;
            }
            let has_read = buffer.filled().len() > start;
            if rewriter.debt.poll_repay(cx).is_pending() {
                return if has_read { Poll::Ready(Ok(())) } else { Poll::Pending };
            }
            let available = match Pin::new(&mut *stream).poll_fill_buf(cx) {
                Poll::Ready(Ok(available)) if !available.is_empty() => available,
                Poll::Pending if !has_read => return Poll::Pending,
                Poll::Ready(Err(error)) if !has_read => return Poll::Ready(Err(error)),
                // The next read reports the error or the end again.
                _ => break,
            };
            let count = if rewriter.unchanged > 0 {
                let count = rewriter.unchanged.min(available.len()).min(buffer.remaining());
                buffer.put_slice(&available[..count]);
                rewriter.unchanged -= count;
                count
            } else {
                rewriter.take(available).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error.reason))?
            };
            Pin::new(&mut *stream).consume(count);
            rewriter.debt.add(1);
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for LiteralHeaders<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use frame::{CONTINUATION, DATA, END_HEADERS, END_STREAM, HEADERS};
    use futures::FutureExt;
    use tokio::io::{AsyncReadExt, BufReader};

    /// `:path: /a`, which is added to the table.
    const INDEXED_PATH: &[u8] = b"\x44\x02/a";
    /// The newest entry of the table.
    const NEWEST: u8 = 0x80 | 62;

    fn frames(list: &[(u8, u8, u32, &[u8])]) -> Vec<u8> {
        let mut bytes = PREFACE.to_vec();
        list.iter().for_each(|&(kind, flags, stream, payload)| frame::write(&mut bytes, kind, flags, stream, payload));
        bytes
    }

    async fn rewritten(input: &[u8], read_size: usize, max_head: usize) -> io::Result<Vec<u8>> {
        let mut output = Vec::new();
        LiteralHeaders::new(BufReader::with_capacity(read_size, input), max_head).read_to_end(&mut output).await?;
        Ok(output)
    }

    #[tokio::test]
    async fn fields_become_literals_however_the_input_is_split() {
        let input = frames(&[
            (HEADERS, 0, 1, &INDEXED_PATH[..3]),
            (CONTINUATION, END_HEADERS, 1, &INDEXED_PATH[3..]),
            (DATA, END_STREAM, 1, INDEXED_PATH),
            (DATA, 0, 1, b""),
            (HEADERS, END_HEADERS | END_STREAM | frame::PADDED, 3, &[1, NEWEST, 0]),
        ]);
        let literal = b"\x00\x05:path\x02/a";
        let expected = frames(&[
            (HEADERS, END_HEADERS, 1, literal),
            (DATA, END_STREAM, 1, INDEXED_PATH),
            (DATA, 0, 1, b""),
            (HEADERS, END_HEADERS | END_STREAM, 3, literal),
        ]);
        for read_size in 1..=input.len() {
            assert_eq!(rewritten(&input, read_size, 1000).await.unwrap(), expected, "{read_size}");
        }
    }

    #[tokio::test]
    async fn trailers_lose_their_fields_but_update_the_table() {
        let last = END_HEADERS | END_STREAM;
        let input =
            frames(&[(HEADERS, END_HEADERS, 1, b""), (HEADERS, last, 1, INDEXED_PATH), (HEADERS, last, 3, &[NEWEST])]);
        let literal = b"\x00\x05:path\x02/a";
        let expected = frames(&[(HEADERS, END_HEADERS, 1, b""), (HEADERS, last, 1, b""), (HEADERS, last, 3, literal)]);
        assert_eq!(rewritten(&input, 100, 1000).await.unwrap(), expected);
    }

    #[tokio::test]
    async fn flood_of_frames_yields_to_other_tasks() {
        // Adds a field with a value of 4,000 bytes to the table.
        let large = [&b"\x40\x01x\x7f\xa1\x1e"[..], &[b'a'; 4000]].concat();
        let (empty, expanding) = ((DATA, 0, &[0u8; 0][..]), (HEADERS, END_HEADERS, &[NEWEST; 15][..]));
        for ((kind, flags, payload), count, limit) in [(empty, 1000u32, 6000), (expanding, 10, 200_000)] {
            let mut list = vec![(HEADERS, END_HEADERS, 1, &large[..])];
            list.extend((1..=count).map(|index| (kind, flags, 2 * index + 1, payload)));
            let input = frames(&list);
            let (mut reader, mut output) = (LiteralHeaders::new(&input[..], 1 << 16), Vec::new());
            assert!(reader.read_to_end(&mut output).now_or_never().is_none());
            assert!(output.len() < limit, "{}", output.len());
            reader.read_to_end(&mut output).await.unwrap();
            assert!(output.len() > 2 * limit, "{}", output.len());
        }
    }

    #[tokio::test]
    async fn expansion_and_incomplete_blocks_are_bounded() {
        let bomb = [INDEXED_PATH, &[NEWEST; 1000]].concat();
        let bombs = |count| frames(&vec![(HEADERS, END_HEADERS, 1, &bomb[..]); count]);
        assert!(rewritten(&bombs(1), 100, 1000).await.unwrap().len() < 1000);
        let start = (HEADERS, 0, 1, INDEXED_PATH);
        let endless = [vec![start], vec![(CONTINUATION, 0, 1, &[][..]); MAX_FRAMES]].concat();
        for input in [bombs(MAX_OVERSIZED + 1), frames(&endless), frames(&[start, (DATA, 0, 1, b"")])] {
            assert_eq!(rewritten(&input, 100, 1000).await.unwrap_err().kind(), io::ErrorKind::InvalidData);
        }
    }
}
