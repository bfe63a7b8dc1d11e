//! Plays random histories of a few people. The model knows only the real people, what they hold, and what admins and
//! providers have decided.

use super::*;
use quorumscale_state::people::accounts::{AccountEdit, MethodChange, Proof, SecondFactor};
use quorumscale_state::people::moving::ProviderMove;
use quorumscale_state::restoration::RestorationEdit;
use rand::{RngExt, SeedableRng, rngs::Xoshiro256PlusPlus as Random};

const DOMAIN: &str = "example.com";

#[derive(Clone, Default)]
struct Human {
    name: String,
    address: String,
    /// The address that the provider or the directory last told the server.
    announced: Option<String>,
    has_logged_in: bool,
    /// The ID that the directory got for this person.
    record: Option<u64>,
    disabled_by_admin: bool,
    deactivated: bool,
    rejected: bool,
    held: Vec<Held>,
}

#[derive(Clone, Debug)]
enum Held {
    Laptop(NodeId),
    Key(ApiKeyId),
    Session(String),
    Invitation(String),
    Client(String),
    Password(String),
}

impl Human {
    fn is_admitted(&self) -> bool {
        !(self.disabled_by_admin || self.deactivated || self.rejected)
    }
}

#[derive(Clone)]
struct Company {
    world: World,
    random: Random,
    people: Vec<Human>,
    revoked: Vec<Held>,
    issuer: String,
    subject_prefix: String,
    verifies_email: bool,
    sends_subject: bool,
    uses_address_as_name: bool,
    terraform: ApiKeyId,
    /// The OAuth clients that belong to no one anymore.
    adopted: Vec<String>,
    machines: u8,
}

impl Company {
    fn new(seed: u64) -> Self {
        let mut world = World::new();
        world.checks_rows = false;
        connect(&mut world, DOMAIN, MAIN);
        connect(&mut world, "partner.org", PARTNER);
        let confined = Directory {
            token: Some(SecretHash::of("agency.org")),
            issuer: MAIN.into(),
            link_by: LinkBy::Email,
            creator: None,
            is_confined: true,
        };
        edit(&mut world, PeopleEdit::Directory(DirectoryEdit::Connect("agency.org".into(), confined))).unwrap();
        let human = |name: &str| Human { name: name.into(), address: format!("{name}@{DOMAIN}"), ..Human::default() };
        Self {
            terraform: api_key(&mut world, None, "terraform"),
            world,
            random: Random::seed_from_u64(seed),
            people: ["ann", "ben", "terraform"].map(human).into(),
            revoked: Vec::new(),
            adopted: Vec::new(),
            issuer: MAIN.into(),
            subject_prefix: "id".into(),
            verifies_email: seed % 3 != 1,
            sends_subject: seed % 3 != 2,
            uses_address_as_name: seed % 2 == 1,
            machines: 0,
        }
    }

    fn unique(&self, prefix: &str) -> String {
        format!("{prefix}{}", self.world.state.index())
    }

    fn subject(&self, who: usize) -> String {
        format!("{}-{}", self.subject_prefix, self.people[who].name)
    }

    /// Returns the user whom an admin would pick for a person.
    fn user(&self, who: usize) -> Option<UserId> {
        let (human, state) = (&self.people[who], &self.world.state);
        let by_address = || state.users().find(|user| Some(&user.email) == human.announced.as_ref());
        state
            .users()
            .find(|user| user.provider_id.ends_with(&format!("-{}", human.name)))
            .or_else(by_address)
            .map(|it| it.id)
    }

    fn revoke(&mut self, who: usize, is_revoked: fn(&Held) -> bool) {
        self.revoked.extend(self.people[who].held.extract_if(.., |held| is_revoked(held)));
    }

    fn add_laptop(&mut self, who: usize, user: UserId) {
        let prefix = self.unique("key");
        self.world.key(&prefix, Owner::User(user), false, false);
        self.machines += 1;
        self.people[who].held.push(Held::Laptop(self.world.register(&prefix, registration(self.machines))));
    }

