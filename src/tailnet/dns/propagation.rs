//! Checks that a change which a provider has accepted reaches the zone's name servers.

use crate::lookup;
use crate::provider::DnsProvider;
use crate::readers::{Content, Expected, Readers, Sighting};
use quorumscale_util::backoff::Backoff;
use quorumscale_util::boxed;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(20);
/// How often records that have arrived are checked again.
const RECHECK: Duration = Duration::from_secs(5 * 60);
/// The bounds of the delay before lagging secondaries are reminded.
const FIRST_REMINDER: Duration = Duration::from_secs(10);
const MAX_REMINDER: Duration = Duration::from_secs(60 * 60);
/// The longest chain of CNAME records that is followed.
const MAX_ALIASES: usize = 4;
const CHECK_TRANSFERS: &str = "check the zone's transfers, and that its NS records name this provider";

/// `dns.challenge.propagation_timeout` and `dns.challenge.resolvers`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Propagation {
    /// Zero skips the checks.
    pub timeout: Duration,
    /// The servers to check instead of the zone's own.
    pub resolvers: Vec<SocketAddr>,
}

/// A name server doesn't have a change that the provider has accepted.
#[derive(Debug, thiserror::Error)]
#[error(
    "{remedy} (the change to {name} was accepted, but the name server {server} {found}{})",
    .reminder_failure.as_ref().map(|it| format!("; cannot notify the secondaries: {it}")).unwrap_or_default()
)]
pub struct NotVisible {
    remedy: &'static str,
    name: String,
    server: IpAddr,
    found: String,
    reminder_failure: Option<String>,
}

impl Propagation {
    /// Waits until a CA would find a TXT record. Returns false if no name server has responded within `blind_wait`.
    pub(crate) async fn wait_for(
        &self,
        name: &str,
        value: &str,
        blind_wait: Duration,
        provider: Option<&DnsProvider>,
    ) -> Result<bool, NotVisible> {
        self.poll(name, value, blind_wait, provider, 0).await
    }

    /// Waits for a TXT record that another program has published, possibly at the target of a CNAME record. That
    /// program's success is all there is to go by if no name server responds. The error begins with `remedy`.
    pub async fn wait_through_aliases(&self, name: &str, value: &str, remedy: &'static str) -> Result<(), NotVisible> {
        let result = self.poll(name, value, Duration::ZERO, None, MAX_ALIASES).await;
        result.map(drop).map_err(|error| NotVisible { remedy, ..error })
    }

