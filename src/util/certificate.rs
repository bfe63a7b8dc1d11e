//! Reads the few fields of an X.509 certificate (RFC 5280, section 4.1) that rustls doesn't expose. It verifies nothing.

use crate::time::Time;

const COMMON_NAME: &[u8] = &[0x55, 4, 3];
const SUBJECT_ALTERNATIVE_NAME: &[u8] = &[0x55, 29, 17];
const AUTHORITY_KEY_IDENTIFIER: &[u8] = &[0x55, 29, 35];

const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;
const KEY_IDENTIFIER: u8 = 0x80;
const VERSION: u8 = 0xa0;
const EXTENSIONS: u8 = 0xa3;

/// A DER value's tag and contents.
type Item<'a> = (u8, &'a [u8]);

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
        let [(_, signed), _algorithm, _signature] = sequence(der)?[..] else { return None };
        let all = items(signed)?;
        let ([(VERSION, _), rest @ ..] | rest) = &all[..];
        let [serial, _algorithm, _issuer, validity, subject, _key, optional @ ..] = rest else { return None };
        let [start, end] = items(validity.1)?[..] else { return None };
        let mut fields =
            Self { serial: serial.1.into(), not_before: time(start)?, not_after: time(end)?, ..Self::default() };
        for (_, set) in items(subject.1)? {
            for (_, attribute) in items(set)? {
                if let [(_, COMMON_NAME), (_, text)] = items(attribute)?[..] {
                    fields.common_names.push(String::from_utf8_lossy(text).into());
                }
            }
        }
        let Some((EXTENSIONS, extensions)) = optional.last() else { return Some(fields) };
        for (_, extension) in sequence(extensions)? {
            let [(_, kind), .., (_, value)] = items(extension)?[..] else { return None };
            fields.has_alternative_names |= kind == SUBJECT_ALTERNATIVE_NAME;
            if kind == AUTHORITY_KEY_IDENTIFIER
                && let Some([(KEY_IDENTIFIER, id), ..]) = sequence(value).as_deref()
            {
                fields.authority_key_id = Some(id.to_vec());
            }
        }
        Some(fields)
    }
}

/// Splits consecutive values. They can come from any server that a replica probes.
fn items(mut der: &[u8]) -> Option<Vec<Item<'_>>> {
    let mut all = Vec::new();
    while let Some(&tag) = der.split_off_first() {
        let length = match usize::from(*der.split_off_first()?) {
            length @ ..=0x7f => length,
            long @ 0x81..=0x84 => {
                der.split_off(..long - 0x80)?.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte))
            }
            _ => return None,
        };
        all.push((tag, der.split_off(..length)?));
    }
    Some(all)
}

fn sequence(der: &[u8]) -> Option<Vec<Item<'_>>> {
    items(items(der)?.first()?.1)
}

fn time((tag, text): Item) -> Option<Time> {
    let century: &[u8] = match (tag, text.first()?) {
        (UTC_TIME, ..b'5') => b"20",
        (UTC_TIME, _) => b"19",
        (GENERALIZED_TIME, _) => b"",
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
        assert_eq!(time((GENERALIZED_TIME, b"99991231235959-0100")), None);
        assert!(time((GENERALIZED_TIME, b"99991231235959Z")) > time((UTC_TIME, b"491231235959Z")));
    }

    #[test]
    fn reads_fields_and_survives_any_damaged_byte() {
        let mut params = rcgen::CertificateParams::new(["a.example".into()]).unwrap();
        params.distinguished_name.push(rcgen::DnType::CommonName, "b.example");
        params.serial_number = Some(vec![0x87, 0x65].into());
        params.key_identifier_method = rcgen::KeyIdMethod::PreSpecified(vec![1, 2, 3]);
        params.use_authority_key_identifier_extension = true;
        params.is_ca = rcgen::IsCa::ExplicitNoCa;
        let der = params.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap().der().to_vec();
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
