//! Signs releases for tests.

use crate::{CHECKSUMS, Installer, SIGNATURE, manifest};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use blake2::{Blake2b512, Digest};
use ring::signature::{Ed25519KeyPair, KeyPair};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// A publisher with a minisign key.
pub struct Publisher {
    id: [u8; 8],
    key: Ed25519KeyPair,
}

impl Publisher {
    pub fn new(seed: u8) -> Self {
        Self { id: [seed; 8], key: Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap() }
    }

    /// Returns the contents of `release.pub`.
    pub fn public_key(&self) -> String {
        let key = [&b"Ed"[..], &self.id[..], self.key.public_key().as_ref()].concat();
        format!("untrusted comment: test key\n{}\n", STANDARD.encode(key))
    }

    /// Pins the key in the system under `root`, and creates the directories that systemd would.
    pub fn pin(&self, root: &Path) {
        let installer = Installer::under(root);
        let (key, status, staging) = (installer.key_path(), installer.status_path(), installer.staging_dir());
        for directory in [key.parent().unwrap(), status.parent().unwrap(), staging.as_path()] {
            fs::create_dir_all(directory).unwrap();
            fs::set_permissions(directory, Permissions::from_mode(0o755)).unwrap();
        }
        fs::write(&key, self.public_key()).unwrap();
        fs::set_permissions(&key, Permissions::from_mode(0o644)).unwrap();
    }

    /// Returns the contents of a signature file.
    pub fn sign(&self, contents: &[u8], comment: &str) -> String {
        let signature = self.key.sign(&Blake2b512::digest(contents)[..]);
        let global = self.key.sign(&[signature.as_ref(), comment.as_bytes()].concat());
        let signature = STANDARD.encode([&b"ED"[..], &self.id[..], signature.as_ref()].concat());
        let global = STANDARD.encode(global.as_ref());
        format!("untrusted comment: test signature\n{signature}\ntrusted comment: {comment}\n{global}\n")
    }

    /// Writes a signed release with these files to a directory.
    pub fn publish(&self, directory: &Path, version: &str, files: &[(&str, &[u8])]) {
        fs::create_dir_all(directory).unwrap();
        let mut checksums = String::new();
        for (name, contents) in files {
            fs::write(directory.join(name), contents).unwrap();
            checksums += &format!("{}  {name}\n", manifest::sha256(*contents).unwrap());
        }
        let signature = self.sign(checksums.as_bytes(), &format!("quorumscale {version}"));
        fs::write(directory.join(SIGNATURE), signature).unwrap();
        fs::write(directory.join(CHECKSUMS), checksums).unwrap();
    }
}
