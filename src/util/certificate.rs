//! Reads the few fields of an X.509 certificate (RFC 5280, section 4.1) that rustls doesn't expose. It verifies nothing.

use crate::time::Time;
use der::asn1::{AnyRef, ObjectIdentifier};
use der::{Decode, Reader, SliceReader, Tag, TagNumber, Tagged};

const COMMON_NAME: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.4.3");
const SUBJECT_ALTERNATIVE_NAME: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.17");
const AUTHORITY_KEY_IDENTIFIER: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.35");

const KEY_IDENTIFIER: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(0) };
const VERSION: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(0) };
const EXTENSIONS: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(3) };

#[derive(Default)]
pub struct CertificateFields {
    /// The contents of the DER integer, including a leading zero.
    pub serial: Vec<u8>,
    pub not_before: Time,
    pub not_after: Time,
    pub common_names: Vec<String>,
    pub has_alternative_names: bool,
    pub authority_key_id: Option<Vec<u8>>,
}

impl CertificateFields {
    pub fn parse(der: &[u8]) -> Option<Self> {
        let [signed, _algorithm, _signature] = items(AnyRef::from_der(der).ok()?)?[..] else { return None };
        let all = items(signed)?;
        let rest = &all[usize::from(all.first()?.tag() == VERSION)..];
        let [serial, _algorithm, _issuer, validity, subject, _key, ref optional @ ..] = *rest else { return None };
        let [start, end] = items(validity)?[..] else { return None };
        let mut fields =
            Self { serial: serial.value().into(), not_before: time(start)?, not_after: time(end)?, ..Self::default() };
        for set in items(subject)? {
            // `der` rejects some obsolete string types, which is no reason to reject the certificate.
            for attribute in items(set)?.into_iter().filter_map(items) {
                if let [kind, text] = attribute[..]
                    && kind == AnyRef::from(&COMMON_NAME)
                {
                    fields.common_names.push(String::from_utf8_lossy(text.value()).into());
                }
            }
        }
        let Some(extensions) = optional.last().filter(|last| last.tag() == EXTENSIONS) else { return Some(fields) };
        for extension in items(AnyRef::from_der(extensions.value()).ok()?)? {
            let [kind, .., value] = items(extension)?[..] else { return None };
            fields.has_alternative_names |= kind == AnyRef::from(&SUBJECT_ALTERNATIVE_NAME);
            if kind == AnyRef::from(&AUTHORITY_KEY_IDENTIFIER) {
                let parts = AnyRef::from_der(value.value()).ok().and_then(items).unwrap_or_default();
                fields.authority_key_id =
                    parts.first().filter(|id| id.tag() == KEY_IDENTIFIER).map(|id| id.value().into());
            }
        }
        Some(fields)
    }
}

/// Returns the members of a sequence or set.
fn items(parent: AnyRef<'_>) -> Option<Vec<AnyRef<'_>>> {
    let mut reader = SliceReader::new(parent.value()).ok()?;
    std::iter::from_fn(|| (!reader.is_finished()).then(|| reader.decode().ok())).collect()
}

/// Parses a time with jiff, because `der` rejects those before 1970, such as the zero time that Go programs write.
fn time(item: AnyRef) -> Option<Time> {
    let text = item.value();
    let century: &[u8] = match (item.tag(), text.first()?) {
        (Tag::UtcTime, ..b'5') => b"20",
        (Tag::UtcTime, _) => b"19",
        (Tag::GeneralizedTime, _) => b"",
        _ => return None,
    };
    let time = jiff::civil::DateTime::strptime("%Y%m%d%H%M%SZ", [century, text].concat()).ok()?;
    // The end of the year 9999, which means "never", is beyond the range of a timestamp.
    Some(Time::from_jiff(jiff::tz::Offset::UTC.to_timestamp(time).unwrap_or(jiff::Timestamp::MAX)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn handles_extreme_lengths_and_times() {
        assert!(CertificateFields::parse(b"\x30\x0a\x04\x88\xff\xff\xff\xff\xff\xff\xff\xf6").is_none());
        let time = |tag, text: &str| time(AnyRef::new(tag, text.as_bytes()).unwrap());
        assert_eq!(time(Tag::GeneralizedTime, "99991231235959-0100"), None);
        assert!(time(Tag::GeneralizedTime, "99991231235959Z") > time(Tag::UtcTime, "491231235959Z"));
        assert!(time(Tag::GeneralizedTime, "00010101000000Z").is_some());
    }

    #[test]
    fn reads_fields_and_survives_any_damaged_byte() {
        let mut params = rcgen::CertificateParams::new(["a.example".into()]).unwrap();
        params.distinguished_name.push(rcgen::DnType::CommonName, "b.example");
        let country = rcgen::DnValue::UniversalString("DE".try_into().unwrap());
        params.distinguished_name.push(rcgen::DnType::CountryName, country);
        params.serial_number = Some(vec![0x87, 0x65].into());
        params.key_identifier_method = rcgen::KeyIdMethod::PreSpecified(vec![1, 2, 3]);
        params.use_authority_key_identifier_extension = true;
        params.is_ca = rcgen::IsCa::ExplicitNoCa;
        let der = params.self_signed(&crate::tls::generate_key().unwrap()).unwrap().der().to_vec();
        let fields = CertificateFields::parse(&der).unwrap();
        assert_eq!((fields.serial, fields.authority_key_id), (vec![0, 0x87, 0x65], Some(vec![1, 2, 3])));
        assert_eq!((fields.common_names, fields.has_alternative_names), (vec!["b.example".into()], true));
        assert_eq!(fields.not_before.to_string(), "1975-01-01T00:00:00Z");

        for index in 0..der.len() {
            assert!(CertificateFields::parse(&der[..index]).is_none());
            for byte in [0, b'9', 0x80, 0x88, 0xff] {
                CertificateFields::parse(&[&der[..index], &[byte], &der[index + 1..]].concat());
            }
        }
    }
}
