//! Prepares errors for clients, which log them or show them to their users.

use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::response::Response;
use http::{StatusCode, Uri, header};
use quorumscale_cluster::Cluster;
use quorumscale_tailcfg::one_line;

/// The maximum length of an error in bytes.
pub(super) const MAX_ERROR: usize = 1024;

/// Clients show only this many characters of an error status from [`TRUNCATED_PATHS`] (docs/contributing/protocol.md,
/// "Rate limits").
const SHOWN: usize = 200;
const TRUNCATED_PATHS: [&str; 3] = ["/machine/register", "/machine/map", "/machine/set-dns"];

/// Middleware that turns the body of an error response into one bounded line, because it can quote the request.
pub(super) async fn prepare(State(cluster): State<Cluster>, uri: Uri, response: Response) -> Response {
    if response.status().is_success() {
        return response;
    }
    let (mut head, body) = response.into_parts();
    // Error bodies are already in memory.
    let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
    let text = in_tailnet(&String::from_utf8_lossy(&body), &cluster.view().tailnet_flag());
    let (line, end) = text.strip_suffix('\n').map_or((&*text, ""), |line| (line, "\n"));
    let mut line = one_line(line, MAX_ERROR);
    if TRUNCATED_PATHS.contains(&uri.path()) {
        line = with_visible_remedy(head.status, line);
    }
    head.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(head, Body::from(line + end))
}

/// Begins a long error with the next step, because the client cuts off the remedy at its end. Such errors quote other
/// services, other replicas or the request, so their length is not known in advance.
fn with_visible_remedy(status: StatusCode, error: String) -> String {
    let remedy = match status {
        _ if error.chars().count() <= SHOWN => return error,
        StatusCode::SERVICE_UNAVAILABLE => "try again, or ask an admin to run \"quorumscale cluster status\"",
        _ => "ask an admin to read the full error in the server log",
    };
    format!("{remedy}: {error}")
}

/// Adds a tailnet's flag to the commands that a message suggests. An admin who runs them would otherwise change the
/// default tailnet.
pub(super) fn in_tailnet(message: &str, flag: &str) -> String {
    // Funnel belongs to the cluster.
    let needs_flag = |part: &str| part.starts_with("quorumscale ") && !part.starts_with("quorumscale funnel ");
    let scope = |part: &str| if needs_flag(part) { format!("{part}{flag}") } else { part.into() };
    message.split('"').map(scope).collect::<Vec<_>>().join("\"")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::operations::acme_challenge::SetDnsError;
    use crate::machine::publish_limiter::PublishBusy;
    use quorumscale_cluster::Unavailable;
    use quorumscale_state::{CertificateDenied, Refused, ReplicaId};
    use tower::ServiceExt;

    #[test]
    fn our_own_errors_fit_in_what_clients_show() {
        let (replica, label) = (ReplicaId(u64::MAX), "x".repeat(63));
        let service = || format!("svc:{label}").parse().unwrap();
        let mixed = Unavailable::Mixed { replica, release: "10.10.10-rc.10".into(), command: label.clone() };
        let errors: [&dyn std::error::Error; _] = [
            &Unavailable::NoQuorum,
            &Unavailable::Timeout(3600),
            &Unavailable::TooLarge(usize::MAX),
            &mixed,
            &Unavailable::Behind(replica),
            &Unavailable::Removed(replica),
            &Unavailable::Stopping,
            &Refused::Stale,
            &Refused::TooLate,
            &Refused::NotBootstrapped,
            &Refused::ReplicaGone,
            &Refused::TooManyLogins(3600),
            &crate::machine::lookup_limiter::RetryLater(3600),
            &CertificateDenied::Expired,
            &CertificateDenied::NoAccess,
            &CertificateDenied::Name(label.clone()),
            &CertificateDenied::NotHost(service()),
            &CertificateDenied::ServiceName(service()),
            &PublishBusy::Node,
            &PublishBusy::Server,
            &SetDnsError::Interrupted,
            &SetDnsError::ProviderChanged,
            &SetDnsError::ServerName,
        ];
        for error in errors {
            assert!(error.to_string().chars().count() <= SHOWN, "{error}");
        }
    }

    #[tokio::test]
    async fn any_longer_error_begins_with_a_remedy() {
        let layer = axum::middleware::map_response_with_state(crate::testing::cluster(), prepare);
        for (path, status, length, start) in [
            ("/machine/register", 503, SHOWN, "éé"),
            ("/machine/register", 503, SHOWN + 1, "try again, or ask an admin to run"),
            ("/machine/map", 400, SHOWN + 1, "ask an admin to read"),
            ("/machine/set-dns", 502, 5000, "ask an admin to read"),
            ("/machine/tka/sign", 409, SHOWN + 1, "éé"),
        ] {
            let fail = move || async move { (StatusCode::from_u16(status).unwrap(), "é".repeat(length)) };
            let router = axum::Router::new().fallback(fail).layer(layer.clone());
            let response = router.oneshot(http::Request::post(path).body(Body::empty()).unwrap()).await.unwrap();
            let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
            assert!(body.starts_with(start.as_bytes()), "{path}: {body:?}");
        }
    }

    #[test]
    fn only_commands_for_a_tailnet_get_the_flag() {
        let message = r#""tailscale serve" needs "quorumscale dns https enable", or "quorumscale funnel enable""#;
        assert_eq!(in_tailnet(message, ""), message);
        assert_eq!(
            in_tailnet(message, " --tailnet lab"),
            message.replace("https enable", "https enable --tailnet lab")
        );
    }
}
