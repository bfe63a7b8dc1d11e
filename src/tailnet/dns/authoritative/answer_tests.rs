//! Tests that decode responses the way a resolver would.

use super::super::testing::{LONG, settings, state};
use super::*;
use hickory_proto::rr::{Name, RData, Record};
use proptest::prelude::*;
use std::str::FromStr;

fn question(name: &str, kind: RecordType) -> Message {
    let mut message = Message::query();
    message.metadata.recursion_desired = true;
    message.queries = vec![Query::query(Name::from_str(name).unwrap(), kind)];
    message
}

fn with_edns(mut message: Message, payload: u16, version: u8) -> Message {
    let mut edns = Edns::new();
    edns.set_max_payload(payload).set_version(version);
    message.edns = Some(edns);
    message
}

/// Returns the encoded response from a zone in which `web` has the given number of challenges.
fn bytes(challenges: u64, question: &[u8], transport: Transport) -> Option<Vec<u8>> {
    let (state, settings) = (state(challenges), settings());
    answer(
        &ZoneData { state: &state, settings: &settings, funnel: &|_, _| None, may_be_behind: false },
        question,
        transport,
    )
}

fn exchange(challenges: u64, question: &Message) -> Message {
    let answer = bytes(challenges, &question.to_vec().unwrap(), Transport::Udp).expect("the query gets a response");
    let answer = Message::from_vec(&answer).expect("valid DNS message");
    assert_eq!((answer.metadata.id, answer.metadata.message_type), (question.metadata.id, MessageType::Response));
    assert!(answer.metadata.recursion_desired && !answer.metadata.recursion_available);
    answer
}

/// Returns the response's code, whether it is authoritative, and its records.
fn lookup(name: &str, kind: RecordType) -> (ResponseCode, bool, Vec<String>) {
    let answer = exchange(1, &question(name, kind));
    let is_soa = |record: &Record| matches!(record.data, RData::SOA(_));
    let is_negative = answer.answers.is_empty() && answer.metadata.authoritative;
    assert_eq!(
        answer.authorities.iter().any(is_soa),
        is_negative,
        "{name}: only negative answers include the SOA record"
    );
    let records = answer.answers.iter().map(|record| record.data.to_string()).collect();
    (answer.metadata.response_code, answer.metadata.authoritative, records)
}

#[test]
fn serves_apex_and_challenge_records() {
    use RecordType::{A, CAA, MX, NS, SOA, TXT};
    use ResponseCode::{NXDomain, NoError, Refused};
    let digest = format!("{}0", &super::super::testing::DIGEST[1..]);
    let servers = vec!["ns1.example.com.".to_owned(), "ns2.example.com.".into()];
    let caa = vec!["0 issue \"letsencrypt.org\"".to_owned()];
    for (name, kind, code, is_authoritative, records) in [
        ("net.example.com.", NS, NoError, true, servers),
        ("net.example.com.", CAA, NoError, true, caa),
        ("net.example.com.", MX, NoError, true, vec![]),
        ("_acme-challenge.web.net.example.com.", TXT, NoError, true, vec![digest]),
        ("_acme-challenge.web.net.example.com.", A, NoError, true, vec![]),
        ("web.net.example.com.", A, NoError, true, vec![]),
        ("web.net.example.com.", CAA, NoError, true, vec![]),
        ("_acme-challenge.db.net.example.com.", TXT, NXDomain, true, vec![]),
        ("db.net.example.com.", A, NXDomain, true, vec![]),
        ("_acme-challenge.net.example.com.", TXT, NXDomain, true, vec![]),
        ("x._acme-challenge.web.net.example.com.", TXT, NXDomain, true, vec![]),
        ("x.web.net.example.com.", A, NXDomain, true, vec![]),
        ("example.com.", SOA, Refused, false, vec![]),
        ("xnet.example.com.", A, Refused, false, vec![]),
        (".", NS, Refused, false, vec![]),
        ("net.example.com.", RecordType::AXFR, Refused, false, vec![]),
    ] {
        assert_eq!(lookup(name, kind), (code, is_authoritative, records), "{name} {kind}");
    }
    let start = lookup("net.example.com.", SOA).2.remove(0);
    assert!(start.starts_with("ns1.example.com. hostmaster.net.example.com. "), "{start}");
    assert_eq!(lookup("net.example.com.", RecordType::ANY).2, [start], "ANY returns only the SOA record");
}

#[test]
fn response_preserves_query_case() {
    let request = question("_aCMe-chAllENge.WeB.nEt.exAMPle.CoM.", RecordType::TXT);
    let answer = exchange(1, &request);
    assert_eq!(answer.answers.len(), 1);
    assert!(answer.queries[0].name().eq_case(request.queries[0].name()), "{}", answer.queries[0].name());
    assert!(answer.answers[0].name.eq_case(request.queries[0].name()));
}

