//! Configures the audit log's stream.

use super::write;
use crate::Options;
use crate::rest::problem::ApiError;
use crate::rest::request::WriteContext;
use quorumscale_state::{Command, LogStreamConfig, LogStreamEdit};

pub(crate) async fn set(options: &Options, ctx: WriteContext, config: LogStreamConfig) -> Result<(), ApiError> {
    let edit = LogStreamEdit::Set(Box::new(config));
    write(options, ctx, "configuring the log stream", Command::EditLogStream { edit }).await.map(drop)
}

pub(crate) async fn delete(options: &Options, ctx: WriteContext) -> Result<(), ApiError> {
    write(options, ctx, "deleting the log stream", Command::EditLogStream { edit: LogStreamEdit::Delete })
        .await
        .map(drop)
}
