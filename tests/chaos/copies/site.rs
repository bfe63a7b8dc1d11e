//! A production cluster, the systems that it shares with its copies, and a stock client that finds it by name.

use crate::sandbox::ADDRESS;
use crate::support::powerdns::{PowerDns, TOKEN};
use crate::support::{Cluster, Machine, Settings, Tailscaled, eventually, server_key};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

pub const NAME: &str = "vpn.example.com";
const URL: &str = "http://vpn.example.com:8080";
pub const TIMEOUT: Duration = Duration::from_secs(90);
/// Several times as long as a cluster takes to publish its records or to deliver an event.
const OBSERVATION: Duration = Duration::from_secs(25);
/// The hosts of the clients.
const DESK: u64 = 70;
const NEWCOMER: u64 = 71;

pub struct Site {
    /// The node with ID 1.
    pub desk: Tailscaled,
    /// A reusable auth key with ID 1.
    pub key: String,
    noise_key: [u8; 32],
    /// Also runs the copies, as replicas with further IDs.
    pub cluster: Cluster,
    dns: PowerDns,
    /// The addresses that have connected to the webhook's receiver.
    senders: Arc<Mutex<BTreeSet<IpAddr>>>,
    _receiver: AbortOnDropHandle<()>,
}

impl Site {
    /// Starts three replicas that manage their DNS records, send webhooks, and read `policy` from a file.
    pub async fn start(policy: String) -> Self {
        let dns = PowerDns::start_at((ADDRESS, 53).into()).await;
        let config = format!(
            "policy: {{mode: file, path: policy.hujson}}\noutbound: {{allowed_networks: [{ADDRESS}/32]}}\n\
             dns:\n  base_domain: net.example.com\n  challenge:\n    resolvers: ['{}']\n    \
             provider: {{name: powerdns, server_url: '{}', api_token: {TOKEN}}}\n",
            dns.address,
            dns.url()
        );
        let environment = vec![("QUORUMSCALE_SERVER_URL".into(), URL.into())];
        let settings = Settings { network: true, config, policy, environment, ..Settings::default() };
        let cluster = Cluster::start_with(3, settings).await;
        (1..=3).for_each(|id| connect(&cluster, id));
        cluster.cli(1, "settings set cluster.manage_dns_records true");

        let (listener, senders) = (TcpListener::bind((ADDRESS, 0)).await.expect("a port"), Arc::default());
        let address = listener.local_addr().expect("an address");
        let _receiver = AbortOnDropHandle::new(tokio::spawn(receive(listener, Arc::clone(&senders))));
        let key = cluster.cli(1, &format!("preauthkeys create --user {} --reusable", cluster.create_user(1, "owner")));
        cluster.cli(1, &format!("webhooks create --url http://{address}/hook --events userCreated"));

        let (desk, noise_key) = (start_client(&cluster, DESK).await, server_key(&cluster.url(1)).await);
        let site = Self { desk, key, noise_key, cluster, dns, senders, _receiver };
        site.wait_for_owner(1..=3).await;
        site.desk.join(URL, "desk", &site.key, &[]);
        site
    }

    pub fn name_server(&self) -> SocketAddr {
        self.dns.address
    }

    /// Saves a backup, and returns the arguments that restore it.
    pub fn back_up(&self) -> String {
        let key = self.cluster.file("backup.key", &"07".repeat(32));
        let arguments = format!("{} --key-file {key}", self.cluster.dir().join("backup").display());
        self.cluster.cli(1, &format!("cluster snapshot save {arguments}"));
        arguments
    }

    /// Restores a backup on a new server, without starting it. Returns the replica's ID.
    pub fn restore(&mut self, backup: &str, flags: &str) -> u64 {
        let id = self.add_server();
        self.cluster.cli(id, &format!("cluster snapshot restore {backup} --force {flags}"));
        id
    }

    /// Stops a replica, and restarts it as the only member of a confirmed cluster.
    pub async fn recover(&mut self, id: u64) {
        self.cluster.stop(id).await;
        self.cluster.cli(id, "cluster recover --force --production");
        self.cluster.start_replica(id);
    }

    /// Adds a voter to the cluster of replica `via`, and returns its ID.
    pub async fn grow(&mut self, via: u64) -> u64 {
        let id = self.add_server();
        self.cluster.start_replica(id);
        self.cluster.wait_until_listening(id).await;
        self.cluster.add(via, id).await;
        self.cluster.promote(via, id).await;
        id
    }

