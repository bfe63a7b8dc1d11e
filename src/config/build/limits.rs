//! Parses the `limits` section, which restricts unauthenticated clients.

use crate::reader::Reader;
use crate::{Key, duration, key};
use quorumscale_limits::Limits;
use quorumscale_state::LONGEST_LOGIN;
use std::time::Duration;

pub(super) fn limits(reader: &mut Reader) -> Limits {
    let handshakes = reader.number(key::LIMITS_HANDSHAKES);
    Limits {
        connections: reader.number(key::LIMITS_CONNECTIONS),
        strangers: reader.number(key::LIMITS_STRANGERS),
        handshakes,
        handshakes_per_address: handshakes_per_address(reader, handshakes),
        failed_keys_per_minute: reader.number(key::LIMITS_FAILED_KEYS_PER_MINUTE),
        lookups_per_minute: reader.number(key::LIMITS_LOOKUPS_PER_MINUTE),
        relay_handshakes: reader.number(key::LIMITS_RELAY_HANDSHAKES),
        peer_handshakes: reader.number(key::LIMITS_PEER_HANDSHAKES),
        pending_logins_per_address: reader.number(key::LIMITS_PENDING_LOGINS_PER_ADDRESS),
        pending_logins: reader.number(key::LIMITS_PENDING_LOGINS),
        login_lifetime: login_lifetime(reader),
    }
}

/// Returns the lifetime of a login link. As in Headscale, 0 selects the default.
fn login_lifetime(reader: &mut Reader) -> Duration {
    const KEY: Key<Duration> = key::TUNING_REGISTER_CACHE_EXPIRATION;
    let lifetime = reader.find(KEY).filter(|lifetime| !lifetime.is_zero()).unwrap_or_else(|| KEY.default());
    if lifetime > LONGEST_LOGIN {
        let (lifetime, longest) = (duration::display(lifetime), duration::display(LONGEST_LOGIN));
        reader.warn(format!("{} {lifetime:?} exceeds the maximum: using {longest}", KEY.name()));
    }
    lifetime.clamp(Duration::from_secs(1), LONGEST_LOGIN)
}

/// Caps the default, so that lowering the total doesn't require lowering this limit too.
fn handshakes_per_address(reader: &mut Reader, total: usize) -> usize {
    const KEY: &str = key::LIMITS_HANDSHAKES_PER_ADDRESS.name();
    let limit: usize = reader.number(key::LIMITS_HANDSHAKES_PER_ADDRESS);
    if limit > total && !reader.has_problem(KEY) && reader.non_empty(KEY).is_some() {
        reader.problem(KEY, &limit.to_string(), format_args!("must be a number from 1 to {total}"));
    }
    limit.min(total)
}
