//! Makes new clients choose another address of `server_url` while this replica cannot serve them.
//!
//! A client keeps the first address that accepts its TCP connection, whatever the response, and tries the next one after
//! 300 ms. The listener cannot simply close, because it also serves the outage console, health checks and possibly the
//! relay. It ignores connection attempts for part of the time instead. A client's retry then goes to another address.
//! A direct connection to this replica still succeeds, because TCP retransmits the SYN after one second.

use quorumscale_cluster::Cluster;
use quorumscale_config::{LiveConfig, key};
use std::os::fd::{AsFd, AsRawFd};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;

/// Just under the time until TCP's first retransmission.
const CLOSED: Duration = Duration::from_millis(900);
/// Long enough for that retransmission. Clients before 1.90 retry a rejected upgrade only after their 10-second timeout,
/// so a cycle that divides 10 seconds would let every retry through. With this one, the third attempt is deflected at
/// the latest, as long as the client's backoff is short. A request for the server's key therefore waits just as long.
const OPEN: Duration = quorumscale_control::KEY_TIMEOUT;
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Clone)]
pub struct Deflector(Arc<Mutex<Vec<Weak<TcpListener>>>>);

impl Deflector {
    pub fn new(listener: &Arc<TcpListener>) -> Self {
        Self(Arc::new(Mutex::new(vec![Arc::downgrade(listener)])))
    }

    /// Includes another listener until it closes.
    pub fn add(&self, listener: &Arc<TcpListener>) {
        let mut listeners = self.listeners();
        listeners.retain(|other| other.strong_count() > 0);
        listeners.push(Arc::downgrade(listener));
    }

    fn listeners(&self) -> MutexGuard<'_, Vec<Weak<TcpListener>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs until the future is dropped.
    pub async fn run(self, cluster: Cluster, config: LiveConfig) {
        let has_other_addresses = || {
            let config = config.borrow();
            let access = &config.cluster.client_access;
            config.server_url.ip().is_none() && !config.get(key::CLUSTER_LOAD_BALANCER) && access.virtual_ip.is_none()
        };
        let is_unfit =
            || cluster.unready_reason().is_some() || cluster.view().withdrawal(cluster.id()).client_port.is_some();
        loop {
            cluster.metronome().tick(CHECK_INTERVAL).await;
            while has_other_addresses() && is_unfit() && cluster.peer_addresses().len() != 1 {
                self.set(true);
                sleep(CLOSED).await;
                self.set(false);
                sleep(OPEN).await;
            }
        }
    }

    /// Starts or stops ignoring connection attempts. Established connections are not affected.
    pub fn set(&self, is_deflecting: bool) {
        for listener in self.listeners().iter().filter_map(Weak::upgrade) {
            require_ttl(listener, if is_deflecting { 255 } else { 0 });
        }
    }
}

/// Lifts the restriction from a connection that inherited it from the listener during its handshake.
pub fn exempt(connection: &TcpStream) {
    require_ttl(connection, 0);
}

/// Makes the kernel drop packets with a lower TTL (RFC 5082). Unlike a firewall rule, this needs no privileges. Neither
/// rustix nor socket2 has these options.
#[allow(unsafe_code)]
fn require_ttl(socket: impl AsFd, ttl: libc::c_int) {
    let (socket, length) = (socket.as_fd(), size_of_val(&ttl) as libc::socklen_t);
    // An IPv4 socket rejects the second option, which it doesn't need.
    for (level, option) in [(libc::IPPROTO_IP, libc::IP_MINTTL), (libc::IPPROTO_IPV6, libc::IPV6_MINHOPCOUNT)] {
        // SAFETY: the descriptor is open, and both options read one `c_int`.
        unsafe { libc::setsockopt(socket.as_raw_fd(), level, option, (&raw const ttl).cast(), length) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;

    /// Returns true if an attempt is ignored, given the milliseconds since the first cycle began.
    fn is_ignored(time: u128) -> bool {
        time % (CLOSED + OPEN).as_millis() < CLOSED.as_millis()
    }

    #[test]
    fn retries_of_old_clients_do_not_lock_onto_the_cycle() {
        for start in 0..(CLOSED + OPEN).as_millis() {
            for backoff in 0..=180 {
                let mut attempts = (0..3).map(|attempt| start + attempt * (10_000 + backoff));
                assert!(attempts.any(is_ignored), "first attempt at {start} ms, backoff of {backoff} ms");
            }
        }
    }

    #[test]
    fn replica_without_keys_delays_an_old_client_for_at_most_two_timeouts() {
        // The client's backoff is 10 ms times the square of its failures, and varies by half.
        for unit in 5..=15 {
            for start in 0..(CLOSED + OPEN).as_millis() {
                let (mut time, mut failures) = (start, 0);
                for until_failure in [quorumscale_control::KEY_TIMEOUT.as_millis(), 10_000] {
                    while !is_ignored(time) {
                        failures += 1;
                        time += until_failure + unit * failures * failures;
                    }
                    // It tries the next address.
                    time += 300;
                }
                assert!(time - start < 25_000, "first attempt at {start} ms, backoff unit of {unit} ms");
            }
        }
    }

    #[test]
    fn retransmission_always_gets_through() {
        assert!((0..CLOSED.as_millis()).all(|start| !is_ignored(start + 1000)));
    }

    #[tokio::test]
    async fn attempt_is_delayed_but_not_refused() {
        let listener = Arc::new(crate::sockets::bind_tcp("[::]:0".parse().unwrap()).unwrap());
        let deflector = Deflector::new(&listener);
        deflector.set(true);
        let mut attempt = pin!(TcpStream::connect(("127.0.0.1", listener.local_addr().unwrap().port())));
        assert!(tokio::time::timeout(Duration::from_millis(300), &mut attempt).await.is_err());
        deflector.set(false);
        attempt.await.unwrap();
    }
}