#[test]
fn large_response_needs_tcp_or_edns() {
    let request = question(&format!("_acme-challenge.{LONG}.net.example.com."), RecordType::TXT);
    let short = exchange(8, &request);
    assert!(short.metadata.truncation && short.answers.is_empty() && short.edns.is_none());
    let complete = exchange(8, &with_edns(request.clone(), 4096, 0));
    assert!(!complete.metadata.truncation);
    assert_eq!((complete.answers.len(), complete.edns.unwrap().max_payload()), (8, 1232));
    let by_tcp = bytes(8, &request.to_vec().unwrap(), Transport::Tcp).unwrap();
    assert_eq!(Message::from_vec(&by_tcp).unwrap().answers.len(), 8);
}

#[test]
fn invalid_queries_get_matching_error_codes() {
    let request = || question("net.example.com.", RecordType::NS);
    let code = |message: Message| exchange(0, &message).metadata.response_code;
    // BADVERS and BADSIG share code 16, which the library decodes as BADSIG.
    assert_eq!(u16::from(code(with_edns(request(), 1232, 1))), u16::from(ResponseCode::BADVERS));
    let mut notify = request();
    notify.metadata.op_code = OpCode::Notify;
    assert_eq!(code(notify), ResponseCode::NotImp);
    let mut two = request();
    two.queries.push(two.queries[0].clone());
    assert_eq!(code(two), ResponseCode::FormErr);
    let mut chaos = request();
    chaos.queries[0].set_query_class(DNSClass::CH);
    assert_eq!(code(chaos), ResponseCode::Refused);
    let truncated = &request().to_vec().unwrap()[..20];
    let answer = Message::from_vec(&bytes(0, truncated, Transport::Udp).unwrap()).unwrap();
    assert_eq!(answer.metadata.response_code, ResponseCode::FormErr);
    // Answering a response could start a loop.
    let answer = request().into_response().to_vec().unwrap();
    assert_eq!((bytes(0, &answer, Transport::Udp), truncated_response(&answer)), (None, None));
}

#[test]
fn every_response_mirrors_edns_and_do_bit() {
    use ResponseCode::{FormErr, NoError, NotImp, Refused};
    let valid = question("net.example.com.", RecordType::NS);
    let changed = |change: fn(&mut Message)| {
        let mut message = valid.clone();
        change(&mut message);
        message
    };
    fn record() -> Record {
        Record::from_rdata(
            Name::from_str("net.example.com.").unwrap(),
            1,
            RData::A(std::net::Ipv4Addr::new(192, 0, 2, 1).into()),
        )
    }
    for (mut request, code) in [
        (valid.clone(), NoError),
        (question("example.org.", RecordType::A), Refused),
        (changed(|message| message.metadata.op_code = OpCode::Notify), NotImp),
        (changed(|message| message.queries.clear()), FormErr),
        (changed(|message| message.queries.push(message.queries[0].clone())), FormErr),
        (changed(|message| message.authorities.push(record())), FormErr),
    ] {
        for dnssec_ok in [None, Some(false), Some(true)] {
            request.edns = dnssec_ok.map(|is_set| Edns::new().set_dnssec_ok(is_set).clone());
            let response = exchange(0, &request);
            let mirrored = response.edns.as_ref().map(|edns| edns.flags().dnssec_ok);
            assert_eq!((response.metadata.response_code, mirrored), (code, dnssec_ok), "{request}");
        }
    }
}

#[test]
fn invalid_opt_record_gets_one_in_response() {
    let mut request = with_edns(question("net.example.com.", RecordType::NS), 1232, 0).to_vec().unwrap();
    // The record claims to have data that is missing.
    *request.last_mut().unwrap() = 4;
    let response = Message::from_vec(&bytes(0, &request, Transport::Udp).unwrap()).unwrap();
    assert_eq!((response.metadata.response_code, response.edns.is_some()), (ResponseCode::FormErr, true));
}

#[test]
fn challenges_and_negative_answers_are_not_cached() {
    let query = question("_acme-challenge.web.net.example.com.", RecordType::TXT);
    assert_eq!(exchange(1, &query).answers[0].ttl, 0);
    let negative = exchange(0, &query).authorities.remove(0);
    assert!(matches!(&negative.data, RData::SOA(soa) if soa.minimum == 0) && negative.ttl == 0, "{negative}");
}