    async fn poll(
        &self,
        name: &str,
        value: &str,
        blind_wait: Duration,
        provider: Option<&DnsProvider>,
        max_aliases: usize,
    ) -> Result<bool, NotVisible> {
        if self.timeout.is_zero() {
            return Ok(true);
        }
        let (started, mut reminders, mut stale) = (Instant::now(), Reminders::new(), None);
        loop {
            // A wildcard's CNAME record applies only until the name has records of its own.
            let target = end_of_aliases(name, max_aliases, &self.resolvers).await;
            let expected = Expected { name: target, content: Content::Text(value.into()) };
            match look(&expected, &self.resolvers).await {
                Sighting::Everywhere => return Ok(true),
                Sighting::Stale { server, found } => stale = Some(reminders.send(provider, name, server, found).await),
                Sighting::Unknown if stale.is_none() && started.elapsed() >= blind_wait.min(self.timeout) => {
                    return Ok(false);
                }
                Sighting::Unknown => {}
            }
            if let Some(error) = stale.take_if(|_| started.elapsed() >= self.timeout) {
                return Err(error);
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

async fn end_of_aliases(name: &str, limit: usize, resolvers: &[SocketAddr]) -> String {
    let mut name = name.to_owned();
    for _ in 0..limit {
        let Some(readers) = Readers::of(&name, resolvers).await else { break };
        let Some(Some(target)) = readers.alias().await else { break };
        name = target;
    }
    name
}

async fn look(expected: &Expected, resolvers: &[SocketAddr]) -> Sighting {
    match Readers::of(&expected.name, resolvers).await {
        Some(readers) => readers.compare(&expected.content).await,
        None => Sighting::Unknown,
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Progress {
    Pending,
    Confirmed,
    /// The change should have arrived by now. Contains the problem and its remedy.
    Overdue(String),
}

/// Follows managed records in the background until it is dropped, so that a slow name server delays no failover.
pub struct Verification {
    expected: Expected,
    progress: watch::Receiver<Progress>,
}

impl Verification {
    /// Continues the `current` verification if it is for the same records, and otherwise starts one. The records are
    /// overdue after `patience`, or after the propagation timeout if that is shorter.
    pub fn follow(current: Option<Self>, provider: &DnsProvider, expected: Expected, patience: Duration) -> Self {
        current.filter(|it| it.expected == expected).unwrap_or_else(|| {
            let (sender, progress) = watch::channel(Progress::Pending);
            let (provider, own) = (provider.clone(), expected.clone());
            boxed::spawn(async move {
                tokio::select! {
                    () = verify(&provider, &own, patience.min(provider.propagation.timeout), &sender) => {}
                    () = sender.closed() => {}
                }
            });
            Self { expected, progress }
        })
    }

    pub fn progress(&self) -> Progress {
        self.progress.borrow().clone()
    }
}

async fn verify(provider: &DnsProvider, expected: &Expected, patience: Duration, progress: &watch::Sender<Progress>) {
    if patience.is_zero() {
        progress.send_replace(Progress::Confirmed);
        return;
    }
    loop {
        until_visible(provider, expected, patience, progress).await;
        progress.send_replace(Progress::Confirmed);
        sleep(RECHECK).await;
    }
}

async fn until_visible(
    provider: &DnsProvider,
    expected: &Expected,
    patience: Duration,
    progress: &watch::Sender<Progress>,
) {
    let (name, started, mut reminders) = (&expected.name, Instant::now(), Reminders::new());
    let mut polling = Backoff::new(POLL_INTERVAL, MAX_POLL_INTERVAL).with_factor(1.3);
    loop {
        let is_overdue = started.elapsed() >= patience;
        let problem = match look(expected, &provider.propagation.resolvers).await {
            Sighting::Everywhere => return,
            Sighting::Stale { server, found } => reminders.send(Some(provider), name, server, found).await.to_string(),
            // Silence doesn't undo what has been seen.
            Sighting::Unknown if *progress.borrow() == Progress::Confirmed => return,
            // Many networks block port 53. Their resolvers are asked late, because they cache the old records.
            Sighting::Unknown if is_overdue && is_seen_locally(expected).await => return,
            // There would be no end to the report, because the name is no longer managed.
            Sighting::Unknown if is_overdue && matches!(expected.content, Content::NoText(_)) => return,
            Sighting::Unknown => format!(
                "let the replicas reach the zone's name servers on port 53, or set dns.challenge.resolvers (the change \
                 to {name} was accepted, but no name server has confirmed it)"
            ),
        };
        if is_overdue {
            progress.send_replace(Progress::Overdue(problem));
        }
        polling.pause().await;
    }
}

async fn is_seen_locally(expected: &Expected) -> bool {
    let resolvers = lookup::system_resolvers();
    !resolvers.is_empty() && look(expected, &resolvers).await == Sighting::Everywhere
}

/// Asks the provider to update its secondaries, with a backoff.
struct Reminders {
    next: Instant,
    backoff: Backoff,
    failure: Option<String>,
}

impl Reminders {
    fn new() -> Self {
        let mut backoff = Backoff::new(FIRST_REMINDER, MAX_REMINDER);
        Self { next: Instant::now() + backoff.next_delay(Duration::ZERO), backoff, failure: None }
    }

    /// Sends a reminder if one is due, and describes the lag.
    async fn send(&mut self, provider: Option<&DnsProvider>, name: &str, server: IpAddr, found: String) -> NotVisible {
        if let Some(provider) = provider.filter(|_| self.next <= Instant::now()) {
            let error = provider.remind_secondaries(name).await.err();
            let requested = error.as_ref().map(|error| error.retry_after()).unwrap_or_default();
            self.next = Instant::now() + self.backoff.next_delay(requested);
            self.failure = error.map(|error| error.to_string());
        }
        NotVisible { remedy: CHECK_TRANSFERS, name: name.into(), server, found, reminder_failure: self.failure.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::UdpSocket;

    /// Serves a CNAME record from each challenge to `t.test`, which has the TXT record `v`.
    async fn serve(socket: &UdpSocket) {
        let mut query = [0_u8; 512];
        while let Ok((_, client)) = socket.recv_from(&mut query).await {
            let end = 12 + query[12..].iter().position(|byte| *byte == 0).unwrap();
            let (kind, data): (u8, &[u8]) =
                if query[13] == b'_' { (5, b"\x01t\x04test\0".as_slice()) } else { (16, b"\x01v".as_slice()) };
            let mut response = vec![query[0], query[1], 0x84, 0, 0, 1, 0, 1, 0, 0, 0, 0];
            response.extend_from_slice(&query[12..end + 5]);
            response.extend_from_slice(&[0xc0, 12, 0, kind, 0, 1, 0, 0, 0, 0, 0, u8::try_from(data.len()).unwrap()]);
            response.extend_from_slice(data);
            socket.send_to(&response, client).await.unwrap();
        }
    }

    #[tokio::test]
    async fn record_of_another_program_is_verified_behind_its_alias() {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let resolvers = vec![socket.local_addr().unwrap()];
        let propagation = Propagation { timeout: Duration::from_millis(1), resolvers };
        let check = async {
            propagation.wait_through_aliases("_acme-challenge.a.test", "v", "fix it").await.unwrap();
            propagation.wait_through_aliases("_acme-challenge.a.test", "w", "fix it").await.unwrap_err().to_string()
        };
        tokio::select! {
            error = check => assert!(error.starts_with("fix it") && error.contains("lacks the TXT"), "{error}"),
            () = serve(&socket) => panic!("the server stopped"),
        }
    }
}
