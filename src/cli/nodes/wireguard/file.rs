//! Reads the peers in `--file`, and combines them with the other flags.

use super::args::Add;
use super::peer_list::{self, ListError};
use quorumscale_api::types::error_text::few;
use quorumscale_api::types::wireguard_file::{self, FileError, FilePeer, MAX_FILE, PeerFile, Selection};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::io::{self, Read};
use std::net::SocketAddr;
use std::path::Path;

/// Why a file with peers could not be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReadError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("the file is larger than {} MiB: use the list of a single provider", MAX_FILE >> 20)]
    TooLarge,
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    List(#[from] ListError),
    #[error("the file is not a server list of Mullvad or gluetun: remove --provider and --port")]
    NotServerList,
    #[error("each peer in the file has its own name: remove the argument NAME")]
    Named,
    #[error("the file has {0} peers, which cannot share --public-key or --endpoint: remove the flag")]
    SharedIdentity(usize),
    #[error("cannot resolve the endpoint {0:?}: replace the host name with its IP address, or use --endpoint IP:PORT")]
    Unresolved(String),
}

/// Returns the peers for the request, and notes about the file.
pub(super) async fn read(path: &Path, args: &Add) -> Result<(Vec<Value>, Vec<String>), ReadError> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(MAX_FILE as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > MAX_FILE {
        return Err(ReadError::TooLarge);
    }
    let text = quorumscale_util::text_file::decode(bytes)?;
    if wireguard_file::is_wg_quick(&text) {
        let name = || wireguard_file::name_of_file(&path.file_name().unwrap_or_default().to_string_lossy());
        return wg_quick(&text, &args.name.clone().unwrap_or_else(name), args).await;
    }
    let document = peer_list::parse(&text)?;
    match wireguard_file::read_server_list(&document, &selection(args))? {
        Some(file) => server_list(file, args),
        None if args.has_list_flags() => Err(ReadError::NotServerList),
        None if args.name.is_some() => Err(ReadError::Named),
        None => Ok((peer_list::peers(document, &args.fields())?, Vec::new())),
    }
}

async fn wg_quick(text: &str, name: &str, args: &Add) -> Result<(Vec<Value>, Vec<String>), ReadError> {
    if args.has_list_flags() {
        return Err(ReadError::NotServerList);
    }
    let mut file = wireguard_file::read_wg_quick(text, name)?;
    if args.endpoint.is_empty() {
        let note = resolve_endpoints(&mut file.peers).await?;
        file.notes.extend(note);
    }
    if !args.jailed && file.peers.iter().any(|peer| peer.routes.iter().any(|route| route.ends_with("/0"))) {
        file.notes.push("If you don't control this exit node, use --jailed to block connections from it.".into());
    }
    override_with(file, args.fields())
}

fn server_list(mut file: PeerFile, args: &Add) -> Result<(Vec<Value>, Vec<String>), ReadError> {
    if args.masquerade_address.is_empty() {
        let note = "A provider only accepts packets from the address that it assigns to a key. Set that address with \
                    --masquerade-address NODE=IP, and use --replace to change it later.";
        file.notes.push(note.into());
    }
    let mut flags = args.fields();
    // These selected the servers.
    flags.retain(|name, _| !["country", "countryCode", "city"].contains(&name.as_str()));
    override_with(file, flags)
}

fn selection(args: &Add) -> Selection {
    Selection {
        provider: args.provider.clone().unwrap_or_default(),
        countries: [&args.country[..], &args.country_code].concat(),
        cities: args.city.clone(),
        port: args.port.map(u16::from),
        prefix: args.name.clone().unwrap_or_default(),
    }
}

/// Applies the flags that are set. They take precedence, because the file was written by someone else.
fn override_with(file: PeerFile, mut flags: Map<String, Value>) -> Result<(Vec<Value>, Vec<String>), ReadError> {
    flags.retain(|name, value| name != "name" && ![Value::Null, json!([]), json!(false)].contains(value));
    if file.peers.len() > 1 && (flags.contains_key("publicKey") || flags.contains_key("endpoints")) {
        return Err(ReadError::SharedIdentity(file.peers.len()));
    }
    let apply = |peer: &FilePeer| {
        let mut peer = json!(peer);
        flags.iter().for_each(|(name, value)| peer[name] = value.clone());
        peer
    };
    Ok((file.peers.iter().map(apply).collect(), file.notes))
}

/// Resolves host names once, as wg-quick does. Returns a note if there were any.
async fn resolve_endpoints(peers: &mut [FilePeer]) -> Result<Option<String>, ReadError> {
    let mut resolved = BTreeSet::new();
    for peer in peers {
        let Some(host) = peer.endpoints.pop_if(|endpoint| endpoint.parse::<SocketAddr>().is_err()) else { continue };
        let found: Vec<SocketAddr> = tokio::net::lookup_host(host.clone()).await.into_iter().flatten().collect();
        let first = |is_v4: bool| found.iter().find(|address| address.is_ipv4() == is_v4);
        peer.endpoints.extend([true, false].into_iter().filter_map(first).map(ToString::to_string));
        if peer.endpoints.is_empty() {
            return Err(ReadError::Unresolved(host));
        }
        resolved.insert(format!("{host} is {}", peer.endpoints.join(" and ")));
    }
    let note = format!(
        "Host names are resolved only once: {}. If an address changes, run this command again with --replace.",
        few(&resolved, "; ")
    );
    Ok((!resolved.is_empty()).then_some(note))
}
