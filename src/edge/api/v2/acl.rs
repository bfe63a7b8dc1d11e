//! Serves the policy as a file with an ETag.

use super::hujson;
use crate::Options;
use crate::openapi::{Describe, Draft};
use crate::rest::body::{read_up_to, with_policy_size_hint};
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::problem::ApiError;
use crate::rest::query::Query;
use crate::rest::request::ReadState;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::error_text::scrub;
use quorumscale_admin::policy;
use quorumscale_admin::policy::validation::diagnose;
use quorumscale_cluster::WriteContext;
use quorumscale_limits::workers::{Ticket, WorkError, Workers};
use quorumscale_policy::Diagnostic;
use quorumscale_state::State as View;
use quorumscale_util::text_file;
use quorumscale_util::work::at_low_priority;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns the operations on the policy.
pub fn operations() -> Vec<Operation> {
    vec![
        Operation::get("/tailnet/{tailnet}/acl", "getACL", "Shows the active policy", show)
            .description("Returns the policy as it was set, or without comments for `Accept: application/json`."),
        Operation::post("/tailnet/{tailnet}/acl", "setACL", "Sets the policy", set).audits(&["policy.set"]).errors(&[412, 413]).description(
            "The request body is the policy in HuJSON format. An empty body is refused, unless `reset` is set. With \
             `If-Match`, the request fails unless the active policy has that ETag.",
        ),
    ]
}

/// The effective policy if none has been set.
const DEFAULT: &str = r#"{
  // Everybody may reach everything.
  "acls": [{"action": "accept", "src": ["*"], "dst": ["*:*"]}],
}
"#;

const ACTION: &str = "setting policy";
const HUJSON: &str = "application/hujson";
const JSON: &str = "application/json";

/// Formats policies for their ETag. No quota refuses that, because a program needs the ETag to take access away.
static FORMATTING: Workers = Workers::new("policy downloads", 1, 32);

/// A response that contains a policy, or the reasons why it was rejected.
struct PolicyResponse(Response);

impl IntoResponse for PolicyResponse {
    fn into_response(self) -> Response {
        self.0
    }
}

