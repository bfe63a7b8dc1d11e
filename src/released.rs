//! The public API, which consists of the names that release 0.3.0 exported. A public item of a workspace crate is
//! internal unless it is listed here or is inside a module that is.
//!
//! Callers construct and match these types, so their fields, variants and defaults cannot change.

#![allow(deprecated)]

pub use quorumscale_diagnostics::metrics;
pub use quorumscale_util::{Built, live, sensitive};

/// The admin REST API.
pub mod api {
    pub use quorumscale_api::{
        Options, OutageSessions, PolicyMode, SocketUser, apikeys, authenticated, import, limited, preauthkeys, router,
        settings, types,
    };
    pub use quorumscale_operations::login::owner_of_login;
    pub use quorumscale_operations::session::{COOKIE, SESSION_LIFETIME, sign_in_from_provider};
}

/// The warnings that clients show to their users.
pub mod client_messages {
    pub use quorumscale_policy::client_messages::{ClientMessages, MessageSettings, expiry_warning_start};
}

/// Raft replication, storage and backups.
pub mod cluster {
    pub use quorumscale_cluster::{
        Autopilot, BackupFailure, BackupStatus, C2nError, C2nRequest, C2nResponse, ClientAccess, Cluster,
        ClusterStatus, ConfiguredTiming, FeedEvent, InitialState, KeysError, LastBackup, MemberStatus, MembershipError,
        NEW_CLUSTER, Options, PeerContact, PodStatus, Problem, ProblemKind, Rejoin, RequestContext, Rotation,
        RoundTrip, SecretError, StartError, StoreError, Subscription, Unavailable, Verification, VerifiedReplica,
        WriteError, activity, backup, check_secrets, end_process_after, first_use, has_data, import_noise_key, invite,
        journal, recover, stateful_set,
    };
}

/// Loads and validates the configuration.
pub mod config {
    pub use quorumscale_config::{
        Acme, AcmeChallenge, Authoritative, CliConfig, ClientAccessConfig, ClientConfig, ClientSecret, ClusterConfig,
        Config, Console, Derp, Dns, EXAMPLE, Environment, ExternalAccount, FunnelConfig, FunnelLimits, FunnelListener,
        FunnelPort, HeadscaleConfig, HeadscaleDatabase, HeadscalePolicy, HeadscalePostgres, LiveConfig, LoadError,
        LoadedConfig, LogConfig, LogLevel, NewReplica, NodeRules, Notice, Oidc, Peer, Pkce, PolicySource, Prefixes,
        RelayConfig, RelayListener, RouterProbing, ServerUrl, ServerUrlError, Tls, TlsFiles, Usernames,
        WhenUnavailable, duration, edit_distance, is_tailnet_wide, load, load_client, load_headscale, missing_files,
        own_region, reference, settings, shared,
    };
}

/// The web console.
pub mod console {
    pub use quorumscale_server::console_router as router;
}

/// Tailscale's control protocol.
pub mod control {
    pub use quorumscale_control::{Cork, Corked, MAX_CONNECTIONS, Options, router};
    pub use quorumscale_control::{InitiateError, Initiator, RecordEncryptor, respond};
}

/// The DERP relay and STUN server.
pub mod derp {
    pub use quorumscale_derp::{
        Authorizer, BatchReader, Bootstrap, Certificate, CertificateError, FileError, LoadedMap, MapError, MapLoader,
        MapSource, MapSources, Mistake, NodeError, Options, ParseError, PortSharing, Relay, admit_all, check_map,
        debug_text, disconnect_revoked, keep_current, load_or_make_key, router, serve_relay, serve_shared_relay,
        serve_stun, verify_against, verify_router,
    };
}

/// DNS configuration for clients, and the authoritative name server.
pub mod dns {
    pub use quorumscale_dns::{
        Certificates, DnsConfig, DnsProfile, DnsSettings, ExtraRecord, ExtraRecordNames, ReadError, RecordError,
        RecordsFile, Resolver, ResolverProfiles, authoritative, config, delegation, doh_fault, exit_node_entry,
        is_nameserver, is_next_dns_profile, parse_extra_records, read_extra_records, update, watch_extra_records,
    };
}

