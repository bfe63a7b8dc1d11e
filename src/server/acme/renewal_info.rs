//! Asks the CA when a certificate should be renewed (RFC 9773). A CA can request an early renewal,
//! for example before it revokes certificates.

use super::super::certificate_expiry::elements;
use super::transport::{LIMITS, retry_after};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use http::{HeaderMap, Request, StatusCode};
use quorumscale_state::{IssuedCertificate, Time};
use quorumscale_util::http_client::HttpClient;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3600);
const DAY: Duration = HOUR.saturating_mul(24);

/// The CA's last answer for the current certificate. Each leader asks the CA itself.
#[derive(Default)]
pub struct RenewalInfo {
    /// The certificate chain that the answer is about, in PEM.
    chain: String,
    renew_at: Option<Time>,
    ask_at: Time,
}

impl RenewalInfo {
    /// Returns the time from which this certificate should be renewed: the time that its CA
    /// recommends, or [`IssuedCertificate::renew_at`] if the CA has no recommendation. Asks the CA
    /// when that is due.
    pub async fn renewal(&mut self, directory: &str, issued: &IssuedCertificate, now: Time) -> Time {
        if self.chain != issued.chain {
            *self = Self { chain: issued.chain.clone(), ..Self::default() };
        }
        if self.ask_at <= now {
            let (renew_at, pause) = match ask(directory, &issued.chain).await {
                Ok(Some((window, pause))) => (Some(window.choose(self.renew_at, rand::random())), pause),
                Ok(None) => (None, DAY),
                // The previous answer remains valid.
                Err(error) => {
                    tracing::info!("the CA does not say when it wants the certificate renewed: {error}");
                    (self.renew_at, HOUR)
                }
            };
            if let Some(at) = renew_at.filter(|_| renew_at != self.renew_at) {
                tracing::info!(%at, "the CA wants the certificate renewed");
            }
            (self.renew_at, self.ask_at) = (renew_at, now + pause);
        }
        self.renew_at.map_or(issued.renew_at, |advised| advised.min(latest(issued)))
    }
}

/// Returns the latest time for a renewal. A later recommendation must be a mistake: a third of the
/// usual time has to remain for failed attempts.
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

/// The period in which the CA recommends a renewal. The time within it is chosen at random, so that
/// not all clients renew at once.
#[derive(Clone, Copy, Debug, Deserialize)]
struct Window {
    start: jiff::Timestamp,
    end: jiff::Timestamp,
}

impl Window {
    /// Returns the time that was chosen before, if it is still in the window. `chance` is a random
    /// number from 0 to 1.
    fn choose(self, before: Option<Time>, chance: f64) -> Time {
        let (start, end) = (Time::from_jiff(self.start), Time::from_jiff(self.end));
        let by_chance = || start + end.since(start).mul_f64(chance);
        before.filter(|before| (start..=end).contains(before)).unwrap_or_else(by_chance)
    }
}

/// Returns the recommended window, and how long to wait before asking again. Returns `None` if the
/// CA gives no recommendations, or the certificate has no identifier for the request.
async fn ask(directory: &str, chain: &str) -> Result<Option<(Window, Duration)>, String> {
    let http = HttpClient::new(LIMITS);
    let (_, Directory { renewal_info }) = get(&http, directory).await?;
    let (Some(url), Some(name)) = (renewal_info, certificate_name(chain)) else { return Ok(None) };
    let (headers, info): (_, RenewalInfoResponse) =
        get(&http, &format!("{}/{name}", url.trim_end_matches('/'))).await?;
    // The limits are those of section 4.3.2.
    let pause = retry_after(&headers).unwrap_or(HOUR * 6).clamp(Duration::from_secs(60), DAY);
    Ok(Some((info.suggested_window, pause)))
}

async fn get<T: DeserializeOwned>(http: &HttpClient, url: &str) -> Result<(HeaderMap, T), String> {
    let request = Request::get(url).body(Bytes::new()).map_err(|error| format!("{url:?} is no URL: {error}"))?;
    let (head, body) = http.send(request).await.map_err(|error| error.to_string())?.into_parts();
    if head.status != StatusCode::OK {
        return Err(format!("{url}: the server answers {}", head.status));
    }
    let read = serde_json::from_slice(&body).map_err(|error| format!("{url}: {error}"))?;
    Ok((head.headers, read))
}

/// Returns the identifier of the first certificate in a chain, or `None` if it has none.
pub fn certificate_name(chain: &str) -> Option<String> {
    name(&CertificateDer::from_pem_slice(chain.as_bytes()).ok()?)
}

