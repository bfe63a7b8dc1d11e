//! Tests the gate with a real replica. The tests of other products' advisories name them.

mod identity;
mod public_paths;
mod sessions;
mod tokens;

use crate::credential::{NONCE_COOKIE, SESSION_COOKIE};
use crate::{Login, Options};
use bytes::Bytes;
use http::{HeaderMap, Request, Response};
use quorumscale_apps::{Gate, Verdict, Visit, Visitor};
use quorumscale_cluster::{Cluster, testing};
use quorumscale_limits::Limits;
use quorumscale_operations::app_sign_in::{SignInRequest, Tickets};
use quorumscale_operations::session::sign_in_from_provider;
use quorumscale_state::apps::{self, App, AppEdit, AppSpec, PutApp, Target, TargetHost};
use quorumscale_state::{Command, Done, State, Time, UserId};
use serde_json::{Value, json};
use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

const NAVIGATION: (&str, &str) = ("sec-fetch-mode", "navigate");
/// The limit on invalid credentials, and a tenth of the limit on sign-ins.
const FAILURES: u32 = 5;

/// A cluster with the applications `wiki` and `photos`. Ann is in `group:staff`, which may open both, and Bob isn't.
struct World {
    cluster: Cluster,
    login: Login,
    ann: UserId,
    bob: UserId,
    /// All requests use one connection.
    memo: Option<Box<dyn Any + Send>>,
    /// A state that the gate uses instead of the current one.
    stale: Option<Arc<State>>,
    /// How far the gate's clock is ahead.
    later: Duration,
}

enum Reply {
    Forwarded(HeaderMap, Option<Arc<dyn Visitor>>),
    Responded(Response<Bytes>),
}

impl Reply {
    fn status(&self) -> u16 {
        match self {
            Self::Forwarded(..) => 200,
            Self::Responded(response) => response.status().as_u16(),
        }
    }

    /// Returns the headers that the application receives.
    fn forwarded(&self) -> &HeaderMap {
        match self {
            Self::Forwarded(headers, _) => headers,
            Self::Responded(response) => panic!("not forwarded: {response:?}"),
        }
    }

    fn visitor(&self) -> Arc<dyn Visitor> {
        let Self::Forwarded(_, Some(visitor)) = self else { panic!("no visitor") };
        visitor.clone()
    }

    fn response(&self) -> &Response<Bytes> {
        let Self::Responded(response) = self else { panic!("the request was forwarded") };
        response
    }

    fn text(&self) -> &str {
        str::from_utf8(self.response().body()).unwrap()
    }

    fn location(&self) -> &str {
        self.response().headers()["location"].to_str().unwrap()
    }

    /// Returns the `NAME=VALUE` of a cookie that the response sets.
    fn cookie(&self, name: &str) -> Option<String> {
        let mut all = self.response().headers().get_all("set-cookie").iter().map(|value| value.to_str().unwrap());
        let (pair, attributes) = all.find(|text| text.starts_with(&format!("{name}=")))?.split_once("; ")?;
        assert!(attributes.starts_with("Path=/; ") && attributes.ends_with("; HttpOnly; SameSite=Lax; Secure"));
        Some(pair.into())
    }
}

fn gate(cluster: &Cluster) -> Login {
    Login::new(Options {
        cluster: cluster.clone(),
        policies: Arc::default(),
        server_url: "https://vpn.example.com".into(),
        providers: Default::default(),
        requestable_groups: vec!["group:oncall".to_owned()].into(),
        has_console: true,
        limits: Limits { failed_keys_per_minute: FAILURES, lookups_per_minute: 10 * FAILURES, ..Limits::default() },
    })
}

fn add_user(cluster: &Cluster, name: &str, display_name: &str, email: &str) -> UserId {
    let (display_name, email) = (display_name.into(), email.into());
    let command = Command::CreateUser { name: name.into(), display_name, email, profile_pic_url: String::new() };
    cluster.write_now(command).unwrap();
    cluster.view().user_by_name(name).unwrap().id
}

impl World {
    fn new() -> Self {
        let cluster = Cluster::in_memory(testing::settings());
        let (ann, bob) =
            (add_user(&cluster, "ann", "Ann Müller", "ann@example.com"), add_user(&cluster, "bob", "", ""));
        let world = Self { login: gate(&cluster), cluster, ann, bob, memo: None, stale: None, later: Duration::ZERO };
        for name in ["wiki", "photos"] {
            world.publish(name, &format!("{name}.example.org"));
        }
        world.grant(&["ann@"], &["group:staff"]);
        world
    }

