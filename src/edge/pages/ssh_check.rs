//! The page for an SSH session that requires approval (docs/contributing/protocol.md, "SSH checks").
//!
//! Like the login pages, it redirects to the OpenID provider, where the owner of the source node logs in and then
//! confirms the session. Without a provider, that user or an administrator approves it in the console, so the link
//! itself grants no access.

use super::login::{NO_PROVIDER, approve_link, has_accounts, program};
use super::{Options, oidc};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use quorumscale_oidc::LoginPurpose;
use quorumscale_state::{AuthId, NodeId, Owner, SshCheck, SshVerdict, State as View, Time};
use quorumscale_web::error::error_page;
use quorumscale_web::page::{Page, escape};
use std::sync::Arc;

const WAITING: &str = "waiting";

/// Returns the page for an SSH check, or just its status if the query is `state`. Returns `None` if there is no
/// unexpired check with this ID.
pub async fn show(options: &Options, id: &AuthId, query: Option<&str>) -> Option<Response> {
    let cluster = &options.cluster;
    let local = cluster.view();
    let local_check = find(&local, id).cloned();
    if query == Some("state") {
        let state = local_check.map(|check| name(&check))?;
        return Some(([(header::CACHE_CONTROL, "no-store")], state).into_response());
    }
    // A decision in the local state is final. Any other result may be stale.
    let (view, check) = match local_check {
        Some(check) if check.verdict != SshVerdict::Waiting => (local, check),
        _ => match cluster.linearizable().await {
            Ok(view) => {
                let check = find(&view, id)?.clone();
                (view, check)
            }
            Err(_) => {
                let text = "SSH sessions cannot be approved right now because too few of the cluster's servers are \
                     reachable. Your session is still pending, so reload this page in a moment.";
                return Some(error_page(StatusCode::SERVICE_UNAVAILABLE, text));
            }
        },
    };
    Some(match check.verdict {
        SshVerdict::Waiting => match oidc::redirect(options, LoginPurpose::SshSession(id.clone())) {
            Some(to_provider) => to_provider,
            None if options.oidc.get().is_some() => waiting(options, &view, &check).note(NO_PROVIDER).into_response(),
            None => waiting(options, &view, &check).into_response(),
        },
        SshVerdict::Approved => approved(),
        SshVerdict::Rejected => rejected(),
    })
}

/// Returns the page for a decided SSH check, or `None` if there is no such check with this ID.
pub fn show_decided(options: &Options, id: &AuthId) -> Option<Response> {
    let view = options.cluster.view();
    match find(&view, id)?.verdict {
        SshVerdict::Waiting => None,
        SshVerdict::Approved => Some(approved()),
        SshVerdict::Rejected => Some(rejected()),
    }
}

fn approved() -> Response {
    Page::new("Approved", "Approved")
        .text("Your SSH session will continue automatically. You can close this page.")
        .into_response()
}

fn rejected() -> Response {
    Page::new("Rejected", "Rejected")
        .text("An administrator rejected this SSH session. To try again, reconnect.")
        .into_response()
}

fn find<'v>(view: &'v View, id: &AuthId) -> Option<&'v Arc<SshCheck>> {
    view.ssh_check(id).filter(|check| check.deadline > now(view))
}

fn now(view: &View) -> Time {
    Time::cluster_now().max(view.clock())
}

fn name(check: &SshCheck) -> &'static str {
    match check.verdict {
        SshVerdict::Waiting => WAITING,
        SshVerdict::Approved => "approved",
        SshVerdict::Rejected => "rejected",
    }
}

fn waiting(options: &Options, view: &View, check: &SshCheck) -> Page {
    let id = &check.id;
    let approve = if options.has_console { approve_link(options, id) } else { String::new() };
    let next_step = if has_accounts(options) { " If it is yours, sign in with your passkey or password." } else { "" };
    let remaining = check.deadline.since(now(view)).as_millis() as u64;
    let remaining = match remaining.div_ceil(60_000) {
        0 | 1 => "This request expires within a minute.".to_owned(),
        minutes => format!("This request expires in {minutes} minutes."),
    };
    Page::new("Authentication check", "Authentication check")
        .watch(WAITING)
        .html(&details(view, check))
        .text(&format!("This SSH session requires approval.{next_step}"))
        .html(&approve)
        .text("An administrator can approve it with the following command:")
        .command(&format!("{} auth approve --auth-id {id}{}", program(), super::tailnet::flag(options)))
        .text("To reject it, replace \"approve\" with \"reject\".")
        .note(&format!("You can run the command on any server in the cluster. {remaining}"))
}

/// Returns the session's nodes, local user and check period as an HTML list.
pub fn details(view: &View, check: &SshCheck) -> String {
    let rows = [
        ("From", node(view, check.source)),
        ("To", node(view, check.destination)),
        ("Local user", check.local_user.clone()),
        ("Approval valid for", check_period_text(check)),
    ];
    let rows = rows.iter().map(|(name, value)| format!("<dt>{name}</dt><dd><bdi>{}</bdi></dd>", escape(value)));
    format!("<dl>{}</dl>", rows.collect::<String>())
}

/// Returns the node's name and owner for display.
fn node(view: &View, id: NodeId) -> String {
    let Some(node) = view.node(id) else { return format!("deleted node (ID {id})") };
    let owner = match &node.owner {
        Owner::User(user) => view.user(*user).map_or_else(String::new, |user| user.name.clone()),
        Owner::Tags(tags) => tags.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "),
    };
    format!("{} ({owner})", node.given_name)
}

fn check_period_text(check: &SshCheck) -> String {
    let minutes = check.period.as_secs().div_ceil(60);
    match (minutes / 60, minutes % 60) {
        (0, 0) => "this session only".into(),
        (0, minutes) => format!("{minutes} minutes"),
        (hours, 0) => format!("{hours} hours"),
        (hours, minutes) => format!("{hours} hours {minutes} minutes"),
    }
}
