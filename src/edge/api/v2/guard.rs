//! The checks that all operations share: the tailnet in the path, and the names of the query parameters.

use super::VERSION;
use crate::Options;
use crate::rest::problem::ApiError;
use axum::extract::{Extension, MatchedPath, RawPathParams, Request};
use axum::http::{Method, Uri};
use axum::middleware::Next;
use axum::response::Response;
use quorumscale_admin::error::{ErrorKind, OperationError};
use quorumscale_state::State as View;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

struct QueryParameter {
    name: String,
    is_repeatable: bool,
}

/// By path and method. They are copied from the OpenAPI document, which takes megabytes to keep.
static QUERY_PARAMETERS: LazyLock<BTreeMap<String, BTreeMap<String, Vec<QueryParameter>>>> = LazyLock::new(|| {
    let of_operation = |(method, operation): (&String, &Value)| (method.clone(), query_parameters(operation));
    let of_path = |methods: &Value| methods.as_object().into_iter().flatten().map(of_operation).collect();
    let document = VERSION.build_document();
    let paths = document["paths"].as_object().into_iter().flatten();
    paths.map(|(path, methods)| (path.clone(), of_path(methods))).collect()
});

fn query_parameters(operation: &Value) -> Vec<QueryParameter> {
    let parameters = operation["parameters"].as_array().into_iter().flatten().filter(|it| it["in"] == "query");
    let read = |it: &Value| {
        Some(QueryParameter { name: it["name"].as_str()?.into(), is_repeatable: it["schema"]["type"] == "array" })
    };
    parameters.filter_map(read).collect()
}

/// Middleware that rejects requests for another tailnet, and parameters that the operation would ignore.
pub(crate) async fn check(
    Extension(options): Extension<Arc<Options>>,
    path: MatchedPath,
    segments: Result<RawPathParams, axum::extract::rejection::RawPathParamsRejection>,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let segments = segments.map_err(|error| OperationError::bad_request("reading the path").because(error))?;
    let method = if request.method() == Method::HEAD { "get".into() } else { request.method().as_str().to_lowercase() };
    // For other methods, the router responds with 405.
    if let Some(parameters) = QUERY_PARAMETERS.get(path.as_str()).and_then(|methods| methods.get(&method)) {
        if let Some((_, tailnet)) = segments.iter().find(|(name, _)| *name == "tailnet") {
            check_tailnet(&options, tailnet).await?;
        }
        check_query(parameters, request.uri().query().unwrap_or_default())?;
    }
    Ok(next.run(request).await)
}

async fn check_tailnet(options: &Options, tailnet: &str) -> Result<(), OperationError> {
    let is_ours = |view: &View| tailnet == "-" || view.is_named(tailnet);
    // This replica may not have applied a change of the base domain yet.
    if is_ours(&options.cluster.view()) || is_ours(&*options.cluster.linearizable().await?) {
        return Ok(());
    }
    Err(OperationError::not_found("tailnet not found")
        .because(format!("{tailnet:?} is not this tailnet's base domain or ID: use \"-\"")))
}

/// Compares a query with the operation's parameters in the OpenAPI document.
fn check_query(parameters: &[QueryParameter], query: &str) -> Result<(), OperationError> {
    let mut seen = BTreeSet::new();
    for (name, _) in form_urlencoded::parse(query.as_bytes()) {
        let Some(parameter) = parameters.iter().find(|parameter| parameter.name == *name) else {
            let names: Vec<_> = parameters.iter().map(|parameter| parameter.name.as_str()).collect();
            let fix =
                if names.is_empty() { "this operation has none".into() } else { format!("use {}", names.join(", ")) };
            return Err(OperationError::bad_request(format!("unknown query parameter {name:?}: {fix}")));
        };
        if !parameter.is_repeatable && !seen.insert(name.clone()) {
            return Err(OperationError::bad_request(format!(
                "the query parameter {name:?} is repeated: send it only once"
            )));
        }
    }
    Ok(())
}

/// Responds to an unknown path. Tailscale's clients would read 404 as "this resource was deleted".
pub fn not_implemented(method: &Method, uri: &Uri) -> OperationError {
    let root = VERSION.root;
    let path = uri.path().strip_prefix(root).unwrap_or(uri.path());
    // The Kubernetes operator sends this for a proxy that never registered, and retries until it gets 404.
    if method == Method::DELETE && path == "/device" {
        return OperationError::not_found(format!("the device ID is missing: use {root}/device/ID"));
    }
    let text = format!("{method} {root}{path} is not implemented: see {root}/docs for the supported operations");
    OperationError::new(ErrorKind::NotImplemented, text)
}
