//! Simulates whole clusters. All random choices follow from one seed, so that a run can be repeated
//! exactly.
//!
//! Three or five replicas run in one thread, with the real Raft, store, state machine, proposer,
//! reads, membership, leases, sessions and streams, and with gRPC's encoding. The layers below are
//! simulated: the time and the random bytes of the operating system (`host`), the disk
//! (`SimDisk`), and the network between replicas (`net`, with the two ends of a call in `wire`). A
//! `machine` has a disk, clocks and possibly a process. The `world` runs the machines in turn, and
//! advances the time to the next event.
//!
//! The `clients` send requests, and the `nemesis` injects faults. After each turn, the `reference`,
//! which applies the committed log itself, checks the replica that ran. After the faults have
//! ended, all replicas must become equal and healthy, and the `history` of the clients' requests
//! and answers is checked. `wrong_histories` tests that this check finds errors. The `runner`
//! starts the simulations, each in its own process. A third of them have replicas in two or three regions.
#![cfg(test)]

mod clients;
mod history;
mod host;
mod machine;
mod nemesis;
mod net;
mod reference;
mod runner;
mod scheduled_work;
mod trace;
mod wire;
mod world;
mod wrong_histories;
