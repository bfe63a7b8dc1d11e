//! Tests of the sockets and the rate limit.

use super::super::testing::{settings, state};
use super::*;
use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::{Name, RecordType};
use std::str::FromStr;

fn question() -> Vec<u8> {
    let mut message = Message::query();
    let name = Name::from_str("_acme-challenge.web.net.example.com.").unwrap();
    message.queries = vec![Query::query(name, RecordType::TXT)];
    message.to_vec().unwrap()
}

fn server() -> (Arc<NameServer>, watch::Sender<bool>) {
    let (quorum, receiver) = watch::channel(true);
    let state = Arc::new(state(1));
    (NameServer::new(settings(), move || state.clone(), receiver), quorum)
}

#[tokio::test]
async fn serves_queries_over_udp_and_tcp() {
    let (server, quorum) = server();
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (udp, tcp) = (socket.local_addr().unwrap(), listener.local_addr().unwrap());
    let serving = [tokio::spawn(serve_udp(server.clone(), socket)), tokio::spawn(serve_tcp(server, listener))];

    let client = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    client.send_to(b"not a query", udp).await.unwrap();
    client.send_to(&question(), udp).await.unwrap();
    let mut buffer = [0; 2048];
    let (length, _) = client.recv_from(&mut buffer).await.unwrap();
    assert_eq!(Message::from_vec(&buffer[..length]).unwrap().answers.len(), 1);

    let mut client = TcpStream::connect(tcp).await.unwrap();
    for _ in 0..3 {
        let question = question();
        client.write_u16(question.len().try_into().unwrap()).await.unwrap();
        client.write_all(&question).await.unwrap();
        let length = client.read_u16().await.unwrap();
        let mut response = vec![0; length.into()];
        client.read_exact(&mut response).await.unwrap();
        let response = Message::from_vec(&response).unwrap();
        assert_eq!((response.metadata.response_code, response.answers.len()), (ResponseCode::NoError, 1));
    }
    // This length exceeds the limit for queries.
    client.write_u16(u16::MAX).await.unwrap();
    assert!(client.read_u16().await.is_err(), "the server closes the connection");
    drop(quorum);
    serving.iter().for_each(tokio::task::JoinHandle::abort);
}

#[tokio::test]
async fn wildcard_socket_responds_from_queried_address() {
    let (server, _quorum) = server();
    let socket = UdpSocket::bind("0.0.0.0:0").await.unwrap();
    let address = SocketAddr::from(([127, 0, 0, 2], socket.local_addr().unwrap().port()));
    let serving = tokio::spawn(serve_udp(server, socket));
    let client = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    client.send_to(&question(), address).await.unwrap();
    assert_eq!(client.recv_from(&mut [0; 2048]).await.unwrap().1, address);
    serving.abort();
}

#[test]
fn rate_limits_udp_responses_per_source() {
    let (server, _quorum) = server();
    let question = question();
    let send = |from: &str| server.answer_datagram(&question, from.parse().unwrap());
    for number in 0..RESPONSES_PER_MINUTE {
        assert!(send("192.0.2.1").is_some_and(|response| response.len() > question.len()), "{number}");
    }
    let excess: Vec<_> = (0..100).map(|_| send("192.0.2.1")).collect();
    let sent: usize = excess.iter().flatten().map(Vec::len).sum();
    // The budget refills by one response every 100 ms.
    assert!(sent <= 60 * question.len() && excess.iter().flatten().count() >= 45, "{sent}");
    assert!(
        send("192.0.2.2").is_some_and(|response| response.len() > question.len()),
        "other sources have a separate limit"
    );
}
