//! The declaration of a configuration key, and the macro that turns a table of them into typed keys.

use super::{DefaultValue, Kind};

/// Everything about a configuration key, except for the code that uses its value.
#[derive(Debug)]
pub struct Setting {
    pub key: &'static str,
    pub kind: Kind,
    pub default: DefaultValue,
    pub description: &'static str,
    pub replaces: Option<&'static str>,
    pub example: Option<&'static str>,
    pub label: Option<&'static str>,
    pub help: Option<&'static str>,
    pub(super) manual: Option<&'static str>,
    pub(crate) is_in_headscale: bool,
    pub(crate) min: u64,
    pub(crate) max: Option<u64>,
    pub(crate) max_items: Option<usize>,
    pub(crate) allows_spaces: bool,
    pub(crate) check: Option<fn(&str) -> bool>,
    pub(crate) remedy: Option<&'static str>,
    pub(crate) secret_file: SecretFile,
}

/// When the file of a secret that is given as `file:PATH` is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SecretFile {
    /// With the configuration. The server doesn't start without the file.
    Required,
    /// With the configuration. Without the file, the key is unset.
    Optional,
    /// Whenever the secret is used, so `build` keeps the path.
    ReadOnUse,
}

impl Setting {
    pub(super) const fn new(key: &'static str, kind: Kind, default: DefaultValue, description: &'static str) -> Self {
        Self {
            key,
            kind,
            default,
            description,
            replaces: None,
            example: None,
            label: None,
            help: None,
            manual: None,
            is_in_headscale: false,
            min: 0,
            max: None,
            max_items: None,
            allows_spaces: false,
            check: None,
            remedy: None,
            secret_file: SecretFile::Required,
        }
    }

    /// Sets the lowest and highest number, or duration in seconds.
    pub(super) const fn range(self, min: u64, max: u64) -> Self {
        Self { min, max: Some(max), ..self }
    }

    /// Sets the lowest number, or duration in seconds.
    pub(super) const fn at_least(self, min: u64) -> Self {
        Self { min, ..self }
    }

    /// Replaces the error for a value that is out of range.
    pub(super) const fn remedy(self, remedy: &'static str) -> Self {
        Self { remedy: Some(remedy), ..self }
    }

    /// Limits the length of a list.
    pub(super) const fn max_items(self, count: usize) -> Self {
        Self { max_items: Some(count), ..self }
    }

    /// Marks a list whose items can contain spaces and commas, such as group names.
    pub(super) const fn items_with_spaces(self) -> Self {
        Self { allows_spaces: true, ..self }
    }

    /// Validates a text, or each item of a list. For a choice, this replaces the comparison with its values.
    pub(super) const fn check(self, is_valid: fn(&str) -> bool, remedy: &'static str) -> Self {
        Self { check: Some(is_valid), remedy: Some(remedy), ..self }
    }

    /// Lets the server start without the file that a secret names.
    pub(super) const fn optional_file(self) -> Self {
        Self { secret_file: SecretFile::Optional, ..self }
    }

    /// Leaves the file that a secret names to the code that uses the secret.
    pub(super) const fn file_read_on_use(self) -> Self {
        Self { secret_file: SecretFile::ReadOnUse, ..self }
    }

    /// Names the equivalent file-only key, which is ignored once this setting is stored in the cluster.
    pub(super) const fn replaces(self, key: &'static str) -> Self {
        Self { replaces: Some(key), ..self }
    }

    /// Sets the value to show if there is no fixed default: block YAML for a map, or items with spaces for a list.
    pub(super) const fn example(self, value: &'static str) -> Self {
        Self { example: Some(value), ..self }
    }

    /// Marks a key that Headscale also has.
    pub(super) const fn in_headscale(self) -> Self {
        Self { is_in_headscale: true, ..self }
    }

    /// Names the setting in the console. Every tailnet-wide setting needs a label.
    pub(super) const fn label(self, label: &'static str) -> Self {
        Self { label: Some(label), ..self }
    }

    /// Replaces the description in the console, which has less room and calls nodes machines.
    pub(super) const fn help(self, help: &'static str) -> Self {
        Self { help: Some(help), ..self }
    }

    /// Replaces the section's link to the manual. The path is relative to `docs/`, without `.md`.
    pub(super) const fn manual(self, path: &'static str) -> Self {
        Self { manual: Some(path), ..self }
    }
}

/// Defines the module `key`, and either `SECTIONS` or the flat list `ALL`. Each entry has the form
/// `NAME: Kind = "key", default, "description", option(...), ...;`.
macro_rules! declare {
    ($(
        $title:literal for $access:ident, manual($manual:literal) $(, label($label:literal))? {$(
            $name:ident: $kind:ident $(($choices:expr))? = $key:expr, $default:expr, $description:literal
            $(, $option:ident $arguments:tt)*;
        )*}
    )+) => {
        /// The settings, in the order in which they are shown.
        pub const SECTIONS: &[super::Section] = &[$(super::Section {
            title: $title,
            label: [$(Some($label),)? None][0],
            manual: $manual,
            access: super::Access::$access,
            settings: &[$(key::$name.setting),*],
        }),*];

        declare!(@keys $($($name: $kind $(($choices))? = $key, $default, $description $(, $option $arguments)*;)*)*);
    };
    ($(
        $name:ident: $kind:ident $(($choices:expr))? = $key:expr, $default:expr, $description:literal
        $(, $option:ident $arguments:tt)*;
    )+) => {
        pub(crate) const ALL: &[&super::Setting] = &[$(key::$name.setting),*];

        declare!(@keys $($name: $kind $(($choices))? = $key, $default, $description $(, $option $arguments)*;)*);
    };
    (@keys $(
        $name:ident: $kind:ident $(($choices:expr))? = $key:expr, $default:expr, $description:literal
        $(, $option:ident $arguments:tt)*;
    )*) => {
        pub(crate) mod key {
            use super::*;
            use crate::settings::typed::{Key, value_type};
            use crate::settings::{Kind, Setting};

            $(pub const $name: Key<value_type::$kind> = Key {
                setting: &Setting::new($key, Kind::$kind $(($choices))?, $default, $description)
                    $(.$option $arguments)*,
                value: std::marker::PhantomData,
            };)*
        }
    };
}

pub(super) use declare;
