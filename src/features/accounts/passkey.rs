//! Verifies WebAuthn responses (Level 3, sections 7.1 and 7.2). Users must be verified, and attestation is not used.

use data_encoding::BASE64URL_NOPAD as BASE64;
use minicbor::data::Type;
use ring::digest::{SHA256, digest};
use ring::signature::{
    ECDSA_P256_SHA256_ASN1, ED25519, RSA_PKCS1_2048_8192_SHA256, RsaPublicKeyComponents, UnparsedPublicKey,
};
use serde::Deserialize;
use std::collections::BTreeMap;

const PRESENT_AND_VERIFIED: u8 = 0x05;
const MAY_BE_BACKED_UP: u8 = 0x08;
const BACKED_UP: u8 = 0x10;
const HAS_CREDENTIAL: u8 = 0x40;
const MAX_ID_BYTES: usize = 1023;
const MAX_KEY_BYTES: usize = 1100;

/// The site that passkeys are bound to.
pub struct RelyingParty {
    host: String,
    pub origin: String,
}

/// A verified response. The caller must still check and consume the challenge.
pub struct Verified {
    pub challenge: String,
    pub counter: u32,
}

/// A new passkey. Like all binary values here, the fields are in URL-safe base64.
pub struct NewCredential {
    pub id: String,
    pub public_key: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ClientData {
    r#type: String,
    challenge: String,
    origin: String,
    #[serde(default)]
    cross_origin: bool,
}

enum PublicKey<'a> {
    P256(Vec<u8>),
    Ed25519(&'a [u8]),
    Rsa(RsaPublicKeyComponents<&'a [u8]>),
}

impl RelyingParty {
    /// Returns `None` if browsers offer no passkeys at this URL.
    pub fn of(server_url: &str) -> Option<Self> {
        let url: http::Uri = server_url.to_ascii_lowercase().parse().ok()?;
        let (scheme, host) = (url.scheme_str()?, url.host()?);
        let is_name = !host.starts_with('[') && host.parse::<std::net::Ipv4Addr>().is_err();
        let port = url.port_u16().filter(|port| *port != if scheme == "https" { 443 } else { 80 });
        let origin = format!("{scheme}://{host}{}", port.map(|port| format!(":{port}")).unwrap_or_default());
        (is_name && (scheme == "https" || host == "localhost")).then(|| Self { host: host.into(), origin })
    }

    pub fn register(&self, client_data: &str, authenticator_data: &str) -> Option<(Verified, NewCredential)> {
        let data = decode(authenticator_data)?;
        let verified = self.check("webauthn.create", &decode(client_data)?, &data, HAS_CREDENTIAL)?;
        // The credential follows the 37-byte header and the 16-byte ID of the authenticator's model.
        let (length, rest) = data.get(53..)?.split_first_chunk()?;
        let (id, key) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
        let is_valid =
            (1..=MAX_ID_BYTES).contains(&id.len()) && key.len() <= MAX_KEY_BYTES && PublicKey::parse(key).is_some();
        is_valid.then(|| (verified, NewCredential { id: BASE64.encode(id), public_key: BASE64.encode(key) }))
    }

    pub fn authenticate(
        &self,
        public_key: &str,
        client_data: &str,
        authenticator_data: &str,
        signature: &str,
    ) -> Option<Verified> {
        let (client, data, signature) = (decode(client_data)?, decode(authenticator_data)?, decode(signature)?);
        let message = [&data, digest(&SHA256, &client).as_ref()].concat();
        let checked = match PublicKey::parse(&decode(public_key)?)? {
            PublicKey::P256(point) => {
                UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, point).verify(&message, &signature)
            }
            PublicKey::Ed25519(point) => UnparsedPublicKey::new(&ED25519, point).verify(&message, &signature),
            PublicKey::Rsa(key) => key.verify(&RSA_PKCS1_2048_8192_SHA256, &message, &signature),
        };
        checked.ok().and(self.check("webauthn.get", &client, &data, 0))
    }

    fn check(&self, ceremony: &str, client: &[u8], data: &[u8], more_flags: u8) -> Option<Verified> {
        let client: ClientData = serde_json::from_slice(client).ok()?;
        let (host, rest) = data.split_at_checked(32)?;
        let ((flags, rest), required) = (rest.split_first()?, PRESENT_AND_VERIFIED | more_flags);
        let is_ours = client.origin == self.origin
            && !client.cross_origin
            && host == digest(&SHA256, self.host.as_bytes()).as_ref();
        let challenge = String::from_utf8(decode(&client.challenge)?).ok()?;
        let verified = Verified { challenge, counter: u32::from_be_bytes(*rest.first_chunk()?) };
        let has_valid_flags = flags & required == required && flags & (MAY_BE_BACKED_UP | BACKED_UP) != BACKED_UP;
        (is_ours && client.r#type == ceremony && has_valid_flags).then_some(verified)
    }
}

impl<'a> PublicKey<'a> {
    /// Parses a COSE key (RFC 9053), whose label 3 is the algorithm and whose negative labels are its parameters.
    fn parse(cose: &'a [u8]) -> Option<Self> {
        let (mut decoder, mut algorithm, mut parameters) = (minicbor::Decoder::new(cose), None, BTreeMap::new());
        for _ in 0..decoder.map().ok()?? {
            match (decoder.i64().ok()?, decoder.datatype().ok()?) {
                (3, _) => algorithm = Some(decoder.i64().ok()?),
                (label, Type::Bytes) => _ = parameters.insert(label, decoder.bytes().ok()?),
                _ => decoder.skip().ok()?,
            }
        }
        let parameter = |label| parameters.get(&label).copied();
        // A key of another size could be registered, but would never verify a signature.
        let coordinate = |label| parameter(label).filter(|bytes| bytes.len() == 32);
        match algorithm? {
            -7 => Some(Self::P256([&[4], coordinate(-2)?, coordinate(-3)?].concat())),
            -8 => Some(Self::Ed25519(coordinate(-2)?)),
            -257 => {
                let n = parameter(-1).filter(|modulus| modulus.len() >= 2048 / 8)?;
                Some(Self::Rsa(RsaPublicKeyComponents { n, e: parameter(-2)? }))
            }
            _ => None,
        }
    }
}

/// Extracts the authenticator data from an attestation object.
pub fn attested_data(attestation_object: &str) -> Option<String> {
    let object = decode(attestation_object)?;
    let mut decoder = minicbor::Decoder::new(&object);
    for _ in 0..decoder.map().ok()?.unwrap_or(u64::MAX) {
        if decoder.str().ok()? == "authData" {
            return Some(BASE64.encode(decoder.bytes().ok()?));
        }
        decoder.skip().ok()?;
    }
    None
}

fn decode(text: &str) -> Option<Vec<u8>> {
    BASE64.decode(text.as_bytes()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ring::signature::{Ed25519KeyPair, KeyPair};
    use serde_json::Value;

    /// `passkey_vectors.py` generated the responses with Yubico's python-fido2, and recorded the error that its server
    /// raised for each invalid response.
    #[test]
    fn agrees_with_python_fido2() {
        let vectors: Value = serde_json::from_str(include_str!("passkey_vectors.json")).unwrap();
        let (party, mut assertions) = (RelyingParty::of("https://vpn.test").unwrap(), 0);
        for algorithm in vectors["algorithms"].as_array().unwrap() {
            let compare = |vector: &Value, verified: Option<Verified>| {
                let expected = vector["error"].is_null().then(|| ("example challenge".to_owned(), 0x0102_0304));
                assert_eq!(verified.map(|it| (it.challenge, it.counter)), expected, "{} {vector}", algorithm["name"]);
            };
            for vector in algorithm["registrations"].as_array().unwrap() {
                let data = attested_data(vector["attestationObject"].as_str().unwrap()).unwrap();
                let (verified, credential) = party.register(vector["clientDataJSON"].as_str().unwrap(), &data).unzip();
                compare(vector, verified);
                let Some(NewCredential { id, public_key }) = credential else { continue };
                assert_eq!(id, BASE64.encode(b"example credential"));
                for vector in algorithm["assertions"].as_array().unwrap() {
                    let [client, data, signature] =
                        ["clientDataJSON", "authenticatorData", "signature"].map(|it| vector[it].as_str().unwrap());
                    compare(vector, party.authenticate(&public_key, client, data, signature));
                    assertions += 1;
                }
            }
        }
        assert_eq!(assertions, 3 * 3 * 12, "each algorithm has 3 valid registrations and 12 assertions");
    }

    #[test]
    fn needs_a_name_and_a_secure_context() {
        assert_eq!(RelyingParty::of("https://VPN.example.com:443/").unwrap().origin, "https://vpn.example.com");
        assert!(
            ["https://10.0.0.1", "https://[::1]", "http://vpn.test"].iter().all(|url| RelyingParty::of(url).is_none())
        );
    }

    #[test]
    fn checks_every_part_of_an_assertion() {
        const ORIGIN: &str = "https://vpn.test";
        let key = |seed| Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap();
        let cose = BASE64.encode(&[&[0xa2, 3, 0x27, 0x21, 0x58, 32], key(1).public_key().as_ref()].concat());
        let verify = |ceremony: &str, origin: &str, host: &str, flags: u8, seed: u8| {
            let client = format!(r#"{{"type": "webauthn.{ceremony}", "challenge": "YQ", "origin": "{origin}"}}"#);
            let data = [digest(&SHA256, host.as_bytes()).as_ref(), &[flags, 0, 0, 0, 7]].concat();
            let signature = key(seed).sign(&[&data, digest(&SHA256, client.as_bytes()).as_ref()].concat());
            let [client, data, signature] = [client.as_bytes(), &data, signature.as_ref()].map(|it| BASE64.encode(it));
            RelyingParty::of(ORIGIN)?
                .authenticate(&cose, &client, &data, &signature)
                .map(|it| (it.challenge, it.counter))
        };
        assert_eq!(verify("get", ORIGIN, "vpn.test", 5, 1), Some(("a".into(), 7)));
        assert_eq!(verify("create", ORIGIN, "vpn.test", 5, 1), None);
        assert_eq!(verify("get", "https://other.vpn.test", "vpn.test", 5, 1), None);
        assert_eq!(verify("get", ORIGIN, "other.test", 5, 1), None);
        assert_eq!(verify("get", ORIGIN, "vpn.test", 1, 1), None);
        assert_eq!(verify("get", ORIGIN, "vpn.test", 5, 2), None);
        assert_eq!(verify("get", ORIGIN, "vpn.test", 5 | BACKED_UP, 1), None);
        assert!(verify("get", ORIGIN, "vpn.test", 5 | MAY_BE_BACKED_UP | BACKED_UP, 1).is_some());
    }

    #[test]
    fn reads_attestation_objects() {
        let object = b"\xa3\x63fmt\x64none\x67attStmt\xa0\x68authData\x43abc";
        assert_eq!(attested_data(&BASE64.encode(object)), Some(BASE64.encode(b"abc")));
        assert!((0..object.len()).all(|length| attested_data(&BASE64.encode(&object[..length])).is_none()));
    }

    #[test]
    fn registers_only_usable_keys() {
        let register = |flags: u8, key: &[u8]| {
            let client = r#"{"type": "webauthn.create", "challenge": "YQ", "origin": "https://vpn.test"}"#;
            let data = [digest(&SHA256, b"vpn.test").as_ref(), &[flags], &[0; 20], &[0, 1, 0], key].concat();
            let party = RelyingParty::of("https://vpn.test")?;
            party.register(&BASE64.encode(client.as_bytes()), &BASE64.encode(&data)).map(|(_, new)| new.id)
        };
        let ed25519 = |size: u8| [vec![0xa2, 3, 0x27, 0x21, 0x58, size], vec![1; size.into()]].concat();
        assert_eq!(register(0x45, &ed25519(32)), Some("AA".into()));
        assert_eq!(register(0x41, &ed25519(32)), None, "the user was not verified");
        assert_eq!(register(0x45, &ed25519(57)), None, "Ed448 shares the algorithm's number");
        assert!((0..38).all(|length| register(0x45, &ed25519(32)[..length]).is_none()));
    }
}
