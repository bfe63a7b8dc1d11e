//! The public paths of releases 0.1.0 and 0.2.0. This file stops compiling if one of them goes away.

#![allow(deprecated, unused_imports)]

mod root {
    use quorumscale::Built;
}

mod api {
    use quorumscale::api::{
        COOKIE, Options, PolicyMode, SESSION_LIFETIME, SocketUser, authenticated, limited, owner_of_login, router,
        sign_in_from_provider,
    };
}

mod api_apikeys {
    use quorumscale::api::apikeys::{DEFAULT_LIFETIME, KEY_START, checked_owner, operations, revoked_everywhere};
}

mod api_import {
    use quorumscale::api::import::{MAX_IMPORT, PATIENCE, POLICY_STAYS, TIMEOUT, operations};
}

mod api_preauthkeys {
    use quorumscale::api::preauthkeys::{DEFAULT_LIFETIME, KEY_START, operations};
}

mod api_types {
    use quorumscale::api::types::{
        AccessChange, ApiKey, AuditList, AuditRecord, ChangeEvent, CompilerInfo, ConsoleLink, ConsoleSession,
        ConsoleSessions, DeviceCapabilities, Dns, DnsRecord, Empty, ImportAnswer, ImportRequest, Invitation,
        InvitationList, KeyCapabilities, LocalSettings, Nameserver, NetworkSetting, NetworkSettings, NewDevices,
        NewInvitation, Node, PendingAuth, PendingAuthList, PolicyComparison, PolicyDiff, PolicyHistory,
        PolicyOfVersion, PolicyVersion, PreAuthKey, PrivateKeyText, Problem, ProblemDetail, REGISTER_METHODS,
        RelayRegion, Reservation, Reservations, SettingDifference, TailnetKey, User, UserRole, UserRoles, VersionInfo,
        WireguardConfig, ZERO_TIME,
    };
}

mod cli {
    use quorumscale::cli::{Serve, ServeError, run};
}

mod client_messages {
    use quorumscale::client_messages::{ClientMessages, MessageSettings, expiry_warning_start};
}

mod cluster {
    use quorumscale::cluster::{
        Asked, Autopilot, BackupStatus, Cluster, ClusterStatus, InitialState, KeysError, LastBackup, MemberStatus,
        MembershipError, NEW_CLUSTER, Options, PeerContact, Problem, ProblemKind, RequestContext, Rotation,
        SecretError, StartError, StoreError, Unavailable, Verification, VerifiedReplica, WriteError, check_secrets,
        end_process_after, has_data, import_noise_key,
    };
}

mod cluster_backup {
    use quorumscale::cluster::backup::{
        BackupError, BackupSchedule, BackupWriter, Contents, EncryptionKey, Kind, Lock, Restore, RestoreTarget,
        Restoring, Saving, Target, inspect,
    };
}

mod cluster_invite {
    use quorumscale::cluster::invite::{
        ALPN, Applicant, InvitationRequest, IssuedInvitation, JoinError, PEER_PORT, Token, TokenError, Welcome,
    };
}

mod cluster_recover {
    use quorumscale::cluster::recover::{Plan, RecoverError, Recovering, Recovery, RecoveryPlan, Survivor, Survivors};
}

mod config {
    use quorumscale::config::{
        Acme, AcmeChallenge, Authoritative, CliConfig, ClientConfig, ClientSecret, ClusterConfig, Config, Console,
        Derp, Dns, EXAMPLE, Environment, ExternalAccount, HeadscaleConfig, HeadscaleDatabase, HeadscalePolicy,
        HeadscalePostgres, LoadError, Loaded, LoadedConfig, Log, LogConfig, LogLevel, NewReplica, NodeRules, Note,
        Notice, Oidc, Peer, Pkce, PolicySource, Prefixes, Probing, RelayConfig, RelayListener, RouterProbing,
        ServerUrl, ServerUrlError, Surroundings, Tls, TlsFiles, WhenUnavailable, load, load_client, load_headscale,
        missing_files, own_region, reference, shared,
    };
}

mod config_duration {
    use quorumscale::config::duration::{DurationError, display, display_prometheus, go, prometheus};
}

mod console {
    use quorumscale::console::router;
}

mod control {
    use quorumscale::control::{Cork, Corked, MAX_CONNECTIONS, Options, router};
}

mod derp {
    use quorumscale::derp::{
        Admit, Authorizer, BatchReader, Bootstrap, Certificate, CertificateError, FileError, Loaded, LoadedMap,
        MapError, MapLoader, MapSource, MapSources, Options, Relay, Source, Sources, admit_all, debug_text,
        keep_current, load_or_make_key, router, serve_relay, serve_stun, verify_against, verify_router,
    };
}

mod dns {
    use quorumscale::dns::{
        Certificates, DnsConfig, DnsProfile, DnsSettings, ExtraRecord, NextDns, RecordError, Resolver,
        ResolverProfiles, config, doh_fault, is_nameserver, is_next_dns_profile, parse_extra_records,
        read_extra_records, watch_extra_records,
    };
}

mod dns_authoritative {
    use quorumscale::dns::authoritative::{NameServer, ZoneSettings, serve_tcp, serve_udp};
}

mod dns_delegation {
    use quorumscale::dns::delegation::problem;
}

mod dns_update {
    use quorumscale::dns::update::{UpdateError, UpdateServer};
}

mod import {
    use quorumscale::import;
}

mod import_first_use {
    use quorumscale::import::first_use::{FirstUseError, adopt};
}

mod import_headscale {
    use quorumscale::import::headscale::{
        DatabaseError, FileError, Found, HeadscaleData, ImportReport, ReadError, Report, Sources, read,
    };
}

