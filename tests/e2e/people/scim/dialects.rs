//! Each provider's requests from a user's creation to their removal, as its documentation or source code describes them.

use super::*;

const ENTERPRISE: &str = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User";

async fn connected() -> (Cluster, Client) {
    let cluster = Cluster::start(1).await;
    let client = Client::connect(&cluster, "example.com");
    (cluster, client)
}

impl Client {
    /// Returns the path of a new resource.
    async fn create(&self, endpoint: &str, body: Value) -> String {
        let reply = self.call("POST", endpoint, body).await;
        assert!(reply.status == 201 && reply.header("content-type") == "application/scim+json", "{reply:?}");
        format!("{endpoint}/{}", text(&reply.json()["id"]))
    }

    async fn list(&self, query: &str) -> Vec<Value> {
        self.ok("GET", query, json!({})).await["Resources"].as_array().unwrap().clone()
    }
}

fn id(path: &str) -> &str {
    path.split_once('/').unwrap().1
}

/// Returns whether the first user is disabled, and each user's groups.
fn access(cluster: &Cluster) -> (bool, Value) {
    let roles = cluster.json(1, &["users", "roles"]);
    let users = roles.as_array().unwrap();
    (users[0]["disabled"] == true, users.iter().map(|user| user["groups"].clone()).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn entra_id() {
    let (cluster, client) = connected().await;
    assert!(client.list("Users?filter=userName eq '5f3a7c1e-9d42-4b6a-8e15-0c7d2b9f4a63'").await.is_empty());
    let user = json!({
        "userName": "Bob@example.com", "externalId": "bob", "active": true, "roles": [], "meta": {"resourceType": "User"},
        "name": {"givenName": "Bob"}, (ENTERPRISE): {"department": "Sales"},
    });
    let (bob, carol) = (client.create("Users", user).await, client.user("carol").await);
    let operations = json!([
        {"op": "Add", "path": "emails[type eq \"work\"].value", "value": "Bob.B@example.com"},
        {"op": "Replace", "path": format!("{ENTERPRISE}:department"), "value": "Operations"},
    ]);
    client.ok("PATCH", &bob, json!({"Operations": operations})).await;
    let found = client.list("Users?filter=emails[type eq 'work'].value eq 'bob.b@example.com'").await;
    assert_eq!([&found[0]["userName"], &found[0][ENTERPRISE]["department"]], ["Bob@example.com", "Operations"]);

    let group = client.create("Groups", json!({"displayName": "Ops", "externalId": "1", "members": []})).await;
    refused(client.call("POST", "Groups", json!({"displayName": "OPS"})).await, 409, "uniqueness");
    let members = json!([{"$ref": null, "value": id(&bob)}, {"$ref": null, "value": carol}]);
    client.patch(&group, json!({"op": "Add", "path": "members", "value": members})).await;
    let query = format!("Groups?excludedAttributes=members&filter=id eq '{}' and members eq '{carol}'", id(&group));
    assert!(matches!(&client.list(&query).await[..], [group] if group["members"].is_null()));
    client.patch(&group, json!({"op": "Remove", "path": "members", "value": [members[0]]})).await;
    let operations = json!([
        {"op": "Replace", "path": "displayName", "value": "名".repeat(90)},
        {"op": "Replace", "path": "active", "value": "False"},
    ]);
    client.ok("PATCH", &bob, json!({"Operations": operations})).await;
    assert_eq!(access(&cluster), (true, json!([[], ["group:ops@example.com"]])));
    assert_eq!(client.list("Users?filter=externalId eq 'bob'").await[0]["active"], false);
    client.ok("DELETE", &bob, json!({})).await;
    assert_eq!(client.call("GET", &bob, json!({})).await.status, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn okta() {
    let (cluster, client) = connected().await;
    assert!(client.list("Users?filter=userName eq 'bob@example.com'&startIndex=1&count=100").await.is_empty());
    let user =
        json!({"userName": "bob@example.com", "password": PASSWORD, "groups": [], "locale": "en-US", "active": true});
    let (bob, carol) = (client.create("Users", user).await, client.user("carol").await);
    Person::invite(&cluster, "carol").await;
    assert_eq!(sign_in(&cluster, 1, json!({"name": "bob@example.com", "password": PASSWORD})).await.status, 401);
    let mut stored = client.ok("GET", &bob, json!({})).await;
    stored["displayName"] = "Bob".into();
    client.ok("PUT", &bob, stored).await;
    assert_eq!(client.list("Users?startIndex=1&count=1").await[0]["displayName"], "Bob");
    assert_eq!(client.list("Users?startIndex=2&count=1").await[0]["id"], carol);

    let members = json!([{"value": id(&bob), "display": "bob@example.com"}, {"value": carol, "display": "carol"}]);
    let group = client.create("Groups", json!({"displayName": "New", "members": members})).await;
    client.patch(&group, json!({"op": "replace", "value": {"id": id(&group), "displayName": "Ops"}})).await;
    client.patch(&group, json!({"op": "remove", "path": format!("members[value eq {:?}]", id(&bob))})).await;
    client.patch(&bob, json!({"op": "replace", "value": {"active": false}})).await;
    assert_eq!(access(&cluster), (true, json!([[], ["group:ops@example.com"]])));
}

#[tokio::test(flavor = "multi_thread")]
async fn authentik() {
    let (cluster, client) = connected().await;
    let config = client.ok("GET", "ServiceProviderConfig", json!({})).await;
    assert!(config["patch"]["supported"] == true && config["filter"]["supported"] == true);
    assert_eq!(config["bulk"]["maxOperations"], 1000);
    let user = |active: bool| json!({"userName": "bob", "externalId": "4e07", "active": active});
    let (bob, carol) = (client.create("Users", user(true)).await, client.user("carol").await);
    refused(client.call("POST", "Users", user(true)).await, 409, "uniqueness");
    assert_eq!(client.list("Users?filter=userName eq 'bob'").await[0]["id"], id(&bob));

    let group = client.create("Groups", json!({"displayName": "Ops"})).await;
    assert_eq!(client.ok("GET", &group, json!({})).await["members"], json!([]));
    let change = |op: &str, user: &str| json!({"op": op, "path": "members", "value": [{"value": user}]});
    client.ok("PATCH", &group, json!({"Operations": [change("add", id(&bob)), change("add", &carol)]})).await;
    client.patch(&group, change("remove", id(&bob))).await;
    client.ok("PUT", &bob, user(false)).await;
    assert_eq!(access(&cluster), (true, json!([[], ["group:ops@example.com"]])));
    client.ok("DELETE", &group, json!({})).await;
    assert_eq!(access(&cluster).1, json!([[], []]));
}

#[tokio::test(flavor = "multi_thread")]
async fn pocket_id() {
    let (cluster, client) = connected().await;
    let user = |active: bool| json!({"userName": "bob", "externalId": "4e07", "active": active});
    let bob = client.create("Users", user(true)).await;
    // Pocket ID deletes every listed user that it doesn't recognize.
    cluster.create_user(1, "local");
    let listed = client.list("Users?startIndex=1&count=1000").await;
    assert!(matches!(&listed[..], [only] if only["externalId"] == "4e07"), "{listed:?}");
    Person::invite(&cluster, "bob").await;
    let group = client.create("Groups", json!({"displayName": "Ops", "members": [{"value": id(&bob)}]})).await;
    assert_eq!(client.list("Users").await, listed, "only a change to the user should advance lastModified");
    assert_eq!(access(&cluster), (false, json!([["group:ops@example.com"], []])));
    client.ok("PUT", &group, json!({"displayName": "Ops"})).await;
    client.ok("PUT", &bob, user(false)).await;
    assert_eq!(access(&cluster), (true, json!([[], []])));
}