    fn add_server(&mut self) -> u64 {
        let id = self.cluster.create_spare();
        connect(&self.cluster, id);
        id
    }

    /// Waits until the name points at exactly these replicas, and one of them has delivered an event.
    pub async fn wait_for_owner(&self, owners: RangeInclusive<u64>) {
        let addresses = self.addresses(&owners);
        let description = format!("{NAME} points at {addresses:?}");
        eventually(&description, TIMEOUT, || self.records() == addresses).await;
        self.senders.lock().unwrap().clear();
        self.cause_event(*owners.start());
        eventually("an event arrives", TIMEOUT, || !self.senders.lock().unwrap().is_disjoint(&addresses)).await;
    }

    /// Checks for a while that the name keeps its owners, and that no other replica sends an event.
    pub async fn assert_sole_owner(&self, owners: RangeInclusive<u64>) {
        let (addresses, started) = (self.addresses(&owners), Instant::now());
        while started.elapsed() < OBSERVATION {
            assert_eq!(self.records(), addresses, "another cluster changed the records of {NAME}");
            let senders = self.senders.lock().unwrap().clone();
            assert!(senders.is_subset(&addresses), "another cluster than {addresses:?} sent events: {senders:?}");
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    pub fn cause_event(&self, via: u64) {
        self.cluster.create_user(via, &format!("user{}", rand::random::<u32>()));
    }

    /// Waits until the stock client receives a change from this replica's cluster.
    pub async fn assert_serves_desk(&self, via: u64) {
        let name = format!("desk-{}", rand::random::<u32>());
        self.cluster.cli(via, &format!("nodes rename -i 1 {name}"));
        self.desk.prints(&["status"], &name).await;
    }

    /// Joins a new stock client with the auth key, at a replica's address or else at the name.
    pub async fn join(&self, at: Option<u64>) -> Result<String, String> {
        let url = at.map_or_else(|| URL.to_owned(), |id| self.cluster.url(id));
        start_client(&self.cluster, NEWCOMER).await.up(&url, &[&format!("--authkey={}", self.key)])
    }

    pub fn revoke_key(&self, via: u64) {
        self.cluster.cli(via, "preauthkeys expire --id 1");
    }

    /// Checks that the auth key works neither at the name nor at the address of any of these replicas.
    pub async fn assert_key_is_revoked(&self, replicas: RangeInclusive<u64>) {
        let error = self.join(None).await.expect_err("a stock client should not join with the revoked key");
        assert!(error.contains("authkey expired"), "{error}");
        for id in replicas {
            let machine = Machine::new("revoked");
            let register = machine.register(self.cluster.address(id), &self.noise_key, &self.key);
            let response = tokio::time::timeout(OBSERVATION, register).await;
            let is_accepted = response.is_ok_and(|response| response.is_ok_and(|registered| registered.accepted()));
            assert!(!is_accepted, "replica {id} accepted the revoked key");
        }
    }

    fn records(&self) -> BTreeSet<IpAddr> {
        self.dns.records(NAME, "A").iter().filter_map(|value| value.parse().ok()).collect()
    }

    fn addresses(&self, replicas: &RangeInclusive<u64>) -> BTreeSet<IpAddr> {
        replicas.clone().map(|id| self.cluster.address(id).into()).collect()
    }
}

/// Lets a host reach the replicas, the name server and the webhook's receiver.
fn connect(cluster: &Cluster, host: u64) {
    cluster.network().route_to_replicas(host);
    cluster.network().shell(host, &format!("ip route replace {ADDRESS} dev clients"));
}

async fn start_client(cluster: &Cluster, host: u64) -> Tailscaled {
    cluster.network().attach(host).expect("a namespace");
    connect(cluster, host);
    let resolv_conf = cluster.file("resolv.conf", &format!("nameserver {ADDRESS}\n"));
    Tailscaled::start_resolving(cluster.network(), host, &resolv_conf).await
}

/// Acknowledges every request, and records its source.
async fn receive(listener: TcpListener, senders: Arc<Mutex<BTreeSet<IpAddr>>>) {
    while let Ok((mut stream, source)) = listener.accept().await {
        senders.lock().unwrap().insert(source.ip());
        tokio::spawn(async move {
            stream.read_u8().await?;
            stream.write_all(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n").await?;
            // Closing with unread data would reset the connection.
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
        });
    }
}
