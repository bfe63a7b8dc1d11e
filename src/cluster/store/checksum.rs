//! Adds a checksum to the records that Raft depends on: log entries, the vote, log IDs, and the
//! applied index. RocksDB's checksums protect the content of its files. This one protects a record
//! from where it is encoded to where it is decoded.
//!
//! The checksum follows the protobuf message as an additional field (number 2047, fixed64), which
//! releases without checksums ignore. Records of such releases have no checksum, and are accepted
//! without one.

use blake2s_simd::many::{HashManyJob, hash_many};
use std::io;

/// The tag of field 2047, fixed64. Its first byte never occurs in JSON, with which log entries end.
const TAG: [u8; 2] = [0xf9, 0x7f];
const SUM_BYTES: usize = 8;
const LENGTH: usize = TAG.len() + SUM_BYTES;

/// Returns a record with its checksum.
pub fn seal(mut record: Vec<u8>) -> Vec<u8> {
    let hash = blake2s_simd::blake2s(&record);
    record.extend(TAG);
    record.extend(&hash.as_bytes()[..SUM_BYTES]);
    record
}

/// Returns the record without its checksum, or an error if the checksum is wrong. `description` names the
/// record in the error.
pub fn open<'a>(description: &str, sealed: &'a [u8]) -> io::Result<&'a [u8]> {
    open_all(&[sealed], |_| description.into()).map(|records| records[0])
}

/// Like [`open`], and several times faster for each record, with SIMD. `describe` names the record at a position.
pub fn open_all<'a>(sealed: &[&'a [u8]], describe: impl Fn(usize) -> String) -> io::Result<Vec<&'a [u8]>> {
    let parts: Vec<_> = sealed.iter().copied().map(split).collect();
    let params = blake2s_simd::Params::new();
    let mut jobs: Vec<_> = parts.iter().map(|(record, _)| HashManyJob::new(&params, record)).collect();
    hash_many(jobs.iter_mut());
    let is_damaged = |((_, sum), job): (&(_, Option<&[u8]>), &HashManyJob)| {
        sum.is_some_and(|sum| sum != &job.to_hash().as_bytes()[..SUM_BYTES])
    };
    match parts.iter().zip(&jobs).position(is_damaged) {
        Some(position) => Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!("{} is damaged: its checksum does not match", describe(position)),
        )),
        None => Ok(parts.iter().map(|(record, _)| *record).collect()),
    }
}

/// Separates a record from its checksum, if it has one.
fn split(sealed: &[u8]) -> (&[u8], Option<&[u8]>) {
    let (record, seal) = sealed.split_at(sealed.len().saturating_sub(LENGTH));
    match seal.strip_prefix(&TAG) {
        Some(sum) if sum.len() == SUM_BYTES => (record, Some(sum)),
        _ => (sealed, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire;
    use prost::Message;

    #[test]
    fn checksum_detects_damage_and_is_skippable() {
        let vote = wire::Vote { term: 7, replica: 2, committed: true };
        let sealed = seal(vote.encode_to_vec());
        assert_eq!(open("the vote", &sealed).unwrap(), vote.encode_to_vec());
        assert_eq!(
            wire::Vote::decode(sealed.as_slice()).unwrap(),
            vote,
            "a release without checksums can decode the record"
        );
        for at in 0..sealed.len() - LENGTH {
            let mut damaged = sealed.clone();
            damaged[at] ^= 4;
            let error = open("the vote", &damaged).unwrap_err().to_string();
            assert!(error.contains("the vote is damaged"), "{error}");
        }
    }

    #[test]
    fn batch_names_the_damaged_record() {
        let mut sealed: Vec<_> = (0..20).map(|length| seal(vec![b'x'; 10 * length])).collect();
        let lengths = |sealed: &[Vec<u8>]| {
            let opened = open_all(&sealed.iter().map(Vec::as_slice).collect::<Vec<_>>(), |at| format!("record {at}"));
            opened.map(|records| records.iter().map(|record| record.len()).collect::<Vec<_>>())
        };
        assert_eq!(lengths(&sealed).unwrap(), Vec::from_iter((0..200).step_by(10)));
        sealed[13][0] ^= 1;
        assert!(lengths(&sealed).unwrap_err().to_string().starts_with("record 13 is damaged"));
    }

    #[test]
    fn accepts_record_without_checksum() {
        for record in [&b""[..], b"short", br#"{"format":1,"command":{"Tick":{}}}}}}}}}}}"#] {
            assert_eq!(open("it", record).unwrap(), record);
        }
    }
}
