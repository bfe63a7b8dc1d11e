//! A protobuf message of every kind.

use super::log;
use crate::wire::*;
use prost::Message;

/// A message as this release writes it.
pub struct Sample {
    pub name: &'static str,
    pub bytes: Vec<u8>,
    /// Decodes the bytes and re-encodes the fields that this release understands.
    pub read: fn(&[u8]) -> Result<Vec<u8>, prost::DecodeError>,
}

fn sample<M: Message + Default>(name: &'static str, message: M) -> Sample {
    Sample { name, bytes: message.encode_to_vec(), read: |bytes| Ok(M::decode(bytes)?.encode_to_vec()) }
}

/// Returns every message between replicas, and every record that Raft stores on disk.
pub fn messages() -> Vec<Sample> {
    let id = |index| LogId { term: 3, replica: 2, index };
    let vote = || Vote { term: 3, replica: 2, committed: true };
    let member = |id: u64| membership::Member { id, address: format!("replica{id}.example.net:7946") };
    let membership = || Membership {
        configs: vec![membership::Config { voters: vec![1, 2] }, membership::Config { voters: vec![1, 2, 3] }],
        members: vec![member(1), member(2), member(3)],
    };
    // The payload is opaque, and stays as in the first release's files.
    let origin = Some(quorumscale_state::Origin::new("root on replica 1", "socket of replica 1"));
    let command = quorumscale_state::Proposal { format: 3, origin, ..log().remove(3) }.encode();
    let entry = |index, kind: entry::Kind, payload| Entry { id: Some(id(index)), kind: kind.into(), payload };
    let entries = || {
        vec![
            entry(7, entry::Kind::Blank, Vec::new()),
            entry(8, entry::Kind::Command, command.clone()),
            entry(9, entry::Kind::Membership, membership().encode_to_vec()),
        ]
    };
    let applied = || Applied {
        last: Some(id(9)),
        membership_id: Some(id(9)),
        membership: Some(membership()),
        removed: vec![7],
        ..Applied::default()
    };
    let appended = |result| AppendResponse { result: Some(result), conflict_hint: Vec::new() };
    let forwarded = |result| ForwardResponse { result: Some(result) };
    let outcome = br#"{"Ok":{"Node":4}}"#.to_vec();
    let change = |change| MembershipRequest { change: Some(change), ..Default::default() };
    let add = || membership_request::Add { id: 4, address: "replica4.example.net:7946".into(), ..Default::default() };
    let changed = |result| MembershipResponse { result: Some(result), ..Default::default() };
    let kind = digest_response::Kind { name: "users".into(), records: 3, hash: vec![9; 32] };
    let digest = digest_response::Digest {
        kinds: vec![kind],
        differs_on_disk: vec!["nodes".into()],
        disk_problem: "it cannot be read".into(),
    };
    vec![
        sample("vote", vote()),
        sample("log_id", id(7)),
        sample("entry_blank", entries().remove(0)),
        sample("entry_command", entries().remove(1)),
        sample("entry_membership", entries().remove(2)),
        sample("membership", membership()),
        sample("applied", applied()),
        sample(
            "append_request",
            AppendRequest {
                vote: Some(vote()),
                previous: Some(id(6)),
                entries: entries(),
                leader_commit: Some(id(6)),
                ..AppendRequest::default()
            },
        ),
        sample(
            "append_response_matching",
            appended(append_response::Result::Matching(append_response::Matching { id: Some(id(9)) })),
        ),
        sample("append_response_conflict", appended(append_response::Result::Conflict(id(9)))),
        sample("append_response_higher_vote", appended(append_response::Result::HigherVote(vote()))),
        sample(
            "vote_request",
            VoteRequest { vote: Some(vote()), last_log: Some(id(9)), leadership_transfer: true, ..Default::default() },
        ),
        sample(
            "vote_response",
            VoteResponse { vote: Some(vote()), granted: true, last_log: Some(id(9)), ..Default::default() },
        ),
        sample(
            "transfer_request",
            TransferRequest { from: Some(vote()), to: 3, last_log: Some(id(9)), ..Default::default() },
        ),
        sample(
            "transfer_response",
            TransferResponse {
                refused: Some(transfer_response::Refused::LogNotFlushed(transfer_response::Logs {
                    expected: Some(id(9)),
                    actual: Some(id(8)),
                })),
            },
        ),
        sample(
            "snapshot_start",
            SnapshotChunk {
                part: Some(snapshot_chunk::Part::Start(snapshot_chunk::Start { vote: Some(vote()), size: 77 })),
            },
        ),
        sample("snapshot_data", SnapshotChunk { part: Some(snapshot_chunk::Part::Data(vec![1, 2, 3])) }),
        sample("snapshot_response", SnapshotResponse { vote: Some(vote()) }),
        sample("snapshot_header", SnapshotHeader { format: 1, applied: Some(applied()), ..Default::default() }),
        sample("snapshot_row", SnapshotRow { key: vec![7, 1], value: b"{}".to_vec() }),
        sample("forward_request", ForwardRequest { proposal: command.clone(), timeout_ms: 9000, ..Default::default() }),
        sample(
            "forward_many_request",
            ForwardManyRequest {
                requests: vec![ForwardRequest { proposal: command.clone(), timeout_ms: 9000, ..Default::default() }],
            },
        ),
        sample(
            "forward_many_response",
            ForwardManyResponse {
                responses: vec![forwarded(forward_response::Result::NotLeader(NotLeader { leader: 3 }))],
            },
        ),
        sample(
            "forward_response_answer",
            forwarded(forward_response::Result::Answer(forward_response::Answer { index: 12, outcome })),
        ),
        sample("forward_response_not_leader", forwarded(forward_response::Result::NotLeader(NotLeader { leader: 3 }))),
        sample("forward_response_in_doubt", forwarded(forward_response::Result::InDoubt(forward_response::InDoubt {}))),
        sample(
            "forward_response_unknown",
            forwarded(forward_response::Result::Unknown(Mixed {
                replica: 2,
                release: "0.1.0".into(),
                command: "SetStanding".into(),
            })),
        ),
        sample(
            "read_index_response",
            ReadIndexResponse { result: Some(read_index_response::Result::Index(12)), ..Default::default() },
        ),
        sample(
            "status_response",
            StatusResponse {
                id: 2,
                version: "0.1.0".into(),
                cluster_id: "golden".into(),
                role: "leader".into(),
                term: 3,
                leader: 2,
                applied: Some(12),
                committed: Some(12),
                clients: 5,
                initialized: true,
                knows_caller: true,
                quorum_age_ms: Some(3),
                membership: Some(membership()),
                configured_peers: vec![member(1)],
                caller_age_ms: Some(4),
                command_format: 1,
                caller_removed: true,
                ..StatusResponse::default()
            },
        ),
        sample("membership_request_add", change(membership_request::Change::Add(add()))),
        sample("membership_request_readdress", change(membership_request::Change::Readdress(add()))),
        sample("membership_request_promote", change(membership_request::Change::Promote(4))),
        sample("membership_request_remove", change(membership_request::Change::Remove(4))),
        sample("membership_request_transfer", change(membership_request::Change::TransferTo(4))),
        sample("membership_response_done", changed(membership_response::Result::Done(4))),
        sample("membership_response_refused", changed(membership_response::Result::Refused("why".into()))),
        sample(
            "node_request",
            NodeRequest { node: 4, kind: node_request::Kind::Health.into(), time_limit_ms: 1500, ..Default::default() },
        ),
        sample("node_response_body", NodeResponse { result: Some(node_response::Result::Body(b"{}".to_vec())) }),
        sample("node_response_status", NodeResponse { result: Some(node_response::Result::HttpStatus(500)) }),
        sample(
            "node_response_failure",
            NodeResponse { result: Some(node_response::Result::Failure(node_response::Failure::TimedOut.into())) },
        ),
        sample("digest_request", DigestRequest { index: 40, ..Default::default() }),
        sample("digest_response", DigestResponse { result: Some(digest_response::Result::Digest(digest)) }),
    ]
}
