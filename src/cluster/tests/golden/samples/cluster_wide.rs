//! Commands for stored settings, client access and cluster events.

use super::BEGIN;
use quorumscale_state::{
    ClientAccessEdit, ClusterEvent, ClusterEventKind, Command, CoreChange, FileSetting, LeaseHolder, Nameserver,
    ReplicaAccess, ReplicaId, Settings, SettingsEdit, StoredValue, VirtualIpReadiness,
};
use std::time::Duration;

const REPLICA: ReplicaId = ReplicaId(1);

pub(super) fn commands() -> Vec<Command> {
    let file = FileSetting { summary: "false".into(), replaced_by: Some("taildrop.enabled".into()), optional: false };
    let mut commands = vec![
        Command::EditSettings { edit: settings() },
        Command::ReportFileSettings { replica: REPLICA, values: [("taildrop.enabled".into(), file)].into() },
        Command::RecordEvents { events: events() },
    ];
    commands.extend(client_access().map(|edit| Command::EditClientAccess { edit }));
    commands
}

fn settings() -> SettingsEdit {
    let Command::Bootstrap { settings: before, .. } = super::first() else { unreachable!("the log starts with it") };
    let after = Settings { node_expiry: Duration::from_secs(86_400), ..before.clone() };
    let values = [
        ("node.expiry", Some(StoredValue::Text("1d".into()))),
        ("dns.search_domains", Some(StoredValue::Json(r#"["corp.example.com"]"#.into()))),
        ("oidc.client_secret", Some(StoredValue::Sealed("c2VhbGVk".into()))),
        ("devices.approval", None),
    ];
    let values = values.map(|(key, value)| (key.to_owned(), value)).into();
    let removed_nameservers = vec![Nameserver { domain: None, address: "192.0.2.53".into(), use_with_exit_node: true }];
    SettingsEdit {
        version: 0,
        values,
        core: Some(Box::new(CoreChange { before, after })),
        removed_nameservers,
        omitted_admins: None,
    }
}

fn client_access() -> [ClientAccessEdit; 4] {
    let (address, holder) = ("192.0.2.100".parse().unwrap(), LeaseHolder { replica: REPLICA, incarnation: 5 });
    let readiness = VirtualIpReadiness { address, incarnation: holder.incarnation, obstacle: None };
    let access = ReplicaAccess {
        server_url: "http://192.0.2.100:8080".into(),
        virtual_ip: Some(readiness),
        is_witness: false,
        has_named_clients: false,
        import_hold: None,
    };
    [
        ClientAccessEdit::Report { replica: REPLICA, access },
        ClientAccessEdit::Assign { replaces: 0, address, holder },
        ClientAccessEdit::Acquire { epoch: 1 },
        ClientAccessEdit::Release { epoch: 1, by: holder },
    ]
}

fn events() -> Vec<ClusterEvent> {
    use ClusterEventKind::*;
    let replica = ReplicaId(2);
    let kinds = [
        Member { replica, address: "192.0.2.2:7946".into(), voter: true, initial: false },
        ReplicaStarted { replica, incarnation: 6, version: "0.3.0".into() },
        LeaderElected { replica, term: 2 },
        BackupFailed { replica, reason: "the disk is full".into() },
        BackupRecovered(replica),
        ReplicaDown(replica),
        QuorumLost,
        ReplicaBack(replica),
        QuorumRestored,
        MemberRemoved(replica),
    ];
    let event = |(second, kind)| ClusterEvent { time: BEGIN + Duration::from_secs(second), observer: REPLICA, kind };
    (1..).zip(kinds).map(event).collect()
}
