//! Tests how refreshes and refused logins affect a user's access.

use super::*;
use quorumscale_oidc::testing::{RefreshHealth, Refresher};
use quorumscale_policy::client_messages::MessageSettings;
use std::task::Poll;

const HOUR: Duration = Duration::from_secs(3600);
const TEAM: [&str; 4] = ["ann", "bob", "cat", "dan"];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Status {
    Active,
    InGrace,
    Disabled,
}
use Status::{Active, Disabled, InGrace};

impl World {
    /// Returns a world without background refreshes, so that the test controls when they run.
    async fn refreshing(change: impl Fn(config::Oidc) -> config::Oidc) -> Self {
        let mut world = Self::with(|rules| change(config::Oidc { refresh_interval: Some(HOUR), ..rules })).await;
        world.tasks.take();
        world
    }

    /// Starts a new leadership term.
    async fn elect(&self) -> Refresher<'_> {
        self.cluster.leadership().wait_for(|leads| *leads).await.unwrap();
        Refresher::start(&self.oidc, &self.oidc.providers()[0], HOUR).await.unwrap()
    }

    /// Starts a new leadership term and signs in these users.
    async fn lead(&self, subjects: &[&str]) -> Refresher<'_> {
        let leader = self.elect().await;
        for subject in subjects {
            assert_eq!(self.sign_in(subject, json!({})).await.status, 302);
        }
        leader
    }

    async fn edit_token(&self, subject: &str, edit: impl FnOnce(&mut RefreshToken)) {
        let user = self.user(subject).unwrap();
        let Some(mut token) = self.cluster.view().refresh_token(user.id).map(|it| RefreshToken::clone(it)) else {
            return;
        };
        edit(&mut token);
        let access = user.access.clone();
        self.cluster
            .write(Command::SetUserAccess { user: user.id, access, token: Some(token), used_token: None })
            .await
            .unwrap();
    }

    /// Moves the times in these users' tokens into the past.
    async fn age(&self, subjects: &[&str], time: Duration) {
        for subject in subjects {
            self.edit_token(subject, |token| {
                token.refreshed = token.refreshed - time;
                if let Some(GracePeriod { started, deadline, last_refused, .. }) = &mut token.grace {
                    (*started, *deadline, *last_refused) = (*started - time, *deadline - time, *last_refused - time);
                }
            })
            .await;
        }
    }

    /// Makes these users due for a refresh and runs a round.
    async fn next_hour(&self, leader: &mut Refresher<'_>, subjects: &[&str]) {
        self.age(subjects, HOUR).await;
        leader.run_round().await;
    }

    fn status(&self, subject: &str) -> Status {
        let user = self.user(subject).unwrap();
        match self.cluster.view().login_deadline(user.id) {
            Some(_) => InGrace,
            None if user.is_disabled() => Disabled,
            None => Active,
        }
    }

    fn access(&self, subject: &str) -> (Role, Vec<String>) {
        let access = self.user(subject).unwrap().access.clone();
        (access.role, access.groups.iter().cloned().collect())
    }

    fn warnings(&self) -> String {
        RefreshHealth::of(&self.cluster.view(), &self.oidc.providers()[0], Time::now()).unwrap().warnings().join("\n")
    }
}

fn staff() -> (Role, Vec<String>) {
    (Role::Auditor, vec!["group:staff@oidc".into()])
}

fn restricted(rules: config::Oidc) -> config::Oidc {
    config::Oidc { allowed_groups: vec!["staff".into()], allowed_domains: vec!["example.com".into()], ..rules }
}

#[tokio::test]
async fn healthy_provider_disables_at_once() {
    let world = World::refreshing(|rules| rules).await;
    let mut leader = world.lead(&TEAM).await;
    world.fake.revoke("ann");
    world.next_hour(&mut leader, &["ann"]).await;
    assert_eq!(TEAM.map(|name| world.status(name)), [Disabled, Active, Active, Active]);
    assert_eq!(world.access("ann"), staff(), "`users enable` restores the role and groups");
    assert_eq!((world.cluster.view().console_sessions().count(), &*world.warnings()), (3, ""));
}

