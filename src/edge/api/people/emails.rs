//! The state of outgoing email.

use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::request::ReadState;
use crate::types::Empty;
use axum::extract::State;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::mail;
use quorumscale_state::outbox;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct Emails {
    /// The waiting messages, followed by those of the last week.
    pub emails: Vec<Email>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct Email {
    pub to: String,
    pub subject: String,
    /// `queued`, `retrying`, `sent`, `failed` or `canceled`.
    pub state: String,
    pub attempts: u32,
    /// The next attempt, or the last one if there will be no other.
    pub time: String,
    pub error: Option<String>,
}

pub(super) async fn list(ReadState(view): ReadState) -> Json<Emails> {
    let emails = outbox::waiting(&view).chain(outbox::finished(&view)).map(|email| Email {
        to: email.message.to.clone(),
        subject: email.message.subject.clone(),
        state: <&str>::from(&email.delivery).into(),
        attempts: email.attempts,
        time: email.time.to_string(),
        error: email.delivery.error().cloned(),
    });
    Json(Emails { emails: emails.collect() })
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct TestEmail {
    /// The recipient's address.
    to: String,
}

pub(super) async fn send_test(
    State(options): State<Arc<Options>>,
    Body(TestEmail { to }): Body<TestEmail>,
) -> Result<Json<Empty>, OperationError> {
    mail::send_test(&options, &to).await?;
    Ok(Json(Empty {}))
}
