//! Microbenchmarks of the hot paths. Run them with `make bench`.

mod tailnet;

use divan::counter::{BytesCount, ItemsCount};
use divan::{Bencher, black_box};
use quorumscale_control::{Initiator, RecordEncryptor, respond};
use quorumscale_netmap::{RenderBench, StreamOptions, compressed_len};
use quorumscale_state::*;
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey, PrivateKey};
use std::io::Write;
use tailnet::{apply, create_key, create_user, new_state};

fn main() {
    divan::main();
}

/// Applies a registration with a reusable key to a tailnet of the given size.
#[divan::bench(args = [100, 1_000, 10_000, 100_000], sample_count = 20, sample_size = 50)]
fn apply_registration(bencher: Bencher, nodes: u64) {
    let mut tailnet = Tailnet::of(nodes);
    bencher.counter(ItemsCount::new(1u32)).bench_local(|| tailnet.join());
}

/// Applies a changed endpoint.
#[divan::bench(args = [100, 1_000, 10_000, 100_000])]
fn apply_endpoint(bencher: Bencher, nodes: u64) {
    let mut tailnet = Tailnet::of(nodes);
    bencher.counter(ItemsCount::new(1u32)).bench_local(|| tailnet.endpoint(NodeId(2)));
}

/// Returns a zstd-compressed stream for the first node.
fn first_stream(state: &State) -> RenderBench {
    let options = StreamOptions::new(CapVer(142));
    RenderBench::new(Default::default(), state, NodeId(1), options)
}

/// Renders a changed endpoint for the first stream that sends it.
#[divan::bench(args = [1_000, 10_000, 100_000])]
fn render_change(bencher: Bencher, nodes: u64) {
    let mut tailnet = Tailnet::of(nodes);
    let mut rendering = first_stream(&tailnet.state);
    bencher
        .with_inputs(|| {
            tailnet.endpoint(NodeId(2));
            tailnet.state.clone()
        })
        .bench_local_refs(|state| rendering.endpoint_change(state, NodeId(2)));
}

/// Renders a changed endpoint for each subsequent stream, which reuses the rendered and compressed message.
#[divan::bench(args = [1_000, 10_000, 100_000])]
fn render_cached_change(bencher: Bencher, nodes: u64) {
    let mut tailnet = Tailnet::of(nodes);
    tailnet.endpoint(NodeId(2));
    let mut rendering = first_stream(&tailnet.state);
    bencher.bench_local(|| rendering.endpoint_change(&tailnet.state, NodeId(2)));
}

/// Renders a full map after other nodes have received theirs.
#[divan::bench(args = [1_000, 10_000], sample_count = 20, sample_size = 1)]
fn render_full_map(bencher: Bencher, nodes: u64) {
    let tailnet = Tailnet::of(nodes);
    let rendering = first_stream(&tailnet.state);
    let bytes = rendering.full_map(&tailnet.state);
    bencher.counter(BytesCount::new(bytes)).bench_local(|| rendering.full_map(&tailnet.state));
}

/// Compresses JSON with the zstd settings for incremental maps. Throughput is measured in uncompressed bytes.
#[divan::bench(args = [200, 2_000, 200_000])]
fn compress_json(bencher: Bencher, bytes: usize) {
    let mut json = Vec::new();
    for n in 0.. {
        if json.len() >= bytes {
            break;
        }
        let key = PrivateKey([n as u8; 32]).public();
        let _ = write!(json, "{{\"NodeID\":{n},\"Key\":\"{}\",\"Endpoints\":[\"192.0.2.7:41641\"]}},", NodeKey(key));
    }
    json.truncate(bytes);
    bencher.counter(BytesCount::new(bytes)).bench_local(|| compressed_len(black_box(&json)));
}

/// Encrypts a full record with ChaCha20-Poly1305. This is the upper bound on fan-out throughput.
#[divan::bench]
fn encrypt_record(bencher: Bencher) {
    let mut records = RecordEncryptor::new(&[7; 32]);
    bencher.counter(BytesCount::new(RecordEncryptor::BYTES)).bench_local(|| records.seal_full());
}

/// Runs both sides of a Noise handshake. The server accounts for half of the time.
#[divan::bench]
fn noise_handshake(bencher: Bencher) {
    let (server, machine) = (PrivateKey::generate(), PrivateKey::generate());
    bencher.bench_local(|| {
        let client = Initiator::new(black_box(&machine), &black_box(&server).public(), 142);
        let accepted = respond(black_box(&server), &client.initiation);
        accepted.is_ok_and(|accepted| client.finish(&accepted.response).is_ok())
    });
}

/// Appends one log entry to a file and syncs it. This is the lower bound on write latency. Set `TMPDIR` to choose the
/// disk to measure.
#[divan::bench(args = [512, 65_536], sample_count = 50, sample_size = 4)]
fn append_and_sync(bencher: Bencher, bytes: usize) {
    let mut file = tempfile::tempfile().expect("a temporary file");
    let entry = vec![7; bytes];
    bencher.counter(ItemsCount::new(1u32)).bench_local(|| {
        file.write_all(&entry).expect("the disk has room");
        file.sync_data().expect("the disk syncs");
    });
}

struct Tailnet {
    state: State,
    nodes: u64,
    endpoints: u32,
}

const SECRET: &str = "secret";

impl Tailnet {
    /// Returns a tailnet whose nodes all belong to one user and see each other.
    fn of(nodes: u64) -> Self {
        let mut tailnet = Self { state: new_state(), nodes: 0, endpoints: 0 };
        tailnet.run(create_user("alice".into()));
        tailnet.run(create_key("key".into(), SECRET, Owner::User(UserId(1))));
        for _ in 0..nodes {
            tailnet.join();
        }
        tailnet
    }

    fn join(&mut self) {
        self.nodes += 1;
        let key = |kind: u8| {
            let mut key = [kind; 32];
            key[..8].copy_from_slice(&self.nodes.to_be_bytes());
            key
        };
        let registration = Registration {
            seed: self.nodes,
            ..Registration::new(
                MachineKey(key(1)),
                NodeKey(key(2)),
                Hostinfo { hostname: format!("node-{:06}", self.nodes), ..Hostinfo::default() },
                CapVer(142),
            )
        };
        self.run(Command::RegisterWithKey { prefix: "key".into(), hash: SecretHash::of(SECRET), registration });
    }

    fn endpoint(&mut self, node: NodeId) {
        self.endpoints += 1;
        let address = std::net::Ipv4Addr::from_bits(0x0a00_0000 + self.endpoints);
        let update = NodeUpdate {
            node,
            node_key: self.state.node(node).expect("the node exists").node_key,
            cap_ver: CapVer(142),
            disco_key: None,
            endpoints: Some(vec![Endpoint { addr: (address, 41641).into(), kind: 1 }]),
            hostinfo: None,
        };
        self.run(Command::Report(vec![ClientReport::Update(update)]));
    }

    fn run(&mut self, command: Command) {
        apply(&mut self.state, command);
    }
}
