//! Prepares errors for clients, which log them or show them to their users.

use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::response::Response;
use http::header;
use quorumscale_cluster::Cluster;
use quorumscale_tailcfg::one_line;

/// The maximum length of an error in bytes.
pub(super) const MAX_ERROR: usize = 1024;

/// Middleware that turns the body of an error response into one bounded line, because it can quote the request.
pub(super) async fn prepare(State(cluster): State<Cluster>, response: Response) -> Response {
    if response.status().is_success() {
        return response;
    }
    let (mut head, body) = response.into_parts();
    // Error bodies are already in memory.
    let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
    let text = in_tailnet(&String::from_utf8_lossy(&body), &cluster.view().tailnet_flag());
    let (line, end) = text.strip_suffix('\n').map_or((&*text, ""), |line| (line, "\n"));
    head.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(head, Body::from(one_line(line, MAX_ERROR) + end))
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
