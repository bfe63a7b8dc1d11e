//! Checks that the OpenAPI document is complete and is served at the expected paths.

use super::*;
use quorumscale_api::{VERSION, VERSIONS};
use std::collections::BTreeSet;

/// The operations in Headscale's OpenAPI document (`openapi/v1`, from its `gen-openapi`). Generated clients depend on
/// these IDs.
const HEADSCALE_OPERATIONS: &[(&str, &str, &str)] = &[
    ("createUser", "post", "/api/v1/user"),
    ("listUsers", "get", "/api/v1/user"),
    ("renameUser", "post", "/api/v1/user/{oldId}/rename/{newName}"),
    ("deleteUser", "delete", "/api/v1/user/{id}"),
    ("createPreAuthKey", "post", "/api/v1/preauthkey"),
    ("listPreAuthKeys", "get", "/api/v1/preauthkey"),
    ("expirePreAuthKey", "post", "/api/v1/preauthkey/expire"),
    ("deletePreAuthKey", "delete", "/api/v1/preauthkey"),
    ("createApiKey", "post", "/api/v1/apikey"),
    ("listApiKeys", "get", "/api/v1/apikey"),
    ("expireApiKey", "post", "/api/v1/apikey/expire"),
    ("deleteApiKey", "delete", "/api/v1/apikey/{prefix}"),
    ("getNode", "get", "/api/v1/node/{nodeId}"),
    ("listNodes", "get", "/api/v1/node"),
    ("deleteNode", "delete", "/api/v1/node/{nodeId}"),
    ("expireNode", "post", "/api/v1/node/{nodeId}/expire"),
    ("renameNode", "post", "/api/v1/node/{nodeId}/rename/{newName}"),
    ("setTags", "post", "/api/v1/node/{nodeId}/tags"),
    ("setApprovedRoutes", "post", "/api/v1/node/{nodeId}/approve_routes"),
    ("registerNode", "post", "/api/v1/node/register"),
    ("backfillNodeIPs", "post", "/api/v1/node/backfillips"),
    ("debugCreateNode", "post", "/api/v1/debug/node"),
    ("authRegister", "post", "/api/v1/auth/register"),
    ("authApprove", "post", "/api/v1/auth/approve"),
    ("authReject", "post", "/api/v1/auth/reject"),
    ("getPolicy", "get", "/api/v1/policy"),
    ("setPolicy", "put", "/api/v1/policy"),
    ("checkPolicy", "post", "/api/v1/policy/check"),
    ("health", "get", "/api/v1/health"),
];

#[test]
fn operation_ids_match_headscale() {
    let document = VERSION.document();
    for (id, method, path) in HEADSCALE_OPERATIONS {
        assert_eq!(document["paths"][path][method]["operationId"], *id, "{method} {path}");
    }
}

#[test]
fn every_operation_is_described() {
    VERSIONS.into_iter().for_each(check_operations);
}

fn check_operations(version: &quorumscale_api::declarations::Version) {
    let (operations, document) = ((version.operations)(), version.document());
    let mut ids = BTreeSet::new();
    for operation in operations.iter() {
        let (method, path) = (operation.method.as_str(), operation.path);
        assert!(ids.insert(operation.id), "duplicate operation ID {}", operation.id);
        let described = &document["paths"][format!("{}{path}", version.root)][method.to_lowercase()];
        let summary = described["summary"].as_str().unwrap();
        assert!(!summary.is_empty() && !summary.ends_with('.'), "{method} {path}: {summary}");
        let success = described["responses"].get("202").unwrap_or(&described["responses"]["200"]);
        let (media, content) = success["content"].as_object().unwrap().iter().next().unwrap();
        assert!(media.starts_with("application/") && content["schema"].is_object(), "{method} {path}: {media}");
        for parameter in described["parameters"].as_array().unwrap() {
            assert!(parameter["schema"]["type"].is_string(), "{method} {path}: {parameter}");
        }
    }
}

#[test]
fn references_resolve_to_named_schemas() {
    VERSIONS.into_iter().for_each(|version| check_references(version.document()));
}