#[test]
fn hosted_tailnet_cannot_validate_the_servers_names() {
    use super::super::testing::{apply, apply_in};
    use quorumscale_state::tailnets::{NewTailnet, TailnetEdit};
    use quorumscale_state::{Command, DnsEdit, DnsRecord, RecordData};
    let mut state = state(1);
    let new = NewTailnet {
        name: "lab".into(),
        display_name: String::new(),
        domain: "lab.example.org".into(),
        quotas: Default::default(),
        seed: 0,
        sealed_key: String::new(),
        client: None,
    };
    apply(&mut state, Command::Tailnet(TailnetEdit::Create(Box::new(new))));
    let lab = state.find_tailnet("lab").unwrap();
    let server_names = vec!["hs.lab.example.org".parse().unwrap(), "relay.lab.example.org".parse().unwrap()];
    let settings = ZoneSettings { server_names, ..settings() };
    for (labels, kind, value, is_served) in [
        ("hs", "A", "192.0.2.1", true),
        ("_acme-challenge.wiki", "TXT", "x", true),
        ("_acme-challenge.hs", "TXT", "x", false),
        ("_acme-challenge.relay", "CNAME", "other.example.net", false),
        ("_acme-challenge", "TXT", "x", false),
        ("_account._acme-challenge.hs", "TXT", "x", false),
        ("_validation-persist.hs", "TXT", "x", false),
    ] {
        let name = format!("{labels}.lab.example.org.");
        let record =
            DnsRecord { name: name.parse().unwrap(), data: RecordData::parse(kind, value).unwrap(), public: true };
        apply_in(&mut state, lab, Command::EditDns { edit: DnsEdit::AddRecord(record) });
        let mut query = Message::query();
        query.queries = vec![Query::query(Name::from_ascii(name.to_ascii_uppercase()).unwrap(), RecordType::ANY)];
        let zone_data = ZoneData { state: &state, settings: &settings, funnel: &|_, _| None, may_be_behind: false };
        assert_eq!(respond(&zone_data, &query).answers.len(), usize::from(is_served), "{name}");
    }
}

#[test]
fn stale_replica_gives_no_negative_answers() {
    let (state, settings) = (state(1), settings());
    let code = |name: &str, kind| {
        let zone_data = ZoneData { state: &state, settings: &settings, funnel: &|_, _| None, may_be_behind: true };
        let answer = answer(&zone_data, &question(name, kind).to_vec().unwrap(), Transport::Udp).unwrap();
        Message::from_vec(&answer).unwrap().metadata.response_code
    };
    assert_eq!(code("_acme-challenge.db.net.example.com.", RecordType::TXT), ResponseCode::ServFail);
    assert_eq!(code("web.net.example.com.", RecordType::TXT), ResponseCode::ServFail);
    assert_eq!(code("_acme-challenge.web.net.example.com.", RecordType::TXT), ResponseCode::NoError);
    assert_eq!(code("example.com.", RecordType::TXT), ResponseCode::Refused);
}

#[test]
fn truncated_response_does_not_amplify() {
    let request = with_edns(question("net.example.com.", RecordType::ANY), 4096, 0).to_vec().unwrap();
    let sent = truncated_response(&request).unwrap();
    assert!(sent.len() <= request.len());
    let sent = Message::from_vec(&sent).unwrap();
    assert!(sent.metadata.truncation && sent.answers.is_empty() && sent.edns.is_some());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

    /// Arbitrary input never causes a panic. Any response fits the size limit and has the query's ID.
    #[test]
    fn handles_arbitrary_input(
        name in prop::sample::select(vec!["net.example.com.", "_acme-challenge.web.net.example.com.", "."]),
        kind in any::<u16>(),
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..6),
        end in prop::option::of(any::<prop::sample::Index>()),
        noise in prop::collection::vec(any::<u8>(), 0..40),
    ) {
        thread_local!(static WORLD: (State, ZoneSettings) = (state(8), settings()));
        let mut request = with_edns(question(name, RecordType::from(kind)), 4096, 0).to_vec().unwrap();
        let length = request.len();
        changes.iter().for_each(|(at, byte)| request[at.index(length)] = *byte);
        end.iter().for_each(|end| request.truncate(end.index(length)));
        request.extend(noise);
        WORLD.with(|(state, settings)| {
            let zone_data = ZoneData { state, settings, funnel: &|_, _| None, may_be_behind: false };
            let answered = answer(&zone_data, &request, Transport::Udp);
            if request.len() < 12 || request[2] & 0x80 != 0 {
                prop_assert_eq!(&answered, &None);
            }
            if let Some(answer) = answered {
                prop_assert!(answer.len() <= usize::from(MAX_UDP));
                prop_assert_eq!(&answer[..2], &request[..2]);
                prop_assert!(answer[2] & 0x80 != 0);
            }
            if let Some(sent) = truncated_response(&request) {
                prop_assert!(sent.len() <= request.len());
            }
            Ok(())
        })?;
    }
}

