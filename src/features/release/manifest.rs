//! Verifies a release's signed list of checksums, and the packages in it.

use crate::Error;
use minisign_verify::{PublicKey, Signature};
use semver::Version;
use sha2::{Digest, Sha256};
use std::io::{self, Read};

/// The name of a release's list of checksums.
pub const CHECKSUMS: &str = "SHA256SUMS";
/// The name of the list's signature, whose trusted comment is `quorumscale VERSION`.
pub const SIGNATURE: &str = "SHA256SUMS.minisig";
/// The size limit of each of those two files. A release has about ten lines of checksums.
pub const MAX_MANIFEST_SIZE: u64 = 64 << 10;
/// Bounds the disk space that a package can take before it is verified.
pub const MAX_PACKAGE_SIZE: u64 = 512 << 20;

/// The public keys that may sign releases. There are several while the publisher replaces its key.
#[derive(Clone, Debug)]
pub struct Keys(Vec<PublicKey>);

impl Keys {
    /// Parses one or more concatenated minisign public key files.
    pub fn parse(text: &str) -> Option<Self> {
        let lines = text.lines().map(str::trim).filter(|it| !it.is_empty() && !it.starts_with("untrusted comment:"));
        let keys: Vec<_> = lines.map(|line| PublicKey::from_base64(line).ok()).collect::<Option<_>>()?;
        (!keys.is_empty()).then_some(Self(keys))
    }
}

/// A release whose signature has been verified.
#[derive(Clone, Debug)]
pub struct Manifest {
    pub version: Version,
    files: Vec<Package>,
}

impl Manifest {
    /// Verifies the contents of [`CHECKSUMS`] and [`SIGNATURE`].
    pub fn verify(keys: &Keys, checksums: &[u8], signature: &[u8]) -> Result<Self, Error> {
        let signature = str::from_utf8(signature).ok().and_then(|text| Signature::decode(text).ok());
        let signature = signature.ok_or(Error::Unsigned)?;
        if !keys.0.iter().any(|key| key.verify(checksums, &signature, false).is_ok()) {
            return Err(Error::Untrusted);
        }
        let comment = signature.trusted_comment();
        let version = comment.strip_prefix("quorumscale ").and_then(|version| Version::parse(version).ok());
        let version = version.ok_or_else(|| Error::OtherProduct(comment.into()))?;
        Ok(Self { version, files: String::from_utf8_lossy(checksums).lines().filter_map(Package::parse).collect() })
    }

    /// Refuses a downgrade. Another build of the installed version is allowed.
    pub fn check_not_older(&self, installed: &Version) -> Result<(), Error> {
        match self.version.cmp_precedence(installed).is_lt() {
            true => Err(Error::Older { offered: self.version.clone(), installed: installed.clone() }),
            false => Ok(()),
        }
    }

    /// Returns the file to install on a machine of this architecture.
    pub fn package(&self, platform: Platform) -> Result<Package, Error> {
        let (prefix, suffix) = platform.affixes();
        let mut matches = self.files.iter().filter(|it| it.name.starts_with(prefix) && it.name.ends_with(&suffix));
        match (matches.next(), matches.next()) {
            (Some(package), None) => Ok(package.clone()),
            _ => Err(Error::NoPackage(format!("{prefix}*{suffix}"))),
        }
    }
}

/// The way in which Quorumscale is installed on a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Platform {
    Debian,
    Archive,
}

impl Platform {
    /// Returns the name of a release's package for this architecture.
    pub fn file_name(self, version: &str) -> String {
        let (prefix, suffix) = self.affixes();
        format!("{prefix}{version}{suffix}")
    }

    fn affixes(self) -> (&'static str, String) {
        let architecture = match std::env::consts::ARCH {
            "x86_64" => "amd64",
            "aarch64" => "arm64",
            other => other,
        };
        match self {
            Self::Debian => ("quorumscale_", format!("_{architecture}.deb")),
            Self::Archive => ("quorumscale-", format!("-linux-{architecture}.tar.gz")),
        }
    }
}

/// A file of a verified release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Package {
    /// A file name without a directory.
    pub name: String,
    /// The checksum in lowercase hexadecimal.
    pub sha256: String,
}

