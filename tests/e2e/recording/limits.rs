//! The recorder's limits, with a mock of `tailscaled`.

use super::tailnet::{BINARY, TIMEOUT, listens};
use crate::support::{Loopback, Process, eventually};
use axum::{Json, Router};
use serde_json::json;
use std::process::Command;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UnixListener};

const REQUEST: &str = "POST /record HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 9000000\r\n\r\n";

/// Starts an upload, which fails if the recorder closes the connection.
async fn upload(address: &str) -> std::io::Result<TcpStream> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(REQUEST.as_bytes()).await?;
    stream.read_u8().await?;
    Ok(stream)
}

#[tokio::test(flavor = "multi_thread")]
async fn flags_limit_sessions_and_recordings() {
    let (dir, loopback) = (tempfile::tempdir().unwrap(), Loopback::new());
    let status_and_caller = Json(json!({
        "TailscaleIPs": ["100.64.0.1"], "Self": {"Tags": ["tag:recorder"]},
        "Node": {"StableID": "7", "Name": "web.example.com."},
    }));
    let tailscaled: Router = Router::new().fallback(move || std::future::ready(status_and_caller.clone()));
    tokio::spawn(axum::serve(UnixListener::bind(dir.path().join("socket")).unwrap(), tailscaled).into_future());
    let recording = format!("{{\"version\":2}}\n{}", "[0.1,\"o\",\"hello\"]\n".repeat(70_000));
    for (host, flags, logged) in [
        (1, "--min-free-mib 1 --max-sessions 1", "the recorder already has 1 sessions"),
        (2, "--min-free-mib 1 --max-sessions-per-node 1", "the node already has 1 sessions"),
        (3, "--min-free-mib 1 --max-recording-mib 1", "reached the limit of 1 MiB"),
        (4, "--min-free-mib 4000000000", "refused a connection: the recorder's disk has less than 4000000000"),
    ] {
        let address = format!("{}:8080", loopback.address(host));
        let line = format!("recorder --socket socket --dir {host} --listen {address} {flags}");
        let log = dir.path().join(format!("{host}.log"));
        let recorder =
            listens(Process::start(Command::new(BINARY).args(line.split(' ')).current_dir(&dir), &log)).await;
        let mut first = upload(&address).await.unwrap();
        assert_eq!(upload(&address).await.is_err(), flags.contains("sessions"), "{flags}");
        // The recorder may close the connection first.
        _ = first.write_all(recording.as_bytes()).await;
        eventually(logged, TIMEOUT, || recorder.output().contains(logged)).await;
    }
}
