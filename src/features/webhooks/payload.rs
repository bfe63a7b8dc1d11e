//! Builds the body of a request from the oldest events in a queue.

use crate::{chat, message};
use bytes::Bytes;
use quorumscale_state::{
    Alert, AlertKind, QueuedEvent, Role, State, WebhookEvent, WebhookEventKind, WebhookProvider, WebhookSubject,
};
use serde_json::{Value, json};

/// The maximum number of events in a request.
const MAX_BATCH: usize = 100;

/// The inputs of a request body, other than its events.
pub(crate) struct Context<'a> {
    pub state: &'a State,
    pub server_url: &'a str,
    /// Whether to leave the policy's text out of a `policyUpdate` event.
    pub omit_policies: bool,
}

/// A request body, and a summary of its events.
pub(crate) struct Payload {
    pub body: Bytes,
    pub count: usize,
    /// The distinct kinds of the events.
    pub kinds: Vec<WebhookEventKind>,
}

impl Payload {
    /// Renders as many of the first events as fit in one request. Returns `None` if there are no events.
    pub fn new<'e>(
        provider: WebhookProvider,
        events: impl Iterator<Item = QueuedEvent<'e>>,
        context: &Context,
    ) -> Option<Self> {
        let events: Vec<_> = events.take(MAX_BATCH).collect();
        let (body, count) = match provider {
            WebhookProvider::Generic => array(&events, context),
            WebhookProvider::Slack => chat_message(&events, chat::slack),
            WebhookProvider::Discord => chat_message(&events, chat::discord),
            WebhookProvider::Mattermost | WebhookProvider::GoogleChat => chat_message(&events, chat::plain),
        };
        let is_included = |kind: &WebhookEventKind| events.iter().take(count).any(|event| event.name() == kind.name());
        let kinds = WebhookEventKind::ALL.iter().copied().filter(is_included).collect();
        (count > 0).then(|| Self { body: body.to_string().into(), count, kinds })
    }
}

fn chat_message(events: &[QueuedEvent], format: fn(&str) -> Value) -> (Value, usize) {
    let mut length = 0;
    let lines = events.iter().map(|event| chat::line(*event)).take_while(|line| {
        length += line.len() + 1;
        length <= chat::MAX_MESSAGE
    });
    let lines: Vec<_> = lines.collect();
    (format(&lines.join("\n")), lines.len())
}

fn array(events: &[QueuedEvent], context: &Context) -> (Value, usize) {
    // A policy update can be megabytes long. A role update contains lists, so a receiver that expects only strings, as
    // Tailscale's sample does, would reject the other events along with it.
    let is_sent_separately = |event: &QueuedEvent| {
        let QueuedEvent::Tailnet(event) = event else { return false };
        matches!(event.subject, WebhookSubject::Policy { .. } | WebhookSubject::UserRole { .. })
    };
    let count = events.iter().position(is_sent_separately).map_or(events.len(), |position| position.max(1));
    let render = |event: &QueuedEvent| {
        json!({
            "timestamp": event.time().to_string(),
            "version": 1,
            "type": event.name(),
            "tailnet": context.state.base_domain(),
            "message": message::describe(*event, message::single_line),
            "data": match event {
                QueuedEvent::Tailnet(event) => data(event, context),
                QueuedEvent::Alert(alert) => alert_data(alert, context),
            },
        })
    };
    (events[..count].iter().map(render).collect(), count)
}

fn console_page(context: &Context, path: &str) -> String {
    format!("{}{}#/{path}", context.server_url.trim_end_matches('/'), context.state.console_path())
}

fn alert_data(alert: &Alert, context: &Context) -> Value {
    let machine = alert.data.get("nodeID").map(|id| format!("machines/{id}"));
    let page = match alert.kind {
        kind if kind.is_request() => "approve",
        AlertKind::NodeOffline | AlertKind::NodeOnline => machine.as_deref().unwrap_or("machines"),
        AlertKind::RouteUnavailable => "network",
        AlertKind::ServiceUnavailable => "services",
        AlertKind::CredentialSuspended => "keys",
        _ => "cluster",
    };
    let mut data = json!(alert.data);
    data["url"] = console_page(context, page).into();
    data
}

