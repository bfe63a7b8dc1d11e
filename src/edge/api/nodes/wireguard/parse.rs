//! Converts a file to peers for callers other than the CLI.

use crate::rest::body::Body;
use crate::rest::json::Json;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::error_text::has_private_key;
use quorumscale_admin::wireguard::MAX_PEERS;
use quorumscale_admin::wireguard::file::{self, FileError, MAX_FILE, PeerFile, Selection};
use quorumscale_limits::workers::Workers;
use quorumscale_util::text_file;
use schemars::JsonSchema;
use serde::Deserialize;

const ACTION: &str = "reading WireGuard peers";
/// The maximum length of a name, which is one DNS label.
const MAX_NAME: usize = 63;

/// A parsed list takes several times the memory of its text, so a replica parses one at a time.
static PARSING: Workers = Workers::new("WireGuard files", 1, 16);

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct FileToParse {
    /// A wg-quick file without the values of `PrivateKey` and `PresharedKey`, or a server list of Mullvad or gluetun.
    #[schemars(length(max = MAX_FILE))]
    content: String,
    /// The name of the peer in a wg-quick file, or a prefix for the names in a server list.
    name: String,
    /// The name of the file. A wg-quick peer is named after it by default.
    file_name: String,
    /// The provider to select from a list of several.
    provider: String,
    /// The names or codes of the countries to select from a server list.
    countries: Vec<String>,
    /// The cities to select from a server list.
    cities: Vec<String>,
    /// The port of the servers in a list. The default is the provider's usual port.
    port: String,
}

#[derive(Debug, thiserror::Error)]
enum ParseError {
    #[error("the file has a private or preshared key, which was discarded: remove those values before you send it")]
    PrivateKey,
    #[error("expected a wg-quick file with a [Peer] section, or a server list of Mullvad or gluetun in JSON")]
    Format,
    #[error("provider, countries, cities and port only apply to server lists: omit them for a wg-quick file")]
    Filters,
    #[error("a name must have 1 to {MAX_NAME} characters: specify another")]
    Name,
    #[error("the port {0:?} must be between 1 and 65535")]
    Port(String),
    #[error("the file has {0} peers, and the limit is {MAX_PEERS}: select fewer countries or cities")]
    TooMany(usize),
    #[error(transparent)]
    File(#[from] FileError),
}

pub(super) async fn parse(Body(body): Body<FileToParse, MAX_FILE>) -> Result<Json<PeerFile>, OperationError> {
    let parsed = PARSING.run(move || body.read()).await?;
    parsed.map(Json).map_err(|error| OperationError::conflict(ACTION).because(error))
}

impl FileToParse {
    fn read(self) -> Result<PeerFile, ParseError> {
        let Self { content, name, file_name, provider, countries, cities, port } = self;
        let text = text_file::without_mark(&content);
        if has_private_key(text) {
            return Err(ParseError::PrivateKey);
        }
        let is_wg_quick = file::is_wg_quick(text);
        let name = if name.is_empty() && is_wg_quick { file::name_of_file(&file_name) } else { name };
        if name.len() > MAX_NAME || name.is_empty() && is_wg_quick {
            return Err(ParseError::Name);
        }
        let file = if is_wg_quick {
            if !(provider.is_empty() && countries.is_empty() && cities.is_empty() && port.is_empty()) {
                return Err(ParseError::Filters);
            }
            file::read_wg_quick(text, &name)?
        } else {
            let number = || port.parse().ok().filter(|port| *port != 0).ok_or_else(|| ParseError::Port(port.clone()));
            let port = (!port.is_empty()).then(number).transpose()?;
            let document = serde_json::from_str(text).map_err(|_| ParseError::Format)?;
            let selection = Selection { provider, countries, cities, port, prefix: name };
            file::read_server_list(&document, &selection)?.ok_or(ParseError::Format)?
        };
        if file.peers.len() > MAX_PEERS { Err(ParseError::TooMany(file.peers.len())) } else { Ok(file) }
    }
}
