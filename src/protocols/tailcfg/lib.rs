//! The messages that a Tailscale client and its control server exchange.
//!
//! This crate only defines, parses and limits data. It does no I/O.

#![forbid(unsafe_code)]

pub mod derp_map_file;
mod derpmap;
mod dialplan;
mod display_message;
mod hostinfo;
mod key;
mod mapresponse;
mod netinfo;
mod node;
mod peerchange;
mod service;
pub mod tka;
mod userprofile;
mod vulnerability;

// Client requests and the registration response.
mod go_json;
mod hostinfo_limits;
mod hostinfo_parse;
mod one_line;
mod register;
mod request;

pub use derpmap::{DerpMap, DerpNode, DerpRegion};
pub use dialplan::{ControlDialPlan, ControlIpCandidate};
pub use display_message::{ClientRelease, ClientVersion, DisplayMessage, Severity};
pub use hostinfo::{Hostinfo, PeerHostinfo};
pub use key::{DiscoKey, KeyParseError, MachineKey, NlKey, NodeKey, PrivateKey};
pub use mapresponse::{Debug, MapResponse};
pub use netinfo::NetInfo;
pub use node::{ExitNodeResolver, Node, ShownHostinfo, WireguardFields};
pub use peerchange::{KeyExpiry, PeerChange};
pub use service::ServiceDetails;
pub use userprofile::{UserProfile, plain};
pub use vulnerability::{SecurityUpdate, Vulnerability};

pub use hostinfo_parse::MAX_ANNOUNCED;
pub use one_line::one_line;
pub use register::{Login, RegisterResponse, RegisteredUser};
pub use request::{AuthKeyText, MAX_ENDPOINTS, MapRequest, RegisterRequest, RequestError};

/// A client's capability version (`tailcfg.CapabilityVersion` in Go). Higher versions support more protocol features.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
#[serde(transparent)]
pub struct CapVer(pub u32);

impl CapVer {
    /// The oldest supported version, that of Tailscale 1.80.
    pub const MIN: CapVer = CapVer(113);
}

#[cfg(test)]
mod fuzz_tests;
