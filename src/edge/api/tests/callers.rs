//! Requests over the network, with each kind of credential.

use super::*;
use quorumscale_operations::session::{COOKIE, sign_in_from_provider};
use quorumscale_state::{Origin, Role, UserAccess};

/// A credential as a client holds it.
#[derive(Clone, Debug)]
pub enum Secret {
    /// An API key or an OAuth token.
    Bearer(String),
    Cookie(String),
}

impl Secret {
    /// Starts a request. A path that does not start with `/api` is below `/api/v1`.
    pub fn request(&self, method: &str, path: &str) -> axum::http::request::Builder {
        let request =
            if path.starts_with("/api/") { Request::builder().method(method).uri(path) } else { request(method, path) };
        match self {
            Self::Bearer(key) => request.header("authorization", format!("Bearer {key}")),
            Self::Cookie(text) => {
                request.header("cookie", format!("{COOKIE}={text}")).header("origin", "https://hs.example.com")
            }
        }
    }

    pub async fn call(&self, api: &Router, method: &str, path: &str, body: Value) -> TestResponse {
        let text = if body.is_null() { String::new() } else { body.to_string() };
        send(api, self.request(method, path).body(text.into()).unwrap()).await
    }

    pub async fn ok(&self, api: &Router, method: &str, path: &str, body: Value) -> Value {
        let response = self.call(api, method, path, body).await;
        assert_eq!(response.status, 200, "{method} {path}: {}", response.text);
        response.json()
    }
}

/// Signs in to the console with an API key or a link's key.
pub async fn sign_in(api: &Router, key: &str) -> Result<Secret, StatusCode> {
    let response =
        send(api, request("POST", "/console/signin").body(json!({"key": key}).to_string().into()).unwrap()).await;
    let cookie = response.headers.get("set-cookie").ok_or(response.status)?.to_str().unwrap();
    Ok(Secret::Cookie(cookie.split(['=', ';']).nth(1).unwrap().into()))
}

/// Exchanges an OAuth client's secret for a token.
pub async fn token(api: &Router, secret: &str) -> Result<Secret, StatusCode> {
    let request = Request::post("/api/v2/oauth/token").body(format!("client_secret={secret}").into()).unwrap();
    let response = send(api, request).await;
    response.json()["access_token"].as_str().map(|token| Secret::Bearer(token.into())).ok_or(response.status)
}

/// Returns the string at a JSON pointer.
pub fn text(value: &Value, pointer: &str) -> String {
    value.pointer(pointer).and_then(Value::as_str).unwrap_or_else(|| panic!("{pointer} in {value}")).into()
}

impl World {
    /// Creates an API key.
    pub async fn api_key(&self, body: Value) -> Secret {
        Secret::Bearer(text(&self.ok("POST", "/apikey", body).await, "/apiKey"))
    }

    pub async fn set_policy(&self, policy: Value) {
        self.ok("PUT", "/policy", json!({"policy": policy.to_string()})).await;
    }

    /// Stores a user's access as reported by the identity provider.
    pub async fn set_access(&self, user: UserId, role: Role, disabled: bool) {
        let access = UserAccess { role, disabled, ..UserAccess::default() };
        self.cluster.write(Command::SetUserAccess { user, access, token: None, used_token: None }).await.unwrap();
    }

    /// Signs a user in as the identity provider's callback does.
    pub async fn session_of(&self, user: UserId) -> Option<Secret> {
        let origin = Origin::new(format!("oidc id/{user}"), "192.0.2.1");
        let text = sign_in_from_provider(&self.cluster, user, format!("user{user}@example.com"), origin.into()).await;
        text.ok().map(|text| Secret::Cookie(text.to_string()))
    }

    /// Logs a node in with an auth key and a new node key.
    pub async fn log_in(&self, machine: u8, auth_key: &str) -> Result<Done, quorumscale_cluster::WriteError> {
        let (prefix, secret) = quorumscale_state::key_parts(auth_key.strip_prefix("hskey-auth-").unwrap()).unwrap();
        let hostinfo = hostinfo(&format!("machine-{machine}"));
        let registration = Registration::new(MachineKey([machine; 32]), NodeKey(rand::random()), hostinfo, CapVer::MIN);
        let hash = SecretHash::of(secret);
        self.cluster.write(Command::RegisterWithKey { prefix: prefix.into(), hash, registration }).await
    }
}
