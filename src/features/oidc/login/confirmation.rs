//! The last step of a login: the user sees the machine or the SSH session, and approves it.

use super::*;
use quorumscale_operations::login::{Intent, Plan};
use quorumscale_state::AuditAuthor;

/// The request that a confirmation page shows.
pub enum PendingRequest {
    Login(Arc<PendingLogin>),
    SshCheck(Arc<SshCheck>),
}

/// The data for the confirmation page.
pub struct Confirmation {
    pub request: PendingRequest,
    pub user: User,
    /// The effect of a login on a machine that is already registered.
    pub effect: Option<String>,
    /// The token that the form must submit.
    pub token: String,
    pub cookie: Cookie,
    /// Lets the browser load the page again.
    pub reload_cookie: Cookie,
}

/// The result of a confirmed registration.
pub struct RegisteredMachine {
    pub node: NodeId,
    /// Whether an existing node was reauthenticated.
    pub renewed: bool,
    /// Deletes the confirmation cookie.
    pub cookie: Cookie,
}

/// The contents of the encrypted confirmation token.
#[derive(Serialize, Deserialize)]
struct SealedConfirmation {
    #[serde(rename = "i")]
    id: AuthId,
    #[serde(rename = "u")]
    user: UserId,
    #[serde(rename = "s")]
    provider_id: String,
    #[serde(rename = "e")]
    expiry: Option<Time>,
    #[serde(rename = "d")]
    deadline: Time,
    /// Whether `id` belongs to an SSH check instead of a login.
    #[serde(rename = "c", default, skip_serializing_if = "std::ops::Not::not")]
    is_ssh_check: bool,
}

impl Oidc {
    /// Prepares the confirmation page. A link can be sent to anyone, so users must see the machine or the SSH session
    /// before it is approved in their name.
    pub(super) async fn show_confirmation(
        &self,
        callback: &LoginAttempt,
        token: String,
    ) -> Result<CallbackOutcome, LoginError> {
        let (attempt, SealedConfirmation { id, user, is_ssh_check, .. }) =
            self.confirmations.open(&token).ok_or(LoginError::ForeignState)?;
        let view = self.environment.cluster.linearizable().await?;
        let (is_waiting, request) = if is_ssh_check {
            let check = self.own_ssh_check(&view, &id, user)?;
            (check.verdict == SshVerdict::Waiting, PendingRequest::SshCheck(check))
        } else {
            let login = self.login(&view, &id)?;
            (login.verdict == LoginDecision::Waiting, PendingRequest::Login(login))
        };
        if !is_waiting {
            return Ok(CallbackOutcome::Decided(id));
        }
        let effect = match &request {
            PendingRequest::Login(login) => {
                let plan = Plan::new(&self.environment.policies.in_force(&view), &view, login, user, Intent::Confirm);
                plan.ok().and_then(|plan| plan.effect(&view))
            }
            PendingRequest::SshCheck(_) => None,
        };
        let user = User::clone(view.user(user).ok_or(LoginError::Gone)?);
        let cookie = self.cookie(&self.confirmations, &attempt, confirm_path(&id), true);
        let reload_cookie = self.reload_cookie(callback, &token);
        Ok(CallbackOutcome::Confirm(Box::new(Confirmation { request, user, effect, token, cookie, reload_cookie })))
    }

    pub(super) fn confirmation_token(
        &self,
        idp: &DiscoveredProvider,
        id: AuthId,
        is_ssh_check: bool,
        user: &User,
        claims: &Claims,
    ) -> String {
        let confirmation = SealedConfirmation {
            id,
            user: user.id,
            provider_id: user.provider_id.clone(),
            expiry: idp.rules.use_expiry_from_token.then_some(claims.expiry),
            deadline: self.now() + self.lifetime(),
            is_ssh_check,
        };
        self.confirmations.seal(&confirmation).1
    }

    /// Decrypts and validates a confirmation token, and checks that it was issued to this browser.
    fn open_confirmation(
        &self,
        id: &AuthId,
        token: &str,
        cookies: &Cookies,
    ) -> Result<(LoginAttempt, SealedConfirmation), LoginError> {
        let (attempt, confirmation) =
            self.confirmations.open::<SealedConfirmation>(token).ok_or(LoginError::ForeignState)?;
        if confirmation.id != *id {
            return Err(LoginError::ForeignState);
        }
        self.check_cookie(&self.confirmations, &attempt, cookies)?;
        if confirmation.deadline <= self.now() {
            return Err(LoginError::Gone);
        }
        Ok((attempt, confirmation))
    }

    /// Returns true if the confirmation token belongs to an SSH check.
    pub fn is_for_ssh_check(&self, token: &str) -> bool {
        self.confirmations.open::<SealedConfirmation>(token).is_some_and(|(_, confirmation)| confirmation.is_ssh_check)
    }

