//! Records of what is done to the cluster itself.

use super::admin_action;
use crate::Options;
use crate::rest::problem::ApiError;
use crate::rest::request::WriteContext;
use quorumscale_cluster::{RequestContext, Unavailable, WriteError};
use quorumscale_state::{AdminAction, Command};

/// Records what has no command of its own, as a change of the membership has none: that it
/// begins, before it does, and then what became of it. What cannot be recorded is not begun,
/// so that whatever happens to this replica meanwhile, the record says who asked for it.
pub struct AdminActions<'a> {
    options: &'a Options,
    ctx: WriteContext,
    action: &'static str,
    subject: String,
    about: String,
}

impl<'a> AdminActions<'a> {
    /// `about` is what else is to be said of it, such as an address.
    pub async fn begin(
        options: &'a Options,
        ctx: WriteContext,
        action: &'static str,
        subject: String,
        about: &str,
    ) -> Result<Self, ApiError> {
        let recorder = Self { options, ctx, action, subject, about: about.to_owned() };
        Self::must_note(options, &recorder.ctx, recorder.admin_action("begun")).await?;
        Ok(recorder)
    }

    /// Says something else of it from now on.
    pub fn about(self, about: String) -> Self {
        Self { about, ..self }
    }

    /// Records what became of it.
    pub async fn end<T, E: std::fmt::Display>(self, result: Result<T, E>) -> Result<T, E> {
        let admin_action = match &result {
            Ok(_) => self.admin_action("done"),
            Err(error) => admin_action(self.action, self.subject.as_str(), format!("failed: {error}")),
        };
        Self::note(self.options, &self.ctx, admin_action).await;
        result
    }

    /// Records something that is done already, or that has to be possible also where nothing
    /// can be recorded: then the log has it.
    pub async fn note(options: &Options, ctx: &WriteContext, admin_action: AdminAction) {
        if let Err(error) = write(options, ctx, admin_action.clone()).await {
            log(ctx, &admin_action, &error);
        }
    }

    /// Records something that is done only if that is recorded. A cluster with members of a
    /// release that has no record keeps none.
    pub async fn must_note(options: &Options, ctx: &WriteContext, admin_action: AdminAction) -> Result<(), ApiError> {
        match write(options, ctx, admin_action.clone()).await {
            Ok(()) => Ok(()),
            Err(error @ WriteError::Unavailable(Unavailable::Mixed { .. })) => {
                log(ctx, &admin_action, &error);
                Ok(())
            }
            Err(error) => Err(ApiError::write("recording what is about to be done", error)),
        }
    }

    fn admin_action(&self, stage: &str) -> AdminAction {
        let detail = if self.about.is_empty() { stage.to_owned() } else { format!("{stage}: {}", self.about) };
        admin_action(self.action, self.subject.as_str(), detail)
    }
}

async fn write(options: &Options, ctx: &WriteContext, admin_action: AdminAction) -> Result<(), WriteError> {
    // Without a quorum nobody has to wait to hear that.
    if !*options.cluster.quorum().borrow() {
        return Err(Unavailable::NoQuorum.into());
    }
    // The request's own key would name several different writes.
    let asked = RequestContext { idempotency_key: None, ..ctx.0.clone() };
    options.cluster.write_once(asked, Command::Note(admin_action)).await.map(drop)
}

fn log(ctx: &WriteContext, admin_action: &AdminAction, error: &WriteError) {
    let by = ctx.0.origin.as_ref().map(|origin| origin.by.as_str()).unwrap_or_default();
    tracing::warn!(by, ?admin_action, %error, "not in the audit record");
}