#[tokio::test]
async fn rate_limit_ends_the_round() {
    let world = World::refreshing(|rules| rules).await;
    let users = [TEAM, ["eve", "fay", "gus", "hal"]].concat();
    let mut leader = world.lead(&users).await;
    world.fake.throttle(true);
    world.next_hour(&mut leader, &users).await;
    let rejected = world.fake.throttle(false);
    assert!((1..=4).contains(&rejected), "{rejected} requests");
    assert!(users.iter().all(|name| world.status(name) == Active));

    leader.run_round().await;
    assert!(world.cluster.view().refresh_tokens().all(|(_, token)| token.refreshed + HOUR > Time::now()));
}

#[tokio::test]
async fn token_that_expires_during_a_pause_gets_a_grace_period() {
    let world = World::refreshing(|rules| rules).await;
    let users = [TEAM, ["eve", "fay", "gus", "hal"]].concat();
    let mut leader = world.lead(&users).await;
    for name in &users[..2] {
        world.fake.throttle(true);
        world.next_hour(&mut leader, &users).await;
        world.fake.throttle(false);
        world.fake.revoke(name);
        leader.run_round().await;
        assert_eq!(world.status(name), InGrace, "{name}");
    }
}

#[tokio::test]
async fn rate_limit_does_not_hide_a_refusal() {
    let world = World::refreshing(|rules| rules).await;
    let mut leader = world.lead(&TEAM).await;
    world.fake.revoke("ann");
    world.fake.says_nothing_of_users(429);
    world.next_hour(&mut leader, &["ann"]).await;
    assert_eq!(TEAM.map(|name| world.status(name)), [InGrace, Active, Active, Active]);
}

#[tokio::test]
async fn missing_claims_change_nothing() {
    let world = World::refreshing(restricted).await;
    let mut leader = world.lead(&["ann", "admin"]).await;
    world.fake.set_account(json!({ "sub": "ann", "email": "ann@example.com", "hasgroups": true }));
    world.fake.set_account(json!({ "sub": "admin" }));
    world.next_hour(&mut leader, &["ann", "admin"]).await;
    assert_eq!([world.status("ann"), world.status("admin")], [Active, Active]);
    assert_eq!([world.access("ann"), world.access("admin")], [staff(), (Role::Admin, staff().1)]);
    assert!(world.cluster.view().refresh_tokens().all(|(_, token)| token.refreshed + HOUR > Time::now()));
    assert!(world.cluster.view().refresh_tokens().all(|(_, token)| token.is_inconclusive));
}

#[tokio::test]
async fn omitted_groups_claim_ends_the_last_group_and_its_role() {
    let world = World::refreshing(|rules| rules).await;
    let mut leader = world.lead(&["ann"]).await;
    world.fake.set_account(world.account("ann", &json!({ "groups": null })));
    world.next_hour(&mut leader, &["ann"]).await;
    assert_eq!((world.status("ann"), world.access("ann")), (Active, (Role::Member, vec![])));
}

#[tokio::test]
async fn mass_refusal_ends_while_others_are_confirmed() {
    let world = World::refreshing(|rules| rules).await;
    let users = ["ann", "bob", "cat", "dan", "eve"];
    let mut leader = world.lead(&users).await;
    users[..3].iter().for_each(|name| world.fake.revoke(name));
    world.next_hour(&mut leader, &users).await;
    assert_eq!(users.map(|name| world.status(name)), [InGrace, InGrace, InGrace, Active, Active]);
    world.age(&users, 23 * HOUR).await;
    world.next_hour(&mut leader, &users).await;
    assert_eq!(users.map(|name| world.status(name)), [Disabled, Disabled, Disabled, Active, Active]);
    assert_eq!(world.warnings(), "");
}

/// Returns a world whose provider offers offline access, which the settings don't mention.
async fn offering_offline_access() -> World {
    let fake = Fake::start(0).await;
    fake.offer_offline_access();
    let defaults = |rules| config::Oidc { refresh_interval: Some(HOUR), expects_refresh_tokens: false, ..rules };
    let world = World::with_provider(fake, defaults, Limits::default()).await;
    world.wait_for_discovery().await;
    world
}

#[tokio::test]
async fn offline_access_is_requested_and_kept_only_if_granted() {
    let world = offering_offline_access().await;
    assert!(Browser::default().get(world.site(1), "/console/login").await.location().contains("offline_access"));
    for (subject, scope, is_kept) in [("ann", "openid offline_access", true), ("bob", "openid", false)] {
        world.fake.grant_scope(scope);
        assert_eq!(world.sign_in(subject, json!({})).await.status, 302);
        assert_eq!(world.cluster.view().refresh_token(world.user(subject).unwrap().id).is_some(), is_kept);
    }
}

