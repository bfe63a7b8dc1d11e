//! An endpoint's secrets: its URL, and the secret that signs its requests.

use quorumscale_cluster::Cluster;
use quorumscale_state::{Time, Webhook};
use quorumscale_util::sensitive::Sensitive;
use ring::hmac;

const URL_PURPOSE: &str = "webhook URL";

/// Encrypts a URL for [`WebhookUrl::sealed`](quorumscale_state::WebhookUrl::sealed). Returns `None` if the cluster's
/// keys are unavailable.
pub fn seal_url(cluster: &Cluster, url: &str) -> Option<String> {
    cluster.seal(URL_PURPOSE, url.as_bytes())
}

/// Returns a keyed hash that identifies a URL without revealing it.
pub fn url_digest(cluster: &Cluster, url: &str) -> String {
    hex::encode(cluster.derive("webhook URL digest", url.as_bytes()))
}

/// Decrypts an endpoint's URL. Returns `None` if the cluster's keys are unavailable.
pub fn url(cluster: &Cluster, webhook: &Webhook) -> Option<Sensitive<String>> {
    let bytes = cluster.unseal(URL_PURPOSE, &webhook.url.sealed)?;
    std::str::from_utf8(&bytes).ok().map(|url| Sensitive::new(url.to_owned()))
}

/// Derives an endpoint's signing secret. Every replica gets the same result, also after a restore from a backup.
pub fn signing_secret(cluster: &Cluster, webhook: &Webhook) -> Sensitive<String> {
    let (index, Time(time)) = webhook.secret_salt;
    let secret = cluster.derive("webhook secret", format!("{} {index} {time}", webhook.id).as_bytes());
    Sensitive::new(format!("hskey-webhook-{}", hex::encode(secret)))
}

/// Returns the value of the `Tailscale-Webhook-Signature` header.
pub(crate) fn signature(secret: &str, now: Time, body: &[u8]) -> String {
    let seconds = now.0.div_euclid(1000);
    let mut mac = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()));
    mac.update(format!("{seconds}.").as_bytes());
    mac.update(body);
    format!("t={seconds},v1={}", hex::encode(mac.sign()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signature_matches_openssl() {
        // printf '1700000000.[]' | openssl dgst -sha256 -hmac secret
        let expected = "t=1700000000,v1=74f76d8933679a54d6be8c7560a5233b124658241ca5a3b0f09af80d3ea60d78";
        assert_eq!(signature("secret", Time(1_700_000_000_999), b"[]"), expected);
    }
}
