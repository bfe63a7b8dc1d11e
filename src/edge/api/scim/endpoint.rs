//! Serves `/scim/v2`.

use super::resources::{Resources, select};
use crate::Options;
use crate::auth::headers::presented;
use crate::gateway::TailnetApi;
use crate::nodes::listing::scan;
use crate::rest::body::read_up_to;
use crate::rest::request::peer_address;
use axum::Router;
use axum::extract::{Extension, Path, Request};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::scim;
use quorumscale_limits::workers::Workers;
use quorumscale_scim::schema::{self, Kind};
use quorumscale_scim::{Error, patch};
use quorumscale_state::people::directory::{self, Provision};
use quorumscale_state::{Origin, SecretHash};
use quorumscale_util::json_size;
use serde_json::Value;
use std::sync::Arc;

const ROOT: &str = "/scim/v2";
const MAX_BODY: usize = 2 << 20;
const MAX_QUERY: usize = 4 << 10;
/// Enough for a group with all users.
const MAX_VALUES: usize = 160_000;
static LARGE_REQUESTS: Workers = Workers::new("large SCIM requests", 2, 64);
/// How often a change is recomputed after another replica has changed the same resource.
const ATTEMPTS: usize = 10;

/// An authenticated request.
struct Call {
    endpoint: Arc<TailnetApi>,
    token: SecretHash,
    from: String,
}

pub fn router() -> Router {
    Router::new().route(&format!("{ROOT}/{{*path}}"), axum::routing::any(serve))
}

pub(super) fn base_url(options: &Options) -> String {
    format!("{}{ROOT}", options.server_url.get().trim_end_matches('/'))
}

async fn serve(
    Extension(endpoint): Extension<Arc<TailnetApi>>,
    Path(path): Path<String>,
    request: Request,
) -> Response {
    let (status, body) =
        respond(endpoint, &path, request).await.unwrap_or_else(|error| (error.status, error.to_json()));
    let text = if body.is_null() { String::new() } else { body.to_string() };
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let mut response = (status, [(header::CONTENT_TYPE, "application/scim+json")], text).into_response();
    let location = body["meta"]["location"].as_str().and_then(|url| HeaderValue::from_str(url).ok());
    response.headers_mut().extend(location.map(|url| (header::LOCATION, url)));
    if status == StatusCode::UNAUTHORIZED {
        response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    }
    response
}

fn unauthorized() -> Error {
    Error::new(401, "the bearer token is missing or invalid: create one with \"quorumscale scim connect\"")
}