    /// Returns whether the person got in.
    fn log_in(&mut self, who: usize) -> bool {
        let (identity, id) = (format!("{}/{}", self.issuer, self.subject(who)), self.unique("session"));
        let (human, world) = (&mut self.people[who], &mut self.world);
        let email = self.verifies_email.then_some(&*human.address);
        let user = log_in_as(world, with_providers(&self.issuer, &human.address), identity, &human.name, email).id;
        set_role(world, user, Role::Member);
        human.announced = email.map(Into::into).or(human.announced.take());
        (human.has_logged_in, human.rejected) = (true, false);
        let session = session(world, user, &id);
        let is_in = world.run(Command::StartConsoleSession { session, link: None }).is_ok();
        if is_in {
            human.held.push(Held::Session(id));
            self.add_laptop(who, user);
        }
        is_in
    }

    fn provision(&mut self, who: usize, is_inactive: bool) {
        let external_id = if self.sends_subject { self.subject(who) } else { String::new() };
        let (human, world) = (&mut self.people[who], &mut self.world);
        let name = if self.uses_address_as_name { &human.address } else { &human.name };
        let record = Record { id: human.record, name, email: &human.address, external_id: &external_id, is_inactive };
        let mut put = |record| put_record(world, with_providers(&self.issuer, &human.address), DOMAIN, record).unwrap();
        // Some clients create a user first, and send the attributes later.
        let is_late = record.id.is_none() && self.random.random_bool(0.3);
        let id = record.id.or(is_late.then(|| put(Record { name, ..Record::default() })));
        human.record = Some(put(Record { id, ..record }));
        (human.announced, human.deactivated) = (Some(human.address.clone()), is_inactive);
    }

    fn delete_record(&mut self, who: usize) {
        let human = &mut self.people[who];
        let Some(id) = human.record.take() else { return };
        provision(&mut self.world, Caller::default(), DOMAIN, Provision::DeleteUser(id)).unwrap();
        human.deactivated = !human.disabled_by_admin;
        if human.disabled_by_admin {
            return self.revoke(who, |held| matches!(held, Held::Laptop(_)));
        }
        (human.announced, human.has_logged_in, human.rejected) = (None, false, false);

        self.revoke(who, |_| true);
    }

    fn change_address(&mut self, who: usize) {
        let address = self.unique("new") + "@" + DOMAIN;
        let human = &mut self.people[who];
        // Otherwise nothing would connect the old address with the new one.
        if human.has_logged_in && human.record.is_some() {
            human.address = address;
            if self.random.random() {
                self.log_in(who);
            }
            self.provision(who, self.people[who].deactivated);
        }
    }

    fn change_provider(&mut self, who: usize) {
        let (from, to) = (self.issuer.clone(), self.unique("https://id.example.net/"));
        if moving::users(&self.world.state, &from).next().is_none() {
            return;
        }
        let same_subjects = !self.verifies_email || self.random.random();
        self.issuer = to.clone();
        if !same_subjects {
            self.subject_prefix = self.unique("id");
        }
        // Until the move, the new provider's logins can only be matched with earlier logins.
        if self.people[who].has_logged_in && self.random.random() {
            self.log_in(who);
        }
        edit(&mut self.world, PeopleEdit::MoveProvider(ProviderMove { from, to, same_subjects })).unwrap();
        for human in &mut self.people {
            human.has_logged_in &= same_subjects;
            human.held.retain(|held| !matches!(held, Held::Session(_)));
        }
    }

    fn create_credentials(&mut self, who: usize, address: &str) {
        let (id, world) = (self.unique("guest"), &mut self.world);
        let own = api_key(world, None, address);
        let derived = api_key(world, Some(own), "ci");
        let invites = vec![NewInvite {
            id: id.clone(),
            secret: id.clone(),
            name: id.clone(),
            email: String::new(),
            role: None,
            resets: false,
            is_guest: false,
        }];
        let invite = PeopleEdit::Invite(InviteEdit::Create { inviter: None, invites });
        world.run_as(through(Some(derived)), Command::People(invite)).unwrap();
        let client = oauth_client(world, derived);
        let second = Held::Client(oauth_client_as(world, with_token(world, &client)));
        let created = [Held::Key(own), Held::Key(derived), Held::Invitation(id), Held::Client(client), second];
        match self.random.random_range(0..4) {
            0 => {
                world.ok(Command::ExpireApiKey { id: own });
                self.revoked.extend(created);
            }
            1 => {
                world.run_as(through(Some(own)), Command::ExpireApiKey { id: own }).unwrap();
                self.people[who].held.extend(created.into_iter().skip(1));
            }
            _ => self.people[who].held.extend(created),
        }
    }

