//! Commands that leave Funnel enabled, with an ingress node and its report.

use super::*;
use quorumscale_state::{FunnelEdit, IngressReport, testing};

pub fn commands() -> Vec<Command> {
    let enable = FunnelEdit::Enable { by: "alice".into() };
    let report = IngressReport { problem: Some("port 443 is in use".into()), ..testing::ingress_report(9, 3) };
    let edits = [enable.clone(), FunnelEdit::Disable, enable, FunnelEdit::Report { replica: ReplicaId(9), report }];
    let mut commands = vec![Command::ReplicaUp(Replica { command_format: 10, ..testing::replica(9, 3) })];
    commands.extend(edits.map(|edit| Command::EditFunnel { edit }));
    commands.extend(testing::join_ingress(9, 179));
    commands
}
