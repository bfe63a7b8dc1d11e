//! One-time values and limits that the replicas share.

use super::*;
use futures::future::join_all;

/// Signs in at all replicas at once, and counts the successes.
async fn race(cluster: &Cluster, body: Value) -> usize {
    join_all((1..=3).map(|id| sign_in(cluster, id, body.clone()))).await.iter().filter(|it| it.status == 200).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn one_time_values_work_once_in_the_cluster() {
    let cluster = Cluster::start(3).await;
    let (replaced, link) = (cluster.cli(1, "users invite bob"), cluster.cli(2, "users invite bob"));
    refused(accept(&cluster, 3, &replaced, PASSWORD).await, 404, "ask an admin");
    refused(accept(&cluster, 3, &format!("{link}0"), PASSWORD).await, 404, "ask an admin");
    refused(accept(&cluster, 3, &link, "short").await, 400, "between 12 and");
    refused(accept(&cluster, 3, &link, "password12345").await, 400, "easy to guess");
    let accepted = join_all((1..=3).map(|id| accept(&cluster, id, &link, PASSWORD))).await;
    assert_eq!(accepted.iter().filter(|reply| reply.status == 200).count(), 1);
    cluster.refuses(1, "users invite bob", "users reset bob");

    cluster.cli(1, "settings set users.require_second_factor true");
    let with = |code: &str| json!({"name": "Bob", "password": PASSWORD, "code": code});
    assert_eq!(sign_in(&cluster, 2, with("")).await.json(), json!({"next": "enroll"}));
    let secret = quorumscale_accounts::totp::new_secret();
    let mut enrollment = with(&code(&secret, 0));
    enrollment["totpSecret"] = secret.clone().into();
    let bob = Person::signed_in(&cluster, &sign_in(&cluster, 1, enrollment).await);
    assert!(cluster.cli(2, "audit list --action account.update -o json").contains("set up an authenticator app"));
    assert_eq!(sign_in(&cluster, 2, with("")).await.json(), json!({"next": "code"}));
    assert_eq!(race(&cluster, with(&code(&secret, 1))).await, 1);
    assert_eq!(race(&cluster, with(&text(&bob.welcome["recoveryCodes"][0]).to_lowercase())).await, 1);

    refused(bob.call("DELETE", "/account/methods/totp", json!({})).await, 409, "requires a second factor");
    refused(bob.call("DELETE", "/account/methods/password", json!({})).await, 409, "add one first");
    let change = |current| json!({"password": "quartz meadow fiddle onyx", "currentPassword": current});
    refused(bob.call("POST", "/account/methods", change("")).await, 400, "current password");
    let changed = bob.ok("POST", "/account/methods", change(PASSWORD)).await;
    assert_ne!(text(&changed["browser"]), text(&bob.welcome["browser"]));
    assert_eq!(bob.ok("GET", "/account", json!({})).await["sessions"].as_array().unwrap().len(), 1);
    refused(accept(&cluster, 1, &cluster.cli(3, "users reset bob --force"), PASSWORD).await, 409, "second factor");
    assert!(!bob.is_signed_in().await);
    cluster.cli(1, "cluster verify");
}

#[tokio::test(flavor = "multi_thread")]
async fn guessing_reveals_nothing_and_spares_known_browsers() {
    let mut cluster = Cluster::start(3).await;
    let bob = Person::invite(&cluster, "bob").await;
    let guess = |name| json!({"name": name, "password": PASSWORD.trim()});
    let unknown = sign_in(&cluster, 1, guess("nobody")).await.json();
    assert_eq!(sign_in(&cluster, 1, guess("bob")).await.json()["message"], unknown["message"]);
    let replies = join_all((0..15).map(|n| sign_in(&cluster, n % 3 + 1, guess("bob")))).await;
    let count = |status: u16| replies.iter().filter(|reply| reply.status == status).count();
    assert!(count(401) <= 9 && count(401) + count(429) == 15, "{replies:?}");
    let known = json!({"name": "bob", "password": PASSWORD, "browser": bob.welcome["browser"]});
    assert_eq!(race(&cluster, known.clone()).await, 3);
    (2..=3).for_each(|id| cluster.kill(id));
    assert_eq!(sign_in(&cluster, 1, known).await.status, 503);
}

#[tokio::test(flavor = "multi_thread")]
async fn sign_in_closes_the_session_that_it_replaces() {
    let cluster = Cluster::start(1).await;
    let (first, credentials) = (Person::invite(&cluster, "bob").await, json!({"name": "bob", "password": PASSWORD}));
    let forged = Person { cookie: format!("{}0", first.cookie), ..Person::stranger(&cluster, 1) };
    forged.ok("POST", "/console/account/signin", credentials.clone()).await;
    assert!(first.is_signed_in().await);
    let second = Person::signed_in(&cluster, &first.call("POST", "/console/account/signin", credentials).await);
    assert!(second.is_signed_in().await && !first.is_signed_in().await);
}

#[tokio::test(flavor = "multi_thread")]
async fn passwords_and_invitations_survive_a_restore() {
    let mut cluster = Cluster::start(1).await;
    Person::invite(&cluster, "bob").await;
    let link = cluster.cli(1, "users invite carol");
    let backup = format!(
        "{}/backup --key-file {}",
        cluster.dir().display(),
        cluster.file("key", &cluster.cli(1, "generate secret"))
    );
    cluster.cli(1, &format!("cluster snapshot save {backup}"));
    cluster.kill(1);
    std::fs::remove_dir_all(cluster.replica_dir(1).join("data")).unwrap();
    cluster.cli(1, &format!("cluster snapshot restore {backup} --production --force"));
    cluster.start_replica(1);
    cluster.healthy().await;
    assert_eq!(sign_in(&cluster, 1, json!({"name": "bob", "password": PASSWORD})).await.status, 200);
    assert_eq!(accept(&cluster, 1, &link, PASSWORD).await.status, 200);
}
