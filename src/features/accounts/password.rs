//! Checks and hashes passwords.

use argon2::{Algorithm, Argon2, Params, Version};
use quorumscale_limits::workers::{Ticket, Workers};
use quorumscale_util::sensitive::Sensitive;
use quorumscale_util::typed;
use subtle::ConstantTimeEq;

const MIN_CHARACTERS: usize = 12;
const MAX_CHARACTERS: usize = 256;
/// The first byte of a stored hash. It stands for Argon2id with OWASP's parameters: 19 MiB, two passes and one lane.
const VERSION: u8 = 1;

/// The time to rate a password grows steeply with its length, so a long one is rated in parts.
const RATED_CHARACTERS: usize = 32;

/// Unknown browsers have their own queue, so that they cannot crowd out known users. Each queue runs one hash at a time,
/// which leaves the other cores to the control plane.
static UNKNOWN: Workers = Workers::new("passwords", 1, 16);
static KNOWN: Workers = Workers::new("passwords", 1, 16);

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum WeakPassword {
    #[error("a password must have between {MIN_CHARACTERS} and {MAX_CHARACTERS} characters")]
    Length,
    #[error("this password is easy to guess: use several unrelated words, or a password manager")]
    Guessable,
}

/// A place in the queue for hashing.
pub struct Hasher(Ticket);

impl Hasher {
    /// Returns `None` if the queue is full.
    pub fn reserve(is_known: bool) -> Option<Self> {
        if is_known { &KNOWN } else { &UNKNOWN }.admit().ok().map(Self)
    }

    /// Hashes a new password. `context` has the words that someone would try for this user.
    pub async fn hash(self, password: &str, context: [String; 2]) -> Result<Vec<u8>, WeakPassword> {
        let password = &*typed::passphrase(password);
        if !(MIN_CHARACTERS..=MAX_CHARACTERS).contains(&password.chars().count()) {
            return Err(WeakPassword::Length);
        }
        self.run(password, move |password| {
            let words = [&context[0], &context[1], "quorumscale", "headscale", "tailscale", "tailnet"];
            let characters: Vec<_> = password.chars().collect();
            let rate = |part| zxcvbn::zxcvbn(&String::from_iter::<&[char]>(part), &words).score();
            let is_strong = characters.chunks(RATED_CHARACTERS).take(3).any(|part| rate(part) >= zxcvbn::Score::Three);
            is_strong.then(|| encode(password, rand::random())).ok_or(WeakPassword::Guessable)
        })
        .await
    }

    /// Takes as long for an empty `stored` as for a real hash, so that timing doesn't reveal who has an account.
    pub async fn verify(self, password: &str, stored: &[u8]) -> bool {
        let salt = stored.get(1..).and_then(<[u8]>::first_chunk).copied().unwrap_or_default();
        let encode_all = move |password: &str| -> Vec<_> {
            typed::passphrase_forms(password).iter().map(|form| encode(form, salt)).collect()
        };
        self.run(password, encode_all).await.iter().any(|hash| hash.ct_eq(stored).into())
    }

    async fn run<T: Send + 'static>(self, password: &str, work: impl FnOnce(&str) -> T + Send + 'static) -> T {
        let password = Sensitive::new(password.to_owned());
        self.0.run(move || work(&password)).await.expect("hashing should not panic")
    }
}

fn encode(password: &str, salt: [u8; 16]) -> Vec<u8> {
    let (params, mut hash) = (Params::new(19 << 10, 2, 1, None).expect("the parameters should be valid"), [0; 32]);
    let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
    argon2.hash_password_into(password.as_bytes(), &salt, &mut hash).expect("the lengths should be valid");
    [&[VERSION][..], &salt, &hash].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn hash(password: &str) -> Result<Vec<u8>, WeakPassword> {
        Hasher::reserve(true).unwrap().hash(password, ["wolfeschlegelstein".into(), String::new()]).await
    }

    #[tokio::test]
    async fn passwords_are_salted_and_compared_exactly() {
        let password = "plinth gazebo walrus ".repeat(6);
        let stored = hash(&password).await.unwrap();
        assert_ne!(stored, hash(&password).await.unwrap());
        let verify =
            async |password: &str, stored: &[u8]| Hasher::reserve(true).unwrap().verify(password, stored).await;
        assert!(verify(&password, &stored).await);
        assert!(!verify(password.trim(), &stored).await && !verify(&password.to_uppercase(), &stored).await);
        assert!(!verify("", &[]).await);
    }

    #[tokio::test]
    async fn accents_match_in_either_form() {
        let forms = ["plinth gazébo wälrus", "plinth gaze\u{301}bo wa\u{308}lrus"];
        for original in forms {
            // The second hash is from a release that didn't normalize.
            for stored in [hash(original).await.unwrap(), encode(original, [7; 16])] {
                for entered in forms {
                    assert!(Hasher::reserve(true).unwrap().verify(entered, &stored).await, "{original:?} {entered:?}");
                }
                assert!(!Hasher::reserve(true).unwrap().verify("plinth gazebo walrus", &stored).await);
            }
        }
    }

    #[tokio::test]
    async fn weak_passwords_are_refused() {
        for password in ["k3#vQ9!xLm2", &"x".repeat(257)] {
            assert_eq!(hash(password).await, Err(WeakPassword::Length));
        }
        for password in ["password12345", "wolfeschlegelstein1", "quorumscale1", "aaaaaaaaaaaaaaaa"] {
            assert_eq!(hash(password).await, Err(WeakPassword::Guessable), "{password}");
        }
    }

    #[test]
    fn unknown_browsers_cannot_fill_the_queue_of_known_ones() {
        let queue: Vec<_> = std::iter::from_fn(|| Hasher::reserve(false)).collect();
        assert_eq!(queue.len(), 16);
        assert!(Hasher::reserve(true).is_some());
    }
}
