//! Reads WireGuard peers from wg-quick files and from the server lists of VPN providers.
//!
//! The CLI calls this module directly, so a file never leaves the admin's machine. The console removes everything but
//! the public fields from a file, and then calls it through the API.

mod countries;
mod selection;
mod server_list;
#[cfg(test)]
mod tests;
mod wg_quick;

pub use selection::Selection;

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

/// The size limit of a file, in bytes.
pub const MAX_FILE: usize = 16 << 20;

/// The step that remains after adding a peer.
const REGISTER_KEYS: &str = "Each client connects with its own key, so register the clients' public keys with the \
                             provider or the peer. Once the peer is added, \"nodes wireguard-config\" and its page in \
                             the console list them.";

/// The peers in a file.
#[derive(Debug, Default, JsonSchema, Serialize)]
pub struct PeerFile {
    /// The peers, in the form that `addWireguardPeers` accepts once they have an owner.
    pub peers: Vec<FilePeer>,
    /// The parts of the file that are not used, and the steps that remain.
    pub notes: Vec<String>,
}

/// The settings of a peer that a file provides.
#[derive(Debug, Default, PartialEq, Eq, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FilePeer {
    pub name: String,
    pub public_key: String,
    pub endpoints: Vec<String>,
    pub routes: Vec<String>,
    pub masquerade_addresses: Vec<String>,
    pub dns: Vec<String>,
    pub jailed: bool,
    pub country: String,
    pub country_code: String,
    pub city: String,
}

/// Why a file has no usable peers. No variant quotes text that could be a secret.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    #[error(transparent)]
    WgQuick(#[from] wg_quick::WgQuickError),
    #[error(transparent)]
    ServerList(#[from] server_list::ListError),
    #[error(transparent)]
    Selection(#[from] selection::SelectionError),
}

/// Returns true if text has the sections of a wg-quick file.
pub fn is_wg_quick(text: &str) -> bool {
    wg_quick::has_sections(text)
}

/// Reads a wg-quick file. The peer gets `name`, with a number if there are several.
pub fn read_wg_quick(text: &str, name: &str) -> Result<PeerFile, FileError> {
    Ok(wg_quick::read(text, name)?)
}

/// Reads the selected servers from a list of Mullvad or gluetun. Returns `None` if the document is not such a list.
pub fn read_server_list(document: &Value, selection: &Selection) -> Result<Option<PeerFile>, FileError> {
    let Some(servers) = server_list::read(document)? else { return Ok(None) };
    Ok(Some(selection.apply(servers)?))
}

/// Derives a node name from a file name, such as `se-got-wg-001` from `SE_got_wg_001.conf`.
pub fn name_of_file(file_name: &str) -> String {
    label(file_name.rsplit_once('.').map_or(file_name, |(stem, _)| stem))
}

/// Converts text to lowercase words that are separated by dashes, without accents.
fn label(text: &str) -> String {
    const ACCENTS: [(&str, char); 11] = [
        ("àáâãäåă", 'a'),
        ("çč", 'c'),
        ("èéêë", 'e'),
        ("ìíîïı", 'i'),
        ("ñń", 'n'),
        ("òóôõöø", 'o'),
        ("ùúûü", 'u'),
        ("ý", 'y'),
        ("šșş", 's'),
        ("ž", 'z'),
        ("ł", 'l'),
    ];
    let plain = |c: char| ACCENTS.iter().find(|(accented, _)| accented.contains(c)).map_or(c, |(_, plain)| *plain);
    let is_combining = |c: &char| ('\u{300}'..='\u{36f}').contains(c);
    let text: String = text.to_lowercase().chars().filter(|c| !is_combining(c)).map(plain).collect();
    text.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-")
}
