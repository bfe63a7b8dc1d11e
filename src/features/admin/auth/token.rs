//! OAuth access tokens, which are valid for an hour.
//!
//! A token is self-contained: it holds its client ID, permissions and expiry, and a MAC that only this cluster's
//! replicas can compute. Every replica can therefore verify it immediately, and tokens need no writes and take up no
//! space in the replicated state. A token is evaluated against its OAuth client or federated identity on each use, so
//! it loses whatever scopes and tags the client loses, and deleting the client revokes it.
//!
//! # Federated identities
//!
//! A federated identity's tokens also contain the version of its trust rules, so changing a rule revokes them.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use quorumscale_cluster::Cluster;
pub use quorumscale_state::access_token::{Grant, LIFETIME, Token, Workload};
use quorumscale_util::sensitive::Sensitive;

/// The prefix of a token, as in Headscale.
pub const PREFIX: &str = "hskey-oauthtok-";

/// The domain separation label for deriving MACs from the cluster secret.
const LABEL: &str = "oauth token";

/// Encodes the token as its claims and MAC, separated by a period.
pub fn write(token: &Token, cluster: &Cluster) -> Sensitive<String> {
    let claims = BASE64.encode(serde_json::to_vec(token).expect("token claims should serialize to JSON"));
    let mac = BASE64.encode(*mac(cluster, &claims));
    Sensitive::new(format!("{PREFIX}{claims}.{mac}"))
}

/// Decodes a token. Returns `None` unless this cluster issued it.
pub fn read(cluster: &Cluster, text: &str) -> Option<Token> {
    let (claims, presented) = text.strip_prefix(PREFIX)?.split_once('.')?;
    let presented: [u8; 32] = BASE64.decode(presented).ok()?.try_into().ok()?;
    if mac(cluster, claims) != Sensitive::new(presented) {
        return None;
    }
    peek(text)
}

/// Decodes a token without verifying it, to find the tailnet that can.
pub fn peek(text: &str) -> Option<Token> {
    serde_json::from_slice(&BASE64.decode(text.strip_prefix(PREFIX)?.split_once('.')?.0).ok()?).ok()
}

fn mac(cluster: &Cluster, claims: &str) -> Sensitive<[u8; 32]> {
    Sensitive::new(cluster.derive(LABEL, claims.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_cluster::testing::settings;
    use quorumscale_state::Time;

    #[tokio::test]
    async fn token_rejects_tampering_and_other_clusters() {
        let (cluster, other_cluster) = (Cluster::in_memory(settings()), Cluster::in_memory(settings()));
        let token = Token {
            client: "0123456789ab".into(),
            until: Time(7),
            scopes: Some(["auth_keys:read".parse().unwrap()].into()),
            tags: None,
            workload: None,
            tailnet: None,
            rotations: 0,
        };
        let text = write(&token, &cluster);
        assert_eq!(read(&cluster, &text), Some(token.clone()));
        assert_eq!(read(&other_cluster, &text), None);
        let wider = Token { scopes: None, ..token };
        let (claims, _) =
            write(&wider, &other_cluster).split_once('.').map(|(claims, mac)| (claims.to_owned(), mac.len())).unwrap();
        let (_, mac) = text.split_once('.').unwrap();
        assert_eq!(read(&cluster, &format!("{claims}.{mac}")), None, "the MAC should cover the claims");
        for text in ["", PREFIX, "hskey-oauthtok-x.y", &text[..text.len() - 1], &text[1..]] {
            assert_eq!(read(&cluster, text), None, "{text}");
        }
    }
}
