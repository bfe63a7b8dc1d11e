//! Simulates whole clusters deterministically. All random choices derive from one seed, so every run is reproducible.
//!
//! Three or five replicas run on one thread, with the real Raft, store, state machine, proposer, reads, membership,
//! leases, sessions, streams and gRPC encoding. The layers below them are simulated: the operating system's time and
//! randomness (`host`), the disk (`SimDisk`), and the network between replicas (`net`, with the two ends of a call in
//! `wire`). A `machine` has a disk, clocks and possibly a process. The `world` runs the machines in turn and advances
//! time to the next event.
//!
//! The `clients` send requests while the `nemesis` injects faults. After each turn, the `reference`, which applies the
//! committed log independently, checks the replica that ran. Once the faults stop, all replicas must converge and
//! become healthy, and the `history` of client requests and responses is checked. `wrong_histories` tests that this
//! check catches bugs. The `runner` starts each simulation in its own process. A third of them spread the replicas over
//! two or three regions.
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
