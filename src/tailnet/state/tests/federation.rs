//! Federated identities, updates of OAuth clients, and the key for ID tokens.

use super::*;

fn settings(scope: &str) -> OauthSettings {
    OauthSettings {
        scopes: [scope.parse().expect("a scope")].into(),
        tags: tags(&["tag:ci"]),
        description: "CI".into(),
    }
}

fn trust(subject: &str) -> TrustRules {
    let (issuer, audience) = ("https://ci.example.com".into(), "quorumscale".into());
    TrustRules { issuer, subject: subject.into(), audience, claims: Default::default() }
}

fn create(id: &str) -> Command {
    let edit = FederationEdit::Create { trust: trust("repo:*"), settings: settings("auth_keys"), creator: None };
    Command::EditFederatedIdentity { id: id.into(), edit }
}

#[test]
fn only_new_trust_rules_change_version() {
    let mut world = World::new();
    let update = |subject, scope| Command::EditFederatedIdentity {
        id: "fed-1".into(),
        edit: FederationEdit::Update { trust: trust(subject), settings: settings(scope) },
    };
    assert!(matches!(world.refused(update("repo:*", "all")), Refused::Missing(_)));
    world.ok(create("fed-1"));
    assert_eq!(world.refused(create("fed-1")), Refused::KeyPrefixTaken);
    for (subject, scope, version) in [("repo:*", "all", 1), ("repo:web", "all", 2), ("repo:*", "all", 3)] {
        world.ok(update(subject, scope));
        assert_eq!(world.state.federated_identity("fed-1").expect("the identity").trust_version, version);
    }
}

#[test]
fn federated_identities_are_bounded() {
    let mut world = World::new();
    world.in_bulk(|world| {
        for number in 0..FederatedIdentity::MAX_COUNT {
            world.ok(create(&format!("fed-{number}")));
        }
    });
    assert!(matches!(world.refused(create("fed-extra")), Refused::Conflict(_)));
    world.ok(Command::EditFederatedIdentity { id: "fed-0".into(), edit: FederationEdit::Delete });
    world.ok(create("fed-extra"));
}

#[test]
fn deleting_client_removes_update_time() {
    let mut world = World::new();
    let (id, OauthSettings { scopes, tags, .. }) = (String::from("0123456789ab"), settings("all"));
    let (hash, note) = (SecretHash::of("s"), KeyNote::default());
    world.ok(Command::CreateOauthClient { id: id.clone(), hash, scopes, tags, note });
    world.ok(Command::UpdateOauthClient { id: id.clone(), settings: settings("auth_keys") });
    assert_eq!(keys_in(&world.state, "oauth_client_updates").len(), 1);
    world.ok(Command::DeleteOauthClient { id });
    assert!(keys_in(&world.state, "oauth_client_updates").is_empty());
}

#[test]
fn first_id_token_key_stays_until_replaced() {
    let mut world = World::new();
    for (id, replace, expected) in [("a", false, "a"), ("b", false, "a"), ("c", true, "c")] {
        world.ok(Command::PutIdTokenKey { key: IdTokenKey { id: id.into(), ..IdTokenKey::default() }, replace });
        assert_eq!(world.state.id_token_key().expect("a key").id, expected);
    }
}

#[test]
fn only_a_new_issuer_of_id_tokens_defaults_to_unique_ids() {
    for format in [PREVIOUS_FORMAT, COMMAND_FORMAT] {
        let mut world = World::with_format(super::settings(), format);
        for replace in [false, true] {
            world.ok(Command::PutIdTokenKey { key: IdTokenKey::default(), replace });
            assert_eq!(world.state.id_token_key().expect("a key").defaults_to_unique_id, format == COMMAND_FORMAT);
            world.format = COMMAND_FORMAT;
        }
    }
}
