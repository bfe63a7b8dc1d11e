//! Carries a user's session from the server's own domain to an application's.
//!
//! 1. The application's domain gives the browser a nonce, and sends it to [`SIGN_IN_PATH`] with a [`SignInRequest`].
//! 2. The user signs in there, unless they already have. The server sends them to [`CALLBACK_PATH`] with a code.
//! 3. The application's domain exchanges the code and the nonce for a cookie, and deletes the nonce.
//!
//! Codes and cookies are sealed, so any replica can take any step without a write. Neither grants anything: they only
//! name a session, which is checked together with the policy on every request.

use crate::seal::StateSealer;
use quorumscale_cluster::Cluster;
use quorumscale_state::Time;
use quorumscale_state::apps::App;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::time::Duration;

/// The page at `server_url` that signs a user in to an application.
pub const SIGN_IN_PATH: &str = "/apps/signin";

/// The path on an application's domain that redeems a code.
pub const CALLBACK_PATH: &str = "/.quorumscale/callback";

/// A code only has to outlast one redirect.
const CODE_LIFETIME: Duration = Duration::from_secs(60);

/// The path travels in an identity provider's `state` parameter, and providers limit the length of URLs.
const MAX_PATH: usize = 1024;

/// A browser's wish to open an application. Anyone can create one, so it has no host, and grants nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignInRequest {
    /// The application's ID.
    pub app: u64,
    /// The hash of the browser's nonce.
    challenge: String,
    /// The path and query to return to.
    path: String,
}

impl SignInRequest {
    /// Creates a request that returns to `path`. If that is too long, it loses its query, or else becomes `/`.
    pub fn new(app: &App, nonce: &str, path: &str) -> Self {
        let without_query = path.split('?').next().unwrap_or_default();
        let path = [path, without_query].into_iter().find(|path| is_path(path)).unwrap_or("/");
        Self { app: app.id, challenge: challenge(nonce), path: path.into() }
    }

    /// Parses the result of [`Self::query`].
    pub fn parse(query: &str) -> Option<Self> {
        let value = |name: &str| {
            form_urlencoded::parse(query.as_bytes()).find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
        };
        Some(Self {
            app: value("app")?.parse().ok()?,
            challenge: value("challenge").filter(|text| text.len() == 2 * CHALLENGE_BYTES)?,
            path: value("path").filter(|path| is_path(path))?,
        })
    }

    pub fn query(&self) -> String {
        let pairs = [("app", &self.app.to_string()), ("challenge", &self.challenge), ("path", &self.path)];
        form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish()
    }

    /// Returns the URL of the sign-in page. It is relative if `server_url` is empty.
    pub fn url(&self, server_url: &str) -> String {
        format!("{server_url}{SIGN_IN_PATH}?{}", self.query())
    }
}

/// The leading slash keeps the text from changing the host that it is appended to.
fn is_path(text: &str) -> bool {
    text.starts_with('/') && text.len() <= MAX_PATH && !text.contains(char::is_control)
}

const CHALLENGE_BYTES: usize = 16;

fn challenge(nonce: &str) -> String {
    hex::encode(&Sha256::digest(nonce.as_bytes())[..CHALLENGE_BYTES])
}

/// Returns the URL of a path that starts with a slash.
pub fn url_at(app: &App, path: &str) -> String {
    format!("https://{}{path}", app.spec.domain)
}

/// Issues and reads the codes and cookies of applications.
#[derive(Clone)]
pub struct Tickets {
    codes: StateSealer,
    cookies: StateSealer,
}

/// The contents of a cookie.
#[derive(Serialize, Deserialize)]
struct Ticket {
    app: u64,
    /// Browsers keep sending a cookie to an application's former domain, which may have another owner by then.
    domain: String,
    session: String,
}

#[derive(Serialize, Deserialize)]
struct Code {
    ticket: Ticket,
    request: SignInRequest,
    expires: Time,
}

/// The result of a valid code.
pub struct Redeemed {
    /// The path and query to return to.
    pub path: String,
    /// The value of the application's cookie, or `None` if the code was issued for another nonce.
    pub cookie: Option<String>,
}

impl Tickets {
    pub fn new(cluster: &Cluster) -> Self {
        Self { codes: StateSealer::new(cluster, "app code"), cookies: StateSealer::new(cluster, "app cookie") }
    }

    /// Returns the URL that completes a request, with a code for the session that has this ID.
    pub fn callback_url(&self, app: &App, request: &SignInRequest, session: &str, now: Time) -> String {
        let ticket = Ticket { app: app.id, domain: app.spec.domain.to_string(), session: session.into() };
        let (_, code) = self.codes.seal(&Code { ticket, request: request.clone(), expires: now + CODE_LIFETIME });
        url_at(app, &format!("{CALLBACK_PATH}?code={code}"))
    }

    /// Exchanges a code for a cookie. Returns `None` if the code is invalid, expired, or for another application.
    pub fn redeem(&self, app: &App, code: &str, nonce: Option<&str>, now: Time) -> Option<Redeemed> {
        let (_, Code { ticket, request, expires }) = self.codes.open(code)?;
        (ticket.is_for(app) && now < expires).then(|| {
            let is_own = nonce.is_some_and(|nonce| challenge(nonce) == request.challenge);
            Redeemed { cookie: is_own.then(|| self.cookies.seal(&ticket).1), path: request.path }
        })
    }

    /// Returns the ID of the session in an application's cookie. The session may have ended.
    pub fn session(&self, app: &App, cookie: &str) -> Option<String> {
        let (_, ticket) = self.cookies.open::<Ticket>(cookie)?;
        ticket.is_for(app).then_some(ticket.session)
    }
}

impl Ticket {
    fn is_for(&self, app: &App) -> bool {
        self.app == app.id && self.domain == app.spec.domain.as_str()
    }
}
