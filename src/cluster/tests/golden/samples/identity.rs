//! Commands for OAuth client updates, federated identities and ID tokens.

use quorumscale_state::{
    Command, FederationEdit, IdTokenKey, KeyNote, OauthSettings, Owner, SecretHash, Time, TrustRules, UserId,
};

pub(super) fn commands() -> Vec<Command> {
    let settings = || OauthSettings {
        scopes: ["auth_keys".parse().unwrap()].into(),
        tags: ["tag:ci".parse().unwrap()].into(),
        description: "CI".into(),
    };
    let trust = |subject: &str| TrustRules {
        issuer: "https://ci.example.com".into(),
        subject: subject.into(),
        audience: "quorumscale".into(),
        claims: [("ref".into(), "refs/heads/*".into())].into(),
    };
    let edit = |id: &str, edit| Command::EditFederatedIdentity { id: id.into(), edit };
    let create = || FederationEdit::Create { trust: trust("repo:*"), settings: settings(), creator: Some(UserId(1)) };
    let key = IdTokenKey {
        id: "a2V5".into(),
        algorithm: "RS256".into(),
        sealed: "c2VhbGVk".into(),
        server_url: "https://hs.example.com".into(),
        ..IdTokenKey::default()
    };
    vec![
        Command::UpdateOauthClient { id: "00112233aabb".into(), settings: settings() },
        edit("fed-00112233aabb", create()),
        edit("fed-00112233aabb", FederationEdit::Update { trust: trust("repo:web"), settings: settings() }),
        edit("fed-445566ccddee", create()),
        edit("fed-445566ccddee", FederationEdit::Delete),
        Command::PutIdTokenKey { key, replace: true },
        Command::CreatePreAuthKey {
            prefix: "d15905ab1e00".into(),
            hash: SecretHash::of("disposable"),
            owner: Owner::Tags(settings().tags),
            reusable: false,
            ephemeral: true,
            expiration: Some(Time(4_000_000_000_000)),
            note: KeyNote { disposable: true, ..KeyNote::default() },
            preapproved: false,
        },
    ]
}
