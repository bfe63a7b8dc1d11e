//! The pages behind the login URL that a client shows to its user.
//!
//! Any replica can serve them. If an OpenID provider is configured, they redirect to it. Otherwise they are read-only,
//! and an administrator or a user with a built-in account approves the login, so the link itself grants no access.

use super::{Options, oidc, registered, ssh_check, tailnet};
use axum::extract::{Extension, Path, RawQuery};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use quorumscale_cluster::{Cluster, Unavailable};
use quorumscale_oidc::LoginPurpose;
use quorumscale_state::joining::superseded;
use quorumscale_state::people::accounts;
use quorumscale_state::{AuthId, LoginDecision, NodeId, PendingLogin, State as View, Time};
use quorumscale_web::error::error_page;
use quorumscale_web::page::{Page, escape};
use std::sync::{Arc, LazyLock};

/// Serves the page for a pending node registration.
pub async fn register(
    Extension(options): Extension<Arc<Options>>,
    Path(auth_id): Path<String>,
    RawQuery(query): RawQuery,
) -> Response {
    show(&options, &auth_id, query.as_deref(), waiting_registration).await
}

/// Serves the page for a pending SSH check or login approval.
pub async fn check(
    Extension(options): Extension<Arc<Options>>,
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
            "This is not a complete login link. Copy the entire link that \"tailscale up\" printed.",
        );
    };
    if query == Some("state") {
        // The page polls every few seconds, so the local state is fresh enough.
        let state = LoginState::of(&cluster.view(), &auth_id).name();
        return ([(header::CACHE_CONTROL, "no-store")], state).into_response();
    }
    let offers_choice =
        options.oidc.get().is_some() && cluster.view().has_hosted() && query != Some(tailnet::IN_DEFAULT);
    match find(cluster, &auth_id).await {
        Ok(LoginState::Waiting(login)) if offers_choice => tailnet::chooser(&cluster.view(), &login).into_response(),
        Ok(LoginState::Waiting(login)) => match oidc::redirect(options, LoginPurpose::Registration(auth_id.clone())) {
            Some(to_provider) => to_provider,
            None => {
                let page = waiting(options, &login, now(&cluster.view()));
                if options.oidc.get().is_some() { page.note(NO_PROVIDER).into_response() } else { page.into_response() }
            }
        },
        decided => decision(options, decided),
    }
}

/// Shown when a provider is configured but discovery has not succeeded yet.
pub const NO_PROVIDER: &str = "The identity provider cannot be reached at the moment. Reload this page to try again.";

/// Returns the page for a login that was decided in the meantime.
pub async fn show_decided(options: &Options, auth_id: &AuthId) -> Response {
    decision(options, find(&options.cluster, auth_id).await)
}

fn decision(options: &Options, state: Result<LoginState, Unavailable>) -> Response {
    match state {
        Ok(LoginState::Waiting(_)) => {
            Page::new("Waiting", "Waiting").text("This request is still waiting for approval.").into_response()
        }
        Ok(LoginState::Registered(node)) => registered::page(options, node, "Node registered").into_response(),
        Ok(LoginState::Approved) => Page::new("Approved", "Approved")
            .text("This request was approved. You can close this page.")
            .into_response(),
        Ok(LoginState::Rejected) => rejected().into_response(),
        Ok(LoginState::Superseded) => Page::new("Superseded", "This link was superseded")
            .text(
                "The machine has since joined or started a newer login. If it is still waiting, open its newest link.",
            )
            .note("To see that link, run \"tailscale status\" on the machine, or log in again in the app.")
            .status(StatusCode::GONE)
            .into_response(),
        Ok(LoginState::Gone) => error_page(
            StatusCode::GONE,
            "The link has expired or was not issued by this server. Run \"tailscale up\" on the machine again to get \
             a new link.",
        ),
        Err(_) => error_page(
            StatusCode::SERVICE_UNAVAILABLE,
            "Logins cannot be approved right now because too few of the cluster's servers are reachable. Keep \
             \"tailscale up\" running and reload this page in a moment.",
        ),
    }
}

/// The current status of a login.
enum LoginState {
    Waiting(Arc<PendingLogin>),
    Registered(NodeId),
    Approved,
    Rejected,
    Superseded,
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
                LoginDecision::Rejected if superseded::contains(view, auth_id) => Self::Superseded,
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
            Self::Superseded => "superseded",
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
    Time::cluster_now().max(view.clock())
}

