//! Compares validity, fork resolution and sync with Tailscale's `tka` package on random trees (`tests/clients/tkaoracle/run`).

use super::*;
use base64::{Engine, engine::general_purpose::STANDARD};
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};

const TREES: u64 = 500;
const STEPS: usize = 80;

#[test]
#[ignore = "needs Go: run tests/clients/tkaoracle/run"]
fn agrees_with_tailscale() {
    let signers = [0, 1, 2, 3, 4].map(Signer::new);
    let (mut oracle, mut counts) = (Oracle::start(), Counts::default());
    for seed in 0..TREES {
        oracle.seed = seed;
        let mut tree = Tree::new(seed, &signers);
        oracle.expect(json!({ "genesis": tree.log.genesis() }), true, &tree.log);
        for _ in 0..STEPS {
            tree.compare_entry(&mut oracle, &mut counts);
            if tree.rng.random_bool(0.2) {
                tree.compare_signature(&mut oracle, &mut counts);
            }
            if tree.rng.random_bool(0.1) {
                tree.compare_sync(&mut oracle);
            }
        }
    }
    println!("{TREES} trees: {counts:?}");
    let Counts { extended, forks_won, forks_lost, rejected, valid_signatures, invalid_signatures } = counts;
    let all = [extended, forks_won, forks_lost, rejected, valid_signatures, invalid_signatures];
    assert!(all.iter().all(|count| *count >= TREES), "every outcome should be common");
}

#[derive(Debug, Default)]
struct Counts {
    extended: u64,
    forks_won: u64,
    forks_lost: u64,
    rejected: u64,
    valid_signatures: u64,
    invalid_signatures: u64,
}

/// The program in `tests/clients/tkaoracle`.
struct Oracle {
    process: Child,
    output: BufReader<ChildStdout>,
    /// Identifies the current tree in failure messages.
    seed: u64,
}

impl Oracle {
    fn start() -> Self {
        let program =
            std::env::var("QUORUMSCALE_TKA_ORACLE").expect("tests/clients/tkaoracle/run sets QUORUMSCALE_TKA_ORACLE");
        let mut command = Command::new(quorumscale_testing::project_root().join("tools/isolated"));
        let mut process = command.arg(program).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        Self { output: BufReader::new(process.stdout.take().unwrap()), process, seed: 0 }
    }

    fn call(&mut self, request: &Value) -> Value {
        self.process.stdin.as_mut().unwrap().write_all(format!("{request}\n").as_bytes()).unwrap();
        let mut line = String::new();
        self.output.read_line(&mut line).unwrap();
        serde_json::from_str(&line).expect("the oracle should respond")
    }

    /// Asserts that Tailscale reaches the same verdict, head and keys.
    fn expect(&mut self, request: Value, is_valid: bool, log: &Log) {
        let response = self.call(&request);
        let context = format!("seed {}: {request}: {}", self.seed, response["error"]);
        let describe = |key: &TrustedKey| (key.public.to_string(), json!({ "votes": key.votes, "meta": key.meta }));
        assert_eq!(response["error"].is_null(), is_valid, "{context}");
        assert_eq!(response["head"], json!(log.head()), "{context}");
        assert_eq!(response["keys"], Value::Object(log.keys().map(describe).collect()), "{context}");
    }
}

impl Drop for Oracle {
    fn drop(&mut self) {
        // Waiting closes the oracle's input, which makes it exit.
        let _ = self.process.wait();
    }
}

struct Tree<'a> {
    rng: StdRng,
    signers: &'a [Signer],
    log: Log,
}

impl<'a> Tree<'a> {
    fn new(seed: u64, signers: &'a [Signer]) -> Self {
        let mut rng = StdRng::seed_from_u64(seed);
        let count = rng.random_range(1..=signers.len());
        let keys = signers[..count].iter().map(|signer| signer.trusted(rng.random_range(1..=2))).collect();
        Self { log: Log::new(&signers[0].genesis_with(keys, 1)).unwrap(), rng, signers }
    }

    fn compare_entry(&mut self, oracle: &mut Oracle, counts: &mut Counts) {
        let (head, parent) = (self.log.head(), self.parent());
        let bytes = encode_aum(parent, self.action(), &self.signers_after(parent));
        let bytes = self.maybe_corrupt(bytes);
        let result = Aum::verify(&bytes).map(|entry| self.log.insert(&entry));
        match result {
            // Tailscale accepts these copies.
            Ok(Err(LogError::Replay(_))) => return,
            Ok(Ok(())) if parent == Some(head) => counts.extended += 1,
            Ok(Ok(())) if self.log.head() != head => counts.forks_won += 1,
            Ok(Ok(())) => counts.forks_lost += 1,
            _ => counts.rejected += 1,
        }
        oracle.expect(json!({ "entry": STANDARD.encode(bytes) }), result == Ok(Ok(())), &self.log);
    }

