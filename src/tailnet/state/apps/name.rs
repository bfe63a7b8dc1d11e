//! Application names.

use super::AppError;
use super::error::excerpt;
use crate::node::names;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The name of an application in the policy: `app:` and a lowercase DNS label.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct AppName(String);

impl AppName {
    pub const PREFIX: &str = "app:";

    /// Returns the name, including the prefix.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the name without the prefix.
    pub fn label(&self) -> &str {
        &self.0[Self::PREFIX.len()..]
    }
}

/// Parses a name with or without the prefix.
impl std::str::FromStr for AppName {
    type Err = AppError;

    fn from_str(text: &str) -> Result<Self, AppError> {
        let label = text.strip_prefix(Self::PREFIX).unwrap_or(text);
        // `app:443` in an ACL is a port of the host `app`.
        match names::validate(label, "").is_ok() && label.starts_with(|c: char| c.is_ascii_lowercase()) {
            true => Ok(Self(format!("{}{label}", Self::PREFIX))),
            false => Err(AppError::Name(excerpt(text))),
        }
    }
}

impl TryFrom<String> for AppName {
    type Error = AppError;

    fn try_from(text: String) -> Result<Self, AppError> {
        text.parse()
    }
}

impl From<AppName> for String {
    fn from(name: AppName) -> String {
        name.0
    }
}

impl std::borrow::Borrow<str> for AppName {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for AppName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
