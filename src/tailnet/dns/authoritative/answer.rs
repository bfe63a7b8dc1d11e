//! Decodes queries and encodes responses.

use super::zone::{Found, Zone};
use super::{FunnelLookup, ZoneSettings};
use hickory_proto::op::{Edns, Header, Message, MessageType, Metadata, OpCode, Query, ResponseCode};
use hickory_proto::rr::{DNSClass, Name, RecordType};
use hickory_proto::serialize::binary::{BinDecodable, BinDecoder};
use quorumscale_state::State;
#[allow(clippy::disallowed_types, reason = "selects the tailnet of a request")]
use quorumscale_state::tailnets::AcrossTailnets;

/// The maximum size of a UDP response. Larger responses could be fragmented in transit.
const MAX_UDP: u16 = 1232;

/// The transport of a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Transport {
    Udp,
    Tcp,
}

/// The data that queries are answered from.
pub(super) struct ZoneData<'a> {
    pub state: &'a State,
    pub settings: &'a ZoneSettings,
    pub funnel: &'a FunnelLookup,
    /// Whether the state may be stale, in which case the server gives no negative answers.
    pub may_be_behind: bool,
}

/// Answers a query. Returns `None` if the message is not a query: a response to a response could start a loop.
pub(super) fn answer(zone_data: &ZoneData, packet: &[u8], transport: Transport) -> Option<Vec<u8>> {
    let request = match read(packet)? {
        Ok(request) => request,
        Err(error_response) => return error_response.to_vec().ok(),
    };
    let response = respond(zone_data, &request);
    let max_size = match transport {
        Transport::Udp => request.max_payload().min(MAX_UDP),
        Transport::Tcp => u16::MAX,
    };
    let bytes = response.to_vec().ok()?;
    if bytes.len() <= usize::from(max_size) { Some(bytes) } else { response.truncate().to_vec().ok() }
}

/// Returns a truncated response, which makes the resolver retry over TCP. The response is no larger than the query, so
/// it cannot be used for amplification.
pub(super) fn truncated_response(packet: &[u8]) -> Option<Vec<u8>> {
    let request = read(packet)?.ok()?;
    let mut response = empty_response(&request.metadata, request.edns.as_ref(), ResponseCode::NoError);
    response.metadata.truncation = true;
    response.queries = request.queries;
    response.to_vec().ok().filter(|bytes| bytes.len() <= packet.len())
}

/// Decodes a query. The inner error is the response to an invalid query. Returns `None` if the message is not a query.
fn read(packet: &[u8]) -> Option<Result<Message, Message>> {
    let Header { metadata, counts } = Header::read(&mut BinDecoder::new(packet)).ok()?;
    if metadata.message_type != MessageType::Query {
        return None;
    }
    let error = |code| empty_response(&metadata, find_edns(packet).as_ref(), code);
    if metadata.op_code != OpCode::Query {
        return Some(Err(error(ResponseCode::NotImp)));
    }
    // A query has one question and at most an EDNS record. Other records are not decoded.
    let is_plain = (counts.queries, counts.answers, counts.authorities) == (1, 0, 0) && counts.additionals <= 1;
    let message = is_plain.then(|| Message::from_vec(packet).ok()).flatten();
    Some(message.ok_or_else(|| error(ResponseCode::FormErr)))
}

/// Finds the OPT record of a message that may be invalid, and returns its DO bit. No record data is decoded.
fn find_edns(packet: &[u8]) -> Option<Edns> {
    const DNSSEC_OK: u32 = 1 << 15;
    let decoder = &mut BinDecoder::new(packet);
    let counts = Header::read(decoder).ok()?.counts;
    for _ in 0..counts.queries {
        Query::read(decoder).ok()?;
    }
    let first_additional = u32::from(counts.answers) + u32::from(counts.authorities);
    for index in 0..first_additional + u32::from(counts.additionals) {
        Name::read(decoder).ok()?;
        let kind = RecordType::from(decoder.read_u16().ok()?.unverified());
        let _class = decoder.read_u16().ok()?;
        let ttl = decoder.read_u32().ok()?.unverified();
        let length = decoder.read_u16().ok()?.unverified();
        if kind == RecordType::OPT && index >= first_additional {
            let mut edns = Edns::new();
            edns.set_dnssec_ok(ttl & DNSSEC_OK != 0);
            return Some(edns);
        }
        decoder.read_slice(length.into()).ok()?;
    }
    None
}

/// Creates a response without records. It has an OPT record if the request does, even if it reports an error: otherwise
/// the resolver concludes that the server lacks EDNS (RFC 6891, section 7). The DO bit is copied (RFC 3225, section 3).
fn empty_response(request: &Metadata, edns: Option<&Edns>, code: ResponseCode) -> Message {
    let mut response = Message::response(request.id, request.op_code);
    response.metadata = Metadata::response_from_request(request);
    response.metadata.response_code = code;
    response.edns = edns.map(|requested| {
        let mut edns = Edns::new();
        edns.set_max_payload(MAX_UDP).set_dnssec_ok(requested.flags().dnssec_ok);
        edns
    });
    response
}

fn respond(zone_data: &ZoneData, request: &Message) -> Message {
    let mut response = empty_response(&request.metadata, request.edns.as_ref(), ResponseCode::NoError);
    // The name keeps its case, which resolvers randomize and compare.
    response.queries.clone_from(&request.queries);
    response.metadata.response_code = match &request.queries[..] {
        _ if request.version() > 0 => ResponseCode::BADVERS,
        [query] => {
            let name = query.name().to_ascii().to_ascii_lowercase();
            let state = zone_data.state.hosted_zone(name.trim_end_matches('.')).map_or(zone_data.state, AsRef::as_ref);
            fill(&ZoneData { state, ..*zone_data }, query, &mut response)
        }
        _ => ResponseCode::FormErr,
    };
    response
}

/// Adds the records to the response, and returns its code.
fn fill(zone_data: &ZoneData, query: &Query, response: &mut Message) -> ResponseCode {
    if query.query_class() != DNSClass::IN || matches!(query.query_type(), RecordType::AXFR | RecordType::IXFR) {
        return ResponseCode::Refused;
    }
    let Some(zone) = Zone::of(zone_data.state, zone_data.settings, zone_data.funnel) else {
        return ResponseCode::ServFail;
    };
    let found = zone.look_up(query.name(), query.query_type());
    let code = match found {
        Found::OtherZone => return ResponseCode::Refused,
        // SERVFAIL makes the resolver try another name server.
        Found::NoData | Found::NoName if zone_data.may_be_behind => return ResponseCode::ServFail,
        Found::Records(records) => {
            response.answers = records;
            ResponseCode::NoError
        }
        Found::NoData => ResponseCode::NoError,
        Found::NoName => ResponseCode::NXDomain,
    };
    response.metadata.authoritative = true;
    if response.answers.is_empty() {
        response.authorities = vec![zone.authority()];
    }
    code
}

#[cfg(test)]
#[path = "answer_tests.rs"]
mod tests;
