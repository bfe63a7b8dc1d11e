//! Error responses, with the server's reason but without the secrets of the request.

use crate::sensitive::Sensitive;
use crate::{reason, redact};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use http::response::Parts;
use http::{Request, StatusCode, header};
use percent_encoding::percent_decode_str;
use std::fmt;
use std::time::Duration;

/// A part of a URL that is at least this long may be a key, even if it looks like a word.
const MIN_KEY: usize = 12;

/// A response that reports a failure.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Refusal {
    pub status: StatusCode,
    /// The server's own words, which are safe to show to admins. Can be empty.
    pub reason: String,
    /// The delay from `Retry-After`, or zero.
    pub retry_after: Duration,
}

impl Refusal {
    /// Describes a response that an [`HttpClient`](super::HttpClient) has received.
    pub fn of(head: &Parts, body: &[u8]) -> Self {
        let secrets = head.extensions.get::<RequestSecrets>().into_iter().flat_map(|secrets| &secrets.0);
        let secrets: Vec<&str> = secrets.map(|secret| secret.as_str()).collect();
        // A server that refuses a bearer token may give its reason only in this header (RFC 6750, section 3).
        let challenge = head.headers.get(header::WWW_AUTHENTICATE).and_then(|value| value.to_str().ok());
        let challenge = challenge.and_then(|text| Some(reason::quote(&text[text.find("error")?..], &secrets)));
        let repeats_status = |text: &str| head.status.to_string().ends_with(text);
        let reasons = [reason::of_body(body, &secrets)].into_iter().chain(challenge);
        let reasons: Vec<_> = reasons.filter(|text| !repeats_status(text)).collect();
        let reason = reason::quote(reasons.join("; "), &[]);
        Self { status: head.status, reason, retry_after: super::retry_after(&head.headers) }
    }

    /// Also removes the short words of a URL's path and query, for a URL that is itself a secret.
    #[must_use]
    pub fn without_parts_of(self, url: &str) -> Self {
        let mut secrets = RequestSecrets::default();
        for part in redact::split_origin(url).1.split(['/', '?', '&', '=', ':']) {
            secrets.add_encoded(part);
            secrets.add_encoded(&part.to_ascii_lowercase());
        }
        let secrets: Vec<&str> = secrets.0.iter().map(|secret| secret.as_str()).collect();
        Self { reason: reason::quote(&self.reason, &secrets), ..self }
    }

    /// Returns true if the server wants fewer requests.
    pub fn asks_to_wait(&self) -> bool {
        self.status == StatusCode::TOO_MANY_REQUESTS || !self.retry_after.is_zero()
    }
}

impl From<StatusCode> for Refusal {
    fn from(status: StatusCode) -> Self {
        Self { status, ..Self::default() }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.status)?;
        if !self.retry_after.is_zero() {
            f.write_str(" with Retry-After")?;
        }
        if self.reason.is_empty() { Ok(()) } else { write!(f, " ({})", self.reason) }
    }
}

impl std::error::Error for Refusal {}

/// The texts that a response may repeat but an error must not. They are an extension of the response.
#[derive(Clone, Default)]
pub(super) struct RequestSecrets(Vec<Sensitive<String>>);

impl RequestSecrets {
    /// Collects the secrets in the URL and the headers.
    pub fn of<B>(request: &Request<B>) -> Self {
        let (mut secrets, url) = (Self::default(), request.uri());
        let target = url.path_and_query().map_or("", |target| target.as_str());
        // A key of the form ID:SECRET may be repeated in parts.
        let parts = target.split(['/', '?', '&', '=']).chain(target.split(['/', '?', '&', '=', ':']));
        let keys = parts.filter(|part| redact::is_key(part) || part.len() >= MIN_KEY);
        for part in [target, url.path()].into_iter().filter(|path| path.len() > 1).chain(keys) {
            secrets.add_encoded(part);
            // Some routers ignore case, and report the path in lowercase.
            secrets.add_encoded(&part.to_ascii_lowercase());
        }
        secrets.add_form(url.query().unwrap_or_default().as_bytes());
        if let Some(value) = request.headers().get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()) {
            let (scheme, credential) = value.split_once(' ').unwrap_or(("", value));
            secrets.add(credential);
            if let (true, Ok(pair)) = (scheme == "Basic", BASE64.decode(credential).map(Sensitive::new)) {
                let pair = String::from_utf8_lossy(&pair);
                // Without a password, the user name is usually a token.
                let (user, password) = pair.split_once(':').unwrap_or_default();
                secrets.add_encoded(if password.is_empty() { user } else { password });
            }
        }
        secrets
    }

    /// Adds the secret fields of a form.
    pub fn add_form(&mut self, form: &[u8]) {
        let form = String::from_utf8_lossy(form);
        let fields = form.split('&').filter_map(|field| field.split_once('='));
        fields.filter(|(name, _)| redact::is_secret_parameter(name)).for_each(|(_, value)| self.add_encoded(value));
    }

    fn add_encoded(&mut self, text: &str) {
        self.add(text);
        self.add(&percent_decode_str(text).decode_utf8_lossy());
        self.add(&percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy());
    }

    fn add(&mut self, text: &str) {
        if !text.is_empty() && !self.0.iter().any(|known| **known == text) {
            self.0.push(Sensitive::new(text.into()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_words_of_a_secret_url_are_removed() {
        let refusal = Refusal { reason: "no hook 'fish' or swordfish on a.example".into(), ..Refusal::default() };
        let refusal = refusal.without_parts_of("https://a.example/Fish/swordfish");
        assert_eq!(refusal.reason, "no hook * or * on a.example".replace('*', redact::REDACTED));
    }

    #[test]
    fn parts_of_a_url_are_secret_in_the_forms_that_servers_repeat() {
        let request = Request::post("/bot7:AAHfiqksKZ8WmR2z/send?token=swordfish&mode=html").body(()).unwrap();
        let (mut head, ()) = http::Response::new(()).into_parts();
        head.extensions.insert(RequestSecrets::of(&request));
        let refusal = Refusal::of(&head, b"no html for AAHfiqksKZ8WmR2z aahfiqkskz8wmr2z swordfish");
        assert_eq!(refusal.reason, "no html for * * *".replace('*', redact::REDACTED));
    }
}
