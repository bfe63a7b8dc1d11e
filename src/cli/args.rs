//! The global flags. Value names follow the type names in the help output of cobra, the library that Headscale uses.

use super::output::Format;
use clap::Args;
use quorumscale_util::sensitive::Sensitive;
use std::path::PathBuf;

/// Flags that every command has.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct Globals {
    /// Configuration file (default: config.yaml in /etc/quorumscale, /etc/headscale, ~/.headscale or .)
    #[arg(short, long, global = true, value_name = "string")]
    pub(super) config: Option<PathBuf>,
    /// Output format: 'text', 'json', 'json-line' or 'yaml' (default: text)
    #[arg(short, long, global = true, value_name = "string", value_parser = Format::named)]
    pub(super) output: Option<Format>,
    /// Do not ask for confirmation
    #[arg(long, global = true)]
    pub(super) force: bool,
    /// Comma-separated server URLs to use instead of the local socket, tried in order
    #[arg(long, global = true, value_name = "urls")]
    pub(super) server: Option<String>,
    /// API key for --server, or file:PATH
    #[arg(long, global = true, value_name = "string", value_parser = super::secret::parse)]
    pub(super) api_key: Option<Sensitive<String>>,
    /// Tailnet to manage, if the cluster has several (default: the API key's tailnet, or "default")
    #[arg(long, global = true, value_name = "name")]
    pub(super) tailnet: Option<String>,
}
