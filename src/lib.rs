//! Quorumscale: a control server for Tailscale clients that keeps working when a machine dies.
//!
//! The way of a request: an edge ([`control`] for clients, [`api`] for administrators)
//! parses it into a [`state::Command`]; [`cluster`] orders it with the other replicas
//! and applies it to [`state`] on each of them; the [`state::Change`]s that come out
//! go to [`netmap`], which renders what each open stream of this replica must see.
//! Nothing else writes state, and nothing else writes to a stream.
//!
//! | module | what it is | knows |
//! |---|---|---|
//! | [`tailcfg`] | the client protocol's types | nothing |
//! | [`state`] | what is replicated, and how commands change it; pure | `tailcfg` |
//! | [`policy`] | who owns tags, who sees whom; pure | `state`, `dns`'s profiles |
//! | [`dns`] | the DNS configuration that clients get; the name server of the tailnet's domain | `state`, `limits` |
//! | [`client_messages`] | the warnings that a client shows to its user; pure | `state`, `policy` |
//! | [`cluster`] | Raft, storage, peers; writes and views | `state` |
//! | [`netmap`] | changes in, bytes for streams out; sessions | `cluster`, `policy`, `dns` |
//! | [`control`] | `/key`, `/ts2021`, Noise, register, map | `cluster`, `netmap` |
//! | `client_access` | the virtual IP; detects a single point of failure | `cluster`, `config` |
//! | [`derp`] | relay and STUN; relay maps from elsewhere | `cluster`, `web`'s trusted proxies |
//! | [`journal`] | cluster events and audit entries that wait for a quorum | `state` |
//! | [`api`] | the administrators' REST API | `cluster`, `policy` |
//! | [`import`] | another server's data and keys | `cluster` |
//! | [`oidc`] | login through an OpenID provider | `cluster`, `policy` |
//! | [`console`] | the web console: files that use `api` from a browser | `web` |
//! | [`web`] | pages, health, client addresses, headers | `cluster` |
//! | [`limits`] | what strangers may make a replica do, for each address | `state` |
//! | [`config`] | file, environment, validation | nothing |
//! | [`settings`] | tailnet-wide settings: stores them in the cluster, and lays them over the file | `cluster`, `config` |
//! | [`live`] | values that follow a setting | nothing |
//! | `batcher` | sends together what arrives together | nothing |
//! | `id_map` | a map by id whose versions share memory | nothing |
//! | `http_client` | requests to servers elsewhere | nothing |
//! | `certificate_verifier` | verifies servers' certificates without a list of CAs | nothing |
//! | `allocator` | where memory comes from | nothing |
//! | `text_file` | text files as any editor saves them | nothing |
//! | [`sensitive`] | secrets in memory: redacted, and compared in constant time | nothing |
//! | [`server`] | starts the parts in order, stops them in reverse | everyone |
//! | `supervisor` | background tasks: one that panics ends the process | how `cluster` ends it |
//! | [`swarm`] | a load driver: many clients at once, and what they measure | `control`'s Noise, `tailcfg` |
//! | [`Built`] | the commit that the program was built from | nothing |
//! | [`cli`] | the commands; talks to a server only through the public API; restores and recovers a stopped one | `api::types`, `config`, `cluster`, `policy`'s check, `server`'s look at files |

mod allocator;
pub mod api;
mod batcher;
#[doc(hidden)]
pub mod bench_support;
mod built;
mod certificate_verifier;
pub mod cli;
mod client_access;
pub mod client_messages;
pub mod cluster;
pub mod config;
pub mod console;
pub mod control;
pub mod derp;
pub mod dns;
#[cfg(test)]
mod fuzzing;
mod http_client;
mod id_map;
pub mod import;
pub mod journal;
pub mod limits;
pub mod live;
pub mod metrics;
pub mod netmap;
pub mod oidc;
pub mod policy;
pub mod sensitive;
pub mod server;
pub mod settings;
pub mod state;
mod supervisor;
pub mod swarm;
pub mod tailcfg;
mod text_file;
pub mod web;

pub use built::Built;
