//! The instructions for connecting each platform, and the platform of a visitor.

use axum::http::{HeaderMap, header};
use quorumscale_web::page::Page;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Platform {
    Linux,
    Windows,
    Mac,
    Ios,
    Android,
}

impl Platform {
    pub const ALL: [Self; 5] = [Self::Linux, Self::Windows, Self::Mac, Self::Ios, Self::Android];

    pub fn of_visitor(headers: &HeaderMap) -> Self {
        let agent = headers.get(header::USER_AGENT).and_then(|agent| agent.to_str().ok()).unwrap_or_default();
        let markers = [
            ("iPhone", Self::Ios),
            ("iPad", Self::Ios),
            ("Android", Self::Android),
            ("Windows", Self::Windows),
            ("Macintosh", Self::Mac),
        ];
        markers.into_iter().find(|(marker, _)| agent.contains(marker)).map_or(Self::Linux, |(_, platform)| platform)
    }

    /// Adds a section about logging in at `url`.
    pub fn instructions(self, page: Page, url: &str) -> Page {
        let login = format!("tailscale login --login-server {url}");
        match self {
            Self::Linux => page.section("Linux and BSD").command(&format!("sudo tailscale up --login-server {url}")),
            Self::Windows => page
                .section("Windows")
                .steps(&[
                    "Download Tailscale for Windows from tailscale.com and install it.",
                    "Run the command below in Command Prompt or PowerShell, then open the login link.",
                ])
                .command(&login),
            Self::Mac => page.section("Mac").text("In a terminal:").command(&login).text(
                "Alternatively, Option-click the Tailscale icon in the menu bar, choose Debug > Custom Login Server > \
                 \"Add Account…\", and enter the address above.",
            ),
            Self::Ios => page
                .section("iPhone and iPad")
                .steps(&[
                    "Install Tailscale from the App Store and open it.",
                    "Tap the account icon in the top right corner, then \"Log in…\".",
                    "In the menu at the top right, choose \"Use custom coordination server\".",
                    "Enter the address below and log in.",
                ])
                .command(url),
            Self::Android => page
                .section("Android")
                .text("Open Settings > Accounts, choose \"Use an alternate server\" from the menu, and enter this address:")
                .command(url),
        }
    }
}
