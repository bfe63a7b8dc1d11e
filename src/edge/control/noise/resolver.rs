//! Fast X25519 and BLAKE2s, which account for nearly all the cost of a handshake.

use graviola::key_agreement::x25519::{PublicKey, StaticPrivateKey};
use quorumscale_util::processor::IS_FAST;
use snow::params::{CipherChoice, DHChoice, HashChoice};
use snow::resolvers::{BoxedCryptoResolver, CryptoResolver, DefaultResolver};
use snow::types::{Cipher, Dh, Hash, Random};
use std::cell::RefCell;
use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

/// Returns the fastest handshake primitives that the CPU supports.
pub(super) fn resolver() -> BoxedCryptoResolver {
    if *IS_FAST { Box::new(FastResolver) } else { Box::new(DefaultResolver) }
}

/// Overrides the default resolver's curve and hash.
struct FastResolver;

impl CryptoResolver for FastResolver {
    fn resolve_rng(&self) -> Option<Box<dyn Random>> {
        DefaultResolver.resolve_rng()
    }

    fn resolve_dh(&self, choice: &DHChoice) -> Option<Box<dyn Dh>> {
        match choice {
            DHChoice::Curve25519 => Some(Box::<X25519>::default()),
            _ => None,
        }
    }

    fn resolve_hash(&self, choice: &HashChoice) -> Option<Box<dyn Hash>> {
        match choice {
            HashChoice::Blake2s => Some(Box::<Blake2s>::default()),
            _ => None,
        }
    }

    fn resolve_cipher(&self, choice: &CipherChoice) -> Option<Box<dyn Cipher>> {
        DefaultResolver.resolve_cipher(choice)
    }
}

#[derive(Default)]
struct Blake2s(blake2s_simd::State);

impl Hash for Blake2s {
    fn name(&self) -> &'static str {
        "BLAKE2s"
    }

    fn block_len(&self) -> usize {
        blake2s_simd::BLOCKBYTES
    }

    fn hash_len(&self) -> usize {
        blake2s_simd::OUTBYTES
    }

    fn reset(&mut self) {
        *self = Self::default();
    }

    fn input(&mut self, data: &[u8]) {
        self.0.update(data);
    }

    fn result(&mut self, out: &mut [u8]) {
        out[..blake2s_simd::OUTBYTES].copy_from_slice(self.0.finalize().as_bytes());
    }
}

/// An X25519 key pair.
#[derive(Clone, Default)]
struct X25519 {
    private: Zeroizing<[u8; 32]>,
    public: [u8; 32],
}

impl X25519 {
    fn derive_public(&mut self) {
        self.public = StaticPrivateKey::from_array(&self.private).public_key().as_bytes();
    }
}

impl Dh for X25519 {
    fn name(&self) -> &'static str {
        "25519"
    }

    fn pub_len(&self) -> usize {
        32
    }

    fn priv_len(&self) -> usize {
        32
    }

    fn set(&mut self, private: &[u8]) {
        self.private.copy_from_slice(private);
        // snow sets the server's key for every handshake, and deriving its public key is expensive.
        thread_local! {
            static LAST: RefCell<Option<X25519>> = const { RefCell::new(None) };
        }
        LAST.with_borrow_mut(|last| match last {
            Some(last) if bool::from(last.private[..].ct_eq(private)) => self.public = last.public,
            _ => {
                self.derive_public();
                *last = Some(self.clone());
            }
        });
    }

    fn generate(&mut self, random: &mut dyn Random) -> Result<(), snow::Error> {
        random.try_fill_bytes(&mut *self.private)?;
        self.derive_public();
        Ok(())
    }

    fn pubkey(&self) -> &[u8] {
        &self.public
    }

    fn privkey(&self) -> &[u8] {
        &*self.private
    }

    /// Computes the shared secret from the first 32 bytes of `theirs`. Rejects low-order points, which would yield a
    /// predictable secret.
    fn dh(&self, theirs: &[u8], out: &mut [u8]) -> Result<(), snow::Error> {
        let theirs = theirs.first_chunk::<32>().ok_or(snow::Error::Dh)?;
        let private = StaticPrivateKey::from_array(&self.private);
        let shared = private.diffie_hellman(&PublicKey::from_array(theirs)).map_err(|_| snow::Error::Dh)?;
        out[..32].copy_from_slice(&shared.0);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_hash_matches_portable_hash() {
        let derive = |resolver: &dyn CryptoResolver| {
            let [mut one, mut other] = [[0; 32]; 2];
            let mut hash = resolver.resolve_hash(&HashChoice::Blake2s).unwrap();
            hash.hkdf(&[1; 32], &[2; 100], 2, &mut one, &mut other, &mut []);
            (one, other)
        };
        assert_eq!(derive(&FastResolver), derive(&DefaultResolver));
    }

    /// On a processor without the fast implementation, both resolvers are the portable one.
    #[test]
    fn selected_curve_agrees_with_portable_curve() {
        let selected = resolver();
        let pair = |resolver: &dyn CryptoResolver, private: &[u8; 32]| {
            let mut pair = resolver.resolve_dh(&DHChoice::Curve25519).unwrap();
            pair.set(private);
            pair
        };
        for _ in 0..200 {
            let (ours, theirs): ([u8; 32], [u8; 32]) = (rand::random(), rand::random());
            let (own, portable) = (pair(&*selected, &ours), pair(&DefaultResolver, &ours));
            assert_eq!(own.pubkey(), portable.pubkey());
            let (mut one, mut other) = ([0; 56], [0; 56]);
            // Random bytes include points that no client would send.
            own.dh(&theirs, &mut one).unwrap();
            portable.dh(&theirs, &mut other).unwrap();
            assert_eq!(one, other);

            let peer = pair(&DefaultResolver, &theirs);
            own.dh(peer.pubkey(), &mut one).unwrap();
            peer.dh(own.pubkey(), &mut other).unwrap();
            assert_eq!(one, other, "both sides derive the same secret");
        }
        if *IS_FAST {
            // Only the fast implementation rejects a point of low order.
            assert!(pair(&*selected, &[7; 32]).dh(&[0; 32], &mut [0; 32]).is_err());
        }
    }
}
