//! A function from release 0.1.0 that only other programs use.

use crate::{ClientSecret, Config, PolicySource, Tls};
use std::path::Path;

/// Returns a message for each file that the configuration names and that cannot be opened.
#[deprecated = "use `quorumscale::server::check_files`, which also checks the contents"]
pub fn missing_files(config: &Config) -> Vec<String> {
    let mut files: Vec<(&str, &Path)> = Vec::new();
    if let Some(Tls::Files(tls)) = &config.tls {
        files.extend([("tls_cert_path", tls.cert.as_path()), ("tls_key_path", &tls.key)]);
    }
    if let PolicySource::File(Some(path)) = &config.policy {
        files.push(("policy.path", path));
    }
    if let Some(previous) = &config.cluster.previous_secret_path {
        files.extend([
            ("cluster.secret_path", config.cluster.secret_path.as_path()),
            ("cluster.previous_secret_path", previous),
        ]);
    }
    for provider in &config.oidc {
        if let ClientSecret::File(path) = &provider.client_secret {
            files.push(("oidc.client_secret_path", path));
        }
    }
    files.extend(config.dns.extra_records_path.iter().map(|path| ("dns.extra_records_path", path.as_path())));
    let problem = |(key, path): (&str, &Path)| {
        let error = std::fs::File::open(path).err()?;
        Some(format!("{key} {:?}: {error}", path.display().to_string()))
    };
    files.into_iter().filter_map(problem).collect()
}
