//! Distinguishes changes from the reads and previews that also have a request body.

use http::Method;
use quorumscale_api::declarations::declared;
use quorumscale_operations::audit::Audit;
use serde_json::Value;

/// Returns true if a request can change something, according to its operation's declaration.
pub(super) fn is_change(method: &Method, uri: &str, body: Option<&[u8]>) -> bool {
    if *method == Method::GET || body.is_some_and(is_dry_run) {
        return false;
    }
    let path = uri.split_once('?').map_or(uri, |(path, _)| path);
    let candidates = declared().filter(|(template, operation)| operation.method == *method && fits(template, path));
    // As in the router, a literal segment takes precedence over a parameter.
    let found = candidates.min_by_key(|(template, _)| template.matches('{').count());
    found.is_none_or(|(_, operation)| operation.audit != Audit::ChangesNothing)
}

fn is_dry_run(body: &[u8]) -> bool {
    serde_json::from_slice::<Value>(body).is_ok_and(|body| body["dryRun"] == true)
}

/// Returns true if a path matches a template such as `/node/{nodeId}/tags`.
fn fits(template: &str, path: &str) -> bool {
    template.split('/').count() == path.split('/').count()
        && template.split('/').zip(path.split('/')).all(|(wanted, given)| wanted == given || wanted.starts_with('{'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_operation_is_classified_as_it_is_declared() {
        for (template, operation) in declared().filter(|(_, operation)| operation.method != Method::GET) {
            let uri = template.replace(['{', '}'], "") + "?next=/a";
            let expected = operation.audit != Audit::ChangesNothing;
            assert_eq!(is_change(&operation.method, &uri, None), expected, "{}", operation.id);
        }
    }

    #[test]
    fn dry_runs_are_not_changes() {
        let import = |body: &str| is_change(&Method::POST, "/api/v1/import", Some(body.as_bytes()));
        assert!(!import(r#"{"dryRun": true}"#));
        assert!(import(r#"{"dryRun": false}"#) && import("{}") && import("[]"));
    }
}
