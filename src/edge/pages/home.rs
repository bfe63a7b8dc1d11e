//! The home page, and the admin URL that clients print while they wait for device approval.

use super::Options;
use super::login::program;
use axum::extract::State;
use axum::response::{IntoResponse, Redirect, Response};
use quorumscale_web::page::Page;
use std::sync::Arc;

/// The console's list of pending approvals.
pub const APPROVALS: &str = "/console/#/approve";

pub async fn home(State(options): State<Arc<Options>>) -> Page {
    let page = Page::new("Connect", "Connect to this network")
        .text("This is a control server for Tailscale clients. To add a machine, install Tailscale on it and log in.")
        .section("Linux and BSD")
        .command(&format!("sudo tailscale up --login-server {}", options.server_url))
        .section("Android")
        .text("Open Settings > Accounts, choose \"Use an alternate server\" from the menu, and enter this address:")
        .command(&options.server_url.get())
        .section("Other platforms")
        .link("/windows", "Windows")
        .link("/apple", "iPhone, iPad, Mac and Apple TV");
    if options.has_console { page.section("Manage machines").action("/console/", "Open the console") } else { page }
}

/// Serves the URL that `tailscale up` prints while its node waits for device approval.
pub async fn admin(State(options): State<Arc<Options>>) -> Response {
    if options.has_console {
        // Browsers cache permanent redirects, and the console can be turned off later.
        return Redirect::temporary(APPROVALS).into_response();
    }
    Page::new("Device approval", "Approve a machine")
        .text(
            "A new machine may need an administrator's approval before it can connect. The web console is turned off \
             on this server, so the administrator must list the waiting machines on the command line:",
        )
        .command(&format!("{} nodes list --pending", program()))
        .text("Then approve the machine, replacing ID with its ID from the list:")
        .command(&format!("{} nodes approve -i ID", program()))
        .note("Once the machine is approved, it connects automatically.")
        .into_response()
}
