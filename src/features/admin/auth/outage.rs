//! Read-only console sessions for outages.
//!
//! A replica without a quorum rejects all replicated credentials, because it may have missed a revocation. An outage
//! session does not depend on any revocable credential. It can be created only through the Unix socket, exists only in
//! this replica's memory, and has the auditor role, which can neither write nor take a backup. It has its own cookie,
//! so the browser's regular session works again after the outage.

use quorumscale_state::{ConsoleSession, ConsoleSessionKind, Issuer, Role, SecretHash, Time, key_parts};
use quorumscale_util::sensitive::Sensitive;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The key prefix for outage sessions and their links.
pub const KEY_START: &str = "hskey-outage-";

/// The cookie that holds the key of an outage session.
pub const COOKIE: &str = "quorumscale_outage";

pub const SESSION_LIFETIME: Duration = Duration::from_secs(60 * 60);

/// The maximum number of sessions and unused links. Adding another evicts the oldest.
const MAX_SESSIONS: usize = 16;

/// The outage sessions and links of this replica. Clones share them.
#[derive(Clone, Default)]
pub struct OutageSessions {
    listen_addr: Option<SocketAddr>,
    sessions: Arc<Mutex<Vec<Arc<ConsoleSession>>>>,
}

/// A new session or link, with the key that is shown only once.
pub struct Issued {
    pub key: Sensitive<String>,
    pub session: Arc<ConsoleSession>,
}

impl OutageSessions {
    /// Creates an empty set for the replica that serves the console at `listen_addr`.
    pub fn new(listen_addr: SocketAddr) -> Self {
        Self { listen_addr: Some(listen_addr), sessions: Arc::default() }
    }

    pub fn listen_addr(&self) -> Option<SocketAddr> {
        self.listen_addr
    }

    /// Creates a link that starts one session.
    pub fn create_link(&self, owner: String, lifetime: Duration, now: Time) -> Issued {
        self.issue(ConsoleSessionKind::Link, owner, lifetime, now)
    }

    /// Consumes a link and starts a session. Returns `None` if the link is not valid.
    pub fn redeem(&self, key: &str, now: Time) -> Option<Issued> {
        let link = self.find(key, now).filter(|link| link.is_link())?;
        // If two requests race, only one of them succeeds in removing the link.
        self.end(&link.id, now)?;
        Some(self.issue(ConsoleSessionKind::Browser, link.owner.clone(), SESSION_LIFETIME, now))
    }

    /// Returns the session identified by the request's cookie, if it is still valid.
    pub fn of_cookie(&self, cookie: &str, now: Time) -> Option<Arc<ConsoleSession>> {
        self.find(cookie, now).filter(|session| !session.is_link())
    }

    /// Returns true if a valid session or link has this ID.
    pub fn contains(&self, id: &str, now: Time) -> bool {
        self.valid(now).iter().any(|session| session.id == id)
    }

    pub fn list(&self, now: Time) -> Vec<Arc<ConsoleSession>> {
        self.valid(now).clone()
    }

    /// Revokes a session or link, and returns it if it was valid.
    pub fn end(&self, id: &str, now: Time) -> Option<Arc<ConsoleSession>> {
        let mut sessions = self.valid(now);
        let position = sessions.iter().position(|session| session.id == id)?;
        Some(sessions.remove(position))
    }

    fn issue(&self, kind: ConsoleSessionKind, owner: String, lifetime: Duration, now: Time) -> Issued {
        let id = hex::encode(rand::random::<[u8; 6]>());
        let secret = Sensitive::new(hex::encode(rand::random::<[u8; 32]>()));
        let key = Sensitive::new(format!("{KEY_START}{id}-{}", *secret));
        let (hash, expires, issuer) = (SecretHash::of(&secret), now + lifetime, Some(Issuer::Socket));
        let session = ConsoleSession { id, hash, kind, role: Role::Auditor, owner, created: now, expires, issuer };
        let session = Arc::new(session);
        let mut sessions = self.valid(now);
        if sessions.len() >= MAX_SESSIONS {
            sessions.remove(0);
        }
        sessions.push(session.clone());
        Issued { key, session }
    }

    fn find(&self, key: &str, now: Time) -> Option<Arc<ConsoleSession>> {
        let (id, secret) = key.strip_prefix(KEY_START).and_then(key_parts)?;
        let hash = SecretHash::of(secret);
        self.valid(now).iter().find(|session| session.id == id && session.hash == hash).cloned()
    }

    fn valid(&self, now: Time) -> MutexGuard<'_, Vec<Arc<ConsoleSession>>> {
        let mut sessions = self.sessions.lock().unwrap_or_else(PoisonError::into_inner);
        sessions.retain(|session| now < session.expires);
        sessions
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    #[test]
    fn links_and_sessions_expire() {
        let (sessions, start) = (OutageSessions::default(), Time(0));
        let link = || sessions.create_link("root".into(), MINUTE, start).key;
        assert!(sessions.redeem(&link(), start + MINUTE).is_none());
        let id = sessions.redeem(&link(), start).unwrap().session.id.clone();
        assert!(sessions.contains(&id, start + (SESSION_LIFETIME - MINUTE)));
        assert!(!sessions.contains(&id, start + SESSION_LIFETIME));
    }

    #[test]
    fn newest_links_replace_the_oldest() {
        let sessions = OutageSessions::default();
        let links: Vec<_> = (0..=MAX_SESSIONS).map(|_| sessions.create_link("root".into(), MINUTE, Time(0))).collect();
        assert_eq!(sessions.list(Time(0)).len(), MAX_SESSIONS);
        assert!(sessions.redeem(&links[0].key, Time(0)).is_none());
        assert!(sessions.redeem(&links[1].key, Time(0)).is_some());
    }
}