    fn adopt_client(&mut self, who: usize) {
        let held = &mut self.people[who].held;
        if let Some(Held::Client(id)) = held.extract_if(.., |held| matches!(held, Held::Client(_))).next() {
            adopt(&mut self.world, &format!("oauth-client:{id}")).unwrap();
            self.adopted.push(id);
        }
    }

    /// An admin invites a person by address before the provider or the directory has mentioned them.
    fn invite_first(&mut self, who: usize) {
        let (name, email) = (self.unique("invited"), self.people[who].address.clone());
        let (display_name, profile_pic_url) = Default::default();
        let create = Command::CreateUser { name, email: email.clone(), display_name, profile_pic_url };
        let Done::User(user) = self.world.ok(create) else { panic!("not a user") };
        self.people[who].announced = Some(email);
        self.set_password(who, user.id);
        self.add_laptop(who, user.id);
        if self.verifies_email && self.random.random() {
            assert!(self.log_in(who));
        } else {
            let is_inactive = self.random.random();
            self.provision(who, is_inactive);
            self.people[who].held.retain(|held| !matches!(held, Held::Session(_)));
        }
        assert_eq!(self.user(who), Some(user.id));
    }

    /// Lets a year pass, in which one person's end date comes and the trash is emptied.
    fn pass_year(&mut self) {
        let user = self.user(0);
        user.inspect(|user| set_end_date(&mut self.world, *user, YEAR / 2));
        (0..12).for_each(|_| advance(&mut self.world, YEAR / 12));
        for held in self.revoked.iter().chain(&self.people[0].held) {
            assert!(!self.grants_access(held), "{held:?} works after a year");
        }
        assert!(works(&self.world, self.terraform) && self.adopted.iter().all(|id| client_works(&self.world, id)));
    }

    /// An admin resets the account, and the person chooses a new password.
    fn set_password(&mut self, who: usize, user: UserId) {
        let (id, world) = (self.unique("password"), &mut self.world);
        let name = world.state.user(user).unwrap().name.clone();
        let invite = NewInvite {
            id: id.clone(),
            secret: id.clone(),
            name,
            email: String::new(),
            role: None,
            resets: true,
            is_guest: false,
        };
        edit(world, PeopleEdit::Invite(InviteEdit::Create { inviter: None, invites: vec![invite] })).unwrap();
        let methods = vec![MethodChange::SetPassword(id.clone())];
        let create = AccountEdit::Create { invite: id.clone(), methods, session: session(world, user, &id) };
        edit(world, PeopleEdit::Account(create.into())).unwrap();
        let (_, session) = sign_in(world, &id).unwrap();
        self.revoke(who, |_| true);
        self.add_laptop(who, user);
        self.people[who].held.extend([Held::Password(id), Held::Session(session)]);
    }

    /// Starts a new cluster from a backup. Later decisions are lost, and what was issued since must not work.
    fn restore_cluster(&mut self, backup: &Self) {
        let lost = std::mem::replace(self, backup.clone());
        let in_backup: BTreeSet<_> = self.people.iter().flat_map(|it| &it.held).map(|it| format!("{it:?}")).collect();
        let held = lost.people.into_iter().flat_map(|human| human.held);
        self.revoked.extend(held.filter(|it| !in_backup.contains(&format!("{it:?}"))));
        (self.random, self.machines, self.world.now) = (lost.random, lost.machines, lost.world.now);
        self.world.state = State::load(self.world.rows.clone()).unwrap();
        let begin = RestorationEdit::Begin { replica: ReplicaId(1), source: "a backup".into() };
        self.world.edit(Command::Restoration(begin)).unwrap();
        // A restored cluster's log also starts after the lost entries.
        while self.world.state.index() < lost.world.state.index() {
            self.world.tick();
        }
    }

