//! A zone with a primary and a secondary server below `com`, and a local resolver that knows neither.

use crate::certificates::{cert, text};
use crate::support::funnel::OUTSIDE;
use crate::support::funnel::ca::Ca;
use crate::support::lan::{Lan, address_of, host_of};
use crate::support::powerdns::{PowerDns, TOKEN};
use crate::support::{Knot, Process, Tailscaled, eventually};
use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(120);
const NAME: &str = "vpn.example.com";
const COM: u64 = 31;
const PRIMARY: u64 = 32;
const SECONDARY: u64 = 33;
const RESOLVER: u64 = 34;
const NODE: u64 = 35;

/// Responds with NOTIMP, as MagicDNS does to an NS query for a node's name.
const MAGIC_DNS: &str = "const socket = require('dgram').createSocket('udp4');
    socket.on('message', (query, {port, address}) => {
      query[2] |= 0x80; query[3] = 4; socket.send(query, port, address);
    }).bind(5353, '127.0.0.1', () => console.log('listening'));";

struct Site {
    _servers: (Knot, PowerDns, Knot, [Process; 2]),
    lan: Lan,
}

impl Site {
    /// Starts the replicas, whose name has records that an admin has made.
    async fn start() -> Self {
        let provider =
            format!("{{name: powerdns, server_url: 'http://{}:8081', api_token: {TOKEN}}}", address_of(PRIMARY));
        let config = format!("dns:\n  challenge:\n    provider: {provider}\n");
        let mut lan = Lan::new(Some(&format!("http://{NAME}:8080")), &config);
        [COM, PRIMARY, SECONDARY, RESOLVER].into_iter().for_each(|host| lan.add_host(host));
        let port = |host| SocketAddr::from((address_of(host), 53));
        let [primary, secondary, one, two, three] =
            [PRIMARY, SECONDARY, host_of(1), host_of(2), host_of(3)].map(|host| address_of(host).to_string());

        // Only the zone itself lists its secondary, without glue. The local resolver has a wrong address for it.
        let glue = format!("example NS ns.example\nns.example A {primary}\nns.hoster A {secondary}");
        let com = Knot::start_zone(lan.command(COM), port(COM), "com", &glue).await;
        let records = [
            ["example.com", "NS", "ns.example.com"],
            ["example.com", "NS", "ns.hoster.com"],
            ["ns.example.com", "A", &primary],
            ["own.example.com", "NS", NAME],
            [NAME, "A", &one],
            [NAME, "A", &two],
            [NAME, "A", &three],
        ];
        let power_dns = PowerDns::start_primary(lan.command(PRIMARY), port(PRIMARY), &records, &secondary).await;
        let knot = Knot::start_secondary(lan.command(SECONDARY), port(SECONDARY), port(PRIMARY).ip()).await;

        let flags = format!(
            "--no-daemon --conf-file=/dev/null --no-resolv --no-hosts --server={} --local=/example.com/ \
             --address=/hoster.com/127.0.0.2 --server=/net.example.com/127.0.0.1#5353 --host-record={NAME},{one}",
            address_of(COM)
        );
        let start = |command: &mut Command, log: &str| Process::start(command, &lan.dir().join(log));
        let resolvers = [
            start(lan.command(RESOLVER).arg("/usr/sbin/dnsmasq").args(flags.split(' ')), "dnsmasq.log"),
            start(lan.command(RESOLVER).args(["node", "-e", MAGIC_DNS]), "magic.log"),
        ];
        let are_ready = || resolvers[0].output().contains("started") && resolvers[1].output().contains("listening");
        eventually("the resolvers start", TIMEOUT, are_ready).await;
        std::fs::write(lan.dir().join("resolv.conf"), format!("nameserver {}\n", address_of(RESOLVER))).unwrap();

        let mut site = Self { _servers: (com, power_dns, knot, resolvers), lan };
        for id in 1..=3 {
            let runner = site.command(host_of(id));
            site.lan.replica(id).runner = Some(runner);
        }
        site.lan.start().await;
        site
    }