#[tokio::test]
async fn denied_login_offers_to_continue_without_offline_access() {
    let (world, mut browser) = (offering_offline_access().await, Browser::default());
    let first = browser.get(world.site(1), "/console/login").await;
    let query = world.fake.login(first.location(), world.fake.person("ann"));
    let page = browser.callback(world.site(1), &format!("{query}&error=access_denied")).await;
    assert!(
        page.status == 403 && page.text.contains("/authorize?") && !page.text.contains("offline_access"),
        "{page:?}"
    );
}

#[tokio::test]
async fn token_that_the_settings_did_not_ask_for_may_have_expired() {
    let world = World::refreshing(|rules| config::Oidc {
        scope: vec!["openid".into(), "offline_access".into()],
        expects_refresh_tokens: false,
        ..rules
    })
    .await;
    let mut leader = world.lead(&["ann"]).await;
    world.fake.revoke("ann");
    world.next_hour(&mut leader, &["ann"]).await;
    assert_eq!(world.status("ann"), InGrace);
}

#[tokio::test]
async fn login_continues_without_a_refused_scope() {
    let world = offering_offline_access().await;
    world.fake.refuse_offline_codes("not_allowed");
    for (subject, error) in [("ann", "&error=invalid_scope"), ("bob", "")] {
        let mut browser = Browser::default();
        let first = browser.get(world.site(1), "/console/login").await;
        let query = world.fake.login(first.location(), world.fake.person(subject));
        let second = browser.callback(world.site(2), &format!("{query}{error}")).await;
        assert!(second.location().contains("/authorize") && !second.location().contains("offline_access"));

        let query = world.fake.login(second.location(), world.fake.person(subject));
        let refused = browser.callback(world.site(3), &format!("{query}&error=invalid_scope")).await;
        assert_eq!(refused.status, 403, "a login is retried only once");
        assert_eq!(browser.callback(world.site(3), &query).await.location(), "/console/");
        assert!(world.cluster.view().refresh_token(world.user(subject).unwrap().id).is_none());
    }
}

#[tokio::test]
async fn disallowed_claims_disable() {
    let world = World::refreshing(restricted).await;
    for changes in [
        json!({ "groups": [] }),
        json!({ "groups": null }),
        json!({ "email": "ann@example.org" }),
        json!({ "email_verified": false }),
    ] {
        world.lead(&["ann"]).await;
        assert_eq!(world.status("ann"), Active);
        world.fake.set_account(world.account("ann", &changes));
        // A leader change explains a refused token, but not these claims.
        world.next_hour(&mut world.elect().await, &["ann"]).await;
        assert_eq!(world.status("ann"), Disabled, "{changes}");
    }
}

#[tokio::test]
async fn rotated_token_outlives_failure() {
    let world = World::refreshing(|rules| rules).await;
    let mut leader = world.lead(&["ann"]).await;
    world.fake.says_nothing_of_users(500);
    world.next_hour(&mut leader, &["ann"]).await;
    world.fake.says_of_users(json!({ "sub": "ann", "groups": ["operators"] }));
    leader.run_round().await;
    assert_eq!((world.status("ann"), world.access("ann").0), (Active, Role::Admin));
}

#[tokio::test]
async fn only_an_outage_of_user_info_earns_a_grace_period() {
    // A provider responds with 401 or 403 if it disabled the user between the two requests.
    for (status, delay, expected) in [
        (401, Duration::ZERO, Disabled),
        (403, Duration::ZERO, Disabled),
        (401, HOUR, InGrace),
        (429, Duration::ZERO, InGrace),
        (500, Duration::ZERO, InGrace),
    ] {
        for has_new_leader in [false, true] {
            let world = World::refreshing(|rules| rules).await;
            let mut leader = world.lead(&["ann"]).await;
            if has_new_leader {
                leader = world.elect().await;
            }
            // Without an address in the ID token, the refresh depends on UserInfo.
            world.fake.set_account(json!({ "sub": "ann" }));
            world.fake.says_nothing_of_users(status);
            world.age(&["ann"], delay).await;
            world.next_hour(&mut leader, &["ann"]).await;
            assert_eq!(world.status("ann"), Active);
            world.fake.revoke("ann");
            leader.run_round().await;
            assert_eq!(world.status("ann"), expected, "status {status} for {delay:?}, new leader: {has_new_leader}");
        }
    }
}

