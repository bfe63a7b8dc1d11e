//! Compares what two policies share with other tailnets. Their nodes are unknown here, so this compares the rules.

use super::Traffic;
use crate::Policy;
use crate::alias::Alias;
use crate::comparison::AccessChange;
use crate::document_rules::Ports;
use quorumscale_state::State;
use std::collections::BTreeSet;

const INVITED: &str = "autogroup:shared";
/// Bounds the work for a policy with many sources and destinations.
const MAX_OPENINGS: usize = 10_000;

/// A source, a destination and the access. The last part identifies the members of both.
type Opening = (String, String, String, String);

/// Returns the losses, and then the gains. The flag is false if the policies are too large to compare completely.
pub(crate) fn changes([before, after]: [&Policy; 2], state: &State) -> (Vec<AccessChange>, bool) {
    let (old, new) = (openings(before, state), openings(after, state));
    let change = |is_loss, (source, destination, access, _): &Opening| AccessChange {
        is_loss,
        sources: vec![source.clone()],
        destinations: vec![destination.clone()],
        access: access.clone(),
        source_machines: 0,
        destination_machines: 0,
        text: format!(
            "Across tailnets: {source} {} access to {destination} ({access})",
            if is_loss { "loses" } else { "gains" }
        ),
    };
    let lost = old.difference(&new).map(|opening| change(true, opening));
    let all = lost.chain(new.difference(&old).map(|opening| change(false, opening))).collect();
    (all, old.len().max(new.len()) < MAX_OPENINGS)
}

fn openings(policy: &Policy, state: &State) -> BTreeSet<Opening> {
    let rules = || policy.rules.iter().flatten();
    let members = |alias: &Alias| match alias {
        Alias::Group(name) => format!("{:?}", policy.names.groups.get(name)),
        other => format!("{other:?}"),
    };
    let inbound = rules().filter(|rule| rule.admits_invited() || !rule.external.is_empty()).flat_map(|rule| {
        let external = rule.external.iter().map(|source| format!("{} of tailnet {}", source.name, source.tailnet));
        external.chain(rule.admits_invited().then(|| INVITED.to_owned())).flat_map(move |source| {
            let opening =
                move |(to, traffic): (&Alias, Traffic)| (source.clone(), name(to), access(&traffic), members(to));
            rule.shared_traffic().into_iter().map(opening)
        })
    });
    let has_rules = rules().any(|rule| rule.admits_invited());
    let has_open_shares = state.shares().any(|it| it.terms.ports.is_empty() && it.is_self_contained(state, has_rules));
    let invited =
        has_open_shares.then(|| (INVITED.into(), "the shared nodes".into(), "all ports".into(), String::new()));
    let outbound =
        policy.names.external.values().filter_map(|it| Some((it.id?, &it.exposed))).flat_map(|(id, exposed)| {
            exposed.iter().map(move |source| {
                let members = policy.names.alias(source).as_ref().map(members).unwrap_or_default();
                (source.clone(), format!("tailnet {id}"), "as far as its policy allows".into(), members)
            })
        });
    invited.into_iter().chain(outbound).chain(inbound).take(MAX_OPENINGS).collect()
}

fn name(alias: &Alias) -> String {
    match alias {
        Alias::Any => "*".into(),
        Alias::Group(name) | Alias::Host(name, _) => name.clone(),
        Alias::Tag(tag) => tag.to_string(),
        Alias::Net(net) => net.to_string(),
        Alias::Member => "autogroup:member".into(),
        Alias::Tagged => "autogroup:tagged".into(),
        Alias::Role(role) => format!("autogroup:{role}"),
        Alias::UsersOf(domain) => format!("user:*@{domain}"),
        Alias::User(_) => "a user's nodes".into(),
        _ => "a set of addresses".into(),
    }
}

fn access(traffic: &Traffic) -> String {
    let range = |ports: &Ports| match *ports {
        Ports::ALL => "all ports".into(),
        Ports { first, last } if first == last => first.to_string(),
        Ports { first, last } => format!("{first}-{last}"),
    };
    match traffic {
        Traffic::Packets { protocol, ports } => {
            let ports = ports.iter().map(range).collect::<Vec<_>>().join(", ");
            match protocol {
                None => ports,
                Some(6) => format!("tcp:{ports}"),
                Some(17) => format!("udp:{ports}"),
                Some(number) => format!("IP protocol {number}"),
            }
        }
        Traffic::Capabilities(json) => json.to_string(),
        Traffic::Internet => "the internet".into(),
    }
}
