//! Moves sign-in links to HTTPS with the cluster's own certificate.

use crate::openapi::{Describe, Draft};
use axum::Extension;
use axum::http::Uri;
use quorumscale_util::live::Live;

/// The fingerprint of the cluster's own certificate, while the console needs it in place of plain HTTP. Passed as a
/// request extension.
#[derive(Clone)]
pub struct ConsoleCertificate(pub Live<Option<String>>);

impl Describe for Option<Extension<ConsoleCertificate>> {
    fn describe(_: &mut Draft) {}
}

/// Returns the HTTPS URL on the same port, if `server` is a plain URL on a network.
pub(crate) fn over_https(server: &str) -> Option<String> {
    let url = server.parse::<Uri>().ok().filter(|url| url.scheme_str() == Some("http"))?;
    let host = url.host().filter(|host| !quorumscale_web::is_loopback_host(host))?;
    Some(format!("https://{host}:{}", url.port_u16().unwrap_or(80)))
}
