//! Asks the CA when a certificate should be renewed (RFC 9773). A CA can request an early renewal,
//! for example before it revokes certificates.
//!
//! The request does not go through `instant_acme::Account::renewal_info`, which needs an account and
//! rejects responses without `Retry-After`. A certificate imported from Headscale has no account yet.

use super::transport::{LIMITS, describe, retry_after};
use bytes::Bytes;
use http::{HeaderMap, Request, StatusCode};
use instant_acme::CertificateIdentifier;
use quorumscale_state::{IssuedCertificate, Time};
use quorumscale_util::certificate::CertificateFields;
use quorumscale_util::http_client::{HttpClient, HttpError};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3600);
const DAY: Duration = HOUR.saturating_mul(24);

/// The CA's latest renewal information for the current certificate. Each new leader fetches it again.
#[derive(Default)]
pub struct RenewalInfo {
    /// The PEM certificate chain that the cached renewal information applies to.
    chain: String,
    renew_at: Option<Time>,
    refresh_at: Time,
}

impl RenewalInfo {
    /// Returns the time at which this certificate is due for renewal: the time that its CA recommends, or
    /// [`IssuedCertificate::renew_at`] if there is no recommendation. Refreshes the information from the CA as needed.
    pub async fn renewal(&mut self, directory: &str, issued: &IssuedCertificate, now: Time) -> Time {
        if self.chain != issued.chain {
            *self = Self { chain: issued.chain.clone(), ..Self::default() };
        }
        if self.refresh_at <= now {
            let (renew_at, pause) = match fetch(directory, &issued.chain).await {
                Ok(Some((window, pause))) => (Some(window.choose(self.renew_at, rand::random())), pause),
                Ok(None) => (None, DAY),
                // Keep the previous recommendation.
                Err(error) => {
                    tracing::info!("failed to fetch renewal information from the CA: {error}");
                    let requested = if let FetchError::Status { retry_after, .. } = error { retry_after } else { None };
                    (self.renew_at, requested.unwrap_or_default().clamp(HOUR, DAY))
                }
            };
            if let Some(at) = renew_at.filter(|_| renew_at != self.renew_at) {
                tracing::info!(%at, "the CA recommended a renewal time");
            }
            (self.renew_at, self.refresh_at) = (renew_at, now + pause);
        }
        self.renew_at.map_or(issued.renew_at, |advised| advised.min(latest(issued)))
    }
}

