//! Runs random operations as callers of every role, and compares each response with a model of the access rules.
//!
//! The model shares no code with `api::auth`. The test keeps using revoked credentials to check that they no longer
//! work. It also checks that no sequence of allowed operations escalates privileges. Set `MODEL_SEED` to run one seed.

mod apps;
mod operations;

use super::callers::{Secret, sign_in, text, token};
use super::*;
use quorumscale_state::{NodeAccess, Role};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};

const SEEDS: u64 = 12;
const STEPS: usize = 300;
const USERS: usize = 3;
const KEYS: &str = "/api/v2/tailnet/-/keys";
const SCOPES: [&str; 4] = ["all", "all:read", "oauth_keys", "devices:core:read"];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Rights {
    Role(Role),
    Scope(&'static str),
}

#[derive(Clone, Debug)]
enum Kind {
    ApiKey,
    /// A user's own session, which has the user's current role.
    UserSession,
    /// A link or session that is revoked when its parent loses the required role.
    Derived {
        parent: usize,
        is_link: bool,
    },
    /// The token of an OAuth client, with the client's ID.
    Token(String),
}

#[derive(Clone, Debug)]
struct Credential {
    kind: Kind,
    /// The full key, cookie or token.
    text: String,
    granted: Rights,
    user: Option<usize>,
    /// The credential that created this one.
    issuer: Option<usize>,
    revoked: bool,
}

#[derive(Clone, Copy, Default)]
struct User {
    role: Role,
    refused_by_provider: bool,
    disabled_by_admin: bool,
    /// The user may know the secrets that depend on no person.
    has_been_admin: bool,
    /// The user has left as an admin, and not through a credential that depends on no person. All of those descend from
    /// the first key, so they share one notice.
    is_suspect: bool,
}

struct AuthKey {
    text: String,
    user: usize,
    issuer: usize,
    by_member: bool,
    preapproved: bool,
    expired: bool,
}

#[derive(Default)]
struct Node {
    id: u64,
    expired: bool,
    expired_by_admin: bool,
    unapproved: bool,
}

struct Model {
    world: World,
    api: Router,
    rng: StdRng,
    credentials: Vec<Credential>,
    users: [User; USERS],
    auth_keys: Vec<AuthKey>,
    /// The nodes, one per user.
    nodes: BTreeMap<usize, Node>,
    /// The operations that were seen, with their statuses.
    seen: BTreeSet<(&'static str, u16)>,
}

impl Model {
    async fn new(seed: u64) -> Self {
        let world = World::new();
        let text = text(&world.ok("POST", "/apikey", json!({})).await, "/apiKey");
        let root = Credential {
            kind: Kind::ApiKey,
            text,
            granted: Rights::Role(Role::Admin),
            user: None,
            issuer: None,
            revoked: false,
        };
        let users = [Role::Admin, Role::Member, Role::NetworkAdmin].map(|role| User {
            role,
            has_been_admin: role == Role::Admin,
            ..User::default()
        });
        for (number, user) in users.iter().enumerate() {
            world.set_access(world.user(&format!("user{number}")).await, user.role, false).await;
        }
        let (api, rng) = (world.network(), StdRng::seed_from_u64(seed));
        let (auth_keys, nodes, seen) = Default::default();
        Self { world, api, rng, credentials: vec![root], users, auth_keys, nodes, seen }
    }

    fn is_enabled(&self, user: usize) -> bool {
        !self.users[user].refused_by_provider && !self.users[user].disabled_by_admin
    }

    fn is_active_admin(&self, user: usize) -> bool {
        self.is_enabled(user) && self.users[user].role == Role::Admin
    }

    fn has_left(&self, user: usize) -> bool {
        self.users[user].has_been_admin && !self.is_active_admin(user)
    }

    fn is_under_notice(&self, credential: usize) -> bool {
        self.person(credential).is_none()
            && (0..USERS).any(|user| self.users[user].is_suspect && !self.is_active_admin(user))
    }

    /// Returns true if a request gives lasting access, which a credential under notice cannot.
    fn gives_access(&self, name: &'static str, request: &str, body: &Value) -> bool {
        match name {
            "disable" => request.ends_with("/enable"),
            "approve" => body["revoke"] == false,
            // These always send the same value, so only the first success changes anything.
            "policy" | "setting" | "name server" => !self.seen.contains(&(name, 200)),
            _ => name == "lock",
        }
    }

    /// Returns a credential and those that it was created with.
    fn chain(&self, credential: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(credential), |at| self.credentials[*at].issuer)
    }

    fn person(&self, credential: usize) -> Option<usize> {
        self.chain(credential).find_map(|at| self.credentials[at].user)
    }

    /// Returns true if the person behind a credential still has a role.
    fn is_backed(&self, credential: usize, role: Role) -> bool {
        self.person(credential).is_none_or(|user| self.is_enabled(user) && self.users[user].role >= role)
    }

    fn rights(&self, credential: usize) -> Option<Rights> {
        let Credential { kind, granted, user, revoked, .. } = &self.credentials[credential];
        if *revoked || user.is_some_and(|user| !self.is_enabled(user)) {
            return None;
        }
        match (kind, *granted, user.map(|user| self.users[user].role)) {
            (Kind::UserSession, _, role) => role.map(Rights::Role),
            (Kind::Token(_), ..) if !self.is_backed(credential, Role::Admin) => None,
            (Kind::ApiKey, _, Some(Role::Member)) => None,
            (Kind::ApiKey, Rights::Role(own), Some(of_user)) => Some(Rights::Role(own.min(of_user))),
            _ => Some(*granted),
        }
    }

    /// Revokes the sessions and links whose source is no longer valid. Parents precede their children, so one pass is
    /// enough.
    fn settle(&mut self) {
        for at in 0..self.credentials.len() {
            self.credentials[at].revoked |= match (&self.credentials[at].kind, self.rights(at)) {
                (Kind::UserSession | Kind::Derived { .. }, None) => true,
                (Kind::Derived { parent, .. }, Some(Rights::Role(own))) => {
                    !matches!(self.rights(*parent), Some(Rights::Role(role)) if role >= own)
                }
                _ => false,
            };
        }
    }

    fn depth(&self, credential: usize) -> usize {
        match self.credentials[credential].kind {
            Kind::Derived { parent, .. } => 1 + self.depth(parent),
            Kind::UserSession => 1,
            Kind::ApiKey | Kind::Token(_) => 0,
        }
    }

    fn pick(&mut self, matches: impl Fn(&Credential) -> bool) -> Option<usize> {
        let all: Vec<_> = (0..self.credentials.len()).filter(|at| matches(&self.credentials[*at])).collect();
        let valid: Vec<_> = all.iter().copied().filter(|at| self.rights(*at).is_some()).collect();
        if self.rng.random_bool(0.8) { valid } else { all }.choose(&mut self.rng).copied()
    }

    /// Makes a request, and checks its status. Returns the response if the model allows the request.
    async fn call(
        &mut self,
        (name, caller): (&'static str, usize),
        allows: impl Fn(Rights) -> bool,
        request: &str,
        body: Value,
    ) -> Option<Value> {
        let Credential { kind, text, .. } = self.credentials[caller].clone();
        let is_link = matches!(kind, Kind::Derived { is_link: true, .. });
        let expected = match self.rights(caller).filter(|_| !is_link) {
            None => 401,
            Some(rights) if !allows(rights) => 403,
            Some(_) if self.is_under_notice(caller) && self.gives_access(name, request, &body) => 409,
            Some(_) => 200,
        };
        let secret =
            if matches!(kind, Kind::ApiKey | Kind::Token(_)) { Secret::Bearer(text) } else { Secret::Cookie(text) };
        let last_entry = |world: &World| world.cluster.view().audit().next().map(|entry| entry.id);
        let (before, (method, path)) = (last_entry(&self.world), request.split_once(' ').unwrap());
        let response = secret.call(&self.api, method, path, body).await;
        assert_eq!(response.status, expected, "{request} as {:?}: {}", self.credentials[caller], response.text);
        assert!(expected != 409 || response.text.contains("users orphans"), "{request}: {}", response.text);
        assert!(expected == 200 || last_entry(&self.world) == before, "the refused {request} changed something");
        self.seen.insert((name, expected));
        (expected == 200).then(|| response.json())
    }

    fn add(&mut self, kind: Kind, text: String, granted: Rights, user: Option<usize>, issuer: Option<usize>) {
        self.credentials.push(Credential { kind, text, granted, user, issuer, revoked: false });
    }

    async fn step(&mut self) {
        let caller = self.pick(|_| true).unwrap_or_default();
        let user = self.rng.random_range(0..USERS);
        let role = *[Role::Admin, Role::Admin, Role::NetworkAdmin, Role::Auditor].choose(&mut self.rng).unwrap();
        match self.rng.random_range(0..20) {
            0..=1 => self.log_in_at_provider(user).await,
            2 => self.change_user_at_provider(user).await,
            3 => self.disable_or_enable(caller, user).await,
            4..=5 => self.create_api_key(caller, role).await,
            6..=7 => self.create_link(caller, role).await,
            8..=9 => self.sign_in().await,
            10 => self.create_oauth_client(caller).await,
            11..=12 => self.revoke(caller).await,
            13..=14 => self.create_or_expire_auth_key(caller, user).await,
            15..=16 => self.log_in_with_auth_key().await,
            17..=18 => self.decide_about_node(caller, user).await,
            _ => self.probe(caller).await,
        }
        self.settle();
    }

    async fn log_in_at_provider(&mut self, user: usize) {
        let session = self.world.session_of(user_id(user)).await;
        assert_eq!(session.is_some(), self.is_enabled(user));
        if let Some(Secret::Cookie(text)) = session {
            self.add(Kind::UserSession, text, Rights::Role(Role::Member), Some(user), None);
        }
    }

    async fn change_user_at_provider(&mut self, user: usize) {
        let role = *[Role::ALL.as_slice(), &[Role::Admin, Role::Member]].concat().choose(&mut self.rng).unwrap();
        let was_admin = self.is_active_admin(user);
        (self.users[user].role, self.users[user].refused_by_provider) = (role, self.rng.random_bool(0.2));
        self.users[user].is_suspect |= was_admin && !self.is_active_admin(user);
        self.users[user].has_been_admin |= role == Role::Admin;
        self.world.set_access(user_id(user), role, self.users[user].refused_by_provider).await;
    }

    async fn disable_or_enable(&mut self, caller: usize, user: usize) {
        let disable = self.is_enabled(user) && self.credentials[caller].user != Some(user);
        let request = format!("POST /user/{}/{}", user_id(user), if disable { "disable" } else { "enable" });
        let is_link = matches!(self.credentials[caller].kind, Kind::Derived { is_link: true, .. });
        let is_allowed = !is_link && self.rights(caller).is_some_and(is_admin);
        // A credential that a former admin may know cannot enable them or anyone with a role, so its holder uses the
        // socket.
        let is_protected = self.users[user].has_been_admin
            || self.users[user].role > Role::Member && (0..USERS).any(|at| self.has_left(at));
        let needs_socket = is_allowed && !disable && is_protected && self.person(caller).is_none();
        if needs_socket {
            self.world.ok("POST", &format!("/user/{}/enable", user_id(user)), Value::Null).await;
        }
        if needs_socket || self.call(("disable", caller), is_admin, &request, Value::Null).await.is_some() {
            self.users[user].is_suspect |= disable && self.is_active_admin(user) && self.person(caller).is_some();
            self.users[user].disabled_by_admin = disable;
            self.users[user].refused_by_provider &= disable;
        }
    }

    async fn create_api_key(&mut self, caller: usize, role: Role) {
        if let Some(key) = self.call(("API key", caller), is_admin, "POST /apikey", json!({"role": role})).await {
            self.add(
                Kind::ApiKey,
                text(&key, "/apiKey"),
                Rights::Role(role),
                self.credentials[caller].user,
                Some(caller),
            );
        }
    }

    async fn create_link(&mut self, parent: usize, role: Role) {
        if self.depth(parent) < 4
            && let Some(link) =
                self.call(("link", parent), is_admin, "POST /console/links", json!({"role": role})).await
        {
            let kind = Kind::Derived { parent, is_link: true };
            self.add(kind, text(&link, "/key"), Rights::Role(role), self.credentials[parent].user, Some(parent));
        }
    }

    async fn sign_in(&mut self) {
        let Some(with) = self.pick(|item| matches!(item.kind, Kind::ApiKey | Kind::Derived { is_link: true, .. }))
        else {
            return;
        };
        let Credential { kind, text, user, .. } = self.credentials[with].clone();
        let (session, rights) = (sign_in(&self.api, &text).await, self.rights(with));
        assert_eq!(session.is_ok(), rights.is_some(), "signing in with {:?}", self.credentials[with]);
        let (Ok(Secret::Cookie(text)), Some(rights)) = (session, rights) else { return };
        let parent = if let Kind::Derived { parent, .. } = kind { parent } else { with };
        self.credentials[with].revoked = parent != with;
        self.add(Kind::Derived { parent, is_link: false }, text, rights, user, Some(parent));
    }

    async fn create_oauth_client(&mut self, caller: usize) {
        let scope = *SCOPES.choose(&mut self.rng).unwrap();
        let allows = |rights| {
            is_admin(rights)
                || rights == Rights::Scope("all")
                || (rights, scope) == (Rights::Scope("oauth_keys"), "oauth_keys")
        };
        let body = json!({"keyType": "client", "scopes": [scope]});
        if let Some(client) = self.call(("OAuth client", caller), allows, &format!("POST {KEYS}"), body).await {
            let Ok(Secret::Bearer(token)) = token(&self.api, &text(&client, "/key")).await else { panic!("no token") };
            self.add(Kind::Token(text(&client, "/id")), token, Rights::Scope(scope), None, Some(caller));
        }
    }

    async fn revoke(&mut self, caller: usize) {
        // Never revoke the first key, so that there is always an admin.
        let Some(target) = self.pick(|item| !item.revoked).filter(|at| *at != 0) else { return };
        let Credential { kind, text, .. } = self.credentials[target].clone();
        let prefix = text.split('-').nth(2).unwrap_or_default();
        let (request, body) = match &kind {
            Kind::ApiKey if self.rng.random() => ("POST /apikey/expire".into(), json!({"prefix": prefix})),
            Kind::ApiKey => (format!("DELETE /apikey/{prefix}"), Value::Null),
            Kind::UserSession | Kind::Derived { .. } => (format!("DELETE /console/sessions/{prefix}"), Value::Null),
            Kind::Token(client) => (format!("DELETE {KEYS}/{client}"), Value::Null),
        };
        let is_client = matches!(kind, Kind::Token(_));
        let is_peer = self.credentials[target].granted == Rights::Scope("oauth_keys");
        let allows = |rights| {
            is_admin(rights)
                || is_client && (rights == Rights::Scope("all") || is_peer && rights == Rights::Scope("oauth_keys"))
        };
        if self.call(("revoke", caller), allows, &request, body).await.is_none() {
            return;
        }
        let is_sign_out = matches!(kind, Kind::UserSession) && self.person(caller) == self.person(target);
        let is_below = |at, ancestor| self.chain(at).any(|it| it == ancestor);
        let ends = |at| !is_sign_out && is_below(at, target) && !(is_below(caller, target) && is_below(at, caller));
        let ended: Vec<_> = (0..self.credentials.len()).map(ends).collect();
        for (at, credential) in self.credentials.iter_mut().enumerate() {
            credential.revoked |= at == target || ended[at];
        }
        self.auth_keys.iter_mut().for_each(|key| key.expired |= ended[key.issuer]);
    }

    /// Returns true if the caller is this user, signed in as a member.
    fn is_member(&self, caller: usize, user: usize) -> bool {
        self.rights(caller) == Some(Rights::Role(Role::Member)) && self.credentials[caller].user == Some(user)
    }

    async fn create_or_expire_auth_key(&mut self, caller: usize, user: usize) {
        let user = self.credentials[caller].user.filter(|_| self.rng.random_bool(0.7)).unwrap_or(user);
        let (by_member, preapproved) = (self.is_member(caller, user), self.rng.random_bool(0.3));
        let body = json!({"user": user_id(user).to_string(), "reusable": true, "preapproved": preapproved});
        let allows = |rights| is_admin(rights) || (by_member && !preapproved);
        let Some(key) = self.call(("auth key", caller), allows, "POST /preauthkey", body).await else { return };
        let mut expired = false;
        if self.rng.random_bool(0.2) {
            let body = json!({"id": key["preAuthKey"]["id"]});
            expired = self.call(("expire key", caller), |_| true, "POST /preauthkey/expire", body).await.is_some();
        }
        self.auth_keys.push(AuthKey {
            text: text(&key, "/preAuthKey/key"),
            user,
            issuer: caller,
            by_member,
            preapproved,
            expired,
        });
    }

    async fn log_in_with_auth_key(&mut self) {
        let Some(key) = self.auth_keys.choose(&mut self.rng) else { return };
        let is_barred = key.by_member && self.nodes.get(&key.user).is_some_and(|node| node.expired_by_admin);
        let outcome = self.world.log_in(key.user as u8, &key.text).await;
        let is_own = self.person(key.issuer) == Some(key.user) && !key.preapproved;
        let is_backed = self.is_backed(key.issuer, if is_own { Role::Member } else { Role::Admin });
        assert_eq!(
            outcome.is_ok(),
            !key.expired && self.is_enabled(key.user) && is_backed && !is_barred,
            "{outcome:?}"
        );
        self.seen.insert((if is_barred { "barred login" } else { "login" }, if outcome.is_ok() { 200 } else { 403 }));
        if let Ok(Done::Node(id)) = outcome {
            let unapproved = self.nodes.get(&key.user).is_some_and(|node| node.unapproved);
            self.seen.extend((unapproved && key.preapproved).then_some(("pre-approved login", 200)));
            self.nodes.insert(key.user, Node { id: id.0, unapproved, ..Node::default() });
        }
    }

    async fn decide_about_node(&mut self, caller: usize, user: usize) {
        let Some(&Node { id, unapproved, .. }) = self.nodes.get(&user) else { return };
        let is_owner = self.is_member(caller, user);
        if self.rng.random() {
            let (request, body) = (format!("POST /node/{id}/approve"), json!({"revoke": !unapproved}));
            if self.call(("approve", caller), is_admin, &request, body).await.is_some() {
                self.nodes.entry(user).or_default().unapproved = !unapproved;
            }
        } else {
            let allows = |rights| is_admin(rights) || is_owner;
            if self.call(("expire", caller), allows, &format!("POST /node/{id}/expire"), Value::Null).await.is_some() {
                let node = self.nodes.entry(user).or_default();
                (node.expired, node.expired_by_admin) = (true, node.expired_by_admin || !is_owner);
            }
        }
    }

    /// Changes a setting or the lock's consent, or creates and deletes a feature's resource.
    async fn change_feature(&mut self, caller: usize) {
        let webhook = json!({"endpointUrl": "http://127.0.0.1:9/", "subscriptions": ["userCreated"]});
        let identity =
            json!({"keyType": "federated", "scopes": ["dns"], "issuer": "https://ci.example.org", "subject": "a"});
        let changes = [
            ("setting", Role::Admin, "PATCH /api/v2/tailnet/-/settings", json!({"devicesAutoUpdatesOn": true}), None),
            (
                "name server",
                Role::NetworkAdmin,
                "PATCH /settings",
                json!({"values": {"dns.nameservers.global": "1.1.1.1"}}),
                None,
            ),
            ("lock", Role::Admin, "POST /lock/consent", json!({}), None),
            (
                "webhook",
                Role::Admin,
                "POST /api/v2/tailnet/-/webhooks",
                webhook,
                Some(("/api/v2/webhooks", "/endpointId")),
            ),
            (
                "service",
                Role::NetworkAdmin,
                "PUT /api/v2/tailnet/-/services/svc:a",
                json!({"name": "svc:a", "ports": ["tcp:80"]}),
                Some(("/api/v2/tailnet/-/services", "/name")),
            ),
            ("federation", Role::Admin, "POST /api/v2/tailnet/-/keys", identity, Some((KEYS, "/id"))),
        ];
        let (name, least, request, body, resource) = changes.choose(&mut self.rng).unwrap().clone();
        let allows = |rights| match rights {
            Rights::Role(role) => role >= least,
            Rights::Scope(scope) => scope == "all" && request.contains("/v2/"),
        };
        if let Some((created, (path, id))) = self.call((name, caller), allows, request, body).await.zip(resource) {
            self.call((name, caller), allows, &format!("DELETE {path}/{}", text(&created, id)), Value::Null).await;
        }
    }

    /// Tries one operation at each privilege level.
    async fn probe(&mut self, caller: usize) {
        let at_least = |least: Role| move |rights| matches!(rights, Rights::Role(role) if role >= least);
        self.call(("read own", caller), at_least(Role::Member), "GET /node", Value::Null).await;
        self.call(("read all", caller), at_least(Role::Auditor), "GET /audit?limit=1", Value::Null).await;
        self.call(("policy", caller), at_least(Role::NetworkAdmin), "PUT /policy", json!({"policy": "{}"})).await;
        let reads_devices =
            |rights| at_least(Role::Auditor)(rights) || matches!(rights, Rights::Scope(item) if item != "oauth_keys");
        self.call(("devices", caller), reads_devices, "GET /api/v2/tailnet/-/devices", Value::Null).await;
    }

    fn check_nodes(&self) {
        let view = self.world.cluster.view();
        for (user, node) in &self.nodes {
            let expected = match node {
                _ if !self.is_enabled(*user) => NodeAccess::UserDisabled,
                Node { unapproved: true, .. } => NodeAccess::AwaitingApproval,
                Node { expired: true, .. } => NodeAccess::Expired,
                _ => NodeAccess::Granted,
            };
            assert_eq!(view.node_access(view.node(NodeId(node.id)).unwrap(), Time::now()), expected);
        }
    }
}

fn is_admin(rights: Rights) -> bool {
    rights == Rights::Role(Role::Admin)
}

fn user_id(user: usize) -> UserId {
    UserId(user as u64 + 1)
}

#[tokio::test]
async fn access_matches_the_model() {
    let chosen = std::env::var("MODEL_SEED").ok().map(|seed| seed.parse().expect("MODEL_SEED should be a number"));
    let mut seen = BTreeSet::new();
    for seed in chosen.map_or(0..SEEDS, |seed| seed..seed + 1) {
        println!("seed {seed}");
        let mut model = Model::new(seed).await;
        for step in 1..=STEPS {
            model.step().await;
            model.check_nodes();
            if step % 50 == 0 {
                // Recreate the router to reset the rate limits.
                model.api = model.world.network();
            }
        }
        // Half of the runs finish without a notice.
        if seed.is_multiple_of(2) {
            for user in 0..USERS {
                model.world.set_access(user_id(user), Role::Admin, false).await;
                model.world.ok("POST", &format!("/user/{}/enable", user_id(user)), Value::Null).await;
                model.users[user] = User { role: Role::Admin, has_been_admin: true, ..User::default() };
            }
        }
        for caller in 0..model.credentials.len() {
            model.probe(caller).await;
        }
        for caller in 0..model.credentials.len() {
            model.api = model.world.network();
            model.change_feature(caller).await;
        }
        seen.append(&mut model.seen);
    }
    let operations = [
        "disable",
        "API key",
        "link",
        "OAuth client",
        "revoke",
        "auth key",
        "approve",
        "expire",
        "policy",
        "setting",
        "name server",
        "lock",
        "webhook",
        "service",
        "federation",
    ];
    let outcomes = operations.into_iter().flat_map(|name| [200, 401, 403].map(|status| (name, status)));
    for wanted in outcomes.chain([("barred login", 403), ("pre-approved login", 200)]).filter(|_| chosen.is_none()) {
        assert!(seen.contains(&wanted), "no seed reached {wanted:?}");
    }
}
