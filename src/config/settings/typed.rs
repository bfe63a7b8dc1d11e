//! Keys that carry the type of their setting's value, so that a misspelled key or a wrong type doesn't compile.

use super::{Kind, Setting};
use crate::duration;
use crate::reader::Reader;
use serde_json::Value;
use std::marker::PhantomData;
use std::time::Duration;

pub struct Key<T> {
    pub setting: Setting,
    value: PhantomData<T>,
}

impl<T> Key<T> {
    pub(super) const fn new(setting: Setting) -> Self {
        Self { setting, value: PhantomData }
    }

    pub const fn name(&self) -> &'static str {
        self.setting.key
    }
}

/// The type for each [`Kind`].
pub(super) mod value_type {
    pub use serde_json::{Value as Providers, Value as Structure};
    pub use std::primitive::{bool as Boolean, u64 as Number};
    pub use std::string::{String as Choice, String as Directory, String as RelayMap, String as Text};
    pub use std::time::{Duration, Duration as Expiry};
    pub type List = Vec<String>;
    pub type Secret = quorumscale_util::sensitive::Sensitive<String>;
}

/// A type that a setting's canonical value converts to.
pub trait SettingValue: Default {
    fn of(value: Value) -> Option<Self>;
}

macro_rules! values {
    ($($Type:ty: |$value:ident| $convert:expr;)*) => {$(
        impl SettingValue for $Type {
            fn of($value: Value) -> Option<Self> {
                $convert
            }
        }
    )*};
}

values! {
    bool: |value| value.as_bool();
    u64: |value| value.as_u64();
    String: |value| value.as_str().map(Into::into);
    value_type::Secret: |value| String::of(value).map(Self::new);
    Duration: |value| value.as_str().and_then(|text| duration::prometheus(text).or(duration::go(text)).ok());
    Vec<String>: |value| serde_json::from_value(value).ok();
    Value: |value| Some(value);
}

/// The values of its kind that a setting accepts.
#[derive(Clone, Copy)]
pub(crate) enum Accepts {
    Any,
    /// The lowest and highest number, or duration in seconds.
    Range(u64, u64),
    /// The length of a list, and a text that each item contains.
    Items(usize, &'static str),
    /// The names of groups that the policy defines.
    PolicyGroups,
}

/// Validates the settings that declare what they accept.
pub(crate) fn check(reader: &mut Reader) {
    for (Setting { key, kind, .. }, accepts) in super::catalog::DECLARED {
        if let Accepts::Items(limit, _) = accepts
            && reader.list(key).len() > *limit
        {
            reader.problem(key, "", format_args!("must have at most {limit} items"));
            continue;
        }
        match kind {
            Kind::Boolean => _ = reader.flag(key),
            Kind::List => reader.list(key).iter().for_each(|item| check_text(reader, key, *kind, *accepts, item)),
            _ => reader.non_empty(key).iter().for_each(|text| check_text(reader, key, *kind, *accepts, text)),
        }
    }
}

fn check_text(reader: &mut Reader, key: &str, kind: Kind, accepts: Accepts, text: &str) {
    let is_duration = matches!(kind, Kind::Duration | Kind::Expiry);
    let number = if is_duration { duration::prometheus(text).ok().map(|it| it.as_secs()) } else { text.parse().ok() };
    let shown = |limit: u64| {
        if is_duration { duration::display_prometheus(Duration::from_secs(limit)) } else { limit.to_string() }
    };
    let expected = match (kind, accepts) {
        (Kind::Choice([others @ .., last]), _) if text != *last && !others.contains(&text) => {
            format!("{} or {last}", others.join(", "))
        }
        (_, Accepts::Range(min, max)) if !number.is_some_and(|number| (min..=max).contains(&number)) => {
            format!("between {} and {}", shown(min), shown(max))
        }
        (_, Accepts::PolicyGroups)
            if text.strip_prefix("group:").is_none_or(|name| name.is_empty() || name.contains('@')) =>
        {
            "a group in the policy without \"@\", such as group:oncall".into()
        }
        (_, Accepts::Items(_, part)) if !text.contains(part) => format!("written with {part:?}"),
        (Kind::Number, _) if number.is_none() => "a number".into(),
        _ if is_duration && number.is_none() => "a duration such as 30d, or 0".into(),
        _ => return,
    };
    reader.problem(key, text, format_args!("must be {expected}"));
}