impl Describe for PolicyResponse {
    fn describe(draft: &mut Draft) {
        draft.response = (HUJSON, json!({}));
    }
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct ShowOptions {
    /// Returns a JSON object with the base64-encoded policy in `acl`, and its `warnings` and `errors`.
    details: bool,
}

async fn show(
    State(options): State<Arc<Options>>,
    Query(query): Query<ShowOptions>,
    ReadState(view): ReadState,
    request: Request,
) -> Result<PolicyResponse, OperationError> {
    if !query.details {
        let headers = request.headers().clone();
        return Ok(in_turn(FORMATTING.admit()?, move || file(current(&view), &headers)).await?);
    }
    let diagnosis = diagnose(&options, view.clone(), current(&view).to_owned()).await?;
    let respond = move || {
        let text = current(&view);
        let details = json!({
            "acl": base64::engine::general_purpose::STANDARD.encode(text),
            "warnings": diagnosis.warnings.iter().map(located).collect::<Vec<_>>(),
            "errors": diagnosis.errors.iter().map(located).collect::<Vec<_>>(),
        });
        PolicyResponse(([(header::ETAG, canonical_hash(text))], Json(details)).into_response())
    };
    Ok(in_turn(FORMATTING.admit()?, respond).await?)
}

async fn in_turn<T: Send + 'static>(ticket: Ticket, work: impl FnOnce() -> T + Send + 'static) -> Result<T, WorkError> {
    ticket.run(move || at_low_priority(work)).await
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct SetOptions {
    /// Restores the default policy, which allows all traffic. The body must be empty.
    reset: bool,
}

/// Returns true for Tailscale's Terraform provider, which sends an empty body only for `reset_acl_on_destroy`: it
/// rejects an empty `acl` when it plans.
fn is_terraform(headers: &HeaderMap) -> bool {
    let agent = headers.get(header::USER_AGENT).and_then(|agent| agent.to_str().ok());
    agent.is_some_and(|agent| agent.contains("terraform-provider-tailscale/"))
}

/// Sets the policy. With `If-Match`, fails if the policy has since been changed through any replica.
async fn set(
    State(options): State<Arc<Options>>,
    Query(SetOptions { reset }): Query<SetOptions>,
    ctx: WriteContext,
    request: Request,
) -> Result<PolicyResponse, OperationError> {
    let headers = request.headers().clone();
    let invalid = |reason| Err(OperationError::bad_request(ACTION).because(reason));
    let text = match read_text(request).await? {
        Some(_) if reset => return invalid("reset=true needs an empty body: remove one of them"),
        Some(text) => text,
        None if reset || is_terraform(&headers) => DEFAULT.to_owned(),
        // This is what a script sends if its file is missing.
        None => return invalid("the body is empty: send the policy, or add ?reset=true to allow all traffic"),
    };
    let expected = headers.get(header::IF_MATCH).map(|tag| tag.to_str().unwrap_or_default().trim());
    let mut is_expected = None;
    if let Some(tag) = expected.filter(|tag| *tag != "*").map(str::to_owned) {
        let view = options.cluster.linearizable().await?;
        let compare = move || matches(&tag, current(&view)).then(|| view.policy_version());
        let version = in_turn(FORMATTING.admit()?, compare).await?;
        is_expected = Some(move |view: &View| Some(view.policy_version()) == version);
    }
    // A full queue must not turn a saved policy into an error.
    let ticket = FORMATTING.admit()?;
    if let Err(error) = policy::set(&options, ctx, text.clone(), is_expected.as_ref().map(|it| it as _)).await? {
        let errors = diagnose(&options, options.cluster.view(), text)
            .await
            .map(|diagnosis| diagnosis.errors)
            .unwrap_or_default();
        return Ok(rejection(if errors.is_empty() { vec![Diagnostic::general(error)] } else { errors }).await);
    }
    Ok(in_turn(ticket, move || file(&text, &headers)).await?)
}

/// Reads a request body as text. Returns `None` if it is empty.
pub(super) async fn read_text(request: Request) -> Result<Option<String>, OperationError> {
    let body = read_up_to(quorumscale_policy::MAX_TEXT, request).await.map_err(with_policy_size_hint)?;
    let text = (!body.is_empty()).then(|| text_file::decode(&body)).transpose();
    text.map_err(|error| OperationError::bad_request("reading the policy").because(error))
}

/// The errors that concern one source of a test. `user` is empty for all other errors.
#[derive(JsonSchema, Serialize)]
pub(super) struct UserErrors {
    user: String,
    errors: Vec<String>,
}

pub(super) fn by_user(errors: &[Diagnostic]) -> Vec<UserErrors> {
    let mut grouped = BTreeMap::<_, Vec<_>>::new();
    for error in errors {
        grouped.entry(scrub(error.subject.as_deref().unwrap_or_default())).or_default().push(scrub(&located(error)));
    }
    grouped.into_iter().map(|(user, errors)| UserErrors { user, errors }).collect()
}

/// Returns a 400 error whose `message` has the first error, and whose `data` has all of them, grouped by user.
async fn rejection(errors: Vec<Diagnostic>) -> PolicyResponse {
    let error = errors.iter().take(1).map(located).fold(OperationError::bad_request(ACTION), OperationError::because);
    // Extend the usual error body, which has no `data` in any other operation.
    let (parts, body) = ApiError(error).into_response().into_parts();
    let bytes = axum::body::to_bytes(body, usize::MAX).await.unwrap_or_default();
    let mut problem: Map<String, Value> = serde_json::from_slice(&bytes).unwrap_or_default();
    problem.insert("data".into(), json!(by_user(&errors)));
    PolicyResponse(Response::from_parts(parts, Value::Object(problem).to_string().into()))
}

/// Formats a diagnostic with its position first, which `gitops-pusher` turns into an annotation.
pub(super) fn located(diagnostic: &Diagnostic) -> String {
    match diagnostic.line.zip(diagnostic.column) {
        Some((line, column)) => format!("line {line}, column {column}: {}", diagnostic.message),
        None => diagnostic.message.clone(),
    }
}

/// Returns the active policy. A blank one has the same effect as the default.
pub(super) fn current(view: &View) -> &str {
    let text = view.policy().map(|policy| text_file::without_mark(&policy.text));
    text.filter(|text| !hujson::is_blank(text)).unwrap_or(DEFAULT)
}

/// Returns the policy verbatim, unless the client asks for JSON and not for HuJSON.
fn file(text: &str, headers: &HeaderMap) -> PolicyResponse {
    let accepts = |kind: &str| {
        headers.get_all(header::ACCEPT).iter().any(|accept| accept.to_str().is_ok_and(|accept| accept.contains(kind)))
    };
    let (kind, body) = match accepts(JSON) && !accepts(HUJSON) {
        true => (JSON, hujson::strict_json(text)),
        false => (HUJSON, text.to_owned()),
    };
    let headers = [(header::CONTENT_TYPE, kind.to_owned()), (header::ETAG, canonical_hash(text))];
    PolicyResponse((headers, body).into_response())
}

/// Hashes the formatted policy, as `gitops-pusher` does with its local file to detect manual edits.
fn canonical_hash(text: &str) -> String {
    hash(hujson::canonical(text).as_deref().unwrap_or(text))
}

fn hash(text: &str) -> String {
    format!("\"{}\"", hex::encode(Sha256::digest(text.as_bytes())))
}

fn matches(expected: &str, text: &str) -> bool {
    match expected {
        "\"ts-default\"" | "ts-default" => text == DEFAULT,
        // A program may also hash its file as it is.
        expected => expected == hash(text) || expected == canonical_hash(text),
    }
}
