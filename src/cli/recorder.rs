//! The `recorder` command.

use super::context::Context;
use super::error::Error;
use super::s3::S3Args;
use clap::{Args, value_parser};
use quorumscale_policy::RECORDER_PORT;
use quorumscale_recorder::{Archive, Bucket, Limits, Listen, Options};
use std::io::{self, IsTerminal};
use std::net::SocketAddr;
use std::path::PathBuf;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

const DEFAULT_DIRECTORY: &str = "/var/lib/quorumscale-recorder";

#[derive(Debug, Args)]
pub(super) struct RecorderArgs {
    #[command(flatten)]
    storage: StorageArgs,
    /// Path of tailscaled's socket
    #[arg(long, value_name = "string", default_value = "/var/run/tailscale/tailscaled.sock")]
    socket: PathBuf,
    /// IP address and port to listen on (default: port 80 on this node's tailnet addresses)
    #[arg(long, value_name = "address", value_parser = address)]
    listen: Option<SocketAddr>,
    /// Maximum number of concurrent sessions
    #[arg(long, value_name = "uint", default_value_t = 1000, value_parser = value_parser!(u16).range(1..))]
    max_sessions: u16,
    /// Maximum number of concurrent sessions on one destination node
    #[arg(long, value_name = "uint", default_value_t = 200, value_parser = value_parser!(u16).range(1..))]
    max_sessions_per_node: u16,
    /// Maximum size of one recording in MiB, up to 5120
    #[arg(long, value_name = "uint", default_value_t = 1024, value_parser = value_parser!(u32).range(1..=5120))]
    max_recording_mib: u32,
    /// Stop recording when the disk has fewer than this many MiB free
    #[arg(long, value_name = "uint", default_value_t = 512)]
    min_free_mib: u32,
}

#[derive(Debug, Args)]
pub(super) struct StorageArgs {
    /// Directory for recordings (default: /var/lib/quorumscale-recorder)
    #[arg(long, value_name = "string")]
    dir: Option<PathBuf>,
    /// Bucket for recordings, as s3://BUCKET/PREFIX. The access key is read from $AWS_ACCESS_KEY_ID and
    /// $AWS_SECRET_ACCESS_KEY
    #[arg(long, value_name = "url")]
    s3: Option<String>,
    #[command(flatten)]
    access: S3Args,
}

impl StorageArgs {
    /// Returns the place to read recordings from.
    pub(super) fn archive(&self, context: &Context<'_>) -> Result<Archive, Error> {
        if self.dir.is_some() && self.s3.is_some() {
            return Err(Error::message("cannot read from both --dir and --s3: use only one of them"));
        }
        let bucket = self.bucket(context)?.map(Box::new);
        Ok(bucket.map_or_else(|| Archive::Directory(self.directory()), Archive::Bucket))
    }

    fn directory(&self) -> PathBuf {
        self.dir.clone().unwrap_or_else(|| DEFAULT_DIRECTORY.into())
    }

    fn bucket(&self, context: &Context<'_>) -> Result<Option<Bucket>, Error> {
        let Some(location) = self.access.location(context, "--s3", self.s3.as_deref())? else { return Ok(None) };
        Bucket::new(&location).map(Some).map_err(|error| Error::message(error.to_string()))
    }
}

impl RecorderArgs {
    fn limits(&self) -> Limits {
        Limits {
            sessions: self.max_sessions.into(),
            sessions_per_node: self.max_sessions_per_node.into(),
            recording_bytes: u64::from(self.max_recording_mib) << 20,
            free_bytes: u64::from(self.min_free_mib) << 20,
        }
    }
}

pub(super) fn run(context: &mut Context<'_>, args: RecorderArgs) -> Result<(), Error> {
    let options = Options {
        directory: args.storage.directory(),
        bucket: args.storage.bucket(context)?,
        limits: args.limits(),
        socket: args.socket,
        listen: args.listen.map_or(Listen::Tailnet(RECORDER_PORT), Listen::Address),
    };
    if let Some(port) = args.listen.map(|address| address.port()).filter(|port| *port != RECORDER_PORT) {
        context.warn(&format!("nodes always connect to port {RECORDER_PORT}: forward it to port {port}"));
    }
    let log = tracing_subscriber::fmt().with_writer(io::stderr).with_ansi(io::stderr().is_terminal());
    let _ = log.with_target(false).try_init();
    // Each session uses a socket and a file, which would exceed the usual soft limit of 1,024.
    quorumscale_util::process::raise_open_file_limit();
    let cannot_start = |error: io::Error| Error::message(format!("cannot start the recorder: {error}"));
    tokio::runtime::Runtime::new().map_err(cannot_start)?.block_on(async {
        let stop = stop_on_signal().map_err(cannot_start)?;
        quorumscale_recorder::run(options, stop).await.map_err(|error| Error::message(error.to_string()))
    })
}

fn address(text: &str) -> Result<SocketAddr, &'static str> {
    text.parse().map_err(|_| "must be an IP address and a port, such as 127.0.0.1:80")
}

fn stop_on_signal() -> io::Result<CancellationToken> {
    let stop = CancellationToken::new();
    for kind in [SignalKind::terminate(), SignalKind::interrupt()] {
        let (mut signal, stop) = (signal(kind)?, stop.clone());
        tokio::spawn(async move {
            signal.recv().await;
            stop.cancel();
        });
    }
    Ok(stop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Command, FromArgMatches};

    #[test]
    fn flags_set_the_limits() {
        let line = "recorder --max-sessions 1 --max-sessions-per-node 2 --max-recording-mib 3 --min-free-mib 4";
        let matches = RecorderArgs::augment_args(Command::new("recorder")).get_matches_from(line.split(' '));
        let limits = RecorderArgs::from_arg_matches(&matches).unwrap().limits();
        assert_eq!((limits.sessions, limits.sessions_per_node), (1, 2));
        assert_eq!((limits.recording_bytes, limits.free_bytes), (3 << 20, 4 << 20));
    }
}
