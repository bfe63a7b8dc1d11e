//! Renders the messages that a client displays to its user.

use super::message::Message;
use super::sent_state::{SentState, fingerprint};
use super::{RenderContext, Renderer};
use quorumscale_policy::client_messages::{ClientMessages, next_change};
use quorumscale_tailcfg::CapVer;

/// The first capability version that supports `DisplayMessages`.
const DISPLAY_MESSAGES: CapVer = CapVer(117);

impl Renderer {
    /// Adds the display messages if they differ from those last sent. A new stream starts with none.
    pub(super) fn add_display_messages(&self, context: &RenderContext, sent: &mut SentState, message: &mut Message) {
        let now = *context.now;
        sent.messages_due = next_change(context.state, context.viewer, now);
        let messages = self.settings.load().messages.messages(context.state, &context.policy, context.viewer, now);
        let current = if messages == ClientMessages::default() { 0 } else { fingerprint(&messages) };
        if std::mem::replace(&mut sent.messages, current) == current {
            return;
        }
        message.client_version = messages.version;
        if context.options.cap_ver >= DISPLAY_MESSAGES {
            let warnings = messages.warnings.into_iter().map(|(id, warning)| (id, Some(warning)));
            message.display_messages = Some(warnings.chain([("*", None)]).collect());
        } else {
            message.health = Some(messages.warnings.values().map(ToString::to_string).collect());
        }
    }
}
