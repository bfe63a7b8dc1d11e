//! Gets a token for the mail server with the client credentials grant, as Microsoft 365 requires.

use super::Failure;
use quorumscale_util::http_client::{Refusal, RequestLimits, holds};
use quorumscale_util::outbound::Outbound;
use quorumscale_util::sensitive::Sensitive;
use std::time::Duration;

const LIMITS: RequestLimits = RequestLimits { time: Duration::from_secs(10), body: 64 << 10 };

/// The `smtp.oauth` settings.
pub struct OauthClient {
    pub token_url: String,
    pub id: String,
    pub secret: Sensitive<String>,
    pub scope: String,
}

impl OauthClient {
    pub(super) async fn token(&self) -> Result<Sensitive<String>, Failure> {
        let fields = [
            ("grant_type", "client_credentials"),
            ("client_id", &self.id),
            ("client_secret", &self.secret),
            ("scope", &self.scope),
        ];
        let form = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        let request = http::Request::post(&self.token_url).header("content-type", "application/x-www-form-urlencoded");
        let (account, refused) = ((&self.token_url, &self.id), |it| format!("smtp.oauth.token_url returned {it}"));
        holds::check(account).map_err(refused)?;
        let response = Outbound::for_operators().client(LIMITS).send_with_retries(request.body(form.into())?).await?;
        let (head, body) = response.into_parts();
        let json: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
        match json["access_token"].as_str() {
            Some(token) => Ok(Sensitive::new(token.into())),
            // The body may have a token in another format.
            None if head.status.is_success() && json["error"].is_null() => {
                Err("the response from smtp.oauth.token_url has no access_token".into())
            }
            None => Err(refused(holds::record(account, Refusal::of(&head, &body))).into()),
        }
    }
}
