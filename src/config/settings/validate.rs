//! Reads values from a file, and validates them against their declarations.

use super::typed::{Key, SettingValue, Values};
use super::{Kind, Setting, value};
use crate::duration;
use crate::reader::Reader;
use crate::tree::Value as Tree;
use serde_json::Value;
use std::time::Duration;

impl Reader {
    /// Returns the value of a key, or its default if it is unset or invalid.
    pub(crate) fn get<T: SettingValue>(&mut self, key: Key<T>) -> T {
        self.validated(key.setting).and_then(T::of).unwrap_or_else(|| key.default())
    }

    /// Returns the value of a key, if it is set and valid.
    pub(crate) fn find<T: SettingValue>(&mut self, key: Key<T>) -> Option<T> {
        T::of(self.validated(key.setting)?)
    }

    /// Like [`Reader::get`], for a number whose declared range fits a smaller type.
    pub(crate) fn number<T: TryFrom<u64> + Default>(&mut self, key: Key<u64>) -> T {
        self.get(key).try_into().unwrap_or_default()
    }

    /// Validates every key that has no problem yet, so that a key needs no code in `build`.
    pub(crate) fn validate_all(&mut self) -> Values {
        let unreported: Vec<_> = Setting::declared().filter(|setting| !self.has_problem(setting.key)).collect();
        Values(unreported.into_iter().filter_map(|setting| Some((setting.key, self.validated(setting)?))).collect())
    }

    fn validated(&mut self, setting: &Setting) -> Option<Value> {
        let Setting { key, kind, .. } = *setting;
        match kind {
            Kind::Boolean => self.boolean(key).map(Value::from),
            Kind::Number => self.validated_number(setting).map(Value::from),
            Kind::Duration | Kind::Expiry => self.validated_duration(setting).map(|it| show(kind, it).into()),
            Kind::List => self.validated_list(setting).map(Value::from),
            Kind::Structure | Kind::Providers | Kind::DnsProvider => self.any(key).as_ref().map(Tree::to_json),
            Kind::ListenAddr => self.listen_addr(key).and_then(|_| self.non_empty(key)).map(Value::from),
            Kind::Choice(_) | Kind::Text | Kind::Secret | Kind::Directory | Kind::Path | Kind::RelayMap => {
                let text = self.non_empty(key).filter(|text| self.accepts(setting, text))?;
                Some(setting.value_from_file(&Tree::Text(text)))
            }
        }
    }

    fn validated_number(&mut self, setting: &Setting) -> Option<u64> {
        let text = self.non_empty(setting.key)?;
        let number = quorumscale_util::yaml::integer(&text)
            .filter(|number| (setting.min..=setting.max.unwrap_or(u64::MAX)).contains(number));
        if number.is_none() {
            self.reject(setting, &text, format!("must be {}", setting.expected_number()));
        }
        number
    }

    fn validated_duration(&mut self, setting: &Setting) -> Option<Duration> {
        let Setting { key, kind, .. } = *setting;
        let (period, shown) = if kind == Kind::Duration {
            self.duration(key).map(|period| (period, duration::display(period)))?
        } else {
            let text = self.non_empty(key)?;
            let report = |_| self.problem(key, &text, "must be a duration such as 30d");
            (duration::any(&text).map_err(report).ok()?, text)
        };
        let (min, max) = (Duration::from_secs(setting.min), setting.max.map(Duration::from_secs));
        if period >= min && max.is_none_or(|max| period <= max) {
            return Some(period);
        }
        let reason = match max {
            Some(max) => format!("must be between {} and {}", show(kind, min), show(kind, max)),
            None => format!("must be at least {}", show(kind, min)),
        };
        self.reject(setting, &shown, reason);
        None
    }

    fn validated_list(&mut self, setting: &Setting) -> Option<Vec<String>> {
        let mut items = self.list(setting.key);
        if let Some(limit) = setting.max_items.filter(|limit| items.len() > *limit) {
            self.problem(setting.key, "", format_args!("must have at most {limit} items"));
            return None;
        }
        items.retain(|item| self.accepts(setting, item));
        self.is_set(setting.key).then_some(items)
    }

    fn accepts(&mut self, setting: &Setting, text: &str) -> bool {
        let reason = match (setting.check, setting.kind) {
            (Some(is_valid), _) if !is_valid(text) => "is invalid".into(),
            (None, Kind::Choice([others @ .., last])) if text != *last && !others.contains(&text) => {
                format!("must be {} or {last}", others.join(", "))
            }
            _ => return true,
        };
        self.reject(setting, text, reason);
        false
    }

    /// Reports a value, with the declared remedy if there is one.
    fn reject(&mut self, setting: &Setting, shown: &str, reason: String) {
        self.problem(setting.key, shown, setting.remedy.map_or(reason, Into::into));
    }
}

impl Setting {
    /// Describes the numbers that the key accepts.
    pub(crate) fn expected_number(&self) -> String {
        match (self.min, self.max) {
            (min, Some(max)) => format!("a number from {min} to {max}"),
            (0, None) => "a number".into(),
            (1, None) => "a positive integer".into(),
            (min, None) => format!("a number of at least {min}"),
        }
    }
}

fn show(kind: Kind, period: Duration) -> String {
    if kind == Kind::Expiry { value::expiry(period) } else { value::compact(period) }
}
