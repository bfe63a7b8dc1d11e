//! Forwards a loopback port into a network namespace, which the test itself is not in.

use super::lan::TIMEOUT;
use super::{Process, eventually};
use std::net::SocketAddr;
use std::process::Command;
use tempfile::TempDir;
use tokio_util::task::AbortOnDropHandle;

const RELAY: &str = "net.createServer((client) => {
    stream.pipeline(client, net.connect(process.argv[2], process.argv[1]), client, () => {});
}).listen(process.argv[3])";

pub struct Tunnel {
    /// `http://127.0.0.1:PORT`.
    pub url: String,
    _task: AbortOnDropHandle<()>,
    _relay: Process,
    _dir: TempDir,
}

impl Tunnel {
    /// `runner` runs its arguments on the host that connects to `destination`.
    pub async fn open(mut runner: Command, destination: SocketAddr) -> Tunnel {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let dir = tempfile::Builder::new().prefix("quorumscale-tunnel-").tempdir().expect("a directory");
        let socket = dir.path().join("sock");
        runner.args(["node", "-e", RELAY, &destination.ip().to_string(), &destination.port().to_string()]).arg(&socket);
        let relay = Process::start(&mut runner, &dir.path().join("log"));
        eventually("the tunnel listens", TIMEOUT, || socket.exists()).await;
        let task = tokio::spawn(async move {
            while let Ok((mut near, _)) = listener.accept().await {
                let mut far = tokio::net::UnixStream::connect(&socket).await.expect("the relay is running");
                tokio::spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
            }
        });
        Tunnel { url, _task: AbortOnDropHandle::new(task), _relay: relay, _dir: dir }
    }
}
