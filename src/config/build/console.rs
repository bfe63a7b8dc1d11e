//! Parses the `console` section.

use crate::reader::Reader;
use crate::{Console, Oidc, key};
use quorumscale_state::Role;

/// Adds the console's administrators and viewers to the roles of the provider in `oidc.issuer`.
pub(super) fn console(reader: &mut Reader, providers: &mut [Oidc]) -> Console {
    for (key, role) in [("console.admins", Role::Admin), ("console.viewers", Role::Auditor)] {
        for entry in reader.list(key) {
            match providers.iter_mut().find(|provider| provider.name == Oidc::DEFAULT_NAME) {
                Some(provider) => provider.roles.push((role, entry)),
                None => reader.problem(key, &entry, "requires an identity provider: set oidc.issuer"),
            }
        }
    }
    Console { enabled: reader.get(key::CONSOLE_ENABLED) }
}