#[tokio::test]
async fn mass_refusal_can_start_at_any_point_of_a_round() {
    for accepted in 1..=TEAM.len() {
        let world = World::refreshing(|rules| rules).await;
        let mut leader = world.lead(&TEAM).await;
        TEAM.iter().for_each(|name| world.fake.set_account(json!({ "sub": name })));
        world.fake.revoke_all_after(accepted);
        for _ in 0..2 {
            world.next_hour(&mut leader, &TEAM).await;
        }
        assert_eq!(TEAM.map(|name| world.status(name)), [InGrace; 4], "after {accepted} token requests");
        assert!(world.warnings().contains("refused 4 users at once"), "{}", world.warnings());
    }
}

#[tokio::test]
async fn accepted_tokens_rule_out_a_mass_refusal_even_without_claims() {
    // The last case has more leavers than a sample has users.
    for count in [3, 6, 11] {
        let names: Vec<_> = (0..=2 * count).map(|number| format!("user{number}")).collect();
        let everyone: Vec<_> = names.iter().map(String::as_str).collect();
        let (leavers, others) = everyone.split_at(count);
        let world = World::refreshing(|rules| rules).await;
        let mut leader = world.lead(&everyone).await;
        others.iter().for_each(|name| world.fake.set_account(json!({ "sub": name })));
        world.fake.says_nothing_of_users(403);
        leavers.iter().for_each(|name| world.fake.revoke(name));
        world.next_hour(&mut leader, &everyone).await;
        assert!(leavers.iter().all(|name| world.status(name) == Disabled), "{count} leavers");
        assert!(others.iter().all(|name| world.status(name) == Active), "{count} leavers");
    }
}

#[tokio::test]
async fn accepted_token_ends_a_mass_refusal_even_without_claims() {
    let world = World::refreshing(|rules| rules).await;
    let mut leader = world.lead(&TEAM).await;
    world.fake.refuse_client(Some("invalid_grant"));
    world.next_hour(&mut leader, &TEAM).await;
    assert_eq!(TEAM.map(|name| world.status(name)), [InGrace; 4]);

    world.fake.refuse_client(None);
    TEAM[..3].iter().for_each(|name| world.fake.revoke(name));
    world.fake.set_account(json!({ "sub": "dan" }));
    world.fake.says_nothing_of_users(403);
    world.next_hour(&mut leader, &TEAM).await;
    assert_eq!(TEAM.map(|name| world.status(name)), [InGrace, InGrace, InGrace, Active]);
    world.age(&TEAM, 23 * HOUR).await;
    world.next_hour(&mut leader, &TEAM).await;
    assert_eq!(TEAM.map(|name| world.status(name)), [Disabled, Disabled, Disabled, Active]);
    assert!(!world.warnings().contains("at once"), "{}", world.warnings());
}

#[tokio::test]
async fn users_without_claims_do_not_vouch_for_the_allowed_lists() {
    let refused = ["eve", "fay", "gus"];
    let everyone = [TEAM.as_slice(), &refused].concat();
    for due in [everyone.as_slice(), &refused] {
        let world = World::refreshing(restricted).await;
        let mut leader = world.lead(&everyone).await;
        TEAM.iter().for_each(|name| world.fake.set_account(json!({ "sub": name })));
        world.fake.says_nothing_of_users(403);
        refused.iter().for_each(|name| world.fake.set_account(world.account(name, &json!({ "groups": ["other"] }))));
        world.next_hour(&mut leader, due).await;
        assert_eq!(refused.map(|name| world.status(name)), [InGrace; 3], "due: {due:?}");
    }
}