#[test]
fn challenge_is_withdrawn_with_access_or_name() {
    use quorumscale_state::*;
    let (id, added) = (NodeId(1), ["web.net.example.com".parse().unwrap()].into());
    let edit = DnsEdit::UpdateConfiguredNames { replica: ReplicaId(1), added, removed: Default::default() };
    for command in [
        Command::SetNodeApproval { id, approved: false },
        // The expiry has passed, but the leader has not applied it yet.
        Command::SetNodeExpiry { id, expiry: Expiry::At(Time(5)) },
        Command::EditDns { edit },
    ] {
        let (mut state, settings) = (state(1), settings());
        for (sequence, command) in (1..).zip([Command::ReplicaUp(testing::replica(1, 1)), command]) {
            let request = RequestId { incarnation: 2, sequence, acknowledged: 0 };
            let (format, deadline, time) = (COMMAND_FORMAT, Time(9), Time(1));
            let proposal = Proposal {
                format,
                request,
                deadline,
                time,
                idempotency_key: None,
                origin: None,
                envelope: command.into(),
            };
            state.apply(state.index() + 1, &proposal).outcome.unwrap();
        }
        let query = question("_acme-challenge.web.net.example.com.", RecordType::TXT).to_vec().unwrap();
        let zone_data = ZoneData { state: &state, settings: &settings, funnel: &|_, _| None, may_be_behind: false };
        let response = Message::from_vec(&answer(&zone_data, &query, Transport::Udp).unwrap()).unwrap();
        assert_eq!(response.metadata.response_code, ResponseCode::NXDomain);
    }
}

#[test]
fn serves_the_challenges_of_all_service_hosts() {
    use super::super::testing::{add_service, apply};
    use quorumscale_state::{Command, Expiry, NodeId, ServiceEdit, State};
    let texts = |state: &State| -> Vec<String> {
        let query = question("_acme-challenge.Shop.net.example.com.", RecordType::TXT).to_vec().unwrap();
        let response = answer(
            &ZoneData { state, settings: &settings(), funnel: &|_, _| None, may_be_behind: false },
            &query,
            Transport::Udp,
        );
        Message::from_vec(&response.unwrap()).unwrap().answers.iter().map(|record| record.data.to_string()).collect()
    };
    let mut state = state(1);
    add_service(&mut state, "svc:shop");
    let digests = ["a".repeat(43), "b".repeat(43)];
    for (node, digest) in [NodeId(1), NodeId(2)].into_iter().zip(&digests) {
        let (name, digest) = ("svc:shop".parse().unwrap(), digest.parse().unwrap());
        let edit = ServiceEdit::PutAcmeChallenge { name, node, digest, lifetime: std::time::Duration::from_secs(60) };
        apply(&mut state, Command::EditServices { edit });
    }
    assert_eq!(texts(&state), digests);
    apply(&mut state, Command::SetNodeExpiry { id: NodeId(1), expiry: Expiry::Now });
    assert_eq!(texts(&state), digests[1..]);
}

#[test]
fn funnel_names_resolve_to_ingresses() {
    use RecordType::{A, AAAA, ANY, TXT};
    use ResponseCode::{NXDomain, NoError, ServFail};
    let (state, settings) = (state(0), settings());
    let funnel: &FunnelLookup = &|_, node| match node.given_name.as_str() {
        "web" => Some(vec!["192.0.2.1".parse().unwrap(), "2001:db8::1".parse().unwrap()]),
        "db" => Some(Vec::new()),
        _ => None,
    };
    for (label, kind, may_be_behind, code, expected) in [
        ("WeB", A, false, NoError, "15 192.0.2.1"),
        ("web", AAAA, true, NoError, "15 2001:db8::1"),
        ("web", ANY, false, NoError, "15 192.0.2.1, 15 2001:db8::1"),
        ("web", TXT, false, NoError, ""),
        ("sub.web", A, false, NXDomain, ""),
        ("db", A, false, NoError, ""),
        ("db", A, true, ServFail, ""),
        (LONG, A, false, NXDomain, ""),
    ] {
        let mut query = Message::query();
        query.queries = vec![Query::query(Name::from_ascii(format!("{label}.net.example.com.")).unwrap(), kind)];
        let response = respond(&ZoneData { state: &state, settings: &settings, funnel, may_be_behind }, &query);
        let records: Vec<_> = response.answers.iter().map(|record| format!("{} {}", record.ttl, record.data)).collect();
        assert_eq!((response.metadata.response_code, &*records.join(", ")), (code, expected), "{label} {kind}");
    }
}
