//! Shared support for end-to-end tests: clusters of real server processes, real clients, and a lightweight client that
//! implements only the control protocol.
//!
//! ```ignore
//! let cluster = Cluster::start(3).await;
//! let key = cluster.ok(2, &["preauthkeys", "create", "--user", "1"]);
//! let fleet = Fleet::start(&[]);
//! let laptop = fleet.up("laptop", Up::at(cluster.url(3)).key(&key)).await;
//! laptop.running().await;
//! ```
//!
//! Each replica is a separate process that runs the server binary, with its own loopback address and directory.

pub mod apps;
mod browser;
mod chromium;
mod cluster;
pub mod deployment;
mod disk;
pub mod distance;
mod failing_disk;
pub mod faults;
mod fleet;
pub mod funnel;
mod gated_proxy;
mod http;
mod knot;
pub mod lan;
mod lock;
pub mod minio;
mod network;
mod pebble;
pub mod postgres;
pub mod powerdns;
pub mod preload;
mod process;
mod programs;
mod provider;
mod replica;
pub mod smtp;
mod stock;
mod stream;
mod tls;
mod ts2021;
pub mod tunnel;
mod wait;
mod watchers;

pub use browser::{Browser, Visited};
pub use chromium::Chromium;
pub use cluster::{Cluster, Loopback, Settings};
pub use disk::Disk;
pub use failing_disk::{Failing, FailingDisk};
pub use fleet::{Fleet, Tsnet, Up};
pub use gated_proxy::GatedProxy;
pub use http::{Reply, request, request_within};
pub use knot::{Knot, TSIG_SECRET, dig};
pub use network::Network;
pub use pebble::{HTTP_PORT, Pebble, TLS_PORT};
pub use postgres::Postgres;
pub use process::Process;
pub use programs::{BINARY, previous_release, program};
pub use provider::{Provider, config as provider_config};
pub use replica::{Replica, without_settings};
pub use stock::{RustClient, Tailscaled};
pub use stream::MapStream;
pub use tls::https_get;
pub use ts2021::{Machine, Registered, Session, raw_upgrade, server_key};
pub use wait::{Polling, eventually, eventually_some};
pub use watchers::{Disconnect, Mark, Watchers};
