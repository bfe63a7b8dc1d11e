//! ChaCha20-Poly1305 for Noise records. It dominates the cost of sending a full map, so it uses ring's assembly code.

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use zeroize::Zeroizing;

/// The length of the authentication tag.
pub(super) const TAG: usize = 16;

/// A keyed cipher.
pub(super) struct Aead(Zeroizing<[u8; 32]>);

impl Aead {
    pub fn new(key: &[u8; 32]) -> Self {
        Self(Zeroizing::new(*key))
    }

    /// Encrypts `text` in place and returns the tag.
    pub fn seal(&self, nonce: [u8; 12], text: &mut [u8]) -> [u8; TAG] {
        let tag = self.key().seal_in_place_separate_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), text);
        let tag = tag.expect("records are far below the cipher's 256 GiB limit");
        tag.as_ref().try_into().expect("a Poly1305 tag has 16 bytes")
    }

    /// Decrypts `text` in place. Returns false if authentication fails, leaving `text` unspecified.
    pub fn open(&self, nonce: [u8; 12], text: &mut [u8], tag: &[u8; TAG]) -> bool {
        let nonce = Nonce::assume_unique_for_key(nonce);
        self.key().open_in_place_separate_tag(nonce, Aad::empty(), (*tag).into(), text, 0..).is_ok()
    }

    /// Builds ring's key, which is cheap. Storing it would add a kilobyte to each connection.
    fn key(&self) -> LessSafeKey {
        LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &*self.0).expect("the key has 32 bytes"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chacha20poly1305::{AeadInOut, ChaCha20Poly1305, KeyInit};

    #[test]
    fn matches_another_implementation_and_rejects_wrong_tags() {
        let key: [u8; 32] = rand::random();
        let (cipher, reference) = (Aead::new(&key), ChaCha20Poly1305::new(&key.into()));
        for length in (0..300).chain([1000, 4077]) {
            let nonce: [u8; 12] = rand::random();
            let text: Vec<u8> = (0..length).map(|_| rand::random()).collect();
            let (mut sealed, mut expected) = (text.clone(), text.clone());
            let mut tag = cipher.seal(nonce, &mut sealed);
            let expected_tag = reference.encrypt_inout_detached(&nonce.into(), &[], (&mut expected[..]).into());
            assert_eq!((&sealed, &tag[..]), (&expected, &expected_tag.unwrap()[..]));

            assert!(cipher.open(nonce, &mut expected, &tag), "{length} bytes");
            assert_eq!(expected, text);
            tag[length % TAG] ^= 1;
            assert!(!cipher.open(nonce, &mut sealed, &tag), "{length} bytes with a corrupted tag");
        }
    }
}