/// Returns the latest acceptable renewal time, which leaves a third of the usual margin for retries. A later
/// recommendation is assumed to be a mistake.
fn latest(issued: &IssuedCertificate) -> Time {
    issued.not_after - issued.not_after.since(issued.renew_at) / 3
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Directory {
    renewal_info: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RenewalInfoResponse {
    suggested_window: Window,
}

/// The period during which the CA recommends renewing. Each ACME client picks a random time in this window to spread
/// the load on the CA.
#[derive(Clone, Copy, Debug, Deserialize)]
struct Window {
    start: jiff::Timestamp,
    end: jiff::Timestamp,
}

impl Window {
    /// Picks a time in the window, keeping the previous choice if it still fits. `jitter` is a random number from 0 to
    /// 1.
    fn choose(self, before: Option<Time>, jitter: f64) -> Time {
        let (start, end) = (Time::from_jiff(self.start), Time::from_jiff(self.end));
        let random_time = || start + end.since(start).mul_f64(jitter);
        before.filter(|before| (start..=end).contains(before)).unwrap_or_else(random_time)
    }
}

/// An error that occurred while fetching renewal information from the CA.
#[derive(Debug, thiserror::Error)]
enum FetchError {
    #[error("invalid URL {url:?}: {error}")]
    InvalidUrl { url: String, error: http::Error },
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error("{url} returned {response}")]
    Status { url: String, response: String, retry_after: Option<Duration> },
    #[error("{url}: {error}")]
    InvalidResponse { url: String, error: serde_json::Error },
}

/// Returns the recommended window, and the delay until the next check. Returns `None` if the CA does not provide
/// renewal information, or the certificate has no identifier for the request.
async fn fetch(directory: &str, chain: &str) -> Result<Option<(Window, Duration)>, FetchError> {
    let http = HttpClient::new(LIMITS);
    let (_, Directory { renewal_info }) = get(&http, directory).await?;
    let (Some(url), Some(id)) = (renewal_info, certificate_identifier(chain)) else { return Ok(None) };
    let (headers, info): (_, RenewalInfoResponse) = get(&http, &format!("{}/{id}", url.trim_end_matches('/'))).await?;
    // The bounds on the polling interval come from RFC 9773, section 4.3.2.
    let pause = retry_after(&headers).unwrap_or(HOUR * 6).clamp(Duration::from_secs(60), DAY);
    Ok(Some((info.suggested_window, pause)))
}

async fn get<T: DeserializeOwned>(http: &HttpClient, url: &str) -> Result<(HeaderMap, T), FetchError> {
    let request =
        Request::get(url).body(Bytes::new()).map_err(|error| FetchError::InvalidUrl { url: url.into(), error })?;
    let (head, body) = http.send(request).await?.into_parts();
    if head.status != StatusCode::OK {
        let (response, retry_after) = (describe(head.status, &body), retry_after(&head.headers));
        return Err(FetchError::Status { url: url.into(), response, retry_after });
    }
    let read = serde_json::from_slice(&body).map_err(|error| FetchError::InvalidResponse { url: url.into(), error })?;
    Ok((head.headers, read))
}

/// Returns the identifier of the first certificate in a chain (RFC 9773, section 4.1), or `None` if it has no authority
/// key identifier.
pub fn certificate_identifier(chain: &str) -> Option<CertificateIdentifier<'static>> {
    let fields = CertificateFields::parse(&CertificateDer::from_pem_slice(chain.as_bytes()).ok()?)?;
    Some(CertificateIdentifier::new(fields.authority_key_id?.into(), fields.serial.into()))
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use axum::extract::Path;
    use axum::routing::get;
    use axum::{Json, Router};
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use serde_json::json;

    /// The identifier in the RFC's example (section 4.1). The certificate below has the same issuer
    /// key and serial number.
    pub const EXAMPLE: &str = "aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE";

    pub fn certificate() -> String {
        let signer = quorumscale_util::tls::generate_key().unwrap();
        let mut params = rcgen::CertificateParams::new(Vec::new()).unwrap();
        params.key_identifier_method =
            rcgen::KeyIdMethod::PreSpecified(URL_SAFE_NO_PAD.decode(EXAMPLE.split('.').next().unwrap()).unwrap());
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        let issuer = rcgen::Issuer::new(params, signer);
        let mut params = rcgen::CertificateParams::new(["vpn.example.com".to_owned()]).unwrap();
        params.serial_number = Some(rcgen::SerialNumber::from_slice(&[0x87, 0x65, 0x43, 0x21]));
        params.use_authority_key_identifier_extension = true;
        params.signed_by(&quorumscale_util::tls::generate_key().unwrap(), &issuer).unwrap().pem()
    }

    /// Starts a CA that recommends the given renewal window, if any.
    async fn ca(window: Option<(Time, Time)>) -> String {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let directory = match window {
            Some(_) => json!({"newOrder": "x", "renewalInfo": format!("{url}/info")}),
            None => json!({"newOrder": "x"}),
        };
        let info = async move |Path(name): Path<String>| {
            assert_eq!(name, EXAMPLE);
            let (start, end) = window.unwrap();
            let window = json!({"start": start.to_string(), "end": end.to_string()});
            ([("retry-after", "21600")], Json(json!({"suggestedWindow": window})))
        };
        let router = Router::new().route("/", get(async move || Json(directory))).route("/info/{name}", get(info));
        tokio::spawn(async { axum::serve(listener, router).await });
        url
    }

    #[tokio::test]
    async fn renewal_uses_ca_window_or_default() {
        let now = Time(1_700_000_000_000);
        let (not_after, renew_at) = (now + DAY * 90, now + DAY * 60);
        let issued = IssuedCertificate { chain: certificate(), key: String::new(), not_after, renew_at };
        let renewal = async |directory: &str| RenewalInfo::default().renewal(directory, &issued, now).await;

        let within = renewal(&ca(Some((now + DAY * 50, now + DAY * 52))).await).await;
        assert!((now + DAY * 50..=now + DAY * 52).contains(&within), "{within}");
        let revoked = renewal(&ca(Some((now - DAY * 2, now - DAY))).await).await;
        assert!(revoked < now, "renewal should be due immediately: {revoked}");
        let too_late = renewal(&ca(Some((now + DAY * 95, now + DAY * 96))).await).await;
        assert_eq!(too_late, now + DAY * 80);
        assert_eq!(renewal(&ca(None).await).await, renew_at);
        assert_eq!(renewal("http://127.0.0.1:1/").await, renew_at, "an unreachable CA should not change the schedule");
    }

    #[tokio::test]
    async fn refetches_when_due_or_certificate_changes() {
        let now = Time(1_700_000_000_000);
        let (not_after, renew_at) = (now + DAY * 90, now + DAY * 60);
        let mut issued = IssuedCertificate { chain: certificate(), key: String::new(), not_after, renew_at };
        let early = ca(Some((now, now))).await;
        let mut renewal_info = RenewalInfo::default();
        assert_eq!(renewal_info.renewal(&ca(None).await, &issued, now).await, renew_at);
        assert_eq!(
            renewal_info.renewal(&early, &issued, now + HOUR).await,
            renew_at,
            "the cached information should be reused"
        );
        assert_eq!(renewal_info.renewal(&early, &issued, now + DAY).await, now);
        assert_eq!(
            renewal_info.renewal("http://127.0.0.1:1/", &issued, now + DAY * 2).await,
            now,
            "the last recommendation should still apply"
        );
        issued.chain = certificate();
        assert_eq!(renewal_info.renewal(&early, &issued, now + DAY * 2).await, now);
    }

    #[test]
    fn self_signed_or_truncated_has_no_identifier() {
        let own = rcgen::generate_simple_self_signed(["vpn.example.com".to_owned()]).unwrap();
        assert_eq!(certificate_identifier(&own.cert.pem()), None);
        let der = CertificateDer::from_pem_slice(certificate().as_bytes()).unwrap();
        let identifier = |der: &[u8]| {
            let body = base64::engine::general_purpose::STANDARD.encode(der);
            certificate_identifier(&format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n"))
        };
        assert_eq!(identifier(&der).unwrap().to_string(), EXAMPLE);
        assert!((0..der.len()).all(|length| identifier(&der[..length]).is_none()));
    }
}
