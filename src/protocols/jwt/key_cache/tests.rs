use super::*;
use crate::SigningKey;
use serde_json::json;
use std::sync::atomic::{AtomicUsize, Ordering};

const POLICY: OutagePolicy = OutagePolicy { retry_delay: Duration::from_secs(60), max_age: Duration::from_secs(7200) };

#[derive(Clone, Copy, PartialEq)]
enum Health {
    Up,
    Failing,
    Hanging,
}

struct Issuer {
    key: SigningKey,
    health: Health,
    fetches: AtomicUsize,
    cache: KeyCache,
}

fn new_key() -> SigningKey {
    SigningKey::from_pkcs8(&SigningKey::generate_ecdsa().unwrap()).unwrap()
}

fn token_of(key: &SigningKey) -> String {
    key.sign(&json!({})).unwrap()
}

impl Issuer {
    fn new() -> Self {
        Self { key: new_key(), health: Health::Up, fetches: AtomicUsize::new(0), cache: KeyCache::new("test", POLICY) }
    }

    async fn verify(&self, token: &str) -> Result<Vec<u8>, VerifyError> {
        let fetch = || {
            self.fetches.fetch_add(1, Ordering::Relaxed);
            let keys = KeySet::parse(json!({"keys": [self.key.public_jwk()]}).to_string().as_bytes()).unwrap();
            match self.health {
                Health::Up => std::future::ready(Ok(keys)).boxed(),
                Health::Failing => std::future::ready(Err(FetchError::InsecureKeys)).boxed(),
                Health::Hanging => std::future::pending().boxed(),
            }
        };
        self.cache.verify(token, &|_| true, &fetch).await
    }

    /// Simulates the passing of time by backdating the cache.
    fn wait(&self, duration: Duration) {
        let Cached { keys, failure, last_forced, .. } = &mut *lock(&self.cache.cached);
        let times = [keys.as_mut().map(|(_, at)| at), failure.as_mut().map(|(_, at)| at), last_forced.as_mut()];
        times.into_iter().flatten().for_each(|at| *at -= duration);
    }

    fn fetches(&self) -> usize {
        self.fetches.load(Ordering::Relaxed)
    }
}

#[tokio::test]
async fn concurrent_tokens_share_one_fetch() {
    let issuer = Issuer::new();
    let token = token_of(&issuer.key);
    let results = futures::future::join_all((0..10).map(|_| issuer.verify(&token))).await;
    assert!(results.iter().all(Result::is_ok), "{results:?}");
    assert_eq!(issuer.fetches(), 1);
}

#[tokio::test]
async fn unknown_keys_trigger_limited_fetches() {
    let mut issuer = Issuer::new();
    let unknown = token_of(&new_key());
    for _ in 0..10 {
        assert!(matches!(issuer.verify(&unknown).await, Err(VerifyError::Token(TokenError::UnknownKey(_)))));
    }
    assert_eq!(issuer.fetches(), 2);
    issuer.key = new_key();
    issuer.wait(MIN_FORCED_INTERVAL);
    issuer.verify(&token_of(&issuer.key)).await.unwrap();
}

#[tokio::test]
async fn revoked_key_expires_from_cache() {
    let mut issuer = Issuer::new();
    let token = token_of(&issuer.key);
    issuer.verify(&token).await.unwrap();
    issuer.key = new_key();
    issuer.wait(MAX_AGE);
    assert!(matches!(issuer.verify(&token).await, Err(VerifyError::Token(_))));
}

#[tokio::test]
async fn cached_keys_bridge_an_outage() {
    let mut issuer = Issuer::new();
    let token = token_of(&issuer.key);
    issuer.verify(&token).await.unwrap();
    issuer.health = Health::Failing;
    issuer.wait(MAX_AGE);
    issuer.verify(&token).await.unwrap();
    let unknown = issuer.verify(&token_of(&new_key())).await;
    assert!(matches!(unknown, Err(VerifyError::Fetch(_))), "the issuer may have a new key: {unknown:?}");
    assert_eq!(issuer.fetches(), 2, "a failed fetch should not be retried immediately");

    issuer.wait(POLICY.max_age);
    assert!(matches!(issuer.verify(&token).await, Err(VerifyError::Fetch(_))));
    issuer.health = Health::Up;
    issuer.wait(POLICY.retry_delay);
    assert!(issuer.verify(&token).await.is_err(), "the delay should double after the second failure");
    issuer.wait(POLICY.retry_delay);
    issuer.verify(&token).await.unwrap();
}

#[tokio::test]
async fn hanging_fetch_delays_no_valid_token() {
    let mut issuer = Issuer::new();
    let token = token_of(&issuer.key);
    issuer.verify(&token).await.unwrap();
    issuer.health = Health::Hanging;
    assert!(issuer.verify(&token_of(&new_key())).now_or_never().is_none());
    assert!(matches!(issuer.verify(&token).now_or_never(), Some(Ok(_))));
}
