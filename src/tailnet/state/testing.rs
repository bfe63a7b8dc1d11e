//! Fixtures shared by the tests of this and other crates.

use crate::{
    COMMAND_FORMAT, Command, FUNNEL_PORTS, FunnelEdit, IngressReport, LoginDecision, PendingLogin, Replica, ReplicaId,
    Standing, State, Time, table,
};
use quorumscale_tailcfg::{CapVer, MachineKey, NodeKey};
use std::collections::{BTreeMap, BTreeSet};

/// Returns the stored keys of a table in `table/mod.rs`, without the table's number.
pub fn keys_in(state: &State, name: &str) -> Vec<Vec<u8>> {
    let number = (0..=u8::MAX).find(|number| table::kind(&[*number]) == name).expect("the table should exist");
    state.rows().filter_map(|row| row.key.strip_prefix(&[number]).map(<[u8]>::to_vec)).collect()
}

/// Asserts that `stored` has exactly the state's rows.
pub fn assert_stored(state: &State, stored: &BTreeMap<Vec<u8>, Vec<u8>>) {
    let mut stored = stored.iter();
    for row in state.rows() {
        let live = (&row.key, row.value.as_ref().expect("a live row should have a value"));
        assert_eq!(stored.next(), Some(live), "the stored rows should match the state");
    }
    assert_eq!(stored.next(), None, "only the state's rows should be stored");
}

/// Returns the report of a ready ingress at `192.0.2.ID`.
pub fn ingress_report(id: u8, incarnation: u64) -> IngressReport {
    let addresses = vec![[192, 0, 2, id].into()];
    IngressReport { incarnation, addresses, ports: FUNNEL_PORTS.into(), has_certificates: true, problem: None }
}

/// Returns the commands that register a replica's ingress node, whose keys consist of the byte `key`.
pub fn join_ingress(replica: u64, key: u8) -> [Command; 2] {
    let login = PendingLogin {
        id: format!("hskey-authreq-{key:0>24}").parse().expect("the ID should be valid"),
        machine_key: MachineKey([key; 32]),
        node_key: NodeKey([key; 32]),
        hostinfo: Default::default(),
        cap_ver: CapVer(142),
        expiry: None,
        source: [192, 0, 2, key].into(),
        created: Time(0),
        deadline: Time(900_000),
        verdict: LoginDecision::Waiting,
        ephemeral: false,
        lock: Default::default(),
    };
    let edit = FunnelEdit::Join { replica: ReplicaId(replica), login: login.id.clone(), seed: 0 };
    [Command::StartLogin(login), Command::EditFunnel { edit }]
}

/// Returns a replica without addresses or a relay. Override fields as needed:
/// `Replica { client_addresses, ..replica(2, 1) }`.
pub fn replica(id: u64, incarnation: u64) -> Replica {
    Replica {
        id: ReplicaId(id),
        incarnation,
        // Replaced with the command's time when it is applied.
        since: Time(0),
        version: "test".into(),
        command_format: COMMAND_FORMAT,
        client_addresses: Vec::new(),
        relay: None,
        config_differs: Vec::new(),
        standing: Standing::Serving,
        device_approval: false,
    }
}

/// Returns the name of a row's table.
pub fn table_of(key: &[u8]) -> &'static str {
    table::kind(key)
}

/// Returns the names of the tables that declare a relation to other records.
pub fn linked_tables() -> BTreeSet<&'static str> {
    table::lifecycle::links().map(|(number, _)| table::kind(&[number])).collect()
}

/// Returns the names of the tables whose rows an import leaves unchanged.
pub fn portable_tables() -> BTreeSet<&'static str> {
    let portable =
        table::lifecycle::DECLARATIONS.iter().filter(|table| table.export == table::declaration::Export::Portable);
    portable.map(|table| table::kind(&[table.number])).collect()
}
