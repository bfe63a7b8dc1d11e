//! Keys that carry the type of their setting's value, so that a misspelled key or a wrong type doesn't compile.

use super::{DefaultValue, Setting, SettingValues};
use crate::{Config, duration};
use serde_json::Value;
use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

pub struct Key<T> {
    pub setting: &'static Setting,
    pub(super) value: PhantomData<T>,
}

impl<T> Key<T> {
    pub const fn name(&self) -> &'static str {
        self.setting.key
    }
}

impl<T: SettingValue> Key<T> {
    /// Returns the fixed default, or else the type's.
    pub(crate) fn default(&self) -> T {
        self.setting.default_value().and_then(T::of).unwrap_or_default()
    }
}

/// The type for each [`Kind`](super::Kind).
pub(super) mod value_type {
    pub use serde_json::{Value as DnsProvider, Value as Providers, Value as Structure};
    pub use std::primitive::{bool as Boolean, u64 as Number};
    pub use std::string::{String as Choice, String as Directory, String as RelayMap, String as Text};
    pub use std::time::{Duration, Duration as Expiry};
    pub type List = Vec<String>;
    pub type Secret = quorumscale_util::sensitive::Sensitive<String>;
    // These depend on the file's directory or on other keys, so they are fields of `Config`.
    pub use std::net::SocketAddr as ListenAddr;
    pub use std::path::PathBuf as Path;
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

/// The valid values of the keys that are set.
#[derive(Clone, Default)]
pub struct Values(pub(super) SettingValues);

impl Values {
    fn get(&self, setting: &Setting) -> Option<Value> {
        self.0.get(setting.key).cloned().or_else(|| setting.default_value())
    }
}

impl Config {
    /// Returns the value of a key, or its fixed default. Without either, returns the type's default.
    pub fn get<T: SettingValue>(&self, key: Key<T>) -> T {
        self.values.get(key.setting).and_then(T::of).unwrap_or_default()
    }

    /// Borrows the items of a list that has no default.
    pub(crate) fn items(&self, key: Key<Vec<String>>) -> impl Iterator<Item = &str> {
        self.values.0.get(key.name()).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str)
    }
}

/// Compares the keys that have a fixed default. The others have several spellings, which `build` resolves.
impl PartialEq for Values {
    fn eq(&self, other: &Self) -> bool {
        Setting::declared()
            .filter(|setting| matches!(setting.default, DefaultValue::Value(_)))
            .all(|setting| self.get(setting) == other.get(setting))
    }
}

/// Omits the values, which include secrets.
impl fmt::Debug for Values {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.keys()).finish()
    }
}
