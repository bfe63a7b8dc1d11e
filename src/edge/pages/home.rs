//! The home page, and the admin URL that clients print while they wait for device approval.

use super::Options;
use super::login::program;
use super::platform::Platform;
use super::tailnet::{flag, link, login_server};
use axum::extract::Extension;
use axum::http::HeaderMap;
use axum::response::{IntoResponse, Redirect, Response};
use quorumscale_web::page::Page;
use std::sync::Arc;

/// Returns the console's list of pending approvals.
pub fn approvals(options: &Options) -> String {
    format!("{}#/approve", options.cluster.view().console_path())
}

pub async fn home(Extension(options): Extension<Arc<Options>>, headers: HeaderMap) -> Page {
    let (own, url, view) = (Platform::of_visitor(&headers), login_server(&options), options.cluster.view());
    let heading = format!("Connect to {}", view.tailnet().map_or("this network", |tailnet| &tailnet.name));
    let page = Page::new("Connect", &heading)
        .text("This is a control server for Tailscale clients. To add a machine, install Tailscale on it and log in.");
    let page = own.instructions(page, &url).folded("Other platforms", |page| {
        let others = Platform::ALL.into_iter().filter(|platform| *platform != own);
        let page = others.fold(page, |page, platform| platform.instructions(page, &url));
        page.link(&link(&options, "/apple"), "Apple TV and managed Apple devices")
    });
    if options.has_console { page.link(&view.console_path(), "Open the console") } else { page }
}

/// Serves the URL that `tailscale up` prints while its node waits for device approval.
pub async fn admin(Extension(options): Extension<Arc<Options>>) -> Response {
    if options.has_console {
        // Browsers cache permanent redirects, and the console can be turned off later.
        return Redirect::temporary(&approvals(&options)).into_response();
    }
    Page::new("Device approval", "Approve a machine")
        .text(
            "A new machine may need an administrator's approval before it can connect. The web console is turned off \
             on this server, so the administrator must list the waiting machines on the command line:",
        )
        .command(&format!("{} nodes list --pending{}", program(), flag(&options)))
        .text("Then approve the machine, replacing ID with its ID from the list:")
        .command(&format!("{} nodes approve -i ID{}", program(), flag(&options)))
        .note("Once the machine is approved, it connects automatically.")
        .into_response()
}
