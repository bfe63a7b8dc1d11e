//! Starts, ends and audits the read-only sessions of [`OutageSessions`](crate::OutageSessions).

use super::{LINK_LIFETIME, SignedIn, link_url, render_session};
use crate::audit::admin_action;
use crate::auth::Caller;
use crate::auth::outage::{COOKIE, Issued, SESSION_LIFETIME};
use crate::cluster::own_url;
use crate::rest::problem::ApiError;
use crate::{Options, types};
use axum::http::{StatusCode, Uri};
use quorumscale_state::{ConsoleSession, Origin, Time};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The maximum number of audit entries waiting for a quorum. At this limit, requests for new links are rejected.
const MAX_DEFERRED_AUDIT: usize = 500;

/// Creates a link to this replica's console. `reason` explains why a regular link could not be created.
pub(super) async fn create_link(
    options: &Options,
    origin: Origin,
    owner: String,
    reason: String,
) -> Result<types::ConsoleLink, ApiError> {
    if options.journal.backlog().audit.len() >= MAX_DEFERRED_AUDIT {
        return Err(ApiError::conflict(format!(
            "cannot start another read-only session while {MAX_DEFERRED_AUDIT} audit log entries are waiting for a \
             quorum: use another replica, or run \"quorumscale cluster status\""
        )));
    }
    let Issued { key, session } = options.outage_sessions.create_link(owner, LINK_LIFETIME, Time::cluster_now());
    audit(options, origin, "console.link", &session).await;
    let mut urls = server_urls(options).into_iter().map(|server| link_url(options, &server, &key));
    Ok(types::ConsoleLink {
        url: urls.next().unwrap_or_else(|| link_url(options, &options.server_url.get(), &key)),
        other_urls: urls.collect(),
        key: key.to_string(),
        expiration: session.expires.to_string(),
        read_only_reason: Some(reason),
    })
}

/// Redeems a link and starts an outage session.
pub(super) async fn sign_in(options: &Options, key: &str, from: &str) -> Result<SignedIn, ApiError> {
    let Issued { key, session } = options.outage_sessions.redeem(key, Time::cluster_now()).ok_or_else(|| {
        let text = format!(
            "this read-only link was already used, has expired, or is not for replica {}: run \"quorumscale \
             console\" for a new one",
            options.cluster.id()
        );
        ApiError::new(StatusCode::UNAUTHORIZED, text)
    })?;
    let Caller { name, actor, .. } = Caller::with_outage_session(&options.outage_sessions, &session);
    audit(options, Origin { by: name, from: from.into(), actor: Some(actor) }, "console.signin", &session).await;
    let session = render_session(options, &session);
    Ok(SignedIn {
        cookie: COOKIE,
        text: key.to_string(),
        lifetime: SESSION_LIFETIME,
        session,
        has_tls: options.has_tls,
    })
}

/// Revokes a session or link. Returns false if the ID is unknown to this replica.
pub(super) async fn end(options: &Options, origin: Origin, id: &str) -> bool {
    let Some(session) = options.outage_sessions.end(id, Time::cluster_now()) else { return false };
    audit(options, origin, "console.signout", &session).await;
    true
}

/// Audits an outage session. The entry is timestamped when it is eventually written, so its detail holds the actual
/// time.
async fn audit(options: &Options, origin: Origin, action: &str, session: &ConsoleSession) {
    let subject = format!("outage session {} ({})", session.id, session.owner);
    let detail = format!("read-only on replica {}, at {}", options.cluster.id(), Time::cluster_now());
    options.journal.audit(origin, admin_action(action, subject, detail)).await;
}

/// Returns the URLs at which a browser may reach this replica, starting with the most likely to work.
fn server_urls(options: &Options) -> Vec<String> {
    let view = options.cluster.view();
    let record = view.replica(options.cluster.id());
    let shared = options.server_url.get().parse::<Uri>().unwrap_or_default();
    let advertised = record.and_then(|record| own_url(&shared, record)).map(|own| own.url);
    // An IP address in `server_url` belongs to one replica, or is a virtual IP, which needs a quorum.
    let is_name = shared.host().is_some_and(|host| host.trim_matches(['[', ']']).parse::<IpAddr>().is_err());
    let by_name = is_name.then(|| options.server_url.get().trim_end_matches('/').to_owned());
    let listener = options.outage_sessions.listen_addr().map(|listener| {
        let public = record.and_then(|record| record.client_addresses.first().copied());
        let ip = Some(listener.ip()).filter(|ip| !ip.is_unspecified()).or(public);
        let address = SocketAddr::new(ip.unwrap_or(Ipv4Addr::LOCALHOST.into()), listener.port());
        format!("{}://{address}", if options.has_tls { "https" } else { "http" })
    });
    // A certificate for a name is not valid for the listener's address.
    let candidates = if options.has_tls { [advertised, by_name, listener] } else { [listener, advertised, by_name] };
    let mut urls = Vec::new();
    for url in candidates.into_iter().flatten() {
        if !urls.contains(&url) {
            urls.push(url);
        }
    }
    urls
}