#[tokio::test]
async fn failed_refresh_casts_no_doubt_on_a_newer_login() {
    let world = World::refreshing(|rules| rules).await;
    let mut leader = world.lead(&["ann"]).await;
    world.age(&["ann"], HOUR).await;
    world.fake.lose_responses(true);
    let requests = world.fake.redeemed();
    {
        // The round advances only while it is polled, so the login completes before it sees the failure.
        let mut round = std::pin::pin!(leader.run_round());
        while world.fake.redeemed() == requests {
            assert!(std::future::poll_fn(|context| Poll::Ready(round.as_mut().poll(context).is_pending())).await);
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        assert_eq!(world.sign_in("ann", json!({})).await.status, 302);
        round.await;
    }
    world.fake.revoke("ann");
    world.next_hour(&mut leader, &["ann"]).await;
    assert_eq!(world.status("ann"), Disabled);
}

#[tokio::test]
async fn lost_response_starts_grace_period() {
    let world = World::refreshing(|rules| rules).await;
    let mut leader = world.lead(&[]).await;
    let login = world.start_login("laptop", &[]).await;
    world.log_in(&login, world.fake.person("ann")).await;
    let messages = || {
        let (view, node) = (world.cluster.view(), world.node(&login).unwrap());
        let policy = world.oidc.policies().in_force(&view);
        let settings = MessageSettings { enabled: true, latest_version: None };
        settings
            .messages(&view, &policy, &node, Time::now())
            .warnings
            .into_values()
            .map(|it| it.title)
            .collect::<Vec<_>>()
    };
    world.fake.lose_responses(true);
    world.next_hour(&mut leader, &["ann"]).await;
    assert_eq!((world.status("ann"), messages()), (Active, vec![]));
    world.fake.lose_responses(false);
    leader.run_round().await;
    assert_eq!((world.status("ann"), world.access("ann"), messages()), (InGrace, staff(), vec!["Log in again"]));

    world.age(&["ann"], 22 * HOUR).await;
    world.next_hour(&mut leader, &["ann"]).await;
    assert_eq!(world.status("ann"), InGrace, "a retry must not change the grace period");
    world.fake.breaks(true);
    world.next_hour(&mut leader, &["ann"]).await;
    assert_eq!(world.status("ann"), InGrace, "no one can log in during an outage");
    world.fake.breaks(false);
    leader.run_round().await;
    assert_eq!((world.status("ann"), messages()), (Disabled, vec!["Account disabled"]));
}

#[tokio::test]
async fn new_leader_doubts_inherited_tokens() {
    let world = World::refreshing(|rules| rules).await;
    world.lead(&["ann", "bob"]).await;
    let mut leader = world.elect().await;
    world.fake.revoke("ann");
    world.next_hour(&mut leader, &["ann", "bob"]).await;
    world.fake.revoke("bob");
    world.next_hour(&mut leader, &["ann", "bob"]).await;
    assert_eq!([world.status("ann"), world.status("bob")], [InGrace, Disabled]);
}

#[tokio::test]
async fn settings_change_loses_no_token_and_delays_no_refusal() {
    async fn until(is_done: impl Fn() -> bool) {
        while !is_done() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
    for (has_left, expected) in [(false, Active), (true, Disabled)] {
        let world = World::refreshing(|rules| rules).await;
        assert_eq!(world.sign_in("ann", json!({})).await.status, 302);
        let (ann, requests) = (world.user("ann").unwrap().id, world.fake.redeemed());
        let (first, second) = (CancellationToken::new(), CancellationToken::new());
        let mut rules = config::Oidc {
            refresh_interval: Some(Duration::from_secs(1)),
            when_unavailable: config::WhenUnavailable::Refuse,
            ..rules(&world.fake.issuer)
        };
        let provider = DiscoveredProvider::look(&rules).await.unwrap();
        let old = Oidc::start(vec![provider], world.oidc.environment(), &first);
        let held = world.fake.hold_responses().await;
        until(|| world.fake.redeemed() > requests).await;

        first.cancel();
        rules.roles.clear();
        let provider = DiscoveredProvider::look(&rules).await.unwrap().succeeding(Some(&*old));
        Oidc::start(vec![provider], world.oidc.environment(), &second);
        if has_left {
            world.fake.revoke("ann");
        }
        drop(held);
        until(|| world.status("ann") != Active || world.access("ann").0 == Role::Member).await;
        assert_eq!((world.status("ann"), world.cluster.view().refresh_token(ann).is_none()), (expected, has_left));
        second.cancel();
    }
}

#[tokio::test]
async fn overdue_token_starts_grace_period() {
    for (refresh_grace_period, expected) in [(HOUR, InGrace), (Duration::ZERO, Disabled)] {
        let world = World::refreshing(|rules| config::Oidc { refresh_grace_period, ..rules }).await;
        let mut leader = world.lead(&["ann"]).await;
        world.fake.revoke("ann");
        world.age(&["ann"], HOUR).await;
        world.next_hour(&mut leader, &["ann"]).await;
        assert_eq!(world.status("ann"), expected);
    }
}

#[tokio::test]
async fn new_client_id_starts_grace_period() {
    let world = World::refreshing(|rules| rules).await;
    for error in ["invalid_grant", "unauthorized_client"] {
        let mut leader = world.lead(&["ann"]).await;
        assert_eq!(world.status("ann"), Active);
        world.edit_token("ann", |token| token.client_id = Some("previous".into())).await;
        world.fake.revoke("ann");
        world.fake.set_refresh_error(error);
        world.next_hour(&mut leader, &["ann"]).await;
        assert_eq!(world.status("ann"), InGrace, "{error}");
    }
}

#[tokio::test]
async fn only_successful_login_ends_grace() {
    let world = World::refreshing(|rules| config::Oidc { omits_empty_groups: Some(false), ..restricted(rules) }).await;
    world.lead(&["ann"]).await;
    world.fake.revoke("ann");
    world.next_hour(&mut world.elect().await, &["ann"]).await;
    assert_eq!(world.sign_in("ann", json!({ "groups": null })).await.status, 401);
    assert_eq!(world.status("ann"), InGrace);
    world.fake.stop_issuing_refresh_tokens();
    world.sign_in("ann", json!({})).await;
    assert_eq!((world.status("ann"), world.cluster.view().refresh_tokens().count()), (Active, 0));
}

#[tokio::test]
async fn mass_refusal_opens_breaker() {
    let world = World::refreshing(|rules| rules).await;
    let mut leader = world.lead(&TEAM).await;
    TEAM.iter().for_each(|name| world.fake.revoke(name));
    // Only one user is due. The others are checked early.
    world.next_hour(&mut leader, &["ann"]).await;
    assert_eq!(TEAM.map(|name| world.status(name)), [InGrace; 4]);

    let mut leader = world.elect().await;
    world.age(&TEAM, 48 * HOUR).await;
    leader.run_round().await;
    assert_eq!(TEAM.map(|name| world.status(name)), [InGrace; 4], "no grace period runs out");
    assert!(world.warnings().contains("refused 4 users at once"), "{}", world.warnings());

    for name in ["ann", "bob"] {
        world.sign_in(name, json!({})).await;
    }
    assert_eq!(world.warnings(), "");
    world.next_hour(&mut leader, &TEAM).await;
    assert_eq!(TEAM.map(|name| world.status(name)), [Active, Active, Disabled, Disabled]);
}

#[tokio::test]
async fn breaker_covers_users_due_later() {
    let world = World::refreshing(|rules| rules).await;
    let names: Vec<String> = (0..11).map(|n| format!("user{n}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut leader = world.lead(&names).await;
    names.iter().for_each(|name| world.fake.revoke(name));
    world.next_hour(&mut leader, &names[..1]).await;
    assert_eq!(world.status(names[10]), Active, "the sample has ten users");
    world.next_hour(&mut leader, &names[10..]).await;
    assert!(names.iter().all(|name| world.status(name) == InGrace));
}

#[tokio::test]
async fn repaired_provider_needs_no_login() {
    let world = World::refreshing(restricted).await;
    let mut leader = world.lead(&TEAM).await;
    for (changes, expected) in [(json!({ "groups": [] }), InGrace), (json!({}), Active)] {
        TEAM.iter().for_each(|name| world.fake.set_account(world.account(name, &changes)));
        world.next_hour(&mut leader, &TEAM).await;
        assert_eq!((TEAM.map(|name| world.status(name)), world.access("ann")), ([expected; 4], staff()));
    }
}

#[tokio::test]
async fn refusal_with_another_code_starts_grace_period() {
    let world = World::refreshing(|rules| rules).await;
    for error in [
        "invalid_request",
        "access_denied",
        "interaction_required",
        "Refresh token is invalid or expired",
        "The user is not assigned to the client",
    ] {
        let mut leader = world.lead(&["ann"]).await;
        world.fake.revoke("ann");
        world.fake.set_refresh_error(error);
        world.next_hour(&mut leader, &["ann"]).await;
        assert_eq!(world.status("ann"), InGrace, "{error}");
    }
}

#[tokio::test]
async fn unknown_error_that_needs_no_user_is_retried_and_then_reported() {
    let world = World::refreshing(|rules| rules).await;
    for error in ["Invalid client secret", "App is suspended"] {
        let mut leader = world.lead(&["ann"]).await;
        world.fake.refuse_client(Some(error));
        world.next_hour(&mut leader, &["ann"]).await;
        world.age(&["ann"], 23 * HOUR).await;
        world.next_hour(&mut leader, &["ann"]).await;
        assert!(world.status("ann") == Active && world.warnings().contains(error), "{}", world.warnings());
        world.fake.refuse_client(None);
        leader.run_round().await;
        assert_eq!(world.warnings(), "");
    }
}

#[tokio::test]
async fn server_errors_count_only_while_others_are_confirmed() {
    for (removed, expected) in [(&TEAM[..1], InGrace), (&TEAM[..], Active)] {
        let world = World::refreshing(|rules| rules).await;
        let mut leader = world.lead(&TEAM).await;
        world.fake.set_refresh_error("server_error");
        removed.iter().for_each(|name| world.fake.revoke(name));
        for expected in [Active, expected] {
            world.next_hour(&mut leader, &["ann"]).await;
            assert_eq!(TEAM.map(|name| world.status(name)), [expected, Active, Active, Active]);
        }
    }
}

#[tokio::test]
async fn failed_login_keeps_the_token_that_replaced_the_old_one() {
    let world = World::refreshing(|rules| rules).await;
    let mut leader = world.lead(&["ann"]).await;
    world.fake.revoke("ann");
    world.fake.says_nothing_of_users(503);
    assert_ne!(world.sign_in("ann", json!({})).await.status, 302);
    world.fake.says_of_users(json!({ "sub": "ann" }));
    world.next_hour(&mut leader, &["ann"]).await;
    assert_eq!(world.status("ann"), Active);
}

#[tokio::test]
async fn warns_about_stale_users() {
    let world = World::refreshing(|rules| rules).await;
    let mut leader = world.lead(&["ann"]).await;
    world.fake.revoke("ann");
    world.fake.set_refresh_error("invalid_client");
    world.next_hour(&mut leader, &["ann"]).await;
    assert_eq!(world.warnings(), "");
    world.age(&["ann"], 23 * HOUR).await;
    world.next_hour(&mut leader, &["ann"]).await;
    assert_eq!(world.status("ann"), Active);
    assert!(world.warnings().contains("has not confirmed 1 user for more than 24h"), "{}", world.warnings());
}

#[tokio::test]
async fn too_many_groups_hide_no_removal() {
    let world = World::refreshing(|rules| rules).await;
    let mut leader = world.lead(&["ann"]).await;
    let many = json!({ "groups": (0..2001).map(|n| format!("g{n}")).collect::<Vec<_>>() });
    world.fake.set_account(world.account("ann", &many));
    world.next_hour(&mut leader, &["ann"]).await;
    assert_eq!((world.status("ann"), world.access("ann")), (Active, (Role::Member, vec![])));
    let page = world.sign_in("bob", many).await;
    assert!(page.status == 401 && page.text.contains("lists 2001 groups"), "{}", page.text);
    assert!(world.user("bob").is_none());
}

#[tokio::test]
async fn refused_login_disables_known_user() {
    let world = World::with(restricted).await;
    for (changes, expected) in [
        (json!({ "email": "ann@example.org" }), Disabled),
        (json!({ "groups": ["guests"] }), Disabled),
        (json!({ "email": null }), Active),
    ] {
        let login = world.start_login("laptop", &[]).await;
        world.log_in(&login, world.fake.person("ann")).await;
        world.sign_in("ann", json!({})).await;
        assert_eq!(world.sign_in("ann", changes.clone()).await.status, 401);
        assert_eq!(world.status("ann"), expected, "{changes}");
        let view = world.cluster.view();
        let has_access = view.node_access(&world.node(&login).unwrap(), Time::now()).is_granted();
        assert_eq!([has_access, view.console_sessions().count() > 0], [expected == Active; 2], "{changes}");
    }
}