    fn merge_with_local_user(&mut self, who: usize, user: UserId) {
        let Done::User(local) = self.world.ok(create_user(&self.unique("local"))) else { panic!("not a user") };
        self.add_laptop(who, local.id);
        let (from, into) = if self.random.random() { (user, local.id) } else { (local.id, user) };
        edit(&mut self.world, PeopleEdit::Merge { from, into }).unwrap();
        self.people[who].held.retain(|held| !matches!(held, Held::Session(_)));
    }

    fn delete_and_restore(&mut self, who: usize, user: UserId) {
        self.world.ok(Command::DeleteUserWithNodes { id: user });
        self.revoke(who, |held| !matches!(held, Held::Laptop(_) | Held::Client(_)));
        let (announced, is_inactive) = (self.people[who].announced.clone(), self.random.random());
        if self.people[who].record.is_some() && self.random.random() {
            self.provision(who, is_inactive);
        }
        self.people[who].announced = announced;
        restore(&mut self.world, user).unwrap();
    }

    fn claim_from_partner(&mut self, who: usize) {
        let (address, name) = (&self.people[who].address, self.unique("partner"));
        let (caller, external_id) = (with_providers(&self.issuer, address), &self.subject(who));
        log_in_as(&mut self.world, caller.clone(), format!("{PARTNER}/{name}"), address, Some(address));
        let record = Record { name: &name, email: address, external_id, ..Record::default() };
        for domain in ["partner.org", "agency.org"] {
            assert!(put_record(&mut self.world, caller.clone(), domain, record).is_err());
            let by_subject = Record { email: "", is_inactive: true, ..record };
            let id = put_record(&mut self.world, caller.clone(), domain, by_subject).unwrap();
            put_record(&mut self.world, caller.clone(), domain, Record { id: Some(id), email: address, ..by_subject })
                .unwrap();
        }
    }

    fn step(&mut self) {
        let (who, action) = (self.random.random_range(0..self.people.len()), self.random.random_range(0..25));
        println!("{}: action {action}", self.people[who].name);
        self.world.wait(1);
        let (user, human) = (self.user(who), &mut self.people[who]);
        match (action, user, human.announced.clone()) {
            (0..=2, ..) => assert_eq!(self.log_in(who), self.people[who].is_admitted()),
            (3..=6, ..) => self.provision(who, action == 6),
            (7, ..) => self.delete_record(who),
            (8, ..) => self.change_address(who),
            (9, ..) => self.change_provider(who),
            (10, ..) => self.claim_from_partner(who),
            (11, Some(user), _) => {
                self.world.ok(Command::SetUserDisabled { user, disabled: true });
                human.disabled_by_admin = true;
            }
            (12 | 13, Some(user), _) => {
                self.world.ok(Command::SetUserDisabled { user, disabled: false });
                (human.disabled_by_admin, human.deactivated, human.rejected) = (false, false, false);
            }
            (14, Some(user), _) => {
                offboard(&mut self.world, user, &[]).unwrap();
                human.disabled_by_admin = true;
                self.revoke(who, |_| true);
            }
            (15, Some(user), _) if human.has_logged_in => {
                let access = UserAccess { disabled: true, ..UserAccess::default() };
                self.world.ok(Command::SetUserAccess { user, access, token: None, used_token: None });
                human.rejected = true;
            }
            (16, Some(user), _) => self.delete_and_restore(who, user),
            (17, Some(user), _) if human.is_admitted() => self.merge_with_local_user(who, user),
            (18 | 19, _, Some(address)) if human.is_admitted() => self.create_credentials(who, &address),
            (20 | 21, Some(user), _) if human.is_admitted() => self.set_password(who, user),
            (22, ..) => self.adopt_client(who),
            (23 | 24, None, _) if human.is_admitted() => self.invite_first(who),
            _ => {}
        }
        if !self.people[who].is_admitted() {
            self.revoke(who, |held| matches!(held, Held::Session(_) | Held::Invitation(_)));
        }
    }