mod limits {
    use quorumscale::limits::{
        Budget, ConnectionLimiter, ConnectionPermit, Crowd, FailureLimiter, FairQueue, Guest, Limits, QueueSlot, Slot,
        Source, SourceNetwork, accept_client,
    };
}

mod metrics {
    use quorumscale::metrics::{Handle, InstallError, Page, install, router};
}

mod netmap {
    use quorumscale::netmap::{
        ClientActivity, Environment, Heard, Hub, MapStream, PingOutcome, Pinged, StreamOptions, coalesce, profile,
        shared_moment,
    };
}

mod oidc {
    use quorumscale::oidc::{
        AccessDenied, Begun, CallbackOutcome, CallbackParams, Confirmed, Cookie, Cookies, DiscoveredProvider,
        Environment, Finished, Found, LoginError, LoginPurpose, LoginRedirect, NotAllowed, Oidc, Purpose,
        RegisteredMachine, Returned, StartError, read_secret,
    };
}

mod policy {
    use quorumscale::policy::{
        Attributes, ClassDiff, CompiledPolicies, MAX_TEXT, PacketFilter, PeerVisibility, Plan, Policies, Policy,
        PolicyError, PolicyView, RulesId, SourceList, SshAnswer, Step, Told, ViewDiff, ViewerClass, is_provider_name,
    };
}

mod policy_comparison {
    use quorumscale::policy::comparison::{AccessChange, Comparison, compare};
}

mod policy_explain {
    use quorumscale::policy::explain::{
        AccessExplanation, AccessVerdict, End, ExplainError, Explanation, NearMiss, Pair, Place, Question,
        RouteApprover, RouteExplanation, RouteUse, RuleMatch, SshExplanation, SshPair, TagExplanation, TagOwner, Trial,
        Trials, Verdict, explain, trials,
    };
}

mod sensitive {
    use quorumscale::sensitive::Sensitive;
}

mod server {
    use quorumscale::server::{StartError, check_files, run, wrong_files};
}

mod state {
    use quorumscale::state::{
        AcmeChallenge, AcmeChallenges, AcmeDigest, AcmeDigestError, AdminAction, Admission, AdoptedKey, Allocation,
        ApiKey, ApiKeyId, ApiKeyRole, Applied, Argon2id, AuditRecord, AuthId, AuthIdError, AuthKeyId, Batch,
        COMMAND_FORMAT, Certificate, CertificateChallenge, CertificateFailure, CertificateId, CertificateOrder,
        CertificateStep, CertificateTrouble, Change, ClientReport, Command, ConsoleRole, ConsoleSession,
        ConsoleSessionKind, Deed, DnsEdit, DnsName, DnsRecord, Done, Endpoint, Expiry, INVITATION_KEPT, Import,
        Imported, Invitation, InvitationStep, IssuedCertificate, KeyHash, KeyHashError, KeyNote, KindHash, KindTally,
        LEADER_PULSE, LEADER_TICK_INTERVAL, LOGINS_BOUND, LOGINS_PER_SOURCE_BOUND, LONGEST_LOGIN, LastNumbers,
        LoadError, LoginDecision, MAX_LOGINS, MAX_LOGINS_PER_SOURCE, ManagedDns, Masquerade, Nameserver, Node,
        NodeChange, NodeId, NodeUpdate, OauthClient, Origin, Outcome, Owner, PackedImport, PendingLogin, PolicyText,
        PreAuthKey, Probe, Proposal, ProviderUser, REVOKED_KEPT, RecordData, RefreshToken, Refused, RegisterMethod,
        Registration, Relay, Replica, ReplicaId, Report, RequestId, Reservation, Role, RoleError, Row, Scope,
        ScopeError, SecretHash, ServerKeys, SessionId, Settings, SlowHash, SshApproval, SshCheck, SshVerdict, Standing,
        State, StateHash, Tag, TagError, Tally, Time, User, UserAccess, UserId, Verdict, Wireguard, WireguardPeer,
        given_name_fault, key_parts, label_of, login_source, shown_part, tagged_devices, user_name_fault,
    };
}

mod swarm {
    use quorumscale::swarm::{
        AuthKeys, Bare, Connect, Dialer, DialerError, Fanout, Flap, Idle, Join, Kind, LastPhase, Leave, Phase, Plan,
        PolicyChange, Progress, Quantiles, Report, Restart, SPARES, Server, Storm, UnfitServer, Until, Usage, run,
        run_worker,
    };
}

mod swarm_fleet {
    use quorumscale::swarm::fleet::{FleetOwner, first_policy, owner};
}

mod tailcfg {
    use quorumscale::tailcfg::{
        AuthKeyText, CapVer, ClientRelease, ClientVersion, ControlDialPlan, ControlIpCandidate, Debug, DerpMap,
        DerpNode, DerpRegion, DiscoKey, DisplayMessage, ExitNodeResolver, Hostinfo, KeyExpiry, KeyParseError, Login,
        MAX_ANNOUNCED, MAX_ENDPOINTS, MAX_HOSTINFO, MachineKey, MapRequest, MapResponse, Node, NodeKey, PeerChange,
        PeerHostinfo, PrivateKey, RegisterRequest, RegisterResponse, RegisteredUser, RequestError, Severity,
        ShownHostinfo, UserProfile, WireguardFields, plain,
    };
}

mod web {
    use quorumscale::web::{
        ClientIp, ConnectionEnds, Hosts, KnownHosts, LocalIp, Options, Page, TrustedProxies, common, error_page,
        escape, inside, no_foreign_origin, router,
    };
}