/// Imports Headscale's data.
pub mod import {
    pub use quorumscale_import::{first_use, headscale};
}

/// Rate and connection limits for unauthenticated clients.
pub mod limits {
    pub use quorumscale_limits::{
        ConnectionLimiter, ConnectionPermit, FailureLimiter, FairQueue, Limits, QueueSlot, SourceNetwork, accept_client,
    };
}

/// Renders network maps and streams them to clients.
pub mod netmap {
    pub use quorumscale_netmap::{
        C2nError, ClientActivity, ClientSettings, Environment, Hub, MapStream, PingOutcome, RoundGate, StreamOptions,
        VipService, VipServices, coalesce, own_profile, profile,
    };
    pub use quorumscale_netmap::{FanOutBench, FanOutCost, RenderBench, compressed_len};
}

/// Login through OpenID Connect providers.
pub mod oidc {
    pub use quorumscale_oidc::{
        AccessDenied, CallbackOutcome, CallbackParams, Cookie, Cookies, DiscoveredProvider, Environment, LoginError,
        LoginPurpose, LoginRedirect, Oidc, RegisteredMachine, StartError, are_roles_stored, discovery_problem,
        read_secret, revoke_unlisted_roles,
    };
}

/// The access policy language.
pub mod policy {
    pub use quorumscale_policy::{
        AttributeDenied, AttributeType, Attributes, Budget, Cancellation, ClassDiff, CompiledPolicies, Diagnosis,
        Diagnostic, FunnelDenied, FunnelTarget, MAX_TEXT, NO_RECORDER_MESSAGE, NO_RECORDER_URL, NetworkOptions,
        PacketFilter, PeerVisibility, Policy, PolicyError, PolicyView, RECORDER_PORT, RecorderAction, RuleRecording,
        RulesId, SessionRecording, SourceList, SshAnswer, ViewDiff, ViewerClass, comparison, explain, is_provider_name,
        reported_attributes,
    };
}

/// Starts and stops a replica.
pub mod server {
    pub use quorumscale_server::leader_tasks;
    pub use quorumscale_server::{StartError, check_files, run, wrong_files};
}

/// Tailnet-wide settings that the cluster stores.
pub mod settings {
    pub use quorumscale_settings::{
        ChangeError, ChangeProblem, Changes, CurrentValue, INITIAL_SETTINGS, Imported, ProviderCheck, TailnetSettings,
        core_settings, restart_on_change,
    };
}

