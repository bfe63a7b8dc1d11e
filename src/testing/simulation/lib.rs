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
//!
//! # Faults and checks
//!
//! | Layer | Faults |
//! |---|---|
//! | Network | Delayed, reordered and lost messages; arbitrary one-way and two-way partitions; refused and unanswered connections |
//! | Disk | Syncs that can take several seconds; loss of any number of the newest unsynced batches in a power failure |
//! | Clocks | Offsets of up to an hour, jumps, and drift of up to 0.5% |
//! | Machines | Kills, power failures, freezes, graceful stops and restarts; joining and leaving the cluster |
//!
//! Six clients write, read and hold streams through any replica, and some of the clients retry on another replica with
//! the same `Idempotency-Key`. For 30 s of simulated time, a fault starts every 1.3 s on average, often before the
//! previous one is over. Snapshots are taken every 40 log entries, so snapshot transfers also happen during the faults.
//!
//! The replicas take turns running. After each replica's turn, the simulation checks these invariants:
//!
//! - The replica's applied index is committed, and its applied index, commit index and term never decrease while it
//!   runs.
//! - At each log index, the replica applied the same bytes as the first replica that applied that index.
//! - The replica's state matches a reference state built from the committed log. The hashes are compared at every start
//!   and for one batch in 16.
//! - A new leader with the highest term has every entry that was ever applied.
//! - The replica has not exited, and no task has panicked.
//!
//! The simulation does not check that each term has only one leader. openraft identifies a leader by term and replica
//! ID, so a replica with a higher ID may replace another replica as leader in the same term.
//!
//! After the faults, all members must converge on one leader and one state, with no sessions left over, within 200 s.
//! The clients' history is then checked against the committed log, which proves linearizability: each response must
//! match the outcome of its log entry, that entry must come after every entry that had been observed when the request
//! began, and each read must match a log position that is at least as recent. A request that was refused for lack of a
//! quorum must have no effect, no request or single-use key may take effect twice, and IDs must be unique. A run
//! without writes, reads or faults fails.
//!
//! Dependencies read clocks and draw random numbers in many places. To replay a run exactly without modifying those
//! dependencies, the test binary defines libc's `getrandom`, `clock_gettime` and `epoll_wait` for the simulating
//! thread. Each seed runs in its own process, because tokio and futures seed their random choices from global counters.
//! One test runs a seed twice and compares every event. To see the events, run the test `one_seed` with
//! `SIM_VERBOSE=1`.
//!
//! Scripted scenarios in `src/testing/simulation/world` cover distant regions, wrong clocks on most replicas, reverted
//! disks and changed addresses. In every run, a replica whose disk was not reverted must never give up its vote.
//!
//! Seeded histories of restores, rehearsals, recoveries and returning replicas check that no copy of a cluster acts on a
//! shared system after a newer one has, and that a revoked key works on neither the confirmed copy nor a replaced one.
//!
//! The simulation's checks have their own tests. They must reject deliberately incorrect histories, and must detect a
//! disk that doesn't sync and an applied index that is written separately from its records.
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