    fn grants_access(&self, held: &Held) -> bool {
        let World { state, now, .. } = &self.world;
        match held {
            Held::Laptop(id) => {
                state.node(*id).is_some_and(|node| state.node_access(node, *now) == NodeAccess::Granted)
            }
            Held::Key(id) => works(&self.world, *id),
            Held::Session(id) => Credential::Session(id.clone(), Role::Member).is_valid(state, *now),
            Held::Invitation(id) => invites::get(state, id, *now).is_ok(),
            Held::Password(password) => sign_in(&mut self.world.clone(), password).is_some(),
            Held::Client(id) => client_works(&self.world, id),
        }
    }

    fn check(&self) {
        assert!(works(&self.world, self.terraform) && self.adopted.iter().all(|id| client_works(&self.world, id)));
        self.revoked.iter().for_each(|held| assert!(!self.grants_access(held), "{held:?} was revoked"));
        let mut users = BTreeSet::new();
        for (who, human) in self.people.iter().enumerate() {
            let (user, name) = (self.user(who), &human.name);
            assert!(user.is_none_or(|user| users.insert(user)), "{name} shares a user");
            // An invitation also ends when another admin who could read it leaves.
            for held in human.held.iter().filter(|held| !matches!(held, Held::Invitation(_))) {
                assert_eq!(self.grants_access(held), human.is_admitted(), "{name}: {held:?}");
                if let Held::Password(password) = held
                    && human.is_admitted()
                {
                    assert_eq!(sign_in(&mut self.world.clone(), password).map(|(user, _)| user), user, "{name}");
                }
                if let Held::Laptop(id) = held {
                    assert_eq!(Some(&self.world.get(*id).owner), user.map(Owner::User).as_ref(), "{name}: {held:?}");
                }
            }
            let address = human.announced.as_ref().unwrap_or(&human.address);
            let holders = self.world.state.users().filter(|it| [&it.name, &it.email].contains(&address));
            let expected = Vec::from_iter(user.filter(|_| human.announced.is_some()));
            assert_eq!(holders.map(|it| it.id).collect::<Vec<_>>(), expected, "{address}");
        }
    }
}

pub(super) fn session(world: &World, user: UserId, id: &str) -> ConsoleSession {
    let (kind, hash, expires) = (ConsoleSessionKind::Member(user), SecretHash::of(id), Time(i64::MAX));
    ConsoleSession {
        id: id.into(),
        hash,
        kind,
        role: Role::Member,
        owner: id.into(),
        created: world.now,
        expires,
        issuer: None,
    }
}

/// Signs in to the account that has this password, and returns its user and the session.
fn sign_in(world: &mut World, password: &str) -> Option<(UserId, String)> {
    let user = accounts::all(&world.state).find(|(_, it)| it.password.as_deref() == Some(password))?.0.id;
    let proof = Proof::Password { stored: SecretHash::of(password), factor: SecondFactor::None, buckets: Vec::new() };
    let id = format!("session{}", world.state.index());
    let sign_in = AccountEdit::SignIn { user, proof, session: session(world, user, &id) };
    edit(world, PeopleEdit::Account(sign_in.into())).ok().map(|_| (user, id))
}

#[test]
fn access_follows_the_decisions_about_real_people() {
    let setting = |name: &str| std::env::var(name).ok().map(|value| value.parse::<u64>().unwrap());
    let seeds = setting("SEED").map_or(0..setting("SEEDS").unwrap_or(300), |seed| seed..seed + 1);
    for seed in seeds {
        println!("SEED={seed}");
        let mut company = Company::new(seed);
        let mut backup = company.clone();
        for step in 0..60 {
            match step {
                25 => backup = company.clone(),
                35 if seed % 5 < 3 => company.restore_cluster(&backup),
                _ => company.step(),
            }
            company.check();
        }
        company.pass_year();
        // This is what a backup holds.
        company.world.check_rows();
    }
}