fn data(event: &WebhookEvent, context: &Context) -> Value {
    let page = |path: &str| console_page(context, path);
    let mut data = match &event.subject {
        WebhookSubject::Webhook => return Value::Null,
        WebhookSubject::Node { id, name, owner, expiry } => {
            let url = page(&format!("machines/{id}"));
            let mut data = json!({"nodeID": id.to_string(), "deviceName": name, "managedBy": owner, "url": url});
            if let (WebhookEventKind::NodeKeyExpiringInOneDay | WebhookEventKind::NodeKeyExpired, Some(expiry)) =
                (event.kind, expiry)
            {
                data["expiration"] = expiry.to_string().into();
            }
            data
        }
        WebhookSubject::User { name } => json!({"user": name, "url": page("users")}),
        WebhookSubject::UserRole { name, old, new } => {
            json!({"user": name, "url": page("users"), "oldRoles": [role_title(*old)], "newRoles": [role_title(*new)]})
        }
        WebhookSubject::Policy { .. } if context.omit_policies => json!({"url": page("policy")}),
        WebhookSubject::Policy { version } => {
            let mut data = json!({"url": page("policy")});
            for (field, version) in [("oldPolicy", version.saturating_sub(1)), ("newPolicy", *version)] {
                // The text is omitted if it has left the history while the event was waiting.
                let text = context.state.policy_of_version(version).map(|policy| policy.text.as_str());
                if let Some(text) = text.or((version == 0).then_some("")) {
                    data[field] = text.into();
                }
            }
            data
        }
    };
    if let Some(actor) = &event.actor {
        data["actor"] = actor.as_str().into();
    }
    data
}

/// Returns a role's name as Tailscale's events spell it.
fn role_title(role: Role) -> &'static str {
    match role {
        Role::Member => "Member",
        Role::Auditor => "Auditor",
        Role::NetworkAdmin => "Network admin",
        Role::Admin => "Admin",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::{NodeId, Time};

    fn event(kind: WebhookEventKind, subject: WebhookSubject) -> WebhookEvent {
        WebhookEvent { time: Time(1_700_000_000_000), kind, actor: Some("ann".into()), subject }
    }

    fn user(name: &str) -> WebhookEvent {
        event(WebhookEventKind::UserCreated, WebhookSubject::User { name: name.into() })
    }

    fn render(provider: WebhookProvider, events: &[WebhookEvent]) -> (Value, usize) {
        let context = Context { state: &State::default(), server_url: "https://hs.example.com/", omit_policies: false };
        let payload = Payload::new(provider, events.iter().map(QueuedEvent::Tailnet), &context).unwrap();
        (serde_json::from_slice(&payload.body).unwrap(), payload.count)
    }

    #[test]
    fn node_event_has_tailscales_fields() {
        let (name, owner) = ("web.example.com".into(), "tag:web".into());
        let node = WebhookSubject::Node { id: NodeId(7), name, owner, expiry: Some(Time(0)) };
        let expected = json!([{
            "timestamp": "2023-11-14T22:13:20Z",
            "version": 1,
            "type": "nodeKeyExpired",
            "tailnet": "",
            "message": "Node web.example.com (owned by tag:web) has an expired key",
            "data": {
                "nodeID": "7",
                "deviceName": "web.example.com",
                "managedBy": "tag:web",
                "actor": "ann",
                "expiration": "1970-01-01T00:00:00Z",
                "url": "https://hs.example.com/console/#/machines/7",
            },
        }]);
        assert_eq!(render(WebhookProvider::Generic, &[event(WebhookEventKind::NodeKeyExpired, node)]), (expected, 1));
    }

    #[test]
    fn role_update_is_sent_separately() {
        let role = WebhookSubject::UserRole { name: "bob".into(), old: Role::Member, new: Role::NetworkAdmin };
        let events = [user("a"), user("b"), event(WebhookEventKind::UserRoleUpdated, role), user("c")];
        assert_eq!(render(WebhookProvider::Generic, &events).1, 2);
        let (body, count) = render(WebhookProvider::Generic, &events[2..]);
        assert_eq!((&body[0]["data"]["newRoles"], count), (&json!(["Network admin"]), 1));
        assert_eq!(render(WebhookProvider::Generic, &vec![user("a"); 101]).1, MAX_BATCH);
    }

    #[test]
    fn chat_services_get_their_formats() {
        let text = "User `‹!here›&` was created by `ann`";
        let body = |provider| render(provider, &[user("<!here>&")]).0;
        assert_eq!(body(WebhookProvider::Slack)["text"], text.replace('&', "&amp;"));
        assert_eq!(body(WebhookProvider::Mattermost), json!({"text": text}));
        assert_eq!(body(WebhookProvider::GoogleChat), json!({"text": text}));
        assert_eq!(body(WebhookProvider::Discord), json!({"content": text, "allowed_mentions": {"parse": []}}));

        let (body, count) = render(WebhookProvider::Discord, &vec![user("someone"); MAX_BATCH]);
        let content = body["content"].as_str().unwrap();
        assert!(content.len() <= chat::MAX_MESSAGE && count < MAX_BATCH && content.lines().count() == count);
    }
}
