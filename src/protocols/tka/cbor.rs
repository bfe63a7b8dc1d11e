//! The subset of CBOR that tailnet lock uses, in CTAP2 canonical form.
//!
//! Clients hash their own encoding of the fields that they know. To be sure of computing the same hash, [`parse`]
//! encodes its result again and rejects the input if the bytes differ.

use crate::Invalid;
use minicbor::data::Type;
use minicbor::{Decoder, Encoder};
use std::convert::Infallible;

/// The deepest nesting of arrays and maps that clients decode.
const MAX_DEPTH: usize = 16;

/// A CBOR data item. Structures are maps with integer keys.
#[derive(Clone, Debug)]
pub(crate) enum Value {
    Null,
    Integer(u64),
    Bytes(Vec<u8>),
    Text(String),
    Array(Vec<Value>),
    Map(Vec<(Value, Value)>),
}

/// A structure with a CBOR representation.
pub(crate) trait Structure: Sized {
    fn from_value(value: &Value) -> Result<Self, Invalid>;
    fn to_value(&self) -> Value;
}

/// Decodes a structure from its canonical encoding.
pub(crate) fn parse<T: Structure>(bytes: &[u8]) -> Result<T, Invalid> {
    let structure = T::from_value(&read(&mut Decoder::new(bytes), MAX_DEPTH).ok_or(Invalid::Cbor)?)?;
    if structure.to_value().encode() == bytes { Ok(structure) } else { Err(Invalid::NotCanonical) }
}

/// Returns the BLAKE2s-256 hash of encoded data.
pub(crate) fn hash(bytes: &[u8]) -> [u8; 32] {
    *blake2s_simd::blake2s(bytes).as_array()
}

/// Reads one item. Declared lengths are never used to allocate, so memory use is proportional to the input.
fn read(decoder: &mut Decoder, depth: usize) -> Option<Value> {
    let nested = |decoder: &mut Decoder| read(decoder, depth - 1);
    Some(match decoder.datatype().ok()? {
        Type::Null => decoder.null().ok().map(|()| Value::Null)?,
        Type::U8 | Type::U16 | Type::U32 | Type::U64 => Value::Integer(decoder.u64().ok()?),
        Type::Bytes => Value::bytes(decoder.bytes().ok()?),
        Type::String => Value::Text(decoder.str().ok()?.into()),
        Type::Array if depth > 0 => {
            let length = decoder.array().ok()??;
            Value::Array((0..length).map(|_| nested(decoder)).collect::<Option<_>>()?)
        }
        Type::Map if depth > 0 => {
            let length = decoder.map().ok()??;
            Value::Map((0..length).map(|_| Some((nested(decoder)?, nested(decoder)?))).collect::<Option<_>>()?)
        }
        _ => return None,
    })
}

impl Value {
    pub fn bytes(bytes: &[u8]) -> Self {
        Self::Bytes(bytes.into())
    }

    /// Creates a structure from fields in ascending order, omitting those that are `None`.
    pub fn structure(fields: impl IntoIterator<Item = (u64, Option<Self>)>) -> Self {
        Self::Map(fields.into_iter().filter_map(|(key, value)| Some((Self::Integer(key), value?))).collect())
    }

    /// Returns a field of a structure, or null if it is absent.
    pub fn field(&self, number: u64) -> &Self {
        let Self::Map(fields) = self else { return &Self::Null };
        let found = fields.iter().find(|(key, _)| matches!(key, Self::Integer(key) if *key == number));
        found.map_or(&Self::Null, |(_, value)| value)
    }

    /// Converts the value unless it is null.
    pub fn optional<T>(&self, convert: impl FnOnce(&Self) -> Result<T, Invalid>) -> Result<Option<T>, Invalid> {
        if matches!(self, Self::Null) { Ok(None) } else { convert(self).map(Some) }
    }

    pub fn to_integer(&self, name: &'static str) -> Result<u64, Invalid> {
        let Self::Integer(integer) = self else { return Err(Invalid::Field(name)) };
        Ok(*integer)
    }

    pub fn to_bytes<const N: usize>(&self, name: &'static str) -> Result<[u8; N], Invalid> {
        let Self::Bytes(bytes) = self else { return Err(Invalid::Field(name)) };
        bytes.as_slice().try_into().map_err(|_| Invalid::Field(name))
    }

    pub fn to_list<T>(&self, name: &'static str, convert: fn(&Self) -> Result<T, Invalid>) -> Result<Vec<T>, Invalid> {
        let Self::Array(items) = self else { return Err(Invalid::Field(name)) };
        items.iter().map(convert).collect()
    }

    /// Returns the hash of a structure without its signature field. This is the message that is signed.
    pub fn digest_without(mut self, signature_field: u64) -> [u8; 32] {
        if let Self::Map(fields) = &mut self {
            fields.retain(|(key, _)| !matches!(key, Self::Integer(key) if *key == signature_field));
        }
        hash(&self.encode())
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut encoder = Encoder::new(Vec::new());
        self.write(&mut encoder).expect("writing to a vector should not fail");
        encoder.into_writer()
    }

    fn write(&self, encoder: &mut Encoder<Vec<u8>>) -> Result<(), minicbor::encode::Error<Infallible>> {
        match self {
            Self::Null => encoder.null()?.ok(),
            Self::Integer(integer) => encoder.u64(*integer)?.ok(),
            Self::Bytes(bytes) => encoder.bytes(bytes)?.ok(),
            Self::Text(text) => encoder.str(text)?.ok(),
            Self::Array(items) => {
                encoder.array(items.len() as u64)?;
                items.iter().try_for_each(|item| item.write(encoder))
            }
            Self::Map(pairs) => {
                encoder.map(pairs.len() as u64)?;
                pairs.iter().flat_map(|(key, value)| [key, value]).try_for_each(|item| item.write(encoder))
            }
        }
    }
}