/// Returns the certificate's identifier for such requests (section 4.1): the key identifier of the
/// issuer, and the serial number.
fn name(certificate: &[u8]) -> Option<String> {
    const EXTENSIONS: u8 = 0xa3;
    const KEY_IDENTIFIER: u8 = 0x80;
    /// The object identifier 2.5.29.35, authorityKeyIdentifier.
    const AUTHORITY: &[u8] = &[0x55, 0x1d, 0x23];
    const INTEGER: u8 = 0x02;

    let (_, certificate) = elements(certificate).next()?;
    let (_, content) = elements(certificate).next()?;
    let (_, serial) = elements(content).find(|(tag, _)| *tag == INTEGER)?;
    let (_, extensions) = elements(content).find(|(tag, _)| *tag == EXTENSIONS)?;
    let (_, extensions) = elements(extensions).next()?;
    let is_authority = |extension: &&[u8]| elements(extension).next().is_some_and(|(_, id)| id == AUTHORITY);
    let authority = elements(extensions).map(|(_, extension)| extension).find(is_authority)?;
    let (_, value) = elements(authority).last()?;
    let (_, value) = elements(value).next()?;
    let (_, key) = elements(value).find(|(tag, _)| *tag == KEY_IDENTIFIER)?;
    Some(format!("{}.{}", URL_SAFE_NO_PAD.encode(key), URL_SAFE_NO_PAD.encode(serial)))
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use axum::extract::Path;
    use axum::routing::get;
    use axum::{Json, Router};
    use serde_json::json;

    /// The identifier in the RFC's example (section 4.1). The certificate below has the same issuer
    /// key and serial number.
    pub const EXAMPLE: &str = "aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE";

    pub fn certificate() -> String {
        let signer = rcgen::KeyPair::generate().unwrap();
        let mut params = rcgen::CertificateParams::new(Vec::new()).unwrap();
        params.key_identifier_method =
            rcgen::KeyIdMethod::PreSpecified(URL_SAFE_NO_PAD.decode(EXAMPLE.split('.').next().unwrap()).unwrap());
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        let issuer = rcgen::Issuer::new(params, signer);
        let mut params = rcgen::CertificateParams::new(["vpn.example.com".to_owned()]).unwrap();
        params.serial_number = Some(rcgen::SerialNumber::from_slice(&[0x87, 0x65, 0x43, 0x21]));
        params.use_authority_key_identifier_extension = true;
        params.signed_by(&rcgen::KeyPair::generate().unwrap(), &issuer).unwrap().pem()
    }

    /// Starts a CA whose directory has this renewal window, or none.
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
    async fn a_certificate_is_renewed_when_its_ca_wants_it_and_when_we_do_if_that_has_no_opinion() {
        let now = Time(1_700_000_000_000);
        let (not_after, renew_at) = (now + DAY * 90, now + DAY * 60);
        let issued = IssuedCertificate { chain: certificate(), key: String::new(), not_after, renew_at };
        let renewal = async |directory: &str| RenewalInfo::default().renewal(directory, &issued, now).await;

        let within = renewal(&ca(Some((now + DAY * 50, now + DAY * 52))).await).await;
        assert!((now + DAY * 50..=now + DAY * 52).contains(&within), "{within}");
        let revoked = renewal(&ca(Some((now - DAY * 2, now - DAY))).await).await;
        assert!(revoked < now, "at once: {revoked}");
        let too_late = renewal(&ca(Some((now + DAY * 95, now + DAY * 96))).await).await;
        assert_eq!(too_late, now + DAY * 80);
        assert_eq!(renewal(&ca(None).await).await, renew_at);
        assert_eq!(renewal("http://127.0.0.1:1/").await, renew_at, "a CA that is away");
    }

    #[tokio::test]
    async fn the_ca_is_asked_again_when_it_wants_and_for_another_certificate_at_once() {
        let now = Time(1_700_000_000_000);
        let (not_after, renew_at) = (now + DAY * 90, now + DAY * 60);
        let mut issued = IssuedCertificate { chain: certificate(), key: String::new(), not_after, renew_at };
        let early = ca(Some((now, now))).await;
        let mut advice = RenewalInfo::default();
        assert_eq!(advice.renewal(&ca(None).await, &issued, now).await, renew_at);
        assert_eq!(advice.renewal(&early, &issued, now + HOUR).await, renew_at, "it was asked an hour ago");
        assert_eq!(advice.renewal(&early, &issued, now + DAY).await, now);
        assert_eq!(advice.renewal("http://127.0.0.1:1/", &issued, now + DAY * 2).await, now, "what it said stands");
        issued.chain = certificate();
        assert_eq!(advice.renewal(&early, &issued, now + DAY * 2).await, now);
    }

    #[test]
    fn a_certificate_that_nobody_else_signed_has_no_name() {
        let own = rcgen::generate_simple_self_signed(["vpn.example.com".to_owned()]).unwrap();
        let der = own.cert.der();
        assert_eq!(name(der), None);
        assert!((0..der.len()).all(|length| name(&der[..length]).is_none()));
    }
}
