//! Quorumscale: a highly available control server for Tailscale clients.
//!
//! An edge (`control` for clients, `api` for admins) parses a request and calls an operation, which applies the
//! rules and writes a `state::Command`. `cluster` replicates the command with Raft and applies it to `state` on
//! every replica. The resulting `state::Change`s go to `netmap`, which updates the clients that are connected to
//! this replica. Nothing else writes to the state or to a client's stream.
//!
//! A cluster can host further tailnets. Each has a complete state of its own, and the edges get a handle for only one.
//!
//! # Crates
//!
//! The directories of `src/` are layers. From the bottom up:
//!
//! | Layer | Crate | Purpose |
//! |---|---|---|
//! | `util` | | Time, batching, supervised tasks, lanes for hosted tailnets, secrets in memory, an HTTP client |
//! | `protocols` | `tailcfg` | The types of Tailscale's client protocol |
//! | | `tka` | The signed log and node key signatures of tailnet lock |
//! | | `http2` | The HTTP/2 server inside Noise connections |
//! | | `jwt` | Signs and verifies tokens, and caches issuers' keys |
//! | | `s3` | A client for S3-compatible storage |
//! | | `dns_api` | Clients for the APIs of DNS providers |
//! | | `local_api` | A client for `tailscaled`'s LocalAPI |
//! | | `scim` | SCIM schemas, filters and patches |
//! | `tailnet` | `state` | The replicated state and the commands that change it; no I/O |
//! | | `policy` | Which nodes can reach which, and the warnings that they show; no I/O |
//! | | `inventory` | Searches, sorts and counts nodes; no I/O |
//! | | `limits` | Rate and connection limits |
//! | | `dns` | The clients' DNS configuration, and the tailnet's name server |
//! | `config` | | Loads and validates the configuration, including the sections in `cluster/types` |
//! | `cluster` | | Raft, storage, peers and backups; the only user of openraft and RocksDB |
//! | `features` | `operations` | Logins, sessions, secrets and audit declarations, for every edge |
//! | | `admin` | What admins and members can do, and the permissions for it; no HTTP |
//! | | `netmap` | Renders network maps and streams them to clients |
//! | | `settings` | Tailnet-wide settings that the cluster stores |
//! | | `oidc` | Login through identity providers |
//! | | `accounts` | Passwords, authenticator apps, passkeys and email |
//! | | `controllers` | Background tasks: expiry, automatic approvals, probes and cluster events |
//! | | `history` | The cluster's recent activity, and each node's traffic and online status |
//! | | `client_access` | The virtual IP address, and probes of the other replicas |
//! | | `certificates` | The server's TLS certificate and ACME |
//! | | `webhooks`, `log_stream` | Deliver events and the audit log to other services |
//! | | `recorder` | Stores SSH session recordings; runs on a node, as a separate process |
//! | | `release` | Verifies signed releases, and installs them from a privileged systemd unit |
//! | | `import` | Imports Headscale's data |
//! | `edge` | `web` | Client addresses, host checks, request IDs and HTML for every listener |
//! | | `control` | The client protocol: Noise, registration and map requests |
//! | | `derp` | The relay and its mesh, STUN and relay maps |
//! | | `funnel` | Forwards public TLS connections to nodes through a supervised `tailscaled` |
//! | | `apps` | The reverse proxy for applications, which gets its connections from `funnel` |
//! | | `app_login` | Identifies the visitors of applications, and checks their access |
//! | | `api` | The admin REST API |
//! | | `console` | The web console's files, which call the API from the browser |
//! | | `pages` | Login, client setup and health pages |
//! | | `diagnostics` | Metrics and debug pages |
//! | `server` | | Starts and stops the parts |
//! | `testing` | `swarm`, `simulation`, `helpers` | A load generator, deterministic clusters, and helpers for unit tests |
//!
//! This crate adds the [`cli`]. None of the crates has a stable Rust API: programs use the REST API.
//! The crates in `crates/` only support the build.
//!
//! # Where to look
//!
//! | Question | Start at |
//! |---|---|
//! | What may a role do? | `src/features/admin/auth/permission.rs` |
//! | How is an audit entry worded? | `src/tailnet/state/audit/wording` |
//! | Which rules apply to a change? | `src/features/admin`, `src/edge/control/machine/operations` |
//! | What happens to a row when its node or user is deleted? | `src/tailnet/state/table/declarations.rs` |
//! | Where does device approval block access? | `src/tailnet/state/node/access.rs` |
//! | How do an identity provider's groups reach the policy? | `src/features/oidc/lib.rs` |
//! | How does a request find its tailnet? | `src/edge/api/gateway.rs`, `src/edge/control/machine/dispatch.rs` |
//! | How is a Raft snapshot installed? | `src/cluster/store/install.rs` |
//! | How does a policy change reach an open stream? | `src/features/netmap/distribute.rs` |
//!
//! `docs/contributing/architecture.md` explains the design.

#[allow(clippy::disallowed_methods, reason = "the CLI is not a replica, so it only has the local clock")]
pub mod cli;