async fn respond(endpoint: Arc<TailnetApi>, path: &str, request: Request) -> Result<(u16, Value), Error> {
    let token = SecretHash::of(&presented(request.headers()).ok_or_else(unauthorized)?);
    let call = Call { endpoint, token, from: peer_address(request.extensions()) };
    let (resources, method) = (call.resources().await?, request.method().clone());
    let query: Value = form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes()).collect();
    let ticket =
        crate::scheduling::is_large(request.body()).then(|| LARGE_REQUESTS.admit()).transpose().map_err(failed)?;
    // The body arrives before the request takes a slot, so that a slow sender delays only itself.
    let bytes = read_up_to(MAX_BODY, request).await.map_err(failed)?;
    let _slot = match ticket {
        Some(ticket) => Some(ticket.wait().await),
        None => None,
    };
    let path = path.trim_matches('/');
    let (name, id) = path.split_once('/').map_or((path, None), |(name, id)| (name, Some(id)));
    let not_allowed = || Error::new(405, format!("{path:.100} does not support {method}"));
    let Some(kind) = Kind::ALL.into_iter().find(|kind| kind.endpoint() == name) else {
        if path == ".search" {
            return call.search(Kind::ALL.into(), parse(&bytes)?).await;
        }
        let document =
            schema::discover(name, id).ok_or_else(|| Error::new(404, format!("{path:.100} does not exist")))?;
        return (method == "GET").then_some((200, document)).ok_or_else(not_allowed);
    };
    let (status, id) = match (method.as_str(), id.map(String::from)) {
        ("GET", None) => return call.search(vec![kind], query).await,
        ("GET", Some(id)) => return Ok((200, select(resources.find(kind, &id)?.0, &query))),
        ("POST", Some(id)) if id == ".search" => return call.search(vec![kind], parse(&bytes)?).await,
        ("POST", None) => {
            let body = parse(&bytes)?;
            (201, call.write(kind, Arc::new(move |all| all.put(kind, None, &body))).await?)
        }
        ("PUT" | "PATCH", Some(id)) => {
            let (body, is_patch) = (parse(&bytes)?, method == "PATCH");
            let update = move |all: &Resources| {
                let (current, version) = all.find_for_write(kind, &id)?;
                all.put(kind, Some(version), &if is_patch { patch(current, &body)? } else { body.clone() })
            };
            (200, call.write(kind, Arc::new(update)).await?)
        }
        ("DELETE", Some(id)) => {
            let delete = if kind == Kind::User { Provision::DeleteUser } else { Provision::DeleteGroup };
            let existed = resources.find(kind, &id);
            call.write(kind, Arc::new(move |all| Ok(delete(all.find_for_write(kind, &id)?.1.0)))).await?;
            return existed.map(|_| (204, Value::Null));
        }
        _ => return Err(not_allowed()),
    };
    let resources = Resources { view: call.endpoint.options.cluster.view(), ..resources };
    Ok((status, select(resources.find(kind, &id)?.0, &query)))
}

fn parse(bytes: &[u8]) -> Result<Value, Error> {
    let invalid = |error: String| Error::invalid("invalidSyntax", format!("the body is not valid JSON: {error}"));
    let text = quorumscale_util::text_file::decode(bytes).map_err(|error| invalid(error.to_string()))?;
    json_size::check(text.as_bytes(), MAX_VALUES).map_err(|error| Error::new(413, error.to_string()))?;
    serde_json::from_str(&text).map_err(|error| invalid(error.to_string()))
}

type Decide = Arc<dyn Fn(&Resources) -> Result<Provision, Error> + Send + Sync>;

impl Call {
    async fn resources(&self) -> Result<Resources, Error> {
        let view = self.endpoint.options.cluster.linearizable().await.map_err(failed)?;
        let domain = directory::authenticate(&view, self.token).ok_or_else(unauthorized)?.into();
        Ok(Resources { view, domain, base_url: base_url(&self.endpoint.options) })
    }

    async fn search(&self, kinds: Vec<Kind>, query: Value) -> Result<(u16, Value), Error> {
        // Each attribute in the query is compared with each one of every result.
        if query.to_string().len() > MAX_QUERY {
            return Err(Error::new(413, format!("a search is limited to {MAX_QUERY} bytes: name fewer attributes")));
        }
        let resources = self.resources().await?;
        Ok((200, scan(move || Ok(resources.search(&kinds, &query))).await.map_err(failed)??))
    }

    /// Writes a change that depends on the current resources, and returns the ID of the changed one.
    async fn write(&self, kind: Kind, decide: Decide) -> Result<String, Error> {
        let _turn = if kind == Kind::Group { Some(self.endpoint.group_writes.lock().await) } else { None };
        for _ in 0..ATTEMPTS {
            let (resources, decide) = (self.resources().await?, decide.clone());
            let origin = Origin::new(format!("SCIM client {}", resources.domain), self.from.clone());
            let change = scan(move || Ok(decide(&resources))).await.map_err(failed)??;
            if let Some(id) =
                scim::provision(&self.endpoint.options, origin, self.token, change).await.map_err(failed)?
            {
                return Ok(id);
            }
        }
        Err(Error::new(503, "this resource is being changed by other requests: try again"))
    }
}

fn failed(error: impl Into<OperationError>) -> Error {
    let error = error.into();
    Error::new(crate::rest::problem::status(error.kind()).as_u16(), error.to_string())
}