    fn write(&self, command: Command) -> Done {
        self.cluster.write_now(command).unwrap()
    }

    fn publish(&self, name: &str, domain: &str) {
        let target = Target { host: TargetHost::Address([192, 168, 1, 5].into()), port: 80 };
        let spec = AppSpec::new(domain.parse().unwrap(), vec![target]);
        let spec = AppSpec { public_paths: vec!["/api/hooks".into()], contact: "<it@example.com>".into(), ..spec };
        let replaces = apps::by_name(&self.cluster.view(), name).map(|app| app.version);
        let put = PutApp { name: name.parse().unwrap(), spec, replaces, policy: None };
        self.write(Command::App(AppEdit::Put(Box::new(put))));
    }

    /// Saves a policy with these members of `group:staff`, and these sources for both applications.
    fn grant(&self, staff: &[&str], sources: &[&str]) {
        let policy = json!({
            "groups": {"group:staff": staff, "group:oncall": []},
            "grants": [{"src": sources, "dst": ["app:wiki", "app:photos"]}],
        });
        let (text, author) = (policy.to_string(), "test".into());
        self.write(Command::PutPolicy { text, author, expected_version: None, restores: None });
    }

    fn app(&self, name: &str) -> Arc<App> {
        apps::by_name(&self.cluster.view(), name).unwrap().clone()
    }

    fn now(&self) -> Time {
        self.cluster.now() + self.later
    }

    /// Sends a request such as `GET /path`.
    async fn send(&mut self, app: &str, line: &str, headers: &[(&str, &str)]) -> Reply {
        let (method, uri) = line.split_once(' ').unwrap();
        let request = Request::builder().method(method).uri(uri);
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, value.as_bytes()));
        let (mut request, ()) = request.body(()).unwrap().into_parts();
        let (state, app, now) = (self.stale.clone().unwrap_or_else(|| self.cluster.view()), self.app(app), self.now());
        let visit = Visit { state: &state, app: &app, client: [192, 0, 2, 1].into(), now, memo: &mut self.memo };
        match self.login.check(visit, &mut request) {
            Verdict::Forward(visitor) => Reply::Forwarded(request.headers, visitor),
            Verdict::Refuse(_, response) | Verdict::Respond(response) => Reply::Responded(response),
            Verdict::RespondLater(response) => Reply::Responded(response.await),
        }
    }

    async fn get(&mut self, app: &str, cookie: &str) -> Reply {
        self.send(app, "GET /", &[("cookie", cookie)]).await
    }

    /// Returns the ID of a new session.
    async fn start_session(&self, user: UserId) -> String {
        let cookie = sign_in_from_provider(&self.cluster, user, "owner".into(), Default::default()).await.unwrap();
        quorumscale_operations::session::find(&self.cluster.view(), &cookie).unwrap().id.clone()
    }

    /// Opens a path, takes the step of the server's sign-in page, and returns the callback's request and the nonce.
    async fn begin(&mut self, app: &str, path: &str, session: &str) -> (String, String) {
        let redirect = self.send(app, &format!("GET {path}"), &[NAVIGATION]).await;
        let query = redirect.location().strip_prefix("https://vpn.example.com/apps/signin?").unwrap();
        let (request, app) = (SignInRequest::parse(query).unwrap(), self.app(app));
        let url = Tickets::new(&self.cluster).callback_url(&app, &request, session, self.now());
        (url.replacen(&app.url(), "GET /", 1), redirect.cookie(NONCE_COOKIE).unwrap())
    }

    async fn cookie_for(&mut self, app: &str, session: &str) -> String {
        let (callback, nonce) = self.begin(app, "/", session).await;
        self.send(app, &callback, &[("cookie", nonce.as_str())]).await.cookie(SESSION_COOKIE).unwrap()
    }

    /// Returns the cookie of a new session.
    async fn sign_in(&mut self, app: &str, user: UserId) -> String {
        let session = self.start_session(user).await;
        self.cookie_for(app, &session).await
    }

    /// Returns true if the proxy would keep the visitor's streams to the wiki open.
    fn admits(&self, visitor: &Arc<dyn Visitor>) -> bool {
        visitor.is_admitted(&self.cluster.view(), &self.app("wiki"), self.now())
    }
}
