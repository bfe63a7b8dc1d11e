//! The two ends of a flow. This program runs them as child processes in the clients' network namespaces.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::thread::{sleep, spawn};
use std::time::Duration;

pub const PORT: u16 = 7;
/// The time between requests, which is the resolution of a traffic gap.
pub const INTERVAL: Duration = Duration::from_millis(100);
const TCP_TIMEOUT: Duration = Duration::from_millis(900);

/// Runs the role that the arguments name, if any. A sender prints a line for each response.
pub fn run_if_requested() -> Option<io::Result<()>> {
    let arguments: Vec<String> = std::env::args().collect();
    let address = SocketAddr::new(arguments.get(2)?.parse().ok()?, PORT);
    match arguments[1].as_str() {
        "echo" => Some(echo(address)),
        "udp" => Some(send_udp(address, INTERVAL)),
        // For drills that run side by side.
        "slow-udp" => Some(send_udp(address, 5 * INTERVAL)),
        "tcp" => loop {
            spawn(move || request_tcp(address));
            sleep(INTERVAL);
        },
        _ => None,
    }
}

fn echo(address: SocketAddr) -> io::Result<()> {
    let (udp, tcp) = (UdpSocket::bind(address)?, TcpListener::bind(("127.0.0.1", PORT))?);
    spawn(move || tcp.incoming().flatten().for_each(|mut stream| drop(stream.write_all(b"x"))));
    loop {
        let (_, from) = udp.recv_from(&mut [0])?;
        udp.send_to(b"x", from).ok();
    }
}

fn send_udp(address: SocketAddr, interval: Duration) -> io::Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:0")?;
    let sender = socket.try_clone()?;
    spawn(move || {
        loop {
            sender.send_to(b"x", address).ok();
            sleep(interval);
        }
    });
    loop {
        socket.recv(&mut [0])?;
        writeln!(io::stdout())?;
    }
}

fn request_tcp(address: SocketAddr) -> io::Result<()> {
    let mut stream = TcpStream::connect_timeout(&address, TCP_TIMEOUT)?;
    stream.set_read_timeout(Some(TCP_TIMEOUT))?;
    stream.read_exact(&mut [0])?;
    writeln!(io::stdout())
}
