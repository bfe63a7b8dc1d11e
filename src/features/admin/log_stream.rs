//! Configures the audit log's stream.

use crate::error::OperationError;
use crate::{Options, write};
use quorumscale_cluster::WriteContext;
use quorumscale_state::{Command, LogStreamConfig, LogStreamEdit};

pub async fn set(options: &Options, ctx: WriteContext, config: LogStreamConfig) -> Result<(), OperationError> {
    let edit = LogStreamEdit::Set(Box::new(config));
    write(options, ctx, "configuring the log stream", Command::EditLogStream { edit }).await.map(drop)
}

pub async fn delete(options: &Options, ctx: WriteContext) -> Result<(), OperationError> {
    write(options, ctx, "deleting the log stream", Command::EditLogStream { edit: LogStreamEdit::Delete })
        .await
        .map(drop)
}
