//! Checks the files referenced by a configuration, for `serve` and `configtest`.
//!
//! Problems that do not prevent startup are warnings. URLs are not checked, because a machine may be configured before
//! it has a network connection.

use super::{StartError, directory_permissions, policy_file, relay, tls_files::TlsReload};
use quorumscale_cluster::{check_secrets, has_data, import_noise_key};
use quorumscale_config::{Config, PolicySource, RelayListener, Tls};
use quorumscale_derp::{Certificate, MapLoader, MapSources, load_or_make_key};
use quorumscale_dns::{DnsSettings, RecordsFile};
use quorumscale_state::State;
use rustix::fs::Access;
use std::io;
use std::os::unix::fs::FileTypeExt;
use std::path::Path;

/// The problems found in the files that a configuration refers to.
#[derive(Debug, Default)]
pub struct FileReport {
    /// The problems that prevent a replica from starting.
    pub faults: Vec<StartError>,
    /// The problems that do not prevent startup, each described in one sentence.
    pub warnings: Vec<String>,
}

/// Checks the files that `config` refers to, without creating any files.
pub async fn check(config: &Config) -> FileReport {
    let mut report = FileReport::default();
    report.check_directories(config);
    report.check_keys(config);
    report.check_policy(config).await;
    report.check_extra_records(config).await;
    report.check_relay_maps(config).await;
    report.warnings.extend(quorumscale_util::http_client::environment_warnings());
    report
}

impl FileReport {
    /// Returns all faults as one error, or `Ok` if there are none.
    pub fn into_result(mut self) -> Result<(), StartError> {
        match self.faults.len() {
            0 => Ok(()),
            1 => Err(self.faults.remove(0)),
            count => Err(StartError::new(format!("{count} problems with configured files"), self.text())),
        }
    }

    /// Formats the faults as a single line.
    pub fn text(&self) -> String {
        let faults: Vec<String> = self.faults.iter().map(ToString::to_string).collect();
        faults.join("; ")
    }

    fn add(&mut self, key: &str, checked: Result<(), impl std::fmt::Display>) {
        self.faults.extend(checked.err().map(|error| StartError::new(key, error)));
    }

    /// Adds a fault and returns true if a watched file is a pipe, because opening it would block.
    fn rejects_pipe(&mut self, key: &str, path: &Path) -> bool {
        let is_pipe = path.metadata().is_ok_and(|metadata| metadata.file_type().is_fifo());
        if is_pipe {
            let component = format!("{key} {:?}", path.display().to_string());
            self.faults.push(StartError::new(component, "the path is a pipe: use a regular file"));
        }
        is_pipe
    }

    /// Checks the paths that the server writes to.
    fn check_directories(&mut self, config: &Config) {
        let directories = [("data_dir", &*config.data_dir), ("unix_socket", parent(&config.unix_socket))];
        for (key, directory) in directories {
            let refused = writable(directory).err();
            self.faults.extend(refused.map(|error| directory_permissions::refused(key, directory, error)));
        }
    }

    fn check_keys(&mut self, config: &Config) {
        for (key, reason) in config.source.unreadable_secrets() {
            self.faults.push(StartError::new(*key, reason));
        }
        self.add("initial_api_key", super::initial_api_key::of(config).map(drop));
        if let Some(Tls::Files(files)) = &config.tls {
            self.faults.extend(TlsReload::open(files).err());
        }
        // The Noise key file is only read when a new cluster is created.
        if let Some(path) = config.noise_private_key_path.as_ref().filter(|_| !has_data(&config.data_dir)) {
            self.add("starting the cluster", import_noise_key(path).map(drop));
        }
        let cluster = &config.cluster;
        self.add("starting the cluster", check_secrets(&cluster.secret_path, cluster.previous_secret_path.as_deref()));
        if let Some(relay) = &config.derp.server {
            const KEY: &str = "derp.server.private_key_path";
            match relay.private_key_path.try_exists() {
                Ok(false) => self.add(KEY, writable(parent(&relay.private_key_path))),
                _ => self.add(KEY, load_or_make_key(Some(&relay.private_key_path)).map(drop)),
            }
            let certificate = config.data_dir.join(relay::CERTIFICATE);
            if matches!(relay.listener, RelayListener::Own(_)) && certificate.exists() {
                self.add("the relay's certificate", Certificate::from_files(&certificate, &certificate).map(drop));
            }
        }
        for rules in &config.oidc {
            self.add("login with OpenID Connect", quorumscale_oidc::read_secret(&rules.client_secret).map(drop));
        }
    }

    async fn check_policy(&mut self, config: &Config) {
        let PolicySource::File(Some(path)) = &config.policy else { return };
        if self.rejects_pipe("policy.path", path) {
            return;
        }
        let Err(error) = policy_file::check_first(path, &State::default()).await else { return };
        if has_data(&config.data_dir) {
            self.warnings.push(format!("{error}. If the cluster already has a policy, that policy stays active"));
        } else {
            self.faults.push(error);
        }
    }

    /// Checks the extra DNS records. Problems are warnings, because the file is watched and can be
    /// created or corrected later.
    async fn check_extra_records(&mut self, config: &Config) {
        const KEY: &str = "dns.extra_records_path";
        let Some(path) = &config.dns.extra_records_path else { return };
        if self.rejects_pipe(KEY, path) {
            return;
        }
        let shown = path.display().to_string();
        match RecordsFile::read(path).await {
            Ok(file) => {
                self.warnings.extend(file.warning().map(|warning| format!("{KEY} {shown:?}: {warning}")));
                let settings = DnsSettings { extra_records: file.records, ..config.dns.settings() };
                self.warnings.extend(settings.unasked_records(KEY));
            }
            Err(fault) => {
                self.warnings
                    .push(format!("{KEY} {shown:?}: {fault}: no extra records are served until the file is fixed"));
            }
        }
    }

    async fn check_relay_maps(&mut self, config: &Config) {
        let derp = &config.derp;
        if derp.paths.is_empty() || config.get(quorumscale_config::key::CLUSTER_WITNESS) {
            return;
        }
        let mut loader = MapLoader::new(MapSources { urls: Vec::new(), paths: derp.paths.clone() });
        let loaded = loader.load().await;
        self.warnings.extend(loader.warnings());
        if loaded.map.regions.is_empty() && derp.urls.is_empty() && derp.map.is_none() && derp.server.is_none() {
            return self.faults.push(super::relay_maps::no_relay(&loaded.failed));
        }
        let warning = |failed: &quorumscale_derp::MapError| {
            format!("derp.paths {:?}: {}: ignoring the file", failed.from.to_string(), failed.reason)
        };
        self.warnings.extend(loaded.failed.iter().map(warning));
    }
}

fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Returns an error if the directory is not writable, or if it is missing and cannot be created.
fn writable(directory: &Path) -> io::Result<()> {
    let existing = directory.ancestors().find(|ancestor| ancestor.exists()).unwrap_or(Path::new("."));
    if !existing.is_dir() {
        return Err(io::ErrorKind::NotADirectory.into());
    }
    Ok(rustix::fs::access(existing, Access::WRITE_OK | Access::EXEC_OK)?)
}
