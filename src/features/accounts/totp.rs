//! Codes from authenticator apps (RFC 6238), and the recovery codes that stand in for them.

use data_encoding::BASE32_NOPAD;
use qrcodegen::{QrCode, QrCodeEcc};
use ring::hmac;
use subtle::ConstantTimeEq;

const SECRET_BYTES: usize = 20;

pub fn new_secret() -> String {
    BASE32_NOPAD.encode(&rand::random::<[u8; SECRET_BYTES]>())
}

/// Returns the code of a time step, or `None` if the secret is malformed.
pub fn code(secret: &[u8], step: u64) -> Option<String> {
    let secret = BASE32_NOPAD.decode(secret).ok().filter(|bytes| bytes.len() == SECRET_BYTES)?;
    let mac = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &secret), &step.to_be_bytes());
    let word = mac.as_ref()[usize::from(mac.as_ref().last()? & 0xf)..].first_chunk()?;
    Some(format!("{:06}", (u32::from_be_bytes(*word) & 0x7fff_ffff) % 1_000_000))
}

/// Returns the time step that a code belongs to. The app's clock may be one step off.
pub fn verify(secret: &[u8], entered: &str, step: u64) -> Option<u64> {
    let matches = |code: String| code.as_bytes().ct_eq(normalize(entered).as_bytes()).into();
    (step.saturating_sub(1)..=step + 1).find(|step| code(secret, *step).is_some_and(matches))
}

/// Removes the differences in how people type a code.
pub fn normalize(code: &str) -> String {
    code.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_uppercase()).collect()
}

/// Derives ten recovery codes. With 120 bits each, they need no slow hash.
pub fn recovery_codes(seed: &str) -> Vec<String> {
    let key = hmac::Key::new(hmac::HMAC_SHA256, seed.as_bytes());
    let code = |number: u8| {
        let text = BASE32_NOPAD.encode(hmac::sign(&key, &[number]).as_ref());
        [&text[..6], &text[6..12], &text[12..18], &text[18..24]].join("-")
    };
    (0..10).map(code).collect()
}

/// Returns the rows of the QR code that sets up an app, with `1` for dark modules.
pub fn qr_code(secret: &str, label: &str) -> Vec<String> {
    let label: String = label.chars().filter(|c| c.is_ascii_alphanumeric() || "@.-_".contains(*c)).take(64).collect();
    let uri = format!("otpauth://totp/Quorumscale:{label}?secret={secret}&issuer=Quorumscale");
    let code = QrCode::encode_text(&uri, QrCodeEcc::Medium).expect("the URI should fit in a QR code");
    (0..code.size())
        .map(|y| (0..code.size()).map(|x| if code.get_module(x, y) { '1' } else { '0' }).collect())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_rfc_6238() {
        let secret = BASE32_NOPAD.encode(b"12345678901234567890").into_bytes();
        assert_eq!(code(&secret, 1_111_111_109 / 30).unwrap(), "081804");
        assert_eq!([0, 1, 2, 3].map(|step| verify(&secret, "287 082", step)), [Some(1), Some(1), Some(1), None]);
        assert_eq!(verify(&secret, "\u{202a}287\u{a0}082\n", 1), Some(1));
        assert_eq!(code(b"", 1), None);
    }
}
