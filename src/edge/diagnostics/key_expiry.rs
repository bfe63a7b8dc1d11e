//! The gauges for the default tailnet's keys that are about to expire.

use metrics::{describe_gauge, gauge};
use quorumscale_state::people::assets::AssetId;
use quorumscale_state::people::suspension::is_suspended;
use quorumscale_state::{Node, Owner, State, Time};
use std::time::Duration;

/// The same period as that of `nodes list --status expiring`.
const NOTICE: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// An auth key that is valid for no longer than this was created for one task, and needs no replacement.
const SHORT_LIVED: Duration = Duration::from_secs(24 * 60 * 60);

/// The valid keys of one kind.
#[derive(Debug, Default, PartialEq, Eq)]
struct Expiries {
    within_notice: u32,
    next: Option<Time>,
}

pub(crate) fn describe() {
    describe_gauge!(
        "quorumscale_keys_expiring",
        "Number of keys that expire within 7 days, by kind: api_key, auth_key, server_node_key, user_node_key."
    );
    describe_gauge!(
        "quorumscale_key_next_expiry_timestamp_seconds",
        "Unix time at which the next key of a kind expires, or 0 if none does."
    );
}

pub(crate) fn update(view: &State, now: Time) {
    for (kind, Expiries { within_notice, next }) in by_kind(view, now) {
        gauge!("quorumscale_keys_expiring", "kind" => kind).set(f64::from(within_notice));
        let seconds = next.map_or(0, |time| time.0 / 1000);
        gauge!("quorumscale_key_next_expiry_timestamp_seconds", "kind" => kind).set(seconds as f64);
    }
}

fn by_kind(view: &State, now: Time) -> [(&'static str, Expiries); 4] {
    let [mut api, mut auth, mut servers, mut users] = <[Expiries; 4]>::default();
    let pending = |expiry: Option<Time>| expiry.filter(|time| *time > now);
    for key in view.api_keys() {
        api.add(pending(key.expiration).filter(|_| !is_suspended(view, &AssetId::ApiKey(key.id))), now);
    }
    for key in view.pre_auth_keys().filter(|key| key.reusable && key.revoked.is_none()) {
        // The expiration comes from the caller's clock, so a key for one day can be slightly longer.
        let expiry = pending(key.expiration).filter(|time| time.since(key.created) > SHORT_LIVED + SHORT_LIVED / 24);
        auth.add(expiry.filter(|_| !is_suspended(view, &AssetId::AuthKey(key.id))), now);
    }
    for node in view.nodes().filter(|node| !node.ephemeral) {
        let kind = if is_server(node) { &mut servers } else { &mut users };
        kind.add(pending(node.expiry).filter(|_| !view.needs_login(node, now)), now);
    }
    [("api_key", api), ("auth_key", auth), ("server_node_key", servers), ("user_node_key", users)]
}

/// Returns true if others depend on a node, and no one may be there to see its client's warning.
fn is_server(node: &Node) -> bool {
    matches!(node.owner, Owner::Tags(_)) || !node.approved_routes.is_empty()
}

impl Expiries {
    fn add(&mut self, expiry: Option<Time>, now: Time) {
        let Some(expiry) = expiry else { return };
        self.within_notice += u32::from(expiry <= now + NOTICE);
        self.next = Some(self.next.map_or(expiry, |next| next.min(expiry)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_cluster::Cluster;
    use quorumscale_state::{Allocation, Command, Done, Expiry, Registration, Role, SecretHash, Settings, UserId};
    use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};

    #[test]
    fn keys_count_from_a_week_before_their_expiry_until_it() {
        let cluster = Cluster::in_memory(Settings {
            prefix_v4: "100.64.0.0/10".parse().ok(),
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: "example.net".into(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::from_secs(120),
        });
        let (start, write) = (cluster.now(), |command| cluster.write_now(command).unwrap());
        let day = |number: u32| start + SHORT_LIVED * number;
        write(Command::CreateUser {
            name: "alice".into(),
            display_name: String::new(),
            email: String::new(),
            profile_pic_url: String::new(),
        });
        for (prefix, expiration) in [("ends", Some(day(10))), ("lasts", None)] {
            let (hash, owner) = (SecretHash::of(prefix), String::new());
            write(Command::CreateApiKey {
                prefix: prefix.into(),
                hash,
                expiration,
                role: Role::Admin,
                owner,
                user: None,
            });
        }
        for (prefix, reusable, days) in [("fleet", true, 10), ("task", true, 1), ("single", false, 10)] {
            write(Command::CreatePreAuthKey {
                prefix: prefix.into(),
                hash: SecretHash::of(prefix),
                owner: Owner::User(UserId(1)),
                reusable,
                ephemeral: false,
                expiration: Some(day(days)),
                note: Default::default(),
                preapproved: false,
            });
        }
        for number in 1..=3 {
            let hostinfo = Hostinfo { hostname: format!("host-{number}"), ..Hostinfo::default() };
            let registration =
                Registration::new(MachineKey([number; 32]), NodeKey([number; 32]), hostinfo, CapVer(142));
            let register =
                Command::RegisterWithKey { prefix: "fleet".into(), hash: SecretHash::of("fleet"), registration };
            let Done::Node(id) = write(register) else { panic!("expected a node") };
            write(Command::SetNodeExpiry { id, expiry: Expiry::At(day(10)) });
            if number == 1 {
                write(Command::SetApprovedRoutes { id, routes: ["10.0.0.0/8".parse().unwrap()].into() });
            }
        }
        let on = |number| by_kind(&cluster.view(), day(number)).map(|(_, found)| (found.within_notice, found.next));
        assert_eq!(on(0), [(0, Some(day(10))); 4]);
        assert_eq!(on(4), [1, 1, 1, 2].map(|count| (count, Some(day(10)))));
        assert_eq!(on(11), [(0, None); 4]);
    }
}
