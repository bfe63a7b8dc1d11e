//! The pages behind the login URL that a client shows to its user.
//!
//! Any replica can serve them. If an OpenID provider is configured, they redirect to it. Otherwise they are read-only
//! and an administrator must approve the login, so the link itself grants no access.

use super::Options;
use super::{oidc, ssh_check};
use axum::Router;
use axum::extract::{Path, RawQuery, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use quorumscale_cluster::{Cluster, Unavailable};
use quorumscale_oidc::LoginPurpose;
use quorumscale_state::{AuthId, LoginDecision, NodeId, PendingLogin, State as View, Time};
use quorumscale_web::error::error_page;
use quorumscale_web::page::{Page, escape};
use std::sync::{Arc, LazyLock};

/// Returns the routes `/register/{auth_id}` and `/auth/{auth_id}`.
pub fn routes() -> Router<Arc<Options>> {
    Router::new().route("/register/{auth_id}", get(register)).route("/auth/{auth_id}", get(check))
}

/// Serves the page for a pending node registration.
async fn register(
    State(options): State<Arc<Options>>,
    Path(auth_id): Path<String>,
    RawQuery(query): RawQuery,
) -> Response {
    show(&options, &auth_id, query.as_deref(), waiting_registration).await
}

/// Serves the page for a pending SSH check or login approval.
async fn check(
    State(options): State<Arc<Options>>,
    Path(auth_id): Path<String>,
    RawQuery(query): RawQuery,
) -> Response {
    if let Ok(id) = auth_id.parse()
        && let Some(response) = ssh_check::show(&options, &id, query.as_deref()).await
    {
        return response;
    }
    show(&options, &auth_id, query.as_deref(), waiting_check).await
}

async fn show(
    options: &Options,
    auth_id: &str,
    query: Option<&str>,
    waiting: fn(&Options, &PendingLogin, Time) -> Page,
) -> Response {
    let cluster = &options.cluster;
    let Ok(auth_id) = auth_id.parse::<AuthId>() else {
        return error_page(
            StatusCode::BAD_REQUEST,
            "This is not a complete login link. Copy the whole link that \"tailscale up\" printed, \
             up to its last character.",
        );
    };
    if query == Some("state") {
        // The page polls every few seconds, so the local state is fresh enough.
        let state = LoginState::of(&cluster.view(), &auth_id).name();
        return ([(header::CACHE_CONTROL, "no-store")], state).into_response();
    }
    match find(cluster, &auth_id).await {
        Ok(LoginState::Waiting(login)) => match oidc::redirect(options, LoginPurpose::Registration(auth_id.clone())) {
            Some(to_provider) => to_provider,
            None => {
                let page = waiting(options, &login, now(&cluster.view()));
                if options.oidc.get().is_some() { page.note(NO_PROVIDER).into_response() } else { page.into_response() }
            }
        },
        decided => decision(cluster, decided),
    }
}

/// Shown when a provider is configured but discovery has not succeeded yet.
pub const NO_PROVIDER: &str = "Usually one logs in with the network's OpenID provider, which cannot be reached at the \
                               moment. To try again, load this page again.";

/// Returns the page for a login that was decided in the meantime.
pub async fn show_decided(cluster: &Cluster, auth_id: &AuthId) -> Response {
    decision(cluster, find(cluster, auth_id).await)
}

fn decision(cluster: &Cluster, state: Result<LoginState, Unavailable>) -> Response {
    match state {
        Ok(LoginState::Waiting(_)) => {
            Page::new("Waiting", "Waiting").text("Nobody has decided about this yet.").into_response()
        }
        Ok(LoginState::Registered(node)) => registered(&cluster.view(), node).into_response(),
        Ok(LoginState::Approved) => {
            Page::new("Approved", "Approved").text("You are done here: you can close this page.").into_response()
        }
        Ok(LoginState::Rejected) => rejected().into_response(),
        Ok(LoginState::Gone) => error_page(
            StatusCode::GONE,
            "The link has expired, or was never given out here. Run \"tailscale up\" on the machine again; \
             it prints a new link.",
        ),
        Err(_) => error_page(
            StatusCode::SERVICE_UNAVAILABLE,
            "Too few of the cluster's servers can reach each other, so nothing can be approved now. Your login is \
             not lost: keep \"tailscale up\" running, and load this page again in a moment.",
        ),
    }
}

/// The current status of a login.
enum LoginState {
    Waiting(Arc<PendingLogin>),
    Registered(NodeId),
    Approved,
    Rejected,
    /// The login has expired or never existed.
    Gone,
}

impl LoginState {
    fn of(view: &View, auth_id: &AuthId) -> Self {
        match view.login(auth_id) {
            Some(login) if login.deadline > now(view) => match login.verdict {
                LoginDecision::Waiting => Self::Waiting(login.clone()),
                LoginDecision::Registered(node) => Self::Registered(node),
                LoginDecision::Approved => Self::Approved,
                LoginDecision::Rejected => Self::Rejected,
            },
            _ => Self::Gone,
        }
    }

    /// Returns the value that the page's script polls for.
    fn name(&self) -> &'static str {
        match self {
            Self::Waiting(_) => WAITING,
            Self::Registered(_) => "registered",
            Self::Approved => "approved",
            Self::Rejected => "rejected",
            Self::Gone => "gone",
        }
    }
}

