//! The certificate of an application's domain, which the leader orders automatically.

use crate::error::OperationError;
use crate::{Options, edit_feature};
use quorumscale_cluster::WriteContext;
use quorumscale_config::Config;
use quorumscale_state::apps::App;
use quorumscale_state::{CertificateId, CertificateStep, Command};

pub fn id(config: &Config, app: &App) -> CertificateId {
    CertificateId { directory: config.ca.directory.clone(), host_name: app.spec.domain.to_string() }
}

/// Cancels the backoff after a failed order, because the admin has fixed something that the cluster cannot observe.
pub async fn retry(options: &Options, ctx: WriteContext, name: &str) -> Result<(), OperationError> {
    let view = options.cluster.linearizable().await?;
    let id = id(&options.settings.config(&view), super::find(&view, name)?);
    let command = Command::AdvanceCertificate { id, step: CertificateStep::TryNow };
    edit_feature(options, ctx, "retrying the certificate", command).await.map(drop)
}
