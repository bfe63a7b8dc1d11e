//! Service names.

use super::excerpt;
use crate::ServiceError;
use crate::node::names;
use crate::table::RowKey;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;
use std::fmt;

/// The name of a service: `svc:` and a lowercase DNS label. Cloning is cheap.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ServiceName(SmolStr);

impl ServiceName {
    /// The prefix of all service names.
    pub const PREFIX: &str = "svc:";

    /// Returns the name, including the prefix.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the service's MagicDNS label, which is the name without the prefix.
    pub fn label(&self) -> &str {
        &self.0[Self::PREFIX.len()..]
    }
}

impl std::str::FromStr for ServiceName {
    type Err = ServiceError;
    fn from_str(text: &str) -> Result<Self, ServiceError> {
        let label = text.strip_prefix(Self::PREFIX).ok_or_else(|| ServiceError::Prefix(excerpt(text)))?;
        names::validate(label, "").map_err(|_| ServiceError::Name(excerpt(text)))?;
        Ok(Self(text.into()))
    }
}

impl TryFrom<String> for ServiceName {
    type Error = ServiceError;
    fn try_from(text: String) -> Result<Self, ServiceError> {
        text.parse()
    }
}

impl From<ServiceName> for String {
    fn from(name: ServiceName) -> String {
        name.0.into()
    }
}

impl std::borrow::Borrow<str> for ServiceName {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl std::ops::Deref for ServiceName {
    type Target = str;
    fn deref(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for ServiceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl RowKey for ServiceName {
    fn write(&self, bytes: &mut Vec<u8>) {
        bytes.extend(self.0.as_bytes());
    }
    fn read(bytes: &[u8]) -> Option<Self> {
        std::str::from_utf8(bytes).ok()?.parse().ok()
    }
}
