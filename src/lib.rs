//! Quorumscale: a highly available control server for Tailscale clients.
//!
//! An edge ([`control`] for clients, [`api`] for admins) parses a request into a [`state::Command`]. [`cluster`]
//! replicates the command with Raft and applies it to [`state`] on every replica. The resulting [`state::Change`]s go to
//! [`netmap`], which updates the clients that are connected to this replica. Nothing else writes to the state or to a
//! client's stream.
//!
//! # Crates
//!
//! Each crate is in `src/NAME`. From the bottom up:
//!
//! | Crate | Purpose | Builds on |
//! |---|---|---|
//! | `util` | Batching, supervised tasks, secrets in memory, an HTTP client | |
//! | [`tailcfg`] | The types of Tailscale's client protocol | `util` |
//! | `http2` | The HTTP/2 server inside Noise connections | `util` |
//! | `udp` | A UDP socket that replies from the address that a request was sent to | |
//! | `tka` | The signed log and node key signatures of tailnet lock; no I/O | `tailcfg` |
//! | [`state`] | The replicated state and the commands that change it; no I/O | `tka` |
//! | [`policy`] | The access policy: which nodes can reach which; no I/O | `state` |
//! | `inventory` | Searches, sorts and counts nodes for the API; no I/O | `state` |
//! | [`limits`] | Rate and connection limits for unauthenticated clients | `state` |
//! | `jwt` | Signs and verifies tokens, and caches issuers' keys | `state` |
//! | [`client_messages`] | The warnings that clients show to their users | `policy` |
//! | [`dns`] | The clients' DNS configuration, and the tailnet's name server | `limits`, `udp` |
//! | [`cluster`] | Raft, storage, peers and backups; the only user of openraft and RocksDB | `limits` |
//! | `log_stream` | Streams the audit log to a collector or to S3 | `cluster` |
//! | [`netmap`] | Renders network maps and streams them to clients | `cluster`, `client_messages`, `dns` |
//! | [`web`] | Client addresses, host checks, request IDs and HTML for every listener | `cluster` |
//! | `recorder` | Stores SSH session recordings; runs on a node, as a separate process | `cluster` |
//! | `webhooks` | Delivers webhook events from their replicated queues | `cluster` |
//! | `id_token` | The signing key and public metadata for nodes' ID tokens | `cluster`, `jwt` |
//! | [`control`] | The client protocol: Noise, registration and map requests | `netmap`, `web`, `http2` |
//! | [`derp`] | The relay and its mesh, STUN and relay maps | `web`, `udp` |
//! | [`console`] | The web console's files, which call the API from the browser | `web` |
//! | [`swarm`] | A load generator that simulates many clients | `control` |
//! | [`config`] | Loads and validates the configuration | `derp`, `dns`, `client_messages` |
//! | [`import`] | Imports Headscale's data | `config` |
//! | `funnel` | Forwards public TLS connections to nodes through a supervised `tailscaled` | `config` |
//! | `client_access` | The virtual IP address, and probes of the other replicas | `config` |
//! | [`settings`] | Tailnet-wide settings that the cluster stores | `client_access` |
//! | [`api`] | The admin REST API | `settings`, `web` |
//! | [`oidc`] | Login through identity providers | `api` |
//! | `pages` | Login, client setup and health pages | `oidc` |
//!
//! This crate adds [`server`], which starts and stops the parts, and [`cli`]. Two more crates are only for tests:
//! `testing` has shared helpers, and `simulation` runs whole clusters deterministically. The crates in `crates/`
//! only support the build.
//!
//! # Where to look
//!
//! | Question | Start at |
//! |---|---|
//! | What may a role do? | `src/api/auth/permission.rs` |
//! | Where does device approval block access? | `src/state/node_access.rs` |
//! | How do an identity provider's groups reach the policy? | `src/oidc/lib.rs` |
//! | How is a Raft snapshot installed? | `src/cluster/store/install.rs` |
//! | How does a policy change reach an open stream? | `src/netmap/distribute.rs` |
//!
//! `docs/contributing/architecture.md` explains the design.

mod allocator;
#[doc(hidden)]
pub mod bench_support;
#[allow(clippy::disallowed_methods, reason = "the CLI is not a replica, so it only has the local clock")]
pub mod cli;
pub mod metrics;
mod released;
pub mod server;

pub use released::*;
