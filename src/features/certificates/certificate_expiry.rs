//! Reads a certificate's expiry time (RFC 5280, section 4.1).

use quorumscale_state::Time;
use quorumscale_util::certificate::CertificateFields;

/// Returns the `notAfter` of a DER-encoded certificate, or `None` if it is not a valid certificate.
pub fn not_after(certificate: &[u8]) -> Option<Time> {
    CertificateFields::parse(certificate).map(|fields| fields.not_after)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ends(year: i32) -> Option<String> {
        let key = quorumscale_util::tls::generate_key().unwrap();
        let mut params = rcgen::CertificateParams::new(["hs.example.com".to_owned()]).unwrap();
        params.not_after = rcgen::date_time_ymd(year, 2, 3);
        let certificate = params.self_signed(&key).unwrap();
        Some(not_after(certificate.der())?.to_string())
    }

    #[test]
    fn parses_both_not_after_formats() {
        assert_eq!(ends(2031).as_deref(), Some("2031-02-03T00:00:00Z"));
        assert_eq!(ends(2055).as_deref(), Some("2055-02-03T00:00:00Z"));
    }

    #[test]
    fn invalid_certificate_has_no_expiry() {
        let key = quorumscale_util::tls::generate_key().unwrap();
        let params = rcgen::CertificateParams::new(["hs.example.com".to_owned()]).unwrap();
        let der = params.self_signed(&key).unwrap().der().to_vec();
        for length in 0..120 {
            assert_eq!(not_after(&der[..length]), None, "truncated to {length} bytes");
        }
        assert_eq!(not_after(&[0x30, 0x84, 0xff, 0xff, 0xff, 0xff]), None);
    }
}