fn check_references(document: &Value) {
    let text = document.to_string();
    let mut used = BTreeSet::new();
    for reference in text.split("\"$ref\":\"#").skip(1) {
        let pointer = reference.split('"').next().unwrap();
        assert!(document.pointer(pointer).is_some(), "{pointer}");
        used.insert(pointer.rsplit('/').next().unwrap());
    }
    let schemas = document["components"]["schemas"].as_object().unwrap();
    for name in schemas.keys() {
        assert!(used.contains(name.as_str()), "schema {name} is unused");
        assert!(!name.ends_with(|last: char| last.is_ascii_digit()), "two types are called {name}");
    }
}

#[test]
fn request_schemas_follow_their_types() {
    let document = VERSION.document();
    let body = |name: &str| &document["components"]["schemas"][format!("{name}RequestBody")];
    assert_eq!(body("AddDnsRecord")["required"], json!(["name", "value"]));
    assert_eq!(body("CreateUser")["required"], json!(["name"]), "an empty name is invalid");
    assert_eq!(body("CreatePreAuthKey")["properties"]["user"]["type"], json!(["string", "integer", "null"]));
    assert_eq!(body("AddWireguardPeers")["properties"]["peers"]["items"]["additionalProperties"], false);
    // Some generated clients take parameters by position.
    let parameters = document["paths"]["/api/v1/user"]["get"]["parameters"].as_array().unwrap();
    let names: Vec<_> = parameters.iter().map(|parameter| &parameter["name"]).collect();
    assert_eq!(names, ["id", "user", "name", "email", "stale"]);
}

#[test]
fn only_ids_in_paths_are_numbers() {
    for version in VERSIONS {
        for (path, methods) in version.document()["paths"].as_object().unwrap() {
            let parameters = methods.as_object().unwrap().values().flat_map(|it| it["parameters"].as_array().unwrap());
            for parameter in parameters.filter(|it| it["in"] == "path" && it["schema"]["format"] == "uint64") {
                let name = parameter["name"].as_str().unwrap();
                let is_id = name.to_lowercase().ends_with("id") && name != "authId";
                assert!(is_id || name == "version", "{path}: {name}");
            }
        }
    }
}

#[tokio::test]
async fn schema_has_the_port_limit_that_the_server_enforces() {
    let schema = &VERSION.document()["components"]["schemas"]["CreateServiceRequestBody"];
    let limit = schema["properties"]["ports"]["maxItems"].as_u64().expect("the schema has a limit");
    let service = |count: u64| {
        let ports: Vec<_> = (1..=count).map(|port| format!("tcp:{port}")).collect();
        json!({"name": format!("svc:web{count}"), "ports": ports})
    };
    let world = World::new();
    world.ok("POST", "/services", service(limit)).await;
    let refused = world.call("POST", "/services", service(limit + 1)).await;
    assert!(refused.text.contains(&format!("the limit is {limit}")), "{}", refused.text);
}

#[tokio::test]
async fn document_needs_no_authentication() {
    let world = World::new();
    for api in [world.api.clone(), world.network()] {
        let get = async |path: &str| {
            let request = Request::get(path).body(Body::empty()).unwrap();
            send(&api, request).await
        };
        let json = get("/api/v1/openapi.json").await;
        assert_eq!((json.status.as_u16(), &json.json()["openapi"]), (200, &json!("3.1.0")));
        let yaml = get("/api/v1/openapi.yaml").await;
        let read: Value = serde_saphyr::from_str(&yaml.text).unwrap();
        assert_eq!(read, json.json(), "the YAML and JSON documents should match");
        let page = get("/api/v1/docs").await;
        assert!(page.text.contains("POST /api/v1/node/{nodeId}/approve_routes"), "{}", page.text);
        assert!(!page.text.contains("://"), "the page should not load external resources");
        assert!(get("/api/v2/openapi.json").await.json()["paths"]["/api/v2/device/{id}"]["get"].is_object());
        assert!(get("/api/v2/docs").await.text.contains("GET /api/v2/tailnet/{tailnet}/devices"));
        for (old, new) in [("/swagger", "/api/v1/docs"), ("/swagger/v1/openapiv2.json", "/api/v1/openapi.json")] {
            assert_eq!(get(old).await.headers["location"], new);
        }
    }
}
