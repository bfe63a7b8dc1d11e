//! Converts between header fields and the heads of requests and responses (RFC 9113, section 8).

use super::error::ProtocolError;
use super::hpack::{self, Decoder, FIELD_OVERHEAD};
use http::header::{CONTENT_LENGTH, HeaderMap, HeaderName, HeaderValue};
use http::{Method, Request, Uri, response, uri};

/// The size limit of a request's headers, after decoding.
pub const MAX_HEADERS: usize = 16 * 1024;

/// The reason that a header block is not a valid request. This affects only the stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BadHead {
    Malformed,
    TooLarge,
}

#[derive(Default)]
struct Fields {
    method: Option<Method>,
    uri: uri::Parts,
    headers: HeaderMap,
}

/// Decodes the head of a request.
pub fn decode(decoder: &mut Decoder, block: &[u8]) -> Result<Result<Request<()>, BadHead>, ProtocolError> {
    let (mut fields, mut size) = (Ok(Fields::default()), 0);
    decoder.decode(block, |name, value| {
        size += name.len() + value.len() + FIELD_OVERHEAD;
        if size > MAX_HEADERS {
            fields = Err(BadHead::TooLarge);
        } else if fields.as_mut().is_ok_and(|fields| fields.add(name, value).is_none()) {
            fields = Err(BadHead::Malformed);
        }
    })?;
    Ok(fields.and_then(|fields| fields.request().ok_or(BadHead::Malformed)))
}

/// Decodes and discards the trailers of a request. Returns false if they are malformed.
pub fn skip_trailers(decoder: &mut Decoder, block: &[u8]) -> Result<bool, ProtocolError> {
    let mut is_valid = true;
    decoder.decode(block, |name, _| is_valid &= !name.starts_with(b":"))?;
    Ok(is_valid)
}

impl Fields {
    fn add(&mut self, name: &[u8], value: &[u8]) -> Option<()> {
        let is_repeated = match name {
            [b':', ..] if !self.headers.is_empty() => return None,
            b":method" => self.method.replace(Method::from_bytes(value).ok()?).is_some(),
            b":scheme" => self.uri.scheme.replace(value.try_into().ok()?).is_some(),
            b":authority" => self.uri.authority.replace(value.try_into().ok()?).is_some(),
            b":path" if value.is_empty() => return None,
            b":path" => self.uri.path_and_query.replace(value.try_into().ok()?).is_some(),
            b"connection" | b"keep-alive" | b"proxy-connection" | b"transfer-encoding" | b"upgrade" => return None,
            b"te" if value != b"trailers" => return None,
            _ => {
                self.headers.append(HeaderName::from_lowercase(name).ok()?, HeaderValue::from_bytes(value).ok()?);
                false
            }
        };
        (!is_repeated).then_some(())
    }

    fn request(mut self) -> Option<Request<()>> {
        self.uri.scheme.as_ref().and(self.uri.path_and_query.as_ref())?;
        // A `Uri` cannot have a scheme without an authority.
        self.uri.scheme.take_if(|_| self.uri.authority.is_none());
        let mut request = Request::new(());
        *request.method_mut() = self.method?;
        *request.uri_mut() = Uri::from_parts(self.uri).ok()?;
        *request.version_mut() = http::Version::HTTP_2;
        *request.headers_mut() = self.headers;
        Some(request)
    }
}

/// Returns true if `length` matches the request's `Content-Length`, or if the header is absent.
pub fn has_declared_length(request: &Request<()>, length: usize) -> bool {
    let is_match = |value: &HeaderValue| value.to_str().is_ok_and(|text| text.parse() == Ok(length));
    request.headers().get_all(CONTENT_LENGTH).iter().all(is_match)
}

/// Encodes the head of a response.
pub fn encode(head: &response::Parts) -> Vec<u8> {
    let mut block = Vec::with_capacity(128);
    block.push(hpack::NO_TABLE);
    hpack::encode(&mut block, ":status", head.status.as_str().as_bytes());
    for (name, value) in &head.headers {
        hpack::encode(&mut block, name.as_str(), value.as_bytes());
    }
    block
}
