//! The baseline for fan-out latency: sends the same bytes to the same number of readers over plain local TCP, without a
//! control server.

use super::quantiles::Quantiles;
use super::report::Bare;
use std::io;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// The number of readers that connect before each round of accepts. This fits in the listen backlog on any system.
const CONNECT_BATCH: usize = 64;
/// The delay between rounds.
const ROUND_DELAY: Duration = Duration::from_millis(20);

/// Sends `bytes` bytes to each of `readers` readers, `rounds` times, and measures when each reader
/// has received them.
pub(super) async fn fan_out(bytes: usize, readers: usize, rounds: usize) -> io::Result<Bare> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let address = listener.local_addr()?;
    let (sender, mut receiver) = mpsc::unbounded_channel();
    // Dropping the set aborts the readers' tasks, including on error.
    let mut tasks = JoinSet::new();
    let mut writers = Vec::with_capacity(readers);
    while writers.len() < readers {
        let count = CONNECT_BATCH.min(readers - writers.len());
        for _ in 0..count {
            let sender = sender.clone();
            let reader = TcpStream::connect(address).await?;
            tasks.spawn(read(reader, bytes, sender));
        }
        for _ in 0..count {
            let (writer, _) = listener.accept().await?;
            writer.set_nodelay(true)?;
            writers.push(writer);
        }
    }
    drop(sender);
    let message = vec![0x5a; bytes];
    let (mut all, mut last) = (Vec::new(), Vec::new());
    for _ in 0..rounds {
        tokio::time::sleep(ROUND_DELAY).await;
        let started = Instant::now();
        for writer in &mut writers {
            writer.write_all(&message).await?;
        }
        let mut latest = Duration::ZERO;
        for _ in 0..readers {
            let Some(at) = receiver.recv().await else { return Err(io::ErrorKind::UnexpectedEof.into()) };
            let latency = at.saturating_duration_since(started);
            latest = latest.max(latency);
            all.push(latency);
        }
        last.push(latest);
    }
    let last = Quantiles::of(last);
    Ok(Bare { bytes, readers, last_p50_ms: last.p50_ms, last_p99_ms: last.p99_ms, latency: Quantiles::of(all) })
}

async fn read(mut reader: TcpStream, bytes: usize, sender: mpsc::UnboundedSender<Instant>) {
    let mut buffer = vec![0; bytes];
    while reader.read_exact(&mut buffer).await.is_ok() && sender.send(Instant::now()).is_ok() {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn every_reader_gets_every_message() {
        let bare = fan_out(100, 130, 3).await.unwrap();
        assert_eq!((bare.bytes, bare.readers), (100, 130));
        assert!(bare.latency.p50_ms.unwrap() > 0.0);
        assert!(bare.latency.max_ms >= bare.latency.p50_ms);
    }
}