const WAITING: &str = "waiting";

/// Looks up a login. A decision in the local state is final. Any other result may be stale and is confirmed with a
/// linearizable read.
async fn find(cluster: &Cluster, auth_id: &AuthId) -> Result<LoginState, Unavailable> {
    match LoginState::of(&cluster.view(), auth_id) {
        LoginState::Waiting(_) | LoginState::Gone => Ok(LoginState::of(&*cluster.linearizable().await?, auth_id)),
        decided => Ok(decided),
    }
}

pub fn now(view: &View) -> Time {
    Time::now().max(view.clock())
}

fn waiting_registration(options: &Options, login: &PendingLogin, now: Time) -> Page {
    let id = &login.id;
    // Show the link to everyone: browsers omit the console's cookie when the user arrives from another site.
    let approve = if options.has_console { approve_link(id) } else { String::new() };
    Page::new("Node registration", "Node registration")
        .watch(WAITING)
        .html(&facts(login))
        .text(
            "This machine asks to join the network. An administrator lets it in with this command, with the name of \
             the user it will belong to in place of USERNAME:",
        )
        // Scripts, including Headscale's tests, expect exactly one command on the page.
        .command(&format!("{} auth register --auth-id {id} --user USERNAME", program()))
        .text(&format!(
            "If that user does not exist yet, \"{} users create USERNAME\" creates it. If this is not a machine that you \
             know, do not run the command; \"auth reject\" with the same --auth-id turns the machine away.",
            program()
        ))
        .html(&approve)
        .note(&format!(
            "The command works on every server of the cluster. When it is done, this page says so by itself, and the \
             machine connects. {}",
            left(login, now)
        ))
}

/// Returns a link to the console's approval page for this login. The console prompts for sign-in if necessary.
fn approve_link(id: &AuthId) -> String {
    let target = escape(&format!("/console/#/approve/{id}"));
    format!("<p><a href=\"{target}\">Sign in to the console and approve</a></p>")
}

/// Returns the name that this program was invoked with, for use in the commands that pages show.
pub fn program() -> &'static str {
    static NAME: LazyLock<&str> = LazyLock::new(|| {
        let started = std::env::args_os().next().unwrap_or_default();
        let is_headscale = std::path::Path::new(&started).file_name().is_some_and(|name| name == "headscale");
        if is_headscale { "headscale" } else { "quorumscale" }
    });
    *NAME
}

fn waiting_check(_: &Options, login: &PendingLogin, now: Time) -> Page {
    let id = &login.id;
    Page::new("Authentication check", "Authentication check")
        .watch(WAITING)
        .html(&facts(login))
        .text("Somebody has to confirm this login. An administrator does it with this command:")
        .command(&format!("{} auth approve --auth-id {id}", program()))
        .text("The same with \"reject\" instead of \"approve\" turns it away.")
        .note(&left(login, now))
}

/// Renders the details of the node that is logging in. The values come from the client, so they are escaped, truncated
/// and isolated from the direction of the surrounding text.
pub fn facts(login: &PendingLogin) -> String {
    /// The maximum number of characters shown per value.
    const SHOWN: usize = 100;
    let info = &login.hostinfo;
    let rows = [
        ("Machine", info.hostname.clone()),
        ("System", info.os.clone()),
        ("Tags", info.request_tags.join(", ")),
        ("Key", login.machine_key.short()),
    ];
    let shown = rows.iter().filter(|(_, value)| !value.is_empty()).map(|(name, value)| {
        let value: String = value.chars().take(SHOWN).collect();
        format!("<dt>{name}</dt><dd><bdi>{}</bdi></dd>", escape(&value))
    });
    format!("<dl>{}</dl>", shown.collect::<String>())
}

pub fn left(login: &PendingLogin, now: Time) -> String {
    let left = login.deadline.since(now).as_millis() as u64;
    match left.div_ceil(60_000) {
        0 | 1 => "The link expires within a minute.".into(),
        minutes => format!("The link is valid for another {minutes} minutes."),
    }
}

fn registered(view: &View, node: NodeId) -> Page {
    Page::new("Node registered", "Node registered").text(&registered_text(view, node))
}

/// Returns the confirmation text for a registered node.
pub fn registered_text(view: &View, node: NodeId) -> String {
    match view.node(node) {
        Some(node) => format!(
            "You are done: the machine is part of the network, under the name {}. It connects by itself; you can close \
             this page.",
            node.given_name
        ),
        None => "The machine was registered, and has been deleted since.".into(),
    }
}

fn rejected() -> Page {
    Page::new("Rejected", "Rejected").text(
        "An administrator turned this login away. If that was a mistake, run \"tailscale up\" on the machine again; it \
         prints a new link.",
    )
}