fn waiting_registration(options: &Options, login: &PendingLogin, now: Time) -> Page {
    const WAITS: &str = "This machine is waiting to join the network.";
    let (id, view) = (&login.id, options.cluster.view());
    let page = Page::new("Node registration", "Node registration").watch(WAITING).html(&node_details(login));
    let commands = |page| admin_commands(page, options, login);
    // Show the link to everyone: browsers omit the console's cookie when the user arrives from another site.
    let page = match (options.has_console, has_accounts(options)) {
        (_, true) => page
            .text(&format!("{WAITS} If it is yours, sign in with your passkey or password to add it."))
            .html(&approve_link(options, id))
            .folded("Approve on the command line (administrators)", commands),
        (true, false) => commands(
            page.text(&format!("{WAITS} To add machines yourself, ask an administrator to invite you."))
                .html(&approve_link(options, id)),
        ),
        (false, false) => commands(page.text(WAITS)),
    };
    let page = page.note(&format!(
        "Once the machine is approved, it connects and this page updates automatically. {}",
        expiry_text(login, now)
    ));
    tailnet::offer_others(page, &view, id)
}

fn admin_commands(page: Page, options: &Options, login: &PendingLogin) -> Page {
    let (program, flag, id) = (program(), tailnet::flag(options), &login.id);
    if options.cluster.view().nodes_of_machine(&login.machine_key).next().is_some() {
        return page
            .text("This machine is already registered. To approve it with the same user or tags, an administrator can run:")
            .command(&format!("{program} auth register --auth-id {id}{flag}"))
            .text("To give it to another user, add --user and that user's name.");
    }
    page.text(
        "An administrator can approve it with the following command, on any server in the cluster. Replace USERNAME with \
         the user who will own the machine:",
    )
    // Scripts, including Headscale's tests, expect exactly one command on the page.
    .command(&format!("{program} auth register --auth-id {id} --user USERNAME{flag}"))
    .text(&format!(
        "If the user does not exist yet, create it with \"{program} users create USERNAME{flag}\". If you do not recognize \
         this machine, reject it by running \"auth reject\" with the same --auth-id."
    ))
}

/// Returns true if anyone can sign in with a passkey or password.
pub fn has_accounts(options: &Options) -> bool {
    options.has_console && accounts::all(&options.cluster.view()).next().is_some()
}

/// Returns a link to the console's approval page for this login. The console prompts for sign-in if necessary.
pub fn approve_link(options: &Options, id: &AuthId) -> String {
    let target = escape(&format!("{}#/approve/{id}", options.cluster.view().console_path()));
    format!("<p class=\"action\"><a href=\"{target}\">Sign in to the console and approve</a></p>")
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

fn waiting_check(options: &Options, login: &PendingLogin, now: Time) -> Page {
    let id = &login.id;
    Page::new("Authentication check", "Authentication check")
        .watch(WAITING)
        .html(&node_details(login))
        .text("This login requires approval. To approve it, an administrator must run:")
        .command(&format!("{} auth approve --auth-id {id}{}", program(), super::tailnet::flag(options)))
        .text("To reject it, replace \"approve\" with \"reject\".")
        .note(&expiry_text(login, now))
}

/// Renders the details of the node that is logging in. The values come from the client, so they are escaped, truncated
/// and isolated so that bidirectional text cannot reorder the surrounding content.
pub fn node_details(login: &PendingLogin) -> String {
    /// The maximum number of characters shown per value.
    const MAX_CHARS: usize = 100;
    let info = &login.hostinfo;
    let rows = [
        ("Machine", info.hostname.clone()),
        ("OS", info.os.clone()),
        ("Tags", info.request_tags.join(", ")),
        ("Key", login.machine_key.short()),
    ];
    let items = rows.iter().filter(|(_, value)| !value.is_empty()).map(|(name, value)| {
        let value: String = value.chars().take(MAX_CHARS).collect();
        format!("<dt>{name}</dt><dd><bdi>{}</bdi></dd>", escape(&value))
    });
    format!("<dl>{}</dl>", items.collect::<String>())
}

pub fn expiry_text(login: &PendingLogin, now: Time) -> String {
    let remaining = login.deadline.since(now).as_millis() as u64;
    match remaining.div_ceil(60_000) {
        0 | 1 => "The link expires within a minute.".into(),
        minutes => format!("The link is valid for another {minutes} minutes."),
    }
}

fn rejected() -> Page {
    Page::new("Rejected", "Rejected").text(
        "An administrator rejected this login. To try again, run \"tailscale up\" on the machine to get a new link.",
    )
}
