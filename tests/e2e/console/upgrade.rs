//! Loads the console through a round-robin balancer while the replicas run different releases.

use super::PAGE_TIMEOUT;
use crate::support::{Chromium, Cluster, Settings, eventually};
use tokio::net::{TcpListener, TcpStream};

/// The share of page loads that succeed depends on the order of the browser's connections.
const MAX_LOADS: usize = 20;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_keeps_console_loading() {
    let release = Some(crate::support::previous_release());
    let mut cluster = Cluster::start_with(3, Settings { release, ..Settings::default() }).await;
    for id in [1, 2] {
        cluster.upgrade(id).await;
        eventually("the replica is ready", PAGE_TIMEOUT, || cluster.run(id, &["health"]).status.success()).await;
        assert!(loads(&balancer(&cluster, [3, 1, 2]).await, 1).await, "the previous console should load at once");
        assert!(loads(&balancer(&cluster, [1, 2, 3]).await, MAX_LOADS).await, "reloading should help");
    }
}

/// Returns true if the sign-in form appears. A page that fails must explain what to do.
async fn loads(url: &str, attempts: usize) -> bool {
    let browser = Chromium::start().await;
    let has_form = "document.querySelector('form input') !== null";
    let has_given_up = "document.body.innerText.includes('reload this page') && performance.now() > 4000";
    for _ in 0..attempts {
        browser.visit(url).await;
        browser.until(&format!("{has_form} || ({has_given_up})"), PAGE_TIMEOUT).await;
        if browser.run(&format!("return {has_form}")).await == true {
            return true;
        }
    }
    false
}

/// Starts a TCP balancer that uses the replicas in this order, and returns the console's URL.
async fn balancer(cluster: &Cluster, order: [u64; 3]) -> String {
    let replicas = order.map(|id| cluster.url(id).replace("http://", ""));
    let listener = TcpListener::bind(format!("{}:0", cluster.address(1))).await.expect("a free port");
    let url = format!("http://{}/console/", listener.local_addr().expect("an address"));
    tokio::spawn(async move {
        for replica in replicas.into_iter().cycle() {
            let (mut client, _) = listener.accept().await.expect("a connection");
            tokio::spawn(async move {
                tokio::io::copy_bidirectional(&mut client, &mut TcpStream::connect(replica).await?).await
            });
        }
    });
    url
}