/// The replicated state machine.
pub mod state {
    pub use quorumscale_state::{
        AcmeChallenge, AcmeChallenges, AcmeDigest, AcmeDigestError, Actor, AdminAction, Admission, AdoptedKey,
        AdvertisedService, Advertisement, Allocation, ApiKey, ApiKeyId, ApiKeyRole, Applied, Argon2id, AuditRecord,
        AuthId, AuthIdError, AuthKeyId, Authority, AutoApprovals, Batch, BrokenForwarding, COMMAND_FORMAT, Certificate,
        CertificateChallenge, CertificateDenied, CertificateFailure, CertificateId, CertificateOrder, CertificateStep,
        Change, ClientAccessEdit, ClientReport, ClusterEvent, ClusterEventKind, ClusterHistory, Command, ConsoleRole,
        ConsoleSession, ConsoleSessionKind, CoreChange, DnsEdit, DnsName, DnsProfile, DnsRecord, Done, Endpoint,
        EventSubject, Expiry, ExpirySwitch, FUNNEL_PORTS, FederatedIdentity, FederationEdit, FileSetting, FileSettings,
        FormerLock, FunnelActivation, FunnelEdit, GracePeriod, HostApproval, HostDecision, HostHealth, INVITATION_KEPT,
        IdTokenKey, Import, Imported, IngressHealth, IngressReport, Invitation, InvitationStep, IssuedCertificate,
        Issuer, KeyHash, KeyHashError, KeyNote, KindHash, LEADER_TICK_INTERVAL, LOCK_CONSENT_LIFETIME, LOGINS_BOUND,
        LOGINS_PER_SOURCE_BOUND, LONGEST_LOGIN, LastNumbers, LeaseHolder, LeasePhase, LoadError, LockActivation,
        LockConsent, LockCredentials, LockEdit, LockRefusal, LogBucket, LogCompression, LogDelivery, LogDestination,
        LogStream, LogStreamConfig, LogStreamEdit, LogStreamFailure, LogStreamProgress, LoginDecision,
        MAX_ADVERTISED_PORTS, MAX_ADVERTISED_SERVICES, MAX_APPENDED_ENTRIES, MAX_CLUSTER_EVENTS, MAX_LOGINS,
        MAX_LOGINS_PER_SOURCE, MAX_POSTURE_ATTRIBUTES, MAX_SERVICE_HOSTS, MAX_SERVICE_PORTS, MAX_SERVICES,
        MAX_STAGED_SIGNATURES, MAX_WEBHOOK_BACKLOG, MAX_WEBHOOKS, ManagedDns, Masquerade, Nameserver, Node, NodeAccess,
        NodeChange, NodeId, NodeUpdate, OauthClient, OauthSettings, Origin, Outcome, Owner, PackedImport,
        PendingGenesis, PendingLogin, PodReplica, PolicyText, PostureAttribute, PostureEdit, PostureError, PostureName,
        PostureSetting, PostureUpdate, PostureValue, PreAuthKey, Predecessor, Probe, Proposal, ProviderUser,
        REVOKED_KEPT, RecordData, RefreshToken, Refused, RegisterMethod, Registration, Relay, Replica, ReplicaAccess,
        ReplicaId, RequestId, Reservation, Role, RoleError, Root, Row, STRICT_ACCESS_FORMAT, Scope, ScopeError,
        SecretHash, ServerKeys, Service, ServiceChange, ServiceClient, ServiceConflict, ServiceEdit, ServiceError,
        ServiceHost, ServiceName, ServicePort, ServicePorts, ServicePrecondition, ServiceRouting, ServiceSpec,
        SessionId, Settings, SettingsEdit, SlowHash, SshApproval, SshCheck, SshVerdict, Standing, State, StateHash,
        StoredValue, Tag, TagError, Time, TrustRules, Unapproved, User, UserAccess, UserId, VirtualIpLease,
        VirtualIpReadiness, Webhook, WebhookAttempt, WebhookEdit, WebhookEvent, WebhookEventKind, WebhookProvider,
        WebhookQueue, WebhookSubject, WebhookSubscription, WebhookSubscriptionError, WebhookUrl, Wireguard,
        WireguardPeer, given_name_fault, key_parts, label_of, login_source, shown_part, tagged_devices, tka,
        user_name_fault,
    };
}

/// A load generator that simulates many clients.
pub mod swarm {
    pub use quorumscale_swarm::{
        AuthKeys, Bare, Connect, Dialer, DialerError, Fanout, Flap, Idle, Join, Kind, LastPhase, Leave, Phase, Plan,
        PolicyChange, Progress, Quantiles, Report, Restart, SPARES, Server, Storm, UnfitServer, Usage, fleet, run,
        run_worker,
    };
}

/// The types of Tailscale's client protocol.
pub mod tailcfg {
    pub use quorumscale_tailcfg::{
        AuthKeyText, CapVer, ClientRelease, ClientVersion, ControlDialPlan, ControlIpCandidate, Debug, DerpMap,
        DerpNode, DerpRegion, DiscoKey, DisplayMessage, ExitNodeResolver, Hostinfo, KeyExpiry, KeyParseError, Login,
        MAX_ANNOUNCED, MAX_ENDPOINTS, MAX_HOSTINFO, MachineKey, MapRequest, MapResponse, NlKey, Node, NodeKey,
        PeerChange, PeerHostinfo, PrivateKey, RegisterRequest, RegisterResponse, RegisteredUser, RequestError,
        ServiceDetails, Severity, ShownHostinfo, UserProfile, WireguardFields, one_line, plain, tka,
    };
}

/// HTTP building blocks that every listener shares.
pub mod web {
    pub use quorumscale_pages::{Options, router};
    pub use quorumscale_web::{
        ClientIp, ConnectionEnds, KnownHosts, LocalIp, Page, PublicOrigin, TrustedProxies, common, error, error_page,
        escape, hosts, inside, no_foreign_origin, page, request_id,
    };
}