impl Package {
    fn parse(line: &str) -> Option<Self> {
        let (sha256, name) = line.split_once(' ')?;
        let name = name.strip_prefix([' ', '*']).filter(|name| !name.contains('/'))?;
        Some(Self { name: name.into(), sha256: sha256.into() })
    }

    /// Checks that `contents` has the signed checksum.
    pub fn check(&self, contents: impl Read) -> Result<(), Error> {
        let actual = sha256(contents.take(MAX_PACKAGE_SIZE));
        let actual = actual.map_err(|source| Error::Io { name: self.name.clone(), source })?;
        if actual == self.sha256 { Ok(()) } else { Err(Error::Corrupt(self.name.clone())) }
    }
}

pub(crate) fn sha256(mut contents: impl Read) -> io::Result<String> {
    let (mut hasher, mut buffer) = (Sha256::new(), vec![0; 64 << 10]);
    loop {
        match contents.read(&mut buffer)? {
            0 => return Ok(hex::encode(hasher.finalize())),
            length => hasher.update(&buffer[..length]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Publisher;

    // Written by minisign 0.11.
    const KEY: &str = "\
untrusted comment: minisign public key 127809D560014258
RWRYQgFg1Ql4Er7GUCJ+RnJdndScbWlRpgt5kz1MZ8MbQCjxzQuI1R/s
";
    const SUMS: &str = "\
f70d1e60c58b7f39fd3bcfcef2b3557273fca45b1d64d568e86556ed7244fb69  install.sh
78aa23c5758ef4676e6b16f757c3b2b48bb6274c081d19db2af8c6fa6e99ac16  quorumscale-0.6.0-linux-amd64.tar.gz
806a5edcc008146d2750f2ae9dc3ce76fdb2817b54d358f6267daec1f147d8e5  quorumscale_0.6.0_amd64.deb
61af79f254621ff5e97bb90922377ecf667ca6a230948e97810717732eb09fbb  release.pub
";
    const SIGNED: &str = "\
untrusted comment: signature from minisign secret key
RURYQgFg1Ql4Euh222N4FlDvqIF6BaTdqccanxO0Fdx+D8zo4Yfattzyo2tfPo6QMYqJ4X+xGDgywospYHZu0mOXj6TM6llPaw8=
trusted comment: quorumscale 0.6.0
bVrBX/VCeAmC4yL9ELvhkMonilf1OTms04TasmeLeUC1LVesY92kmx3FuFClPnSz6i98efAdMi7/bbIBHz6UDA==
";

    #[test]
    fn verifies_minisigns_output_with_any_pinned_key() {
        let keys = Keys::parse(&(Publisher::new(1).public_key() + KEY)).unwrap();
        let manifest = Manifest::verify(&keys, SUMS.as_bytes(), SIGNED.as_bytes()).unwrap();
        assert_eq!(manifest.version, Version::new(0, 6, 0));
        assert_eq!((manifest.files.len(), manifest.files[0].name.as_str()), (4, "install.sh"));
        assert!(manifest.check_not_older(&Version::new(0, 6, 0)).is_ok());
        assert!(manifest.check_not_older(&Version::new(0, 10, 0)).is_err());
    }

    #[test]
    fn package_is_the_only_match_without_a_directory() {
        let (publisher, name) = (Publisher::new(1), Platform::Archive.file_name("0.7.0"));
        let keys = Keys::parse(&publisher.public_key()).unwrap();
        let find = |names: &[&str]| {
            let checksums: String = names.iter().flat_map(|name| ["00  ", *name, "\n"]).collect();
            let signature = publisher.sign(checksums.as_bytes(), "quorumscale 0.7.0");
            let manifest = Manifest::verify(&keys, checksums.as_bytes(), signature.as_bytes()).unwrap();
            manifest.package(Platform::Archive).ok().map(|package| package.name)
        };
        assert_eq!(find(&[Platform::Debian.file_name("0.7.0").as_str(), name.as_str()]), Some(name.clone()));
        assert_eq!(find(&[Platform::Archive.file_name("0.8.0").as_str(), name.as_str()]), None);
        assert_eq!(find(&[Platform::Archive.file_name("/../0.7.0").as_str()]), None);
    }
}
