//! Grants and ends access to an application in random ways, and compares each decision and token with a model.

use super::*;

const SEEDS: u64 = 4;
const STEPS: usize = 150;

#[derive(Clone, Copy, Default)]
struct Visitor {
    is_disabled: bool,
    is_deleted: bool,
    is_guest: bool,
    is_listed: bool,
}

struct Token {
    secret: String,
    visitor: usize,
    is_valid: bool,
}

struct AppModel {
    world: World,
    rng: StdRng,
    ids: Vec<UserId>,
    visitors: [Visitor; USERS],
    tokens: Vec<Token>,
    admits_members: bool,
    is_deleted: bool,
}

impl AppModel {
    async fn new(seed: u64) -> Self {
        let (world, ..) = World::with_web_server().await;
        let mut ids = Vec::new();
        for number in 0..USERS {
            ids.push(world.user(&format!("visitor{number}")).await);
        }
        world.publish_app("wiki", &[]).await;
        let (rng, visitors) = (StdRng::seed_from_u64(seed), Default::default());
        Self { world, rng, ids, visitors, tokens: Vec::new(), admits_members: false, is_deleted: false }
    }

    fn may_open(&self, number: usize) -> bool {
        let Visitor { is_disabled, is_deleted, is_guest, is_listed } = self.visitors[number];
        !self.is_deleted && !is_deleted && !is_disabled && (is_listed || self.admits_members && !is_guest)
    }

    fn end_tokens(&mut self, visitor: Option<usize>) {
        let affected = self.tokens.iter_mut().filter(|token| visitor.is_none_or(|number| token.visitor == number));
        affected.for_each(|token| token.is_valid = false);
    }

    async fn post(&self, path: &str, body: Value) {
        self.world.ok("POST", path, body).await;
    }

    async fn set_source(&self, source: &str, is_listed: bool) {
        self.post("/apps/wiki", if is_listed { json!({"allow": [source]}) } else { json!({"disallow": [source]}) })
            .await;
    }

    async fn step(&mut self) {
        let (number, action) = (self.rng.random_range(0..USERS), self.rng.random_range(0..20));
        let (id, name, visitor) = (self.ids[number], format!("visitor{number}"), self.visitors[number]);
        match action {
            _ if self.is_deleted => {
                self.post("/trash/restore", json!({"targets": ["app:wiki"]})).await;
                self.is_deleted = false;
            }
            _ if visitor.is_deleted => {
                self.post("/trash/restore", json!({"targets": [format!("user:{id}")]})).await;
                self.visitors[number].is_deleted = false;
            }
            0..=7 => self.create_token(number).await,
            8..=9 => {
                self.set_source(&name, !visitor.is_listed).await;
                self.visitors[number].is_listed ^= true;
            }
            10..=11 => {
                self.set_source("*", !self.admits_members).await;
                self.admits_members ^= true;
            }
            12 => {
                self.post(&format!("/user/{id}/guest"), json!({"guest": !visitor.is_guest})).await;
                self.visitors[number].is_guest ^= true;
            }
            13 => {
                self.world.ok("DELETE", "/apps/wiki", Value::Null).await;
                self.is_deleted = true;
                self.end_tokens(None);
            }
            _ if visitor.is_disabled => {
                self.post(&format!("/user/{id}/enable"), Value::Null).await;
                self.visitors[number].is_disabled = false;
            }
            way => self.leave(number, way).await,
        }
    }

    async fn create_token(&mut self, visitor: usize) {
        let body = json!({"app": "wiki", "user": self.ids[visitor].to_string()});
        let response = self.world.call("POST", "/app-tokens", body).await;
        assert_eq!(response.status, if self.may_open(visitor) { 200 } else { 404 }, "{}", response.text);
        if response.status == 200 {
            self.tokens.push(Token { secret: text(&response.json(), "/secret"), visitor, is_valid: true });
        }
    }

    async fn leave(&mut self, number: usize, way: u32) {
        let id = self.ids[number];
        match way {
            14 => self.post(&format!("/user/{id}/disable"), Value::Null).await,
            15 => self.post(&format!("/user/{id}/offboard"), Value::Null).await,
            16 => self.world.set_access(id, Role::Member, true).await,
            17 => drop(self.world.ok("DELETE", &format!("/user/{id}"), Value::Null).await),
            _ => self.post("/invites", json!({"name": format!("visitor{number}"), "reset": true})).await,
        }
        (self.visitors[number].is_disabled, self.visitors[number].is_deleted) = (way <= 16, way == 17);
        self.end_tokens(Some(number));
    }

    fn check(&self) {
        for (number, id) in self.ids.iter().enumerate() {
            assert_eq!(self.world.may_open(*id, "wiki"), self.may_open(number), "visitor {number}");
        }
        for token in &self.tokens {
            assert_eq!(self.world.accepts_token(&token.secret, "wiki"), token.is_valid, "visitor {}", token.visitor);
        }
        assert_eq!(self.world.cluster.view().dangling_references(), Vec::<String>::new());
    }
}

#[tokio::test]
async fn application_access_matches_the_model() {
    let mut ended = 0;
    for seed in 0..SEEDS {
        println!("seed {seed}");
        let mut model = AppModel::new(seed).await;
        for _ in 0..STEPS {
            model.step().await;
            model.check();
        }
        ended += model.tokens.iter().filter(|token| !token.is_valid).count();
    }
    assert!(ended > 10, "only {ended} tokens were ended");
}
