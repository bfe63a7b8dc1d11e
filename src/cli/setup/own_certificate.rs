//! Chooses the operator's own certificate for the server, instead of one from Let's Encrypt.

use super::entry_point::{EntryPoint, Route};
use crate::cli::context::Context;
use crate::cli::error::Error;
use quorumscale_config::{Config, ServerUrl, Tls, TlsFiles};
use quorumscale_state::State;
use quorumscale_util::tls::verify_local;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

#[derive(Debug, clap::Args)]
pub(super) struct CertificateArgs {
    /// PEM file with your own certificate chain for the server's URL, instead of one from Let's Encrypt
    #[arg(long, value_name = "string", requires = "tls_key")]
    tls_cert: Option<PathBuf>,
    /// PEM file with the private key for --tls-cert
    #[arg(long, value_name = "string", requires = "tls_cert")]
    tls_key: Option<PathBuf>,
}

impl CertificateArgs {
    /// Returns the files from the flags, or else those of the configuration that is being replaced. Writes nothing.
    pub(super) fn choose(
        &self,
        context: &mut Context<'_>,
        entry: &EntryPoint,
        replaced: Option<&Config>,
    ) -> Result<Option<TlsFiles>, Error> {
        let Some((cert, key)) = self.tls_cert.as_deref().zip(self.tls_key.as_deref()) else {
            return replaced.map_or(Ok(None), |replaced| inherit(context, &entry.url, replaced));
        };
        if !entry.url.is_https() {
            return Err(Error::message(format!(
                "--tls-cert needs an HTTPS URL, not {}: add --server-url https://NAME",
                entry.url
            )));
        }
        let files = absolute(cert, key);
        match problem(&read(&files)?, &files, &entry.url) {
            // A load balancer may present another certificate to clients.
            Some(problem) if entry.route == Route::LoadBalancer => context.warn(&problem),
            Some(problem) => return Err(Error::message(problem)),
            None => {}
        }
        Ok(Some(files))
    }
}

fn inherit(context: &mut Context<'_>, url: &ServerUrl, replaced: &Config) -> Result<Option<TlsFiles>, Error> {
    let Some(Tls::Files(files)) = replaced.tls.as_ref().filter(|_| url.is_https()) else { return Ok(None) };
    let files = absolute(&files.cert, &files.key);
    let problem = read(&files).map(|certificate| problem(&certificate, &files, url));
    if replaced.server_url.host() != url.host() && !matches!(problem, Ok(None)) {
        return Ok(None);
    }
    if let Some(problem) = problem? {
        context.warn(&problem);
    }
    context.eprintln(&format!("Keeping the certificate in {}", files.cert.display()));
    Ok(Some(files))
}

fn absolute(cert: &Path, key: &Path) -> TlsFiles {
    let [cert, key] = [cert, key].map(|path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned()));
    TlsFiles { cert, key }
}

/// Returns the server's certificate, after checking that the key belongs to it.
fn read(files: &TlsFiles) -> Result<CertificateDer<'static>, Error> {
    let unusable = |reason: &dyn std::fmt::Display| {
        Error::message(format!(
            "cannot use the certificate in {}: {reason}. Pass a certificate and its key with --tls-cert and --tls-key",
            files.cert.display()
        ))
    };
    let pair = quorumscale_derp::Certificate::from_files(&files.cert, &files.key).and_then(|it| it.certified_key());
    pair.map_err(|error| unusable(&error))?.cert.first().cloned().ok_or_else(|| unusable(&"the file is empty"))
}

/// Returns the reason why clients would reject a certificate at `url`, even if they trust its issuer.
fn problem(certificate: &CertificateDer<'_>, files: &TlsFiles, url: &ServerUrl) -> Option<String> {
    let reason = match ServerName::try_from(url.host()) {
        Ok(name) => verify_local(certificate, &name, UnixTime::now()).err()?.to_string(),
        Err(error) => error.to_string(),
    };
    Some(format!(
        "clients would reject the certificate in {} ({reason}): use a current certificate for {}",
        files.cert.display(),
        url.host()
    ))
}

/// Fails if the cluster in a backup served `url` with a certificate that the backup doesn't contain.
pub(super) fn check_in_backup(state: &State, url: &ServerUrl) -> Result<(), Error> {
    if !url.is_https() || state.certificates().any(|(id, _)| id.host_name == url.host()) {
        return Ok(());
    }
    Err(Error::message(format!(
        "the old cluster used your own certificate for {url}, which is not in the backup: add --tls-cert FILE and \
         --tls-key FILE. To switch to Let's Encrypt, add --server-url {url}. If a proxy terminates TLS, use \"backup \
         restore\" with your own configuration"
    )))
}

/// Copies back the files that were in `data_dir` before it was moved to `moved_to`.
pub(super) fn copy_back(files: &TlsFiles, data_dir: &Path, moved_to: &Path) -> Result<(), Error> {
    for path in [&files.cert, &files.key] {
        let (Ok(inside), Some(directory)) = (path.strip_prefix(data_dir), path.parent()) else { continue };
        let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(directory);
        created.and_then(|()| fs::copy(moved_to.join(inside), path)).map_err(|error| {
            Error::message(format!("copying {} back from {}: {error}", path.display(), moved_to.display()))
        })?;
    }
    Ok(())
}
