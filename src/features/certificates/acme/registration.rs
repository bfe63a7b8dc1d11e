//! Creates an account for a key that is already stored (RFC 8555, section 7.3).
//!
//! The ACME library sends a contact or a binding only with a key that it generates itself. Such a key is lost if the
//! response or the replica is, and many CAs accept binding credentials only once. This client therefore adds both
//! fields to the library's request for our own key, and signs it again.

use super::transport::AcmeHttp;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use http::Request;
use http_body_util::BodyExt;
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use quorumscale_config::ExternalAccount;
use quorumscale_util::sensitive::Sensitive;
use ring::hmac;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use serde_json::{Value, json};
use std::pin::Pin;

/// An HTTP client that completes a `newAccount` request, and leaves all others as they are.
#[derive(Clone)]
pub struct Registration {
    pub client: AcmeHttp,
    /// The account key, as PKCS#8.
    pub key: Sensitive<Vec<u8>>,
    pub contact: Option<String>,
    pub external_account: Option<ExternalAccount>,
}

impl HttpClient for Registration {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        Box::pin(self.clone().send(request))
    }
}

impl Registration {
    async fn send(self, request: Request<BodyWrapper<Bytes>>) -> Result<BytesResponse, Error> {
        let (head, body) = request.into_parts();
        let Ok(body) = body.collect().await;
        let body = body.to_bytes();
        let body = match new_account_header(&body) {
            Some(header) => self.new_account(&header)?.to_string().into_bytes(),
            None => body.to_vec(),
        };
        self.client.request(Request::from_parts(head, BodyWrapper::from(body))).await
    }

    fn new_account(&self, header: &Value) -> Result<Value, Error> {
        let mut payload = json!({"contact": self.contact.as_slice(), "termsOfServiceAgreed": true});
        if let Some(account) = &self.external_account {
            let key = hmac::Key::new(hmac::HMAC_SHA256, &account.hmac_key);
            let binding = json!({"alg": "HS256", "kid": account.key_id, "url": header["url"]});
            payload["externalAccountBinding"] = signed(&binding, &header["jwk"], |text| Ok(hmac::sign(&key, text)))?;
        }
        let random = SystemRandom::new();
        let key = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &self.key, &random)
            .map_err(|_| Error::KeyRejected)?;
        signed(header, &payload, |text| key.sign(&random, text).map_err(|_| Error::Crypto))
    }
}

/// Returns the protected header of a `newAccount` request. Other requests have the account's URL instead of its key.
fn new_account_header(body: &[u8]) -> Option<Value> {
    let request: Value = serde_json::from_slice(body).ok()?;
    let header: Value = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(request["protected"].as_str()?).ok()?).ok()?;
    header["jwk"].is_object().then_some(header)
}

/// Returns a JWS in the flattened JSON serialization.
fn signed<S: AsRef<[u8]>>(
    header: &Value,
    payload: &Value,
    sign: impl FnOnce(&[u8]) -> Result<S, Error>,
) -> Result<Value, Error> {
    let [protected, payload] = [header, payload].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
    let signature = URL_SAFE_NO_PAD.encode(sign(format!("{protected}.{payload}").as_bytes())?);
    Ok(json!({"protected": protected, "payload": payload, "signature": signature}))
}
