//! Writes the same JSON as `serde_json::to_vec`, for crates that are optimized for build time.
//!
//! serde_json's writer is generic, so it is compiled at its caller's optimization level, which made the API's lists twice
//! as slow. These methods are compiled once, here. `RawValue` is not supported.

use serde::ser::{self, Error as _, Serialize};
use serde_json::{Error, Result};

pub fn to_vec(value: &impl Serialize) -> Result<Vec<u8>> {
    let mut writer = Writer(Vec::with_capacity(256));
    value.serialize(&mut writer).map(|()| writer.0)
}

struct Writer(Vec<u8>);

/// An open array or object. A comma follows each member, until the end replaces the last one.
struct Members<'w> {
    writer: &'w mut Writer,
    end: &'static str,
}

impl Writer {
    fn string(&mut self, text: &str) {
        if text.bytes().fold(false, |found, byte| found | (byte < b' ') | (byte == b'"') | (byte == b'\\')) {
            return serde_json::to_writer(&mut self.0, text).expect("a vector accepts any string");
        }
        self.0.push(b'"');
        self.0.extend_from_slice(text.as_bytes());
        self.0.push(b'"');
    }

    fn key(&mut self, name: &str) {
        self.string(name);
        self.0.push(b':');
    }

    /// Turns the value that was written from `start` on into a key.
    fn end_key(&mut self, start: usize) -> Result<()> {
        match self.0[start] {
            b'"' => {}
            b'[' | b'{' | b'n' => return Err(Error::custom("key must be a string")),
            _ => {
                self.0.insert(start, b'"');
                self.0.push(b'"');
            }
        }
        self.0.push(b':');
        Ok(())
    }

    fn comma(&mut self) {
        self.0.push(b',');
    }

    fn open(&mut self, start: u8, end: &'static str) -> Result<Members<'_>> {
        self.0.push(start);
        Ok(Members { writer: self, end })
    }

    fn variant(&mut self, name: &str) -> &mut Self {
        self.0.push(b'{');
        self.key(name);
        self
    }
}

macro_rules! scalars {
    ($($method:ident $type:ty,)*) => {$(
        fn $method(self, value: $type) -> Result<()> {
            serde_json::to_writer(&mut self.0, &value)
        }
    )*};
}

type Name = &'static str;

impl<'w> ser::Serializer for &'w mut Writer {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Members<'w>;
    type SerializeTuple = Members<'w>;
    type SerializeTupleStruct = Members<'w>;
    type SerializeTupleVariant = Members<'w>;
    type SerializeMap = Members<'w>;
    type SerializeStruct = Members<'w>;
    type SerializeStructVariant = Members<'w>;

    scalars! {
        serialize_i8 i8, serialize_i16 i16, serialize_i32 i32, serialize_i64 i64, serialize_i128 i128,
        serialize_u8 u8, serialize_u16 u16, serialize_u32 u32, serialize_u64 u64, serialize_u128 u128,
        serialize_f32 f32, serialize_f64 f64, serialize_bool bool, serialize_char char, serialize_bytes &[u8],
    }

    fn serialize_str(self, text: &str) -> Result<()> {
        self.string(text);
        Ok(())
    }

    fn serialize_unit(self) -> Result<()> {
        serde_json::to_writer(&mut self.0, &())
    }

    fn serialize_none(self) -> Result<()> {
        self.serialize_unit()
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<()> {
        value.serialize(self)
    }

    fn serialize_unit_struct(self, _: Name) -> Result<()> {
        self.serialize_unit()
    }

    fn serialize_unit_variant(self, _: Name, _: u32, variant: Name) -> Result<()> {
        self.serialize_str(variant)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: Name, value: &T) -> Result<()> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(self, _: Name, _: u32, variant: Name, value: &T) -> Result<()> {
        value.serialize(self.variant(variant)).map(|()| self.0.push(b'}'))
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Members<'w>> {
        self.open(b'[', "]")
    }

    fn serialize_tuple(self, _: usize) -> Result<Members<'w>> {
        self.open(b'[', "]")
    }

    fn serialize_tuple_struct(self, _: Name, _: usize) -> Result<Members<'w>> {
        self.open(b'[', "]")
    }

    fn serialize_tuple_variant(self, _: Name, _: u32, variant: Name, _: usize) -> Result<Members<'w>> {
        self.variant(variant).open(b'[', "]}")
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Members<'w>> {
        self.open(b'{', "}")
    }

    fn serialize_struct(self, name: Name, _: usize) -> Result<Members<'w>> {
        if name.starts_with('$') { Err(Error::custom("raw JSON is not supported")) } else { self.open(b'{', "}") }
    }

    fn serialize_struct_variant(self, _: Name, _: u32, variant: Name, _: usize) -> Result<Members<'w>> {
        self.variant(variant).open(b'{', "}}")
    }
}

macro_rules! members {
    ($($trait:ident $method:ident($($key:ident)?) { $($other:item)? })*) => {$(
        impl ser::$trait for Members<'_> {
            type Ok = ();
            type Error = Error;

            $($other)?

            fn $method<T: Serialize + ?Sized>(&mut self, $($key: Name,)? value: &T) -> Result<()> {
                $(self.writer.key($key);)?
                value.serialize(&mut *self.writer)?;
                self.writer.comma();
                Ok(())
            }

            fn end(self) -> Result<()> {
                self.writer.0.pop_if(|last| *last == b',');
                self.writer.0.extend_from_slice(self.end.as_bytes());
                Ok(())
            }
        }
    )*};
}

members! {
    SerializeSeq serialize_element() {}
    SerializeTuple serialize_element() {}
    SerializeTupleStruct serialize_field() {}
    SerializeTupleVariant serialize_field() {}
    SerializeStruct serialize_field(key) {}
    SerializeStructVariant serialize_field(key) {}
    SerializeMap serialize_value() {
        fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<()> {
            let start = self.writer.0.len();
            key.serialize(&mut *self.writer)?;
            self.writer.end_key(start)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[derive(serde::Serialize)]
    enum Shape {
        Unit,
        Newtype(Option<f64>),
        Tuple(i8, Vec<u128>),
        Struct { by_id: BTreeMap<u64, bool>, range: std::ops::Range<u8> },
        Empty {},
    }

    #[test]
    fn matches_serde_json() {
        let shapes = [
            Shape::Unit,
            Shape::Newtype(None),
            Shape::Newtype(Some(f64::NAN)),
            Shape::Newtype(Some(0.1)),
            Shape::Tuple(-1, vec![]),
            Shape::Tuple(0, vec![1, u128::MAX]),
            Shape::Struct { by_id: [(1, true), (20, false)].into(), range: 1..2 },
            Shape::Empty {},
        ];
        let texts: BTreeMap<_, _> = ('\0'..'\u{3000}').map(|it| (it, format!("{it:>40},"))).collect();
        let value = (shapes, texts, serde_json::json!({"": [{}, [], null]}));
        assert_eq!(String::from_utf8(to_vec(&value).unwrap()).unwrap(), serde_json::to_string(&value).unwrap());
    }

    #[test]
    fn refuses_what_it_cannot_write() {
        assert!(to_vec(&BTreeMap::from([((1, 2), 3)])).is_err());
        assert!(to_vec(&serde_json::value::RawValue::NULL).is_err());
    }
}