    /// Returns a command that runs its arguments on a host that uses the local resolver.
    fn command(&self, host: u64) -> Command {
        let mut command = self.lan.command(host);
        command.args(["unshare", "--mount", "sh", "-ec", r#"mount --bind "$0" /etc/resolv.conf; exec "$@""#]);
        command.arg(self.lan.dir().join("resolv.conf"));
        command
    }

    fn block_transfers(&self) {
        self.lan.shell(PRIMARY, "iptables -w -A INPUT -p tcp --dport 53 -j REJECT --reject-with tcp-reset");
    }

    /// Returns true if the secondary has exactly these replicas' addresses, with a TTL of a minute.
    fn secondary_lists(&self, replicas: &[u64]) -> bool {
        let output = self.lan.shell(RESOLVER, &format!("kdig +noall +answer @{} {NAME} A", address_of(SECONDARY)));
        let records = output.lines().filter(|line| line.starts_with(NAME));
        let mut found = Vec::from_iter(records.map(|line| Vec::from_iter(line.split_whitespace()).join(" ")));
        found.sort();
        found == Vec::from_iter(replicas.iter().map(|id| format!("{NAME}. 60 IN A {}", address_of(host_of(*id)))))
    }

    /// Turns on HTTPS, and returns the output.
    fn enable(&self, flags: &str) -> String {
        let output = self.lan.run(1, &format!("dns https enable --force {flags}"));
        assert!(output.status.success(), "{}", text(&output));
        text(&output)
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn certificate_checks_see_past_the_local_resolver() {
    let mut site = Site::start().await;
    let notes = site.enable("--domain net.example.com");
    assert!(!notes.contains("unverified") && !notes.contains("lacks"), "{notes}");

    [OUTSIDE, NODE].into_iter().for_each(|host| site.lan.add_host(host));
    let ca = Ca::start(&site.lan, site.lan.dir(), address_of(SECONDARY)).await;
    let mut runner = site.command(NODE);
    runner.env("TS_DEBUG_ACME_DIRECTORY_URL", Ca::directory_url()).env("SSL_CERT_FILE", ca.trusted());
    let web = Tailscaled::start_through(runner).await;
    let url = site.lan.replica(1).url();
    web.join(&url, "web", &site.lan.cli(1, "preauthkeys create --tags tag:web"), &[]);
    let issued = cert(&web, site.lan.dir(), "web.net.example.com");
    assert!(issued.status.success(), "{}", text(&issued));

    site.block_transfers();
    let notes = site.enable("");
    assert!(notes.contains(&format!("{} lacks the TXT record", address_of(SECONDARY))), "{notes}");

    let notes = site.enable("--domain own.example.com --dns-provider replicas");
    assert!(!notes.contains("delegat"), "{notes}");
    let notes = site.enable("--domain other.example.com --dns-provider replicas");
    assert!(notes.contains("other.example.com is not delegated"), "{notes}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn managed_records_are_reported_until_the_secondary_has_them() {
    let mut site = Site::start().await;
    site.lan.cli(1, "settings set cluster.manage_dns_records true");
    eventually("the secondary has the short TTL", TIMEOUT, || site.secondary_lists(&[1, 2, 3])).await;

    site.lan.cli(1, "settings set dns.challenge.propagation_timeout 5s");
    site.block_transfers();
    site.lan.replica(3).kill();
    let warnings = || site.lan.status(1)["warnings"].to_string();
    let [one, two, three] = [1, 2, 3].map(|id| address_of(host_of(id)));
    let lag = format!("{} has {one}, {two}, {three} instead of {one}, {two}", address_of(SECONDARY));
    eventually("the status names the lagging server", TIMEOUT, || warnings().contains(&lag)).await;

    site.lan.shell(PRIMARY, "iptables -w -F");
    eventually("the secondary drops the dead replica", TIMEOUT, || site.secondary_lists(&[1, 2])).await;
    eventually("the warning ends", TIMEOUT, || !warnings().contains("cannot update the records")).await;
}
