//! The addresses at which clients can reach the control server without DNS
//! (docs/contributing/protocol.md, "Dial plan").

use serde::Serialize;
use std::net::IpAddr;

/// `tailcfg.ControlDialPlan`, for serialization only.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct ControlDialPlan {
    /// An empty list makes the client fall back to DNS.
    #[serde(rename = "Candidates")]
    pub candidates: Vec<ControlIpCandidate>,
}

/// `tailcfg.ControlIPCandidate`. The Go client dials all candidates concurrently, each after its delay, and ignores
/// priorities from 1.88.3 on. The Rust client tries them in descending order of priority.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ControlIpCandidate {
    /// The unspecified address makes the Go client dial the host of its login URL. The Rust client skips it.
    #[serde(rename = "IP", skip_serializing_if = "IpAddr::is_unspecified")]
    pub ip: IpAddr,
    #[serde(rename = "DialStartDelaySec")]
    pub dial_start_delay_sec: f64,
    /// Must be positive, because 0 leaves no time to connect.
    #[serde(rename = "DialTimeoutSec")]
    pub dial_timeout_sec: f64,
    #[serde(rename = "Priority")]
    pub priority: u32,
}
