//! Runs h2spec, a third-party conformance suite, against the server on a loopback port.

use super::*;
use tokio::net::TcpListener;

/// Responds to every request with a short body, without which h2spec skips its flow-control cases.
struct Hello;

impl Handler for Hello {
    fn begin(&mut self) {}

    fn handle(&mut self, _: Request<Bytes>) -> BoxFuture<'static, Response> {
        std::future::ready("hello, h2spec".into_response()).boxed()
    }

    fn wants_ping(&mut self) -> bool {
        false
    }

    fn keeps_connection(&self) -> bool {
        true
    }
}

#[tokio::test]
#[ignore = "needs h2spec: tests/h2spec/run"]
async fn passes_h2spec() {
    let program = std::env::var_os("QUORUMSCALE_H2SPEC").expect("QUORUMSCALE_H2SPEC is set: run tests/h2spec/run");
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port().to_string();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            stream.set_nodelay(true).unwrap();
            tokio::spawn(Connection::new(stream, Hello, &[], &LONG_TIMEOUTS));
        }
    });
    let mut command = std::process::Command::new(program);
    command.args(["--host", "127.0.0.1", "--port", &port, "--strict", "--timeout", "5"]);
    let output = tokio::task::spawn_blocking(move || command.output()).await.unwrap().expect("h2spec runs");
    let report = String::from_utf8_lossy(&output.stdout);
    let summary = report.trim_end().lines().last().unwrap_or_default();
    assert!(output.status.success() && summary.ends_with(" 0 skipped, 0 failed"), "{report}");
    println!("{summary}");
}
