//! Parses the `limits` section, which restricts unauthenticated clients.

use crate::duration;
use crate::reader::Reader;
use quorumscale_limits::Limits;
use quorumscale_state::{LOGINS_BOUND, LOGINS_PER_SOURCE_BOUND, LONGEST_LOGIN};
use std::fmt::Display;
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

pub(super) fn limits(reader: &mut Reader) -> Limits {
    let default = Limits::default();
    let handshakes = number(reader, "limits.handshakes", default.handshakes, 1..=100_000);
    Limits {
        connections: number(reader, "limits.connections", default.connections, 16..=1_000_000),
        strangers: number(reader, "limits.strangers", default.strangers, 16..=1_000_000),
        handshakes,
        // Cap the default so that lowering the total doesn't require lowering this limit too.
        handshakes_per_address: number(
            reader,
            "limits.handshakes_per_address",
            default.handshakes_per_address.min(handshakes),
            1..=handshakes,
        ),
        failed_keys_per_minute: number(
            reader,
            "limits.failed_keys_per_minute",
            default.failed_keys_per_minute,
            1..=60_000,
        ),
        lookups_per_minute: number(reader, "limits.lookups_per_minute", default.lookups_per_minute, 1..=60_000),
        relay_handshakes: number(reader, "limits.relay_handshakes", default.relay_handshakes, 16..=1_000_000),
        peer_handshakes: number(reader, "limits.peer_handshakes", default.peer_handshakes, 16..=100_000),
        pending_logins_per_address: number(
            reader,
            "limits.pending_logins_per_address",
            default.pending_logins_per_address,
            1..=LOGINS_PER_SOURCE_BOUND,
        ),
        pending_logins: number(reader, "limits.pending_logins", default.pending_logins, 1..=LOGINS_BOUND),
        login_lifetime: login_lifetime(reader, default.login_lifetime),
    }
}

/// Returns the lifetime of a login link. As in Headscale, 0 selects the default.
fn login_lifetime(reader: &mut Reader, default: Duration) -> Duration {
    const KEY: &str = "tuning.register_cache_expiration";
    let lifetime = reader.duration(KEY).filter(|lifetime| !lifetime.is_zero()).unwrap_or(default);
    if lifetime > LONGEST_LOGIN {
        let (lifetime, longest) = (duration::display(lifetime), duration::display(LONGEST_LOGIN));
        reader.warn(format!("{KEY} {lifetime:?} exceeds the maximum: using {longest}"));
    }
    lifetime.clamp(Duration::from_secs(1), LONGEST_LOGIN)
}

pub(super) fn number<T>(reader: &mut Reader, key: &str, default: T, range: RangeInclusive<T>) -> T
where
    T: Copy + Display + FromStr + PartialOrd,
{
    let reason = format!("must be a number from {} to {}", range.start(), range.end());
    let Some(number) = reader.parsed(key, &reason) else { return default };
    if !range.contains(&number) {
        reader.problem(key, &number.to_string(), reason);
        return default;
    }
    number
}
