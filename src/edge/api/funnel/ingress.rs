//! Describes a replica's ingress.

use super::sentence;
use super::types::{FunnelIngress, IngressState};
use crate::lock::sign_command;
use quorumscale_state::{IngressHealth, ReplicaId, State as View};

pub fn describe(view: &View, replica: ReplicaId) -> FunnelIngress {
    let (node, report, health) =
        (view.ingress_node(replica), view.ingress_report(replica), view.ingress_health(replica));
    let state = match health {
        IngressHealth::Healthy => IngressState::Ready,
        IngressHealth::Disabled => IngressState::Off,
        IngressHealth::ReplicaDown => IngressState::Down,
        IngressHealth::Starting => IngressState::Starting,
        IngressHealth::Unsigned => IngressState::Unsigned,
        IngressHealth::Offline => IngressState::Offline,
        IngressHealth::Problem(_) | IngressHealth::NoAddress => IngressState::Failed,
    };
    FunnelIngress {
        replica: replica.0,
        state,
        node_id: node.map(|node| node.id.to_string()),
        node_name: node.map(|node| node.given_name.clone()),
        addresses: report.iter().flat_map(|report| &report.addresses).map(ToString::to_string).collect(),
        ports: report.map(|report| report.ports.clone()).unwrap_or_default(),
        problems: match state {
            IngressState::Off | IngressState::Starting | IngressState::Ready => Vec::new(),
            IngressState::Unsigned => vec![
                "Tailnet lock is enabled. Signing this ingress gives a signed node to anyone who compromises its \
                 replica. If you accept that, run this command on a signing node:"
                    .into(),
            ],
            _ => health.to_string().lines().map(sentence).collect(),
        },
        command: node.filter(|_| state == IngressState::Unsigned).and_then(|node| sign_command(view, node)),
    }
}