    /// Registers the machine after the user has submitted the confirmation form.
    pub async fn confirm(
        &self,
        id: &AuthId,
        token: &str,
        cookies: &Cookies,
        ip: IpAddr,
    ) -> Result<RegisteredMachine, LoginError> {
        let (attempt, confirmation) = self.open_confirmation(id, token, cookies)?;
        let (node, renewed) = self.register(&confirmation, ip).await?;
        metrics::counter!("quorumscale_oidc_logins_total", "outcome" => "registered").increment(1);
        tracing::info!(%node, who = confirmation.provider_id, %ip, "registered node through OIDC");
        let cookie = self.cookie(&self.confirmations, &attempt, confirm_path(id), true);
        Ok(RegisteredMachine {
            node,
            renewed,
            cookie: Cookie { lives: Duration::ZERO, value: Sensitive::default(), ..cookie },
        })
    }

    /// Approves the pending login. Returns the node's ID and whether the node already existed.
    async fn register(&self, confirmation: &SealedConfirmation, ip: IpAddr) -> Result<(NodeId, bool), LoginError> {
        let cluster = &self.environment.cluster;
        let seed = rand::random();
        quorumscale_operations::login::permit_takeover(cluster, &self.environment.policies, &confirmation.id, |_| {
            Some(confirmation.user)
        })
        .await?;
        let mut before = cluster.view();
        let decide = |view: &Arc<State>| {
            before = view.clone();
            let user = view.user(confirmation.user).filter(|user| user.provider_id == confirmation.provider_id);
            let user = match user.ok_or(Refused::UserNotFound)? {
                user if user.suspended => return Err(AccessDenied::Suspended.into()),
                user if user.is_disabled() => return Err(LoginError::Gone),
                user => user.id,
            };
            let login = self.login(view, &confirmation.id)?;
            let approval = Approval {
                user,
                intent: Intent::Confirm,
                method: RegisterMethod::Oidc,
                seed,
                provider_expiry: confirmation.expiry,
            };
            Ok::<_, LoginError>(approval.command(&self.environment.policies, view, &login)?)
        };
        let origin = origin(&confirmation.provider_id, ip);
        match cluster.acting_as(AuditAuthor::ProviderUser).write_optimistic(&origin, decide).await? {
            Ok(Done::Node(node)) => Ok((node, before.node(node).is_some())),
            // The form may have been submitted twice.
            Err(WriteError::Refused(Refused::LoginDecided)) => {
                let view = cluster.linearizable().await?;
                let login = self.login(&view, &confirmation.id)?;
                match login.verdict {
                    LoginDecision::Registered(node) if is_owned_by(&view, node, confirmation.user) => {
                        let renewed = view.node(node).is_some_and(|node| node.created < login.created);
                        Ok((node, renewed))
                    }
                    _ => Err(Refused::LoginDecided.into()),
                }
            }
            Ok(_) => Err(Refused::LoginNotFound.into()),
            Err(error) => Err(error.into()),
        }
    }

    /// Approves an SSH check after the user has submitted the confirmation form.
    pub async fn confirm_ssh_check(
        &self,
        id: &AuthId,
        token: &str,
        cookies: &Cookies,
        ip: IpAddr,
    ) -> Result<CallbackOutcome, LoginError> {
        let (_, confirmation) = self.open_confirmation(id, token, cookies)?;
        self.approve_ssh_check(id, confirmation.user, &confirmation.provider_id, ip).await
    }

    pub(super) async fn approve_ssh_check(
        &self,
        id: &AuthId,
        user: UserId,
        provider_id: &str,
        ip: IpAddr,
    ) -> Result<CallbackOutcome, LoginError> {
        let cluster = &self.environment.cluster;
        let view = cluster.linearizable().await?;
        let check = self.own_ssh_check(&view, id, user)?;
        if check.verdict != SshVerdict::Waiting {
            return Ok(CallbackOutcome::Decided(id.clone()));
        }
        let by = format!("oidc {provider_id}");
        let command = Command::DecideSshCheck { auth_id: id.clone(), approve: true, by };
        super::write(cluster, provider_id, ip, command).await?;
        Ok(CallbackOutcome::SessionApproved)
    }

    /// Returns an SSH check if the user owns its source node.
    pub(super) fn own_ssh_check(&self, view: &State, id: &AuthId, user: UserId) -> Result<Arc<SshCheck>, LoginError> {
        let check = self.ssh_check(view, id)?;
        if view.node(check.source).is_none_or(|node| node.owner != Owner::User(user)) {
            return Err(LoginError::NotYourSession);
        }
        Ok(check)
    }
}

/// Returns the path that the confirmation form posts to.
fn confirm_path(id: &AuthId) -> String {
    format!("/register/confirm/{id}")
}

fn is_owned_by(view: &State, node: NodeId, user: UserId) -> bool {
    view.node(node).is_some_and(|node| match node.owner {
        Owner::User(owner) => owner == user,
        Owner::Tags(_) => true,
    })
}
