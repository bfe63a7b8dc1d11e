//! Reads a request's cookies.

use axum::http::HeaderMap;
use axum::http::header::COOKIE;

/// Returns the name and value of each cookie. Other sites of the same domain can set cookies with any bytes, which must
/// not hide ours. Only ASCII whitespace is trimmed, because browsers let those sites set a name that has a Unicode space
/// before `__Host-`.
pub fn cookies(headers: &HeaderMap) -> impl Iterator<Item = (&str, &str)> {
    let pairs = headers.get_all(COOKIE).into_iter().flat_map(|value| value.as_bytes().split(|byte| *byte == b';'));
    pairs.filter_map(|pair| str::from_utf8(pair).ok()?.trim_ascii().split_once('='))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn foreign_bytes_do_not_hide_other_cookies() {
        let values: [&[u8]; 2] = [b"latin=Ren\xe9; a=1", "name=René; flag; b=2=3".as_bytes()];
        let headers = HeaderMap::from_iter(values.map(|value| (COOKIE, value.try_into().unwrap())));
        assert_eq!(cookies(&headers).collect::<Vec<_>>(), [("a", "1"), ("name", "René"), ("b", "2=3")]);
    }
}