    fn compare_signature(&mut self, oracle: &mut Oracle, counts: &mut Counts) {
        let rotations = *[0, 0, 1, 1, 2, 3, 15, 16].choose(&mut self.rng).unwrap();
        let bytes = self.signature(rotations).to_value().encode();
        let bytes = self.maybe_corrupt(bytes);
        let key = node(rotations + u8::from(self.rarely()));
        let is_valid = NodeKeySignature::verify(&bytes)
            .is_ok_and(|signature| signature.node_key() == key && self.log.trusts(&signature.signer()));
        counts.valid_signatures += u64::from(is_valid);
        counts.invalid_signatures += u64::from(!is_valid);
        oracle.expect(json!({ "signature": STANDARD.encode(bytes), "nodeKey": key }), is_valid, &self.log);
    }

    /// Asserts that one sync brings a client to the head, even from a branch that has since lost.
    fn compare_sync(&self, oracle: &mut Oracle) {
        let theirs: Vec<AumHash> = serde_json::from_value(oracle.call(&json!({}))["offer"].take()).unwrap();
        let Offer { head, ancestors, missing } = self.log.offer(theirs);
        oracle.expect(json!({ "sync": { "head": head, "ancestors": ancestors, "missing": missing } }), true, &self.log);
    }

    fn rarely(&mut self) -> bool {
        self.rng.random_bool(0.04)
    }

    fn signer(&mut self) -> &'a Signer {
        self.signers.choose(&mut self.rng).unwrap()
    }

    fn maybe_corrupt(&mut self, mut bytes: Vec<u8>) -> Vec<u8> {
        // The end is a signature or a key. Elsewhere, the result could be an encoding that only Tailscale tolerates.
        let position = bytes.len().saturating_sub(self.rng.random_range(1..=32));
        bytes[position] ^= u8::from(self.rarely());
        bytes
    }

    fn parent(&mut self) -> Option<AumHash> {
        let candidates: Vec<AumHash> = match self.rng.random_range(0..50) {
            0 => Vec::new(),
            1 => vec![AumHash(self.rng.random())],
            2..10 => self.log.entries.keys().copied().collect(),
            10..25 => self.log.chain().map(Aum::hash).collect(),
            _ => vec![self.log.head()],
        };
        candidates.choose(&mut self.rng).copied()
    }

    /// Returns signers that are usually trusted at the parent.
    fn signers_after(&mut self, parent: Option<AumHash>) -> Vec<&'a Signer> {
        let parent = parent.filter(|_| !self.rarely()).and_then(|parent| self.log.entries.get(&parent));
        let is_trusted = |signer: &&Signer| parent.is_none_or(|parent| parent.trust.keys.contains_key(&signer.key()));
        let candidates: Vec<&'a Signer> = self.signers.iter().filter(is_trusted).collect();
        let count = if self.rarely() { 0 } else { self.rng.random_range(1..=2) };
        candidates.sample(&mut self.rng, count).copied().collect()
    }

    /// Returns a key that usually has few votes, so that forks often tie.
    fn key(&mut self) -> TrustedKey {
        let votes: &[u32] = if self.rarely() { &[0, 4096, 4097] } else { &[1, 1, 2] };
        let sizes: &[usize] = if self.rarely() { &[509, 510] } else { &[0, 30] };
        let meta = match self.rng.random_bool(0.5) {
            true => meta(*sizes.choose(&mut self.rng).unwrap()),
            false => Default::default(),
        };
        TrustedKey { public: self.signer().key(), votes: *votes.choose(&mut self.rng).unwrap(), meta }
    }

    fn action(&mut self) -> Action {
        let key = self.key();
        match self.rng.random_range(0..10) {
            0..3 => Action::AddKey(key),
            3..5 => Action::RemoveKey(key.public),
            5..7 => {
                let votes = self.rng.random_bool(0.7).then_some(key.votes);
                Action::UpdateKey { key: key.public, votes, meta: Some(key.meta) }
            }
            7..9 => Action::Checkpoint(self.checkpoint()),
            _ => Action::NoOp { kind: *[0, 1, 2, 3, 3, 3, 4, 5, 6, 255].choose(&mut self.rng).unwrap() },
        }
    }

    fn checkpoint(&mut self) -> Checkpoint {
        let values = *[0, 1, 1, 1, 1, 2, 2, 32, 33].choose(&mut self.rng).unwrap();
        let step = u8::from(!self.rarely());
        Checkpoint {
            disablement_values: (0..values).map(|n: u8| [n * step; 32]).collect(),
            keys: (0..self.rng.random_range(0..4)).map(|_| self.key()).collect(),
            id: [u64::from(!self.rarely()), u64::from(!self.rarely())],
        }
    }

    /// Returns a signature for `node(rotations)`, in which any layer may have the wrong signer.
    fn signature(&mut self, rotations: u8) -> Layer {
        let (admin, mut holder) = (self.signer(), self.signer());
        let signer = if self.rarely() { self.signer().key() } else { admin.key() };
        let claim = match self.rng.random_bool(0.3) {
            true => Claim::Credential { signer },
            false => Claim::Direct { node_key: node(0), signer },
        };
        let mut layer = admin.layer(claim, (!self.rarely()).then(|| holder.key()));
        for n in 1..=rotations {
            let author = if self.rarely() { self.signer() } else { holder };
            let next = self.rarely().then(|| self.signer());
            layer = author.layer(Claim::Rotation { node_key: node(n), nested: Box::new(layer) }, next.map(Signer::key));
            holder = next.unwrap_or(holder);
        }
        layer
    }
}
