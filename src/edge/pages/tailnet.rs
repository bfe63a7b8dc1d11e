//! Selects the tailnet of a login page, and lets a user move a pending login to their tailnet.

use super::Options;
use super::login::{node_details, show_decided};
use axum::body::Bytes;
use axum::extract::{Extension, Path, Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use quorumscale_cluster::WriteError;
#[allow(clippy::disallowed_types, reason = "selects the tailnet of a request")]
use quorumscale_cluster::tailnets::OpenTailnets;
use quorumscale_cluster::tailnets::Opener;
#[allow(clippy::disallowed_types, reason = "selects the tailnet of a request")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::tailnets::{Claim, split_login_path};
use quorumscale_state::{AuthId, PendingLogin, Refused, State as View, TailnetId};
use quorumscale_web::error::{self, error_page};
use quorumscale_web::page::Page;
use std::sync::Arc;

/// The query of a login page whose user has chosen the default tailnet.
pub const IN_DEFAULT: &str = "tailnet=default";

const CALLBACK: &str = "/oidc/callback";
const NO_SUCH_TAILNET: &str = "This server has no such tailnet. Check the link.";

/// The request extension that makes the pages serve hosted tailnets.
#[derive(Clone)]
pub struct HostedPages(pub Opener<Arc<Options>>);

/// Middleware that adds the [`Options`] of the request's tailnet as an extension.
pub async fn select(State(default): State<Arc<Options>>, mut request: Request, next: Next) -> Response {
    let (path, query) = (request.uri().path(), request.uri().query().unwrap_or_default());
    let parameter = |name| form_urlencoded::parse(query.as_bytes()).find(|(key, _)| key == name).map(|(_, it)| it);
    let view = default.cluster.view();
    let in_address = split_login_path(path).map(|(name, _)| view.find_for_login(name));
    let id = match path.rsplit('/').next().and_then(|id| id.parse().ok()).map(Claim::Request) {
        _ if !view.has_hosted() && in_address.is_none() => None,
        // The login may have just started or moved on another replica. The page's polls can wait for that.
        Some(claim) => match view.claimant(&claim) {
            Some(TailnetId::DEFAULT) | None if query != "state" => {
                default.cluster.linearizable().await.ok().and_then(|view| view.claimant(&claim))
            }
            known => known,
        },
        None if path.starts_with(CALLBACK) => match path[CALLBACK.len()..].strip_prefix('/') {
            None => None,
            Some(id) => match id.parse().ok().map(TailnetId).filter(|id| view.hosted(*id).is_some()) {
                None => return error_page(StatusCode::NOT_FOUND, NO_SUCH_TAILNET),
                found => found,
            },
        },
        None => match in_address.or_else(|| parameter("tailnet").map(|name| view.find_tailnet(&name))) {
            Some(None) => return error_page(StatusCode::NOT_FOUND, NO_SUCH_TAILNET),
            found => found.flatten(),
        },
    };
    drop(view);
    let hosted = match id.filter(|id| !id.is_default()).zip(request.extensions().get().cloned()) {
        Some((id, HostedPages(open))) => open(id).await,
        None => None,
    };
    let options = hosted.unwrap_or(default);
    if !options.cluster.view().is_active() {
        return error_page(StatusCode::FORBIDDEN, "This tailnet is suspended. Ask your administrator.");
    }
    request.extensions_mut().insert(options.clone());
    match options.cluster.account() {
        Some(account) => account.serve(Box::pin(next.run(request))).await,
        None => next.run(request).await,
    }
}

/// Returns the flag that a command needs to apply to this tailnet, with a leading space.
pub fn flag(options: &Options) -> String {
    options.cluster.view().tailnet_flag()
}

/// Returns the URL with which clients log in to this tailnet.
pub fn login_server(options: &Options) -> String {
    options.cluster.view().login_server(&options.server_url.get())
}

/// Returns a link to this tailnet's version of a page.
pub fn link(options: &Options, path: &str) -> String {
    options.cluster.view().tailnet().map_or(path.into(), |tailnet| format!("{path}?tailnet={}", tailnet.id))
}

/// Adds the form for joining another tailnet, if the cluster has any. The page doesn't list them.
pub fn offer_others(page: Page, view: &View, id: &AuthId) -> Page {
    if !view.has_hosted() {
        return page;
    }
    let action = format!("/register/tailnet/{id}");
    page.section("Join another tailnet").question(&action, ("name", "Tailnet name or domain"), "Continue")
}

/// Returns the page that comes before the default tailnet's identity provider.
pub fn chooser(view: &View, login: &PendingLogin) -> Page {
    let page = Page::new("Node registration", "Choose a tailnet")
        .html(&node_details(login))
        .action(&format!("/register/{}?{IN_DEFAULT}", login.id), "Log in to the default tailnet");
    offer_others(page, view, &login.id)
}

/// Handles the form.
pub async fn choose(Extension(options): Extension<Arc<Options>>, Path(id): Path<String>, form: Bytes) -> Response {
    let Ok(id) = id.parse::<AuthId>() else {
        return error_page(StatusCode::BAD_REQUEST, "This is not a complete login link.");
    };
    let link = format!("/register/{id}");
    let refusal = |status, text: &str| error::page(status, text).link(&link, "Go back").into_response();
    let name = form_urlencoded::parse(&form).find(|(key, _)| key == "name").unwrap_or_default().1;
    let Some(tailnets) = options.cluster.tailnets() else {
        return refusal(
            StatusCode::CONFLICT,
            "This login already has a tailnet. For another, run \"tailscale login\".",
        );
    };
    let Some(chosen) = options.cluster.view().find_for_login(name.trim()) else {
        return refusal(
            StatusCode::BAD_REQUEST,
            &format!("No tailnet is named \"{:.64}\". Ask your administrator.", name.trim()),
        );
    };
    let cluster = tailnets.open(chosen);
    match quorumscale_operations::login::adopt(&cluster, &id).await {
        // A redirect could lead to the identity provider, which browsers block after a form.
        Ok(_) => Page::new("Node registration", &format!("Join {}", cluster.view().tailnet_name()))
            .action(&format!("{link}?tailnet={}", cluster.view().tailnet_name()), "Continue")
            .into_response(),
        Err(WriteError::Refused(Refused::LoginNotFound | Refused::LoginDecided)) => show_decided(&options, &id).await,
        Err(WriteError::Refused(reason)) => {
            refusal(StatusCode::CONFLICT, &format!("The login cannot continue: {reason}."))
        }
        Err(WriteError::Unavailable(_)) => refusal(
            StatusCode::SERVICE_UNAVAILABLE,
            "Too few of the cluster's servers are reachable. Try again shortly.",
        ),
    }
}
