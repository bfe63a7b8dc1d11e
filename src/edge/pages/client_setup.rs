//! Client setup instructions and configuration profiles for Apple devices.

use super::Options;
use super::platform::Platform;
use super::tailnet::{link, login_server};
use axum::extract::{Extension, Path};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use quorumscale_web::error::error_page;
use quorumscale_web::page::{Page, escape};
use std::sync::Arc;

pub async fn apple(Extension(options): Extension<Arc<Options>>) -> Page {
    let url = &login_server(&options);
    let page = Page::new("Apple", "iPhone, iPad, Mac and Apple TV");
    Platform::Mac
        .instructions(Platform::Ios.instructions(page, url), url)
        .section("Profiles for managed devices")
        .text("A configuration profile makes this server the default for Tailscale. Review it before you install it.")
        .link(&link(&options, "/apple/ios"), "Profile for iPhone and iPad")
        .link(&link(&options, "/apple/macos-app-store"), "Profile for Mac (App Store app)")
        .link(&link(&options, "/apple/macos-standalone"), "Profile for Mac (standalone app)")
        .section("Apple TV")
        .steps(&[
            "Install Tailscale from the App Store. Open it and install its VPN configuration, but do not log in yet.",
            "Open Settings > Apps > Tailscale, and enter the address below as the Alternate Coordination Server URL.",
            "Open Tailscale and log in.",
        ])
        .command(url)
}

pub async fn windows(Extension(options): Extension<Arc<Options>>) -> Page {
    Platform::Windows.instructions(Page::new("Windows", "Connect to this network"), &login_server(&options))
}

/// Serves a configuration profile that points the Tailscale app at this server.
pub async fn profile(Extension(options): Extension<Arc<Options>>, Path(platform): Path<String>) -> Response {
    // The preference domains of Tailscale's apps.
    let domain = match platform.as_str() {
        "ios" => "io.tailscale.ipn.ios",
        "macos-app-store" => "io.tailscale.ipn.macos",
        "macos-standalone" => "io.tailscale.ipn.macsys",
        _ => {
            return error_page(
                StatusCode::BAD_REQUEST,
                "The platform must be ios, macos-app-store or macos-standalone.",
            );
        }
    };
    let headers = [
        (header::CONTENT_TYPE, "application/x-apple-aspen-config; charset=utf-8"),
        (header::CONTENT_DISPOSITION, "attachment; filename=\"quorumscale.mobileconfig\""),
    ];
    (headers, mobileconfig(domain, &login_server(&options))).into_response()
}

/// Renders a profile with a single payload, as specified in Apple's Configuration Profile Reference.
fn mobileconfig(domain: &str, server_url: &str) -> String {
    let url = escape(server_url);
    let (profile, payload) = (uuid(), uuid());
    format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<plist version="1.0"><dict>
  <key>PayloadType</key><string>Configuration</string>
  <key>PayloadVersion</key><integer>1</integer>
  <key>PayloadIdentifier</key><string>quorumscale.login-server</string>
  <key>PayloadUUID</key><string>{profile}</string>
  <key>PayloadDisplayName</key><string>Quorumscale</string>
  <key>PayloadDescription</key><string>Configures Tailscale to use {url} as its login server</string>
  <key>PayloadRemovalDisallowed</key><false/>
  <key>PayloadContent</key><array><dict>
    <key>PayloadType</key><string>{domain}</string>
    <key>PayloadVersion</key><integer>1</integer>
    <key>PayloadIdentifier</key><string>quorumscale.login-server.{domain}</string>
    <key>PayloadUUID</key><string>{payload}</string>
    <key>PayloadEnabled</key><true/>
    <key>ControlURL</key><string>{url}</string>
  </dict></array>
</dict></plist>
"#
    )
}

/// Returns a random UUID (RFC 9562, version 4).
fn uuid() -> String {
    let mut bytes: [u8; 16] = rand::random();
    bytes[6] = bytes[6] & 0x0f | 0x40;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    let hex = hex::encode(bytes);
    format!("{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])
}
