//! The methods and paths of the operations that the CLI calls.
//!
//! An operation that is declared with `operation!` is also a constant of [`V1`] or [`V2`], named after its OpenAPI
//! operation ID. A call to an unknown operation, or with the wrong number of path arguments, does not compile.

use axum::http::Method;
use std::borrow::Cow;
use std::fmt::Display;

/// The value of a `{tailnet}` parameter that selects the caller's tailnet.
pub const CURRENT_TAILNET: &str = "-";

/// The routes of the Headscale-compatible API.
pub enum V1 {}

/// The routes of the Tailscale-compatible API.
pub enum V2 {}

impl V1 {
    pub const ROOT: &str = crate::ROOT;
}

impl V2 {
    pub const ROOT: &str = crate::v2::ROOT;
}

/// Creates an operation as `Operation::get` and its siblings do, and defines a constant with its [`Route`].
macro_rules! operation {
    (@get) => {
        axum::http::Method::GET
    };
    (@post) => {
        axum::http::Method::POST
    };
    (@put) => {
        axum::http::Method::PUT
    };
    (@patch) => {
        axum::http::Method::PATCH
    };
    (@delete) => {
        axum::http::Method::DELETE
    };
    ($version:ident::$id:ident, $method:ident, $path:expr, $summary:expr, $handler:expr $(,)?) => {{
        use $crate::route::{Route, count_parameters, is_in_v2, $version};
        const _: () = assert!(
            is_in_v2(module_path!()) == matches!(stringify!($version).as_bytes(), b"V2"),
            "use V2 in the v2 module, and V1 elsewhere"
        );
        #[allow(non_local_definitions, non_upper_case_globals, reason = "avoids a second list of the operations")]
        impl $version {
            pub const $id: Route<{ count_parameters($path) }> = Route::new(operation!(@$method), Self::ROOT, $path);
        }
        $crate::rest::operation::Operation::$method($path, stringify!($id), $summary, $handler)
    }};
}
pub(crate) use operation;

/// An operation's method and path, which still needs `N` arguments.
#[derive(Clone, Debug)]
#[must_use]
pub struct Route<const N: usize = 0> {
    method: Method,
    root: &'static str,
    path: Cow<'static, str>,
}

impl<const N: usize> Route<N> {
    pub(crate) const fn new(method: Method, root: &'static str, path: &'static str) -> Self {
        Self { method, root, path: Cow::Borrowed(path) }
    }

    /// Escapes the arguments and substitutes them for the path's parameters, in order.
    pub fn at(self, arguments: [&(dyn Display + Sync); N]) -> Route {
        let mut segments: Vec<String> = self.path.split('/').map(str::to_owned).collect();
        for (parameter, argument) in segments.iter_mut().filter(|segment| segment.starts_with('{')).zip(arguments) {
            *parameter = escape(&argument.to_string());
        }
        Route { method: self.method, root: self.root, path: segments.join("/").into() }
    }
}

impl Route {
    /// Adds a query parameter.
    pub fn param(self, name: &str, value: impl Display) -> Self {
        let separator = if self.path.contains('?') { '&' } else { '?' };
        Self { path: format!("{}{separator}{name}={}", self.path, escape(&value.to_string())).into(), ..self }
    }

    /// Adds the query parameters whose values are not empty.
    pub fn filters(self, filters: &[(&str, &str)]) -> Self {
        let present = filters.iter().filter(|(_, value)| !value.is_empty());
        present.fold(self, |route, (name, value)| route.param(name, value))
    }

    /// Adds a Boolean query parameter if it is true.
    pub fn flag(self, name: &str, is_set: bool) -> Self {
        if is_set { self.param(name, true) } else { self }
    }

    /// Requests the replica's local state if `stale` is true.
    pub fn stale(self, stale: bool) -> Self {
        self.flag("stale", stale)
    }

    pub fn method(&self) -> Method {
        self.method.clone()
    }

    /// Returns the full path and the query.
    pub fn uri(&self) -> String {
        format!("{}{}", self.root, self.path)
    }
}

pub(crate) const fn count_parameters(path: &str) -> usize {
    let (mut bytes, mut count) = (path.as_bytes(), 0);
    while let [first, rest @ ..] = bytes {
        count += (*first == b'{') as usize;
        bytes = rest;
    }
    count
}

pub(crate) const fn is_in_v2(module: &str) -> bool {
    matches!(module.as_bytes().first_chunk(), Some(b"quorumscale_api::v2"))
}

/// Escapes a string for use as a path segment or query value.
fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => escaped.push(byte.into()),
            other => escaped += &format!("%{other:02X}"),
        }
    }
    // A segment of only dots would be interpreted as a relative path.
    if escaped.bytes().all(|b| b == b'.') { escaped.replace('.', "%2E") } else { escaped }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_arguments_are_escaped() {
        for (name, escaped) in
            [("a/b?c d%", "a%2Fb%3Fc%20d%25"), ("ü", "%C3%BC"), ("..", "%2E%2E"), ("a.b", "a.b"), ("{id}", "%7Bid%7D")]
        {
            assert_eq!(V1::renameUser.at([&name, &7]).uri(), format!("/api/v1/user/{escaped}/rename/7"));
        }
    }

    #[test]
    fn query_omits_unset_filters_and_flags() {
        let route = V2::deleteWebhook.at([&"?"]).filters(&[("a", ""), ("b", "x&y")]).flag("c", false).stale(true);
        assert_eq!(route.method(), Method::DELETE);
        assert_eq!(route.param("d", "").uri(), "/api/v2/webhooks/%3F?b=x%26y&stale=true&d=");
    }
}
