// Generated from the OpenAPI document by tests/console/api-types.js. Do not edit.

export type paths = Record<string, never>;
export type webhooks = Record<string, never>;
export interface components {
  schemas: {
    AbsentNode: {
      deleteAt: string;
      id: string;
      lastSeen: string | null;
      name: string;
    };
    AcceptShareRequestBody: {
      code: string;
      userId: string | number;
    };
    AccessChange: {
      access: string;
      change: string;
      destinationMachines: number;
      destinations: string[];
      sourceMachines: number;
      sources: string[];
      text: string;
    };
    AccessExplanation: {
      allowed: number;
      asked: number;
      destination: string;
      nearMisses: components["schemas"]["NearMiss"][];
      notes: string[];
      pairs: components["schemas"]["Pair"][];
      port: number;
      protocol: string;
      rules: components["schemas"]["RuleMatch"][];
      source: string;
      verdict: components["schemas"]["AccessVerdict"];
    };
    AccessRequest: {
      createdAt: string;
      duration: string;
      endsAt: string | null;
      group: string;
      id: string;
      reason: string;
      status: string;
      user: string;
    };
    AccessRequests: {
      endDates: components["schemas"]["UserEndDate"][];
      maxSeconds: number;
      requestableGroups: string[];
      requests: components["schemas"]["AccessRequest"][];
      unapprovedUsers: components["schemas"]["User"][];
      undefinedGroups: string[];
    };
    AccessVerdict: "allowed" | "partly" | "denied";
    Activity: {
      answered_by: number;
      points: components["schemas"]["ActivityPoint"][];
      step_seconds: number;
      unreachable: number[];
      unsupported: number[];
    };
    ActivityPoint: {
      missing: number[];
      nodes_online: number | null;
      relay_bytes_per_second: number | null;
      time: string;
      write_latency_ms: number | null;
      writes: number | null;
    };
    AddDnsRecordRequestBody: {
      anyDomain?: boolean | null;
      name: string;
      public?: boolean | null;
      type?: string | null;
      value: string;
    };
    AddMemberRequestBody: {
      address: string;
      id: string | number;
    };
    AddNameserverRequestBody: {
      address: string;
      domain?: string | null;
      useWithExitNode?: boolean | null;
    };
    AddSignInMethodRequestBody: {
      attestationObject?: string | null;
      authenticatorData?: string | null;
      clientData?: string | null;
      code?: string | null;
      currentPassword?: string | null;
      passkeyName?: string | null;
      password?: string | null;
      totpSecret?: string | null;
    };
    AddWireguardPeersRequestBody: {
      peers: {
        city?: string | null;
        country?: string | null;
        countryCode?: string | null;
        dns?: string[] | null;
        endpoints?: string[] | null;
        jailed?: boolean | null;
        masqueradeAddresses?: string[] | null;
        name?: string | null;
        publicKey?: string | null;
        routes?: string[] | null;
        tags?: string[] | null;
        user?: string | null;
      }[];
      replace?: boolean | null;
    };
    AddedMethods: {
      browser: string | null;
      recoveryCodes: string[];
    };
    AddedPeers: {
      nodes: components["schemas"]["Node"][];
      warnings: string[];
    };
    AdoptCredentialRequestBody: {
      id: string;
      nodeIds?: (string | number)[] | null;
    };
    Adopted: {
      secret: string | null;
    };
    AllowLockInitRequestBody: {
      node?: string | number | null;
    };
    AllowedSource: {
      destinations: string[];
      email: string;
      node: string;
      nodeId: string | null;
      tags: string[];
      user: string;
    };
    AllowedSources: {
      notes: string[];
      sources: components["schemas"]["AllowedSource"][];
    };
    ApiKeyAnswer: {
      apiKey: string;
    };
    ApiKeysAnswer: {
      apiKeys: components["schemas"]["ListedApiKey"][];
    };
    App: {
      allow: string[];
      contact: string;
      createdAt: string;
      domain: string;
      healthPath: string;
      hostHeader: string;
      https: boolean;
      id: string;
      name: string;
      publicPaths: string[];
      targets: components["schemas"]["AppTarget"][];
      title: string;
      tlsCa: string;
      tlsServerName: string;
      tlsSkipVerify: boolean;
      url: string;
    };
    AppResponse: {
      app: components["schemas"]["App"];
    };
    AppResult: {
      app: components["schemas"]["App"];
      gains: string[];
      grant: string;
      losses: string[];
      policyVersion: string;
      warnings: string[];
    };
    AppState: "ready" | "waiting" | "failed";
    AppStatus: {
      state: components["schemas"]["AppState"];
      steps: components["schemas"]["AppStep"][];
      url: string;
    };
    AppStep: {
      kind: components["schemas"]["AppStepKind"];
      message: string;
      state: components["schemas"]["AppStepState"];
    };
    AppStepKind: "ingress" | "dns" | "certificate" | "target" | "access";
    AppStepState: "done" | "warning" | "waiting" | "blocked" | "failed";
    AppTarget: {
      addresses: string[];
      problem: string | null;
      target: string;
    };
    AppToken: {
      app: string;
      createdAt: string;
      description: string;
      expiresAt: string;
      id: string;
      user: string;
      userId: string;
    };
    AppTokens: {
      tokens: components["schemas"]["AppToken"][];
    };
    AppUser: {
      email: string;
      guest: boolean;
      id: string;
      name: string;
      via: string[];
    };
    AppUsers: {
      users: components["schemas"]["AppUser"][];
    };
    AppVisit: {
      address: string;
      allowed: boolean;
      method: string;
      path: string;
      time: string;
      user: string;
      userId: string;
    };
    AppVisits: {
      visits: components["schemas"]["AppVisit"][];
    };
    ApplyAction: "create" | "update" | "replace" | "remove" | "take-over";
    ApplyPlan: {
      access: components["schemas"]["PolicyComparison"] | null;
      problems: components["schemas"]["ApplyProblem"][];
      skipped: string[];
      steps: components["schemas"]["ApplyStep"][];
      warnings: string[];
    };
    ApplyProblem: {
      line: number;
      message: string;
    };
    ApplyRequest: {
      body: string | null;
      entry: string | null;
      method: string;
      newUserId: string | null;
      path: string;
      revision: string | null;
      secretOutputFile: string | null;
    };
    ApplyStep: {
      action: components["schemas"]["ApplyAction"];
      details: string[];
      impactTarget: string | null;
      refusal: string | null;
      requests?: components["schemas"]["ApplyRequest"][];
      subject: string;
    };
    ApproveNodeRequestBody: {
      revoke?: boolean | null;
    };
    ApproveRoutesRequestBody: {
      routes: string[];
    };
    ApproveServiceHostRequestBody: Record<string, never>;
    Apps: {
      apps: components["schemas"]["App"][];
    };
    ArchiveStatus: {
      location: string;
      recoverable_time: string;
      replica: number;
      verified_time: string | null;
    };
    AuditAuthor: "apiKey" | "session" | "token" | "socket" | "node" | "providerUser" | "provider" | "cluster";
    AuditEntry: {
      action: string;
      author?: components["schemas"]["AuditAuthor"];
      by: string;
      changes?: components["schemas"]["FieldChange"][];
      description: string;
      detail: string;
      from: string;
      id: string;
      keyExpiry?: string;
      names?: {
        [key: string]: string;
      };
      renamedActor?: string;
      resource?: components["schemas"]["AuditResource"];
      subject: string;
      summary?: components["schemas"]["AuditSummary"];
      time: string;
      values?: {
        [key: string]: components["schemas"]["AuditValue"];
      };
      wording: components["schemas"]["AuditWording"];
    };
    AuditList: {
      q?: string;
      records: components["schemas"]["AuditEntry"][];
      resource?: string;
    };
    AuditPart: {
      kind: components["schemas"]["AuditPartKind"];
      target?: string;
      text: string;
    };
    AuditPartKind: "words" | "actor" | "subject" | "value" | "time";
    AuditRecord: {
      action: string;
      by: string;
      detail: string;
      from: string;
      id: string;
      subject: string;
      time: string;
    };
    AuditResource: {
      name?: string;
      target: string;
    };
    AuditSummary: {
      changes: components["schemas"]["FieldChange"][];
      moreChanges: number;
      recordedNames: {
        [key: string]: string;
      };
    };
    AuditValue:
      | string
      | {
          time: string;
        }
      | components["schemas"]["AuditResource"];
    AuditWording: {
      actorFilter: string;
      covers?: number;
      note: components["schemas"]["AuditPart"][];
      sentence: components["schemas"]["AuditPart"][];
      via?: string;
    };
    AuthApproveRequestBody: {
      authId: string;
    };
    AuthDecision: "pending" | "approved" | "rejected";
    AuthKeyDetails: {
      aclTags: string[];
      createdAt: string;
      description: string;
      ephemeral: boolean;
      expiration: string | null;
      id: string;
      key: string;
      nodes: number;
      preapproved?: boolean;
      replaces?: string;
      reusable: boolean;
      status: "active" | "used" | "expired" | "revoked" | "suspended";
      used: boolean;
      user: components["schemas"]["User"] | null;
      uses: number | null;
    };
    AuthKeyList: {
      keys: components["schemas"]["AuthKeyDetails"][];
      total: number;
    };
    AuthRegisterRequestBody: {
      authId: string;
      nodeId?: string | number | null;
      user?: string | null;
      userId?: string | number | null;
    };
    AuthRejectRequestBody: {
      authId: string;
    };
    AuthStatus: {
      auth: components["schemas"]["PendingAuth"];
      effect?: string;
      existingNode?: components["schemas"]["Node"];
      node: components["schemas"]["Node"] | null;
      status: components["schemas"]["AuthDecision"];
      superseded?: boolean;
    };
    BackfillAnswer: {
      changes: string[];
    };
    BackupFailure: {
      reason: string;
      replica: number;
    };
    BackupStatus: {
      failures: components["schemas"]["BackupFailure"][];
      interval_seconds: number;
      is_local_only: boolean;
      last: components["schemas"]["LastBackup"] | null;
      uses_cluster_secret: boolean;
    };
    BytesByPath: {
      direct: number;
      peerRelay: number;
      relay: number;
    };
    CancelUpgradeRequestBody: {
      abandon?: boolean | null;
    };
    ChangeGroupRequestBody: {
      add?: string[] | null;
      create?: boolean | null;
      remove?: string[] | null;
    };
    ChangeSettingsRequestBody: {
      values: {
        [key: string]: unknown;
      };
    };
    CheckClientUpdatesRequestBody: {
      nodeIds: (string | number)[];
    };
    CheckPolicyRequestBody: {
      policy?: string | null;
    };
    CleanupPreview: {
      nodes: components["schemas"]["AbsentNode"][];
      owners: string[];
      total: number;
    };
    ClientAccess: {
      depends_on: number[];
      server_url: string;
      single_point_of_failure: string | null;
      virtual_ip: string | null;
      virtual_ip_candidates: number[];
      virtual_ip_holder: number | null;
      virtual_ip_problems: string[];
    };
    ClientUpdate: {
      clientVersion: string;
      message: string;
      status: components["schemas"]["ClientUpdateStatus"];
    };
    ClientUpdateStatus: "ready" | "updating" | "disabled" | "unsupported" | "offline" | "unavailable";
    ClientUpdates: {
      nodes: {
        [key: string]: components["schemas"]["ClientUpdate"];
      };
    };
    ClusterAnswer: {
      answered_by: number;
      archive?: components["schemas"]["ArchiveStatus"];
      backup: components["schemas"]["BackupStatus"] | null;
      certificate_end: string | null;
      certificate_overdue: boolean;
      client_access: components["schemas"]["ClientAccess"] | null;
      cluster_id: string;
      failures_tolerated: number;
      forming?: string;
      generation?: number;
      has_apps?: boolean;
      has_earlier_format: boolean;
      has_policy: boolean;
      has_quorum: boolean;
      has_tls: boolean;
      inbox: number;
      joins_degraded?: string;
      joins_fail?: string;
      leader: number | null;
      members: components["schemas"]["MemberStatus"][];
      nodes: number;
      nodes_online: number;
      outside: string | null;
      pending: number;
      pods?: components["schemas"]["PodStatus"][];
      preferred_leader: number | null;
      rehearsal: boolean;
      removed?: number[];
      restricts_access: boolean;
      revocations_accepted?: boolean;
      server_url: string;
      stranded: number;
      tailnet?: components["schemas"]["CurrentTailnet"];
      unconfirmed: boolean;
      unstable: string | null;
      urls: components["schemas"]["ReplicaUrl"][];
      warnings: string[];
      witnesses?: number[];
      writes_refused: string | null;
    };
    ClusterEvent: {
      kind: string;
      observed_by: number;
      ongoing: boolean;
      replica: number | null;
      replicated: boolean;
      text: string;
      time: string;
    };
    ClusterEventList: {
      answered_by: number;
      events: components["schemas"]["ClusterEvent"][];
      faults: components["schemas"]["ClusterEvent"][];
      stale_since: string | null;
    };
    ComparePolicyRequestBody: {
      policy: string;
    };
    ConnectScimRequestBody: {
      domain: string;
      issuer?: string | null;
      linkBy?: string | null;
    };
    ConnectivityHour: {
      bytes: components["schemas"]["BytesByPath"] | null;
      online: components["schemas"]["OnlineStatus"][];
      time: string;
    };
    ConsoleLink: {
      certificateFingerprint?: string;
      expiration: string;
      key: string;
      otherUrls?: string[];
      readOnlyReason?: string;
      url: string;
    };
    ConsoleSession: {
      createdAt: string;
      expiration: string;
      id: string;
      isLink: boolean;
      isOutage?: boolean;
      owner: string;
      role: string;
    };
    ConsoleSessions: {
      sessions: components["schemas"]["ConsoleSession"][];
    };
    CreateApiKeyRequestBody: {
      expiration?: string | null;
      owner?: string | null;
      role?: string | null;
      secret?: string | null;
    };
    CreateAppRequestBody: {
      allow?: string[] | null;
      contact?: string | null;
      disallow?: string[] | null;
      domain?: string | null;
      dryRun?: boolean | null;
      healthPath?: string | null;
      hostHeader?: string | null;
      https?: boolean | null;
      name?: string | null;
      policyVersion?: string | number | null;
      publicPaths?: string[] | null;
      targets?: string[] | null;
      title?: string | null;
      tlsCa?: string | null;
      tlsServerName?: string | null;
      tlsSkipVerify?: boolean | null;
    };
    CreateAppTokenRequestBody: {
      app: string;
      description?: string | null;
      expiration?: string | null;
      user: string | number;
    };
    CreateBackupRequestBody: {
      passphrase: string;
    };
    CreateConsoleLinkRequestBody: {
      owner?: string | null;
      role?: string | null;
    };
    CreateInvitationRequestBody: {
      oneMore?: boolean | null;
      replaces?: string | number | null;
    };
    CreateOwnAppTokenRequestBody: {
      app: string;
      description?: string | null;
      expiration?: string | null;
    };
    CreatePreAuthKeyRequestBody: {
      aclTags?: string[] | null;
      description?: string | null;
      ephemeral?: boolean | null;
      expiration?: string | null;
      preapproved?: boolean | null;
      replaces?: string | number | null;
      reusable?: boolean | null;
      secret?: string | null;
      user?: string | number | null;
    };
    CreateServiceRequestBody: {
      comment?: string | null;
      displayName?: string | null;
      ipv4?: string | null;
      name: string;
      ports?: string[] | null;
      tags?: string[] | null;
    };
    CreateShareRequestBody: {
      allowsExitNode?: boolean | null;
      isMultiUse?: boolean | null;
      nodeId: string | number;
      ports?: string[] | null;
    };
    CreateTailnetRequestBody: {
      domain?: string | null;
      name: string;
      quotas?: {
        nodes?: number | null;
        policySecondsPerMinute?: number | null;
        relayMbitPerSecond?: number | null;
        storageMib?: number | null;
        writesPerSecond?: number | null;
      } | null;
    };
    CreateUserRequestBody: {
      displayName?: string | null;
      email?: string | null;
      name: string;
      pictureUrl?: string | null;
    };
    CurrentTailnet: {
      id: string;
      isOperator: boolean;
      isSuspended: boolean;
      name: string;
      quotas: components["schemas"]["TailnetQuotas"] | null;
      storedBytes: number | null;
    };
    DebugBundle: {
      collectedBy: number;
      createdAt: string;
      replicas: components["schemas"]["ReplicaEntry"][];
    };
    DebugCreateNodeRequestBody: {
      key: string;
      name?: string | null;
      routes?: string[] | null;
      user: string;
    };
    DeletedItem: {
      addresses: string[];
      kind: string;
      name: string;
      target: string;
    };
    Deletion: {
      deletedAt: string;
      deletedBy: string;
      expiresAt: string;
      id: string;
      items: components["schemas"]["DeletedItem"][];
    };
    DiagnoseRequestBody: {
      destination: string;
      protocol?: string | null;
      source: string;
    };
    DiagnosedEnd: {
      address: string | null;
      name: string;
      nodeId: string | null;
    };
    DiagnosedPath: {
      kind: components["schemas"]["PathKind"];
      latencyMs: number;
      through: string;
    };
    Diagnosis: {
      cause: components["schemas"]["Finding"] | null;
      destination: components["schemas"]["DiagnosedEnd"];
      findings: components["schemas"]["Finding"][];
      notChecked: string[];
      path: components["schemas"]["DiagnosedPath"] | null;
      source: components["schemas"]["DiagnosedEnd"];
      summary: string;
      verdict: components["schemas"]["Reachability"];
      via: components["schemas"]["DiagnosedEnd"] | null;
      viaRole: components["schemas"]["HopRole"] | null;
    };
    DisableFunnelRequestBody: Record<string, never>;
    DisableHttpsRequestBody: Record<string, never>;
    Dns: {
      baseDomain: string;
      nameservers: components["schemas"]["Nameserver"][];
      records: components["schemas"]["DnsRecord"][];
    };
    DnsProviderChoice: {
      fields: string[];
      name: string;
      secrets: string[];
      title: string;
    };
    DnsRecord: {
      name: string;
      public: boolean;
      source: string;
      type: string;
      value: string;
      warning: string;
    };
    Email: {
      attempts: number;
      error: string | null;
      state: string;
      subject: string;
      time: string;
      to: string;
    };
    Emails: {
      emails: components["schemas"]["Email"][];
    };
    Empty: Record<string, never>;
    EnableFunnelRequestBody: {
      addresses?: string[] | null;
      allow?: string[] | null;
      domain?: string | null;
      nameServers?: string[] | null;
    };
    EnableHttpsRequestBody: {
      credentials?: {
        [key: string]: string;
      } | null;
      domain?: string | null;
      method?: string | null;
      zone?: string | null;
    };
    EnableNodeExpiryRequestBody: Record<string, never>;
    EnabledFunnel: {
      addresses: string[];
      checks: components["schemas"]["FunnelCheck"][];
      enabled: boolean;
      enabledAt: string | null;
      enabledBy: string | null;
      ingresses: components["schemas"]["FunnelIngress"][];
      notes?: string[];
      published: number;
    };
    End: {
      ip: string;
      node: string;
      owner: string;
    };
    ExpireApiKeyRequestBody: {
      id?: string | number | null;
      prefix?: string | null;
    };
    ExpireNodeRequestBody: {
      disableExpiry?: boolean | null;
      expiry?: string | null;
    };
    ExpirePreAuthKeyRequestBody: {
      id?: string | number | null;
      key?: string | null;
      user?: string | null;
    };
    ExplainAccessRequestBody: {
      destination: string;
      policy?: string | null;
      protocol?: string | null;
      source: string;
    };
    ExplainRouteRequestBody: {
      node: string;
      policy?: string | null;
      prefix: string;
    };
    ExplainServiceRequestBody: {
      node: string;
      policy?: string | null;
      service: string;
    };
    ExplainSourcesRequestBody: {
      destination: string;
      policy?: string | null;
      protocol?: string | null;
    };
    ExplainSshRequestBody: {
      destination: string;
      policy?: string | null;
      source: string;
    };
    ExplainTagRequestBody: {
      policy?: string | null;
      tag: string;
      user: string;
    };
    Explanation:
      | {
          access: components["schemas"]["AccessExplanation"];
        }
      | {
          ssh: components["schemas"]["SshExplanation"];
        }
      | {
          route: components["schemas"]["RouteExplanation"];
        }
      | {
          tag: components["schemas"]["TagExplanation"];
        }
      | {
          service: components["schemas"]["ServiceExplanation"];
        };
    FieldChange: {
      after: unknown;
      before: unknown;
      field: string;
      target: string;
    };
    FilePeer: {
      city: string;
      country: string;
      countryCode: string;
      dns: string[];
      endpoints: string[];
      jailed: boolean;
      masqueradeAddresses: string[];
      name: string;
      publicKey: string;
      routes: string[];
    };
    Finding: {
      code: components["schemas"]["FindingCode"] | null;
      fix: string;
      nodeId: string | null;
      stage: components["schemas"]["Stage"];
      status: components["schemas"]["FindingStatus"];
      text: string;
    };
    FindingCode:
      | "unknownName"
      | "noCommonAddress"
      | "dnsOff"
      | "keyExpired"
      | "awaitingApproval"
      | "userDisabled"
      | "lockedOut"
      | "funnelIngress"
      | "offline"
      | "cloned"
      | "policyNotReceived"
      | "policyDenied"
      | "postureNotMet"
      | "sshDenied"
      | "sshCheck"
      | "noRoute"
      | "routeNotApproved"
      | "exitNodeUnavailable"
      | "forwardingOff"
      | "noServiceHost"
      | "hostNotApproved"
      | "hostDraining"
      | "portNotServed"
      | "routesNotAccepted"
      | "shieldsUp"
      | "sshOff"
      | "clientWarning"
      | "noResponse"
      | "noTunnel"
      | "udpBlocked"
      | "hardNat"
      | "noDirectPath"
      | "other";
    FindingStatus: "passed" | "warning" | "failed" | "unknown" | "skipped";
    FunnelCheck: {
      kind: components["schemas"]["FunnelCheckKind"];
      message: string;
      state: components["schemas"]["FunnelCheckState"];
    };
    FunnelCheckKind: "domain" | "certificates" | "dns" | "policy" | "addresses";
    FunnelCheckState: "ok" | "missing" | "unverified";
    FunnelDomain: {
      command: string;
      dnsProblem: string | null;
      domain: string;
      hosts: components["schemas"]["FunnelDomainHost"][];
    };
    FunnelDomainHost: {
      id: string;
      name: string;
      problem: string | null;
      verified: boolean;
    };
    FunnelDomains: {
      domains: components["schemas"]["FunnelDomain"][];
    };
    FunnelIngress: {
      addresses: string[];
      command: string | null;
      nodeId: string | null;
      nodeName: string | null;
      ports: number[];
      problems: string[];
      replica: number;
      state: components["schemas"]["IngressState"];
    };
    FunnelNode: {
      dnsName: string;
      id: string;
      name: string;
      owner: string[];
      ports: number[];
      reason: string | null;
      state: components["schemas"]["FunnelNodeState"];
      verified: boolean;
    };
    FunnelNodeList: {
      nodes: components["schemas"]["FunnelNode"][];
      total: number;
    };
    FunnelNodeState: "public" | "offline" | "blocked";
    FunnelStatus: {
      addresses: string[];
      checks: components["schemas"]["FunnelCheck"][];
      enabled: boolean;
      enabledAt: string | null;
      enabledBy: string | null;
      ingresses: components["schemas"]["FunnelIngress"][];
      published: number;
    };
    GrantAccessRequestBody: {
      duration: string;
      group: string;
      users: string[];
    };
    Group: {
      inPolicy: boolean;
      members: {
        [key: string]: string;
      };
      name: string;
      unmatched: string[];
    };
    GroupChanged: {
      added: string[];
      ended: string[];
      removed: string[];
    };
    Groups: {
      groups: components["schemas"]["Group"][];
    };
    GuestNode: {
      addresses: string[];
      byPolicy: boolean;
      isOnline: boolean;
      name: string;
      reachedBy: string[];
      reaches: string[];
    };
    HealthAnswer: {
      databaseConnectivity: boolean;
    };
    HealthWarning: {
      code: string;
      impactsConnectivity: boolean;
      severity: components["schemas"]["WarningSeverity"];
      since: string | null;
      text: string;
      title: string;
    };
    HomeRelay: {
      name: string;
      region: number;
    };
    HopRole: "subnetRouter" | "exitNode" | "serviceHost";
    HostApproval: "none" | "auto" | "manual" | "rejected";
    HostState:
      | "needs-approval"
      | "rejected"
      | "no-access"
      | "not-advertised"
      | "draining"
      | "missing-ports"
      | "offline"
      | "unresponsive"
      | "serving";
    HttpsStatus: {
      domain: string;
      enabled: boolean;
      method: string;
      notes: string[];
      providers: components["schemas"]["DnsProviderChoice"][];
    };
    IdTokenIssuer: {
      issuer: string;
      key?: components["schemas"]["IdTokenSigningKey"];
    };
    IdTokenSigningKey: {
      algorithm: string;
      createdAt: string;
      id: string;
    };
    Impact: {
      consequences: string[];
      nodes: number;
      retention?: string;
    };
    ImportAnswer: {
      applied: boolean;
      notes: string[];
      repeated: boolean;
    };
    ImportRequestBody: {
      content: string;
      dryRun?: boolean | null;
      noisePrivateKey: string;
    };
    ImportSettingsRequestBody: {
      dryRun?: boolean | null;
    };
    ImportTailnetRequestBody: {
      domain?: string | null;
      dryRun?: boolean | null;
      export: {
        content: string;
        key: string;
        leftOut?: string[];
      };
      name?: string | null;
      replace?: boolean | null;
    };
    ImportedTailnet: {
      createdAt: string | null;
      domain: string;
      heldBack: string[];
      id: string;
      isSuspended: boolean;
      leftOut: string[];
      name: string;
      nodes: number;
      nodesOnline: number;
      overwritten: string[];
      quotas: components["schemas"]["TailnetQuotas"] | null;
      storedBytes: number | null;
      users: number;
    };
    InboxItem: {
      auth: components["schemas"]["PendingAuth"] | null;
      createdAt: string | null;
      kind: components["schemas"]["InboxKind"];
      name: string;
      nodeId: string;
      os: string;
      owner: string;
      ports: string[];
      route: string;
      service: string;
      tags: string[];
    };
    InboxKind: "login" | "ssh" | "device" | "route" | "exit-node" | "service-host";
    InboxPage: {
      counts: {
        [key: string]: number;
      };
      items: components["schemas"]["InboxItem"][];
      lockedOut: number;
      pending: number;
      rejected: number;
      total: number;
    };
    IngressState: "off" | "starting" | "ready" | "offline" | "unsigned" | "failed" | "down";
    Invitation: {
      address: string | null;
      created: string;
      expiration: string;
      id: string;
      replaces: number | null;
      replica: number | null;
    };
    InvitationList: {
      invitations: components["schemas"]["Invitation"][];
    };
    InviteUserRequestBody: {
      email?: string | null;
      guest?: boolean | null;
      name: string;
      reset?: boolean | null;
      role?: string | null;
    };
    LastBackup: {
      age_seconds: number;
      index: number;
      path: string;
      replica: number;
      size: number;
      time: string;
    };
    LeaderAnswer: {
      leader: number;
    };
    LinkAccountRequestBody: {
      authenticatorData?: string | null;
      browser?: string | null;
      clientData?: string | null;
      code?: string | null;
      name?: string | null;
      passkeyId?: string | null;
      password?: string | null;
      signature?: string | null;
    };
    ListedApiKey: {
      createdAt: string;
      expiration: string | null;
      id: string;
      lastSeen: string | null;
      owner: string;
      prefix: string;
      role: string;
      suspended?: boolean;
      user?: string;
    };
    LockActivation: {
      allowedBy: string;
      node: components["schemas"]["NamedNode"];
      time: string;
    };
    LockConsent: {
      allowedBy: string;
      expiration: string;
      node: components["schemas"]["NamedNode"] | null;
      started: boolean;
    };
    LockEnabled: {
      enabled: boolean;
    };
    LockStatus: {
      activation: components["schemas"]["LockActivation"] | null;
      consent: components["schemas"]["LockConsent"] | null;
      disabledAt: string | null;
      disablementSecrets: number;
      enabled: boolean;
      head: string;
      keys: components["schemas"]["TrustedLockKey"][];
      lockedOut: number;
      logEntries: number;
      signed: number;
      withoutRotationKey: components["schemas"]["NodeSample"];
    };
    LoginServer: {
      url: string;
    };
    Machine: {
      approvedRoutes: string[];
      availableRoutes: string[];
      awaitsApproval?: boolean;
      clientVersion: string;
      createdAt: string;
      discoKey: string;
      dnsName: string;
      ephemeral: boolean;
      expired: boolean;
      expiring: boolean;
      expiry: string | null;
      expiryDisabled: boolean;
      funnel: boolean;
      funnelIngress: boolean;
      givenName: string;
      id: string;
      ipAddresses: string[];
      lastSeen: string | null;
      lockKey: string | null;
      lockedOut: boolean;
      machineKey: string;
      name: string;
      noAccess?: components["schemas"]["NoAccess"];
      nodeKey: string;
      online: boolean;
      os: string;
      osVersion: string;
      pendingRoutes: string[];
      preAuthKey: components["schemas"]["PreAuthKey"] | null;
      registerMethod:
        "REGISTER_METHOD_UNSPECIFIED" | "REGISTER_METHOD_AUTH_KEY" | "REGISTER_METHOD_CLI" | "REGISTER_METHOD_OIDC";
      rejected: boolean;
      securityUpdate: string | null;
      signCommand: string | null;
      signedBy: string | null;
      ssh: boolean;
      subnetRoutes: string[];
      tags: string[];
      updateAvailable: boolean;
      updating: boolean;
      user: components["schemas"]["User"] | null;
      wireguard?: boolean;
    };
    MachineDetails: {
      machine: components["schemas"]["Machine"];
    };
    MachineList: {
      appliedFilters?: string[];
      formerUrl?: string[];
      machines: components["schemas"]["Machine"][];
      multipleConnections?: string[];
      total: number;
      unfiltered: number;
    };
    MachineSummary: {
      os: {
        [key: string]: number;
      };
      properties: {
        [key: string]: number;
      };
      statuses: {
        [key: string]: number;
      };
      tags: {
        [key: string]: number;
      };
      total: number;
      users: {
        [key: string]: components["schemas"]["UserMachines"];
      };
    };
    MemberStatus: {
      address: string;
      applied: number | null;
      clients: number | null;
      healthy: boolean;
      id: number;
      lag: number | null;
      problems: components["schemas"]["ReplicaProblem"][];
      role: string;
      round_trips: components["schemas"]["RoundTrip"][];
      secret: string;
      term: number | null;
      version: string;
    };
    MergeUserRequestBody: {
      into: string | number;
    };
    MovePlan: {
      from: string;
      to: string;
      users: components["schemas"]["MovedUser"][];
    };
    MoveProviderRequestBody: {
      dryRun?: boolean | null;
      from: string;
      sameSubjects?: boolean | null;
      to?: string | null;
    };
    MoveStep: "move" | "merge" | "await-login" | "skip";
    MovedUser: {
      detail: string;
      id: string;
      name: string;
      nodes: number;
      step: components["schemas"]["MoveStep"];
    };
    NamedNode: {
      id: string;
      name: string;
    };
    Namesake: {
      boundTo: string;
      holder: string;
      name: string;
      text: string;
      userId: string | null;
    };
    Namesakes: {
      bindings: {
        [key: string]: string;
      };
      namesakes: components["schemas"]["Namesake"][];
    };
    Nameserver: {
      address: string;
      domain: string;
      source: string;
      useWithExitNode: boolean;
      warning?: string;
    };
    NatType: "easy" | "portMapped" | "hard" | "unknown";
    NearMiss: {
      rule: components["schemas"]["Place"];
      why: string;
    };
    NetworkSetting: {
      from: string;
      key: string;
      values: string[];
    };
    NetworkSettings: {
      answered_by: number;
      differences: components["schemas"]["SettingDifference"][];
      relays: components["schemas"]["RelayRegion"][];
      settings: components["schemas"]["NetworkSetting"][];
    };
    NewAppToken: {
      secret: string;
      token: components["schemas"]["AppToken"];
    };
    NewInvitation: {
      expiration: string;
      id: string;
      replaces: number | null;
      token: string;
    };
    NoAccess: {
      message: string;
      reason: string;
    };
    Node: {
      approvedRoutes: string[];
      availableRoutes: string[];
      awaitsApproval?: boolean;
      createdAt: string;
      discoKey: string;
      expiry: string | null;
      forcedTags: string[];
      givenName: string;
      id: string;
      invalidTags: string[];
      ipAddresses: string[];
      lastSeen: string | null;
      machineKey: string;
      name: string;
      noAccess?: components["schemas"]["NoAccess"];
      nodeKey: string;
      online: boolean;
      preAuthKey: components["schemas"]["PreAuthKey"] | null;
      registerMethod:
        "REGISTER_METHOD_UNSPECIFIED" | "REGISTER_METHOD_AUTH_KEY" | "REGISTER_METHOD_CLI" | "REGISTER_METHOD_OIDC";
      subnetRoutes: string[];
      tags: string[];
      user: components["schemas"]["User"] | null;
      validTags: string[];
      wireguard?: boolean;
    };
    NodeAnswer: {
      node: components["schemas"]["Node"];
    };
    NodeAttribute: {
      comment: string;
      expiry: string | null;
      ignored: boolean;
      name: string;
      setByNode: boolean;
      updatedAt: string | null;
      value: unknown;
    };
    NodeAttributes: {
      attributes: components["schemas"]["NodeAttribute"][];
    };
    NodeConnection: {
      dnsProfile?: string;
      endpoints: string[];
      mac?: string;
      messages: string[];
      relay: components["schemas"]["HomeRelay"] | null;
      replicas: number[];
      warnings?: string[];
      wireguard?: components["schemas"]["PeerSettings"];
    };
    NodeConnectivity: {
      advice: string;
      hours: components["schemas"]["ConnectivityHour"][];
      ipv6: boolean | null;
      isPeerRelay: boolean;
      node: components["schemas"]["NodeTraffic"];
      relays: components["schemas"]["RelayLatency"][];
      sampleProblem: string;
      sampledAt: string | null;
      slotSeconds: number;
    };
    NodeHealth: {
      message: string;
      omitted: number;
      status: components["schemas"]["NodeHealthStatus"];
      warnings: components["schemas"]["HealthWarning"][];
    };
    NodeHealthStatus: "reported" | "offline" | "unsupported" | "unavailable";
    NodePeers: {
      peers: components["schemas"]["PeerAccess"][];
      total: number;
    };
    NodeSample: {
      nodes: components["schemas"]["NamedNode"][];
      total: number;
    };
    NodeTraffic: {
      bytes: components["schemas"]["BytesByPath"];
      id: string;
      name: string;
      nat: components["schemas"]["NatType"];
      relayedShare: number | null;
      udp: boolean | null;
    };
    NodesAnswer: {
      nodes: components["schemas"]["Node"][];
    };
    OffboardUserRequestBody: {
      revoke?: string[] | null;
      to?: string | number | null;
      transfer?: string[] | null;
    };
    Offboarded: {
      results: string[];
    };
    OnlineStatus: "online" | "partly" | "offline" | "unknown";
    OpenPorts: {
      first: number;
      last: number;
      protocol: number | null;
    };
    Orphan: {
      id: string;
      name: string;
      nodes: {
        [key: string]: string;
      };
      reason: string;
      worksUntil: string | null;
    };
    Orphans: {
      orphans: components["schemas"]["Orphan"][];
    };
    OwnAccount: {
      confirmationDeadline: string | null;
      handle: string;
      hasPassword: boolean;
      hasRecentSignIn: boolean;
      name: string;
      passkeys: components["schemas"]["OwnPasskey"][];
      recoveryCodes: number | null;
      sessions: components["schemas"]["ConsoleSession"][];
    };
    OwnPasskey: {
      createdAt: string;
      id: string;
      name: string;
    };
    OwnSession: {
      createdAt: string;
      expiration: string;
      id: string;
      isGuest?: boolean;
      isLink: boolean;
      isOutage?: boolean;
      owner: string;
      role: string;
      tailnetId?: string;
    };
    Pair: {
      allowed: boolean;
      destination: components["schemas"]["End"];
      source: components["schemas"]["End"];
    };
    ParseWireguardFileRequestBody: {
      cities?: string[] | null;
      content?: string | null;
      countries?: string[] | null;
      fileName?: string | null;
      name?: string | null;
      port?: string | null;
      provider?: string | null;
    };
    PathKind: "direct" | "peerRelay" | "relay";
    PeerAccess: {
      id: string;
      inbound: components["schemas"]["OpenPorts"][];
      name: string;
      outbound: components["schemas"]["OpenPorts"][];
    };
    PeerFile: {
      notes: string[];
      peers: components["schemas"]["FilePeer"][];
    };
    PeerSettings: {
      dns: string[];
      jailed: boolean;
      masqueradeAddresses: string[];
    };
    PendingAuth: {
      address: string;
      authId: string;
      clientVersion: string;
      createdAt: string;
      destination: string;
      expiration: string;
      kind: string;
      localUser: string;
      name: string;
      os: string;
      tags: string[];
    };
    PendingAuthList: {
      pending: components["schemas"]["PendingAuth"][];
    };
    Place: {
      column: number;
      line: number;
      name: string;
      text: string;
    };
    PlanTailnetFileRequestBody: {
      document: string;
      files?: {
        [key: string]: string;
      } | null;
    };
    PodStatus: {
      ordinal: number;
      rejoined: components["schemas"]["Rejoin"] | null;
      replica: number;
    };
    PolicyAnswer: {
      bytes?: number;
      policy: string;
      updatedAt: string;
      warnings?: components["schemas"]["PolicyDiagnostic"][];
    };
    PolicyCheck: {
      warnings?: components["schemas"]["PolicyDiagnostic"][];
    };
    PolicyComparison: {
      changes: components["schemas"]["AccessChange"][];
      complete: boolean;
      gainingMachines: number;
      losingMachines: number;
      more: number;
      warnings: components["schemas"]["PolicyDiagnostic"][];
    };
    PolicyDiagnostic: {
      column?: number;
      line?: number;
      message: string;
      subject?: string;
    };
    PolicyDiff: {
      diff: string;
      from: string;
      to: string;
    };
    PolicyHistory: {
      versions: components["schemas"]["PolicyVersion"][];
    };
    PolicyOfVersion: {
      author: string;
      policy: string;
      updatedAt: string;
      version: string;
    };
    PolicyVersion: {
      author: string;
      bytes: string;
      inForce: boolean;
      restores?: string;
      summary: string;
      updatedAt: string;
      version: string;
    };
    PreAuthKey: {
      aclTags: string[];
      createdAt: string;
      ephemeral: boolean;
      expiration: string | null;
      id: string;
      key: string;
      preapproved?: boolean;
      replaces?: string;
      reusable: boolean;
      used: boolean;
      user: components["schemas"]["User"] | null;
    };
    PreAuthKeyAnswer: {
      preAuthKey: components["schemas"]["PreAuthKey"];
    };
    PreAuthKeysAnswer: {
      preAuthKeys: components["schemas"]["PreAuthKey"][];
    };
    PreviewImpactRequestBody: {
      targets: string[];
    };
    PreviewMatch: {
      lineNumber: number;
      ports: string[];
      postures?: string[];
      users: string[];
    };
    PreviewRulesRequestBody: {
      policy?: string | null;
      subject: string;
    };
    PreviewSettingsRequestBody: {
      values: {
        [key: string]: unknown;
      };
    };
    PreviewShareRequestBody: {
      code: string;
    };
    PreviewedRules: {
      matches: components["schemas"]["PreviewMatch"][];
      members: {
        [key: string]: string[];
      };
    };
    Problem: {
      code: number;
      detail: string;
      errors?: components["schemas"]["ProblemDetail"][];
      message: string;
      reason?: components["schemas"]["ProblemReason"];
      requestId?: string;
      status: number;
      title: string;
    };
    ProblemDetail: {
      location?: string;
      message: string;
      value?: unknown;
    };
    ProblemKind:
      | "differs"
      | "no-majority"
      | "disk-low"
      | "disk-slow"
      | "clock-off"
      | "other-secret"
      | "leader-unreachable"
      | "cut-off"
      | "other";
    ProblemReason:
      | {
          type: "tailnetClosed";
        }
      | {
          errors: components["schemas"]["PolicyDiagnostic"][];
          type: "invalidPolicy";
        }
      | {
          errors: components["schemas"]["PolicyDiagnostic"][];
          type: "failedPolicyTests";
        };
    PurgeTrashRequestBody: {
      targets: string[];
    };
    Reachability: "reachable" | "blocked" | "unknown";
    Reachable: {
      hasMore: boolean;
      nodes: components["schemas"]["ReachableNode"][];
      servicePorts: {
        [key: string]: string[];
      };
      services: string[];
    };
    ReachableNode: {
      addresses: string[];
      name: string;
      online: boolean;
      ports: components["schemas"]["OpenPorts"][];
    };
    RebalanceServiceRequestBody: Record<string, never>;
    RebindNameRequestBody: {
      name: string;
      userId?: string | number | null;
    };
    ReceivedShare: {
      id: string;
      node: string;
      problem: string | null;
      user: string;
    };
    Recorder: {
      addresses: string[];
      id: string;
      name: string;
      state: components["schemas"]["RecorderState"];
      tags: string[];
    };
    RecorderState: "online" | "offline" | "expired" | "unapproved";
    RecordingList: {
      hasStorage: boolean;
      recordings: components["schemas"]["StoredRecording"][];
      total: number;
    };
    RecordingRule: {
      destinations: string[];
      enforced: boolean;
      line: number;
      name: string;
      onlineRecorders: number;
      recorderTags: string[];
      sources: string[];
      users: string[];
    };
    RecordingStatus: {
      failures: components["schemas"]["AuditRecord"][];
      recorders: components["schemas"]["Recorder"][];
      rules: components["schemas"]["RecordingRule"][];
    };
    Registered: {
      effect?: string;
      node: components["schemas"]["Node"];
    };
    RejectNodeRequestBody: Record<string, never>;
    RejectRoutesRequestBody: {
      routes: string[];
    };
    RejectServiceHostRequestBody: Record<string, never>;
    Rejoin: {
      replaces: number;
      time: string;
    };
    RelayLatency: {
      isHome: boolean;
      latencyMs: number;
      name: string;
      region: number;
    };
    RelayRegion: {
      code: string;
      from: string;
      id: number;
      name: string;
      relays: string[];
      replica: number | null;
    };
    RelayedNodes: {
      nodes: components["schemas"]["NodeTraffic"][];
      total: number;
    };
    RemovedProvider: {
      issuer: string;
      replaced: boolean;
      users: number;
      warning: string;
    };
    ReplicaEntry: {
      error: string | null;
      id: number;
      report: unknown;
    };
    ReplicaProblem: {
      kind: components["schemas"]["ProblemKind"];
      text: string;
    };
    ReplicaUrl: {
      id: number;
      url: string;
    };
    RequestAccessRequestBody: {
      duration: string;
      group: string;
      reason: string;
    };
    RequestedBackup: {
      backup?: components["schemas"]["LastBackup"];
    };
    Requests: {
      "POST /access": components["schemas"]["GrantAccessRequestBody"];
      "POST /account/access": components["schemas"]["RequestAccessRequestBody"];
      "POST /account/app-tokens": components["schemas"]["CreateOwnAppTokenRequestBody"];
      "POST /account/link": components["schemas"]["LinkAccountRequestBody"];
      "POST /account/methods": components["schemas"]["AddSignInMethodRequestBody"];
      "POST /apikey": components["schemas"]["CreateApiKeyRequestBody"];
      "POST /apikey/expire": components["schemas"]["ExpireApiKeyRequestBody"];
      "POST /apikey/revoke-chain": components["schemas"]["RevokeApiKeyChainRequestBody"];
      "POST /app-tokens": components["schemas"]["CreateAppTokenRequestBody"];
      "POST /apply/plan": components["schemas"]["PlanTailnetFileRequestBody"];
      "POST /apply/takeover": components["schemas"]["TakeOverResourcesRequestBody"];
      "POST /apps": components["schemas"]["CreateAppRequestBody"];
      "POST /apps/{name}": components["schemas"]["UpdateAppRequestBody"];
      "POST /apps/{name}/retry-certificate": components["schemas"]["RetryAppCertificateRequestBody"];
      "POST /auth/approve": components["schemas"]["AuthApproveRequestBody"];
      "POST /auth/register": components["schemas"]["AuthRegisterRequestBody"];
      "POST /auth/reject": components["schemas"]["AuthRejectRequestBody"];
      "POST /client_updates/check": components["schemas"]["CheckClientUpdatesRequestBody"];
      "POST /cluster/invitation": components["schemas"]["CreateInvitationRequestBody"];
      "POST /cluster/leader": components["schemas"]["TransferLeaderRequestBody"];
      "POST /cluster/member": components["schemas"]["AddMemberRequestBody"];
      "POST /cluster/skip": components["schemas"]["SkipLogEntryRequestBody"];
      "POST /cluster/snapshot": components["schemas"]["CreateBackupRequestBody"];
      "POST /cluster/upgrade": components["schemas"]["StartUpgradeRequestBody"];
      "POST /cluster/upgrade/cancel": components["schemas"]["CancelUpgradeRequestBody"];
      "POST /cluster/upgrade/parts": components["schemas"]["UploadReleaseRequestBody"];
      "POST /console/links": components["schemas"]["CreateConsoleLinkRequestBody"];
      "POST /debug/node": components["schemas"]["DebugCreateNodeRequestBody"];
      "POST /diagnose": components["schemas"]["DiagnoseRequestBody"];
      "PUT /dns/domain": components["schemas"]["SetBaseDomainRequestBody"];
      "POST /dns/https/disable": components["schemas"]["DisableHttpsRequestBody"];
      "POST /dns/https/enable": components["schemas"]["EnableHttpsRequestBody"];
      "POST /dns/nameservers": components["schemas"]["AddNameserverRequestBody"];
      "POST /dns/records": components["schemas"]["AddDnsRecordRequestBody"];
      "POST /emails/test": components["schemas"]["SendTestEmailRequestBody"];
      "POST /funnel/disable": components["schemas"]["DisableFunnelRequestBody"];
      "PUT /funnel/domains/{domain}": components["schemas"]["SetFunnelDomainRequestBody"];
      "POST /funnel/enable": components["schemas"]["EnableFunnelRequestBody"];
      "PATCH /groups/{name}": components["schemas"]["ChangeGroupRequestBody"];
      "POST /impact": components["schemas"]["PreviewImpactRequestBody"];
      "POST /import": components["schemas"]["ImportRequestBody"];
      "POST /import/tailnet": components["schemas"]["ImportTailnetRequestBody"];
      "POST /invites": components["schemas"]["InviteUserRequestBody"];
      "POST /lock/consent": components["schemas"]["AllowLockInitRequestBody"];
      "POST /node/{nodeId}/approve": components["schemas"]["ApproveNodeRequestBody"];
      "POST /node/{nodeId}/approve_routes": components["schemas"]["SetApprovedRoutesRequestBody"];
      "PUT /node/{nodeId}/attributes/{attributeKey}": components["schemas"]["SetNodeAttributeRequestBody"];
      "POST /node/{nodeId}/client_update": components["schemas"]["UpdateNodeClientRequestBody"];
      "POST /node/{nodeId}/enable_expiry": components["schemas"]["EnableNodeExpiryRequestBody"];
      "POST /node/{nodeId}/expire": components["schemas"]["ExpireNodeRequestBody"];
      "POST /node/{nodeId}/ip": components["schemas"]["SetNodeAddressesRequestBody"];
      "POST /node/{nodeId}/reject": components["schemas"]["RejectNodeRequestBody"];
      "POST /node/{nodeId}/reset_name": components["schemas"]["ResetNodeNameRequestBody"];
      "POST /node/{nodeId}/routes/approve": components["schemas"]["ApproveRoutesRequestBody"];
      "POST /node/{nodeId}/routes/reject": components["schemas"]["RejectRoutesRequestBody"];
      "POST /node/{nodeId}/tags": components["schemas"]["SetTagsRequestBody"];
      "POST /node/{nodeId}/user": components["schemas"]["SetNodeOwnerRequestBody"];
      "POST /node/{nodeId}/wake": components["schemas"]["WakeNodeRequestBody"];
      "POST /orphans/adopt": components["schemas"]["AdoptCredentialRequestBody"];
      "PUT /policy": components["schemas"]["SetPolicyRequestBody"];
      "POST /policy/check": components["schemas"]["CheckPolicyRequestBody"];
      "POST /policy/compare": components["schemas"]["ComparePolicyRequestBody"];
      "POST /policy/explain/access": components["schemas"]["ExplainAccessRequestBody"];
      "POST /policy/explain/route": components["schemas"]["ExplainRouteRequestBody"];
      "POST /policy/explain/rules": components["schemas"]["PreviewRulesRequestBody"];
      "POST /policy/explain/service": components["schemas"]["ExplainServiceRequestBody"];
      "POST /policy/explain/sources": components["schemas"]["ExplainSourcesRequestBody"];
      "POST /policy/explain/ssh": components["schemas"]["ExplainSshRequestBody"];
      "POST /policy/explain/tag": components["schemas"]["ExplainTagRequestBody"];
      "POST /policy/rebind": components["schemas"]["RebindNameRequestBody"];
      "POST /policy/rollback": components["schemas"]["RollBackPolicyRequestBody"];
      "POST /policy/test": components["schemas"]["TestPolicyRequestBody"];
      "POST /preauthkey": components["schemas"]["CreatePreAuthKeyRequestBody"];
      "POST /preauthkey/expire": components["schemas"]["ExpirePreAuthKeyRequestBody"];
      "POST /reservations": components["schemas"]["ReserveAddressesRequestBody"];
      "PUT /roles/{id}": components["schemas"]["SetUserRoleRequestBody"];
      "POST /scim": components["schemas"]["ConnectScimRequestBody"];
      "POST /services": components["schemas"]["CreateServiceRequestBody"];
      "PATCH /services/{service}": components["schemas"]["UpdateServiceRequestBody"];
      "POST /services/{service}/hosts/{nodeId}/approve": components["schemas"]["ApproveServiceHostRequestBody"];
      "POST /services/{service}/hosts/{nodeId}/reject": components["schemas"]["RejectServiceHostRequestBody"];
      "POST /services/{service}/hosts/{nodeId}/reset": components["schemas"]["ResetServiceHostRequestBody"];
      "POST /services/{service}/rebalance": components["schemas"]["RebalanceServiceRequestBody"];
      "PATCH /settings": components["schemas"]["ChangeSettingsRequestBody"];
      "POST /settings/import": components["schemas"]["ImportSettingsRequestBody"];
      "POST /settings/preview": components["schemas"]["PreviewSettingsRequestBody"];
      "POST /shares": components["schemas"]["CreateShareRequestBody"];
      "POST /shares/accept": components["schemas"]["AcceptShareRequestBody"];
      "POST /shares/preview": components["schemas"]["PreviewShareRequestBody"];
      "POST /tailnets": components["schemas"]["CreateTailnetRequestBody"];
      "PATCH /tailnets/{name}": components["schemas"]["UpdateTailnetRequestBody"];
      "POST /trash/purge": components["schemas"]["PurgeTrashRequestBody"];
      "POST /trash/restore": components["schemas"]["RestoreTrashRequestBody"];
      "POST /user": components["schemas"]["CreateUserRequestBody"];
      "POST /user/move-provider": components["schemas"]["MoveProviderRequestBody"];
      "PUT /user/{id}/end-date": components["schemas"]["SetUserEndDateRequestBody"];
      "POST /user/{id}/guest": components["schemas"]["SetUserGuestRequestBody"];
      "POST /user/{id}/merge": components["schemas"]["MergeUserRequestBody"];
      "POST /user/{id}/offboard": components["schemas"]["OffboardUserRequestBody"];
      "POST /wireguard": components["schemas"]["AddWireguardPeersRequestBody"];
      "POST /wireguard/parse": components["schemas"]["ParseWireguardFileRequestBody"];
    };
    Reservation: {
      comment: string;
      createdAt: string;
      prefix: string;
    };
    Reservations: {
      reservations: components["schemas"]["Reservation"][];
    };
    ReserveAddressesRequestBody: {
      comment?: string | null;
      prefix: string;
    };
    ResetNodeNameRequestBody: Record<string, never>;
    ResetServiceHostRequestBody: Record<string, never>;
    Responses: {
      "GET /absent-nodes": components["schemas"]["CleanupPreview"];
      "GET /access": components["schemas"]["AccessRequests"];
      "POST /access": components["schemas"]["Empty"];
      "DELETE /access/{id}": components["schemas"]["Empty"];
      "POST /access/{id}/approve": components["schemas"]["Empty"];
      "GET /account": components["schemas"]["OwnAccount"];
      "GET /account/access": components["schemas"]["AccessRequests"];
      "POST /account/access": components["schemas"]["Empty"];
      "DELETE /account/access/{id}": components["schemas"]["Empty"];
      "GET /account/app-tokens": components["schemas"]["AppTokens"];
      "POST /account/app-tokens": components["schemas"]["NewAppToken"];
      "DELETE /account/app-tokens/{prefix}": components["schemas"]["Empty"];
      "GET /account/apps": components["schemas"]["UserApps"];
      "POST /account/link": components["schemas"]["Empty"];
      "GET /account/logins/{authId}": components["schemas"]["AuthStatus"];
      "POST /account/logins/{authId}/approve": components["schemas"]["Empty"];
      "POST /account/methods": components["schemas"]["AddedMethods"];
      "DELETE /account/methods/{method}": components["schemas"]["Empty"];
      "GET /account/reachable": components["schemas"]["Reachable"];
      "DELETE /account/sessions/{id}": components["schemas"]["Empty"];
      "GET /apikey": components["schemas"]["ApiKeysAnswer"];
      "POST /apikey": components["schemas"]["ApiKeyAnswer"];
      "DELETE /apikey/": components["schemas"]["Empty"];
      "POST /apikey/expire": components["schemas"]["Empty"];
      "POST /apikey/revoke-chain": components["schemas"]["Offboarded"];
      "DELETE /apikey/{prefix}": components["schemas"]["Empty"];
      "GET /app-tokens": components["schemas"]["AppTokens"];
      "POST /app-tokens": components["schemas"]["NewAppToken"];
      "DELETE /app-tokens/{prefix}": components["schemas"]["Empty"];
      "GET /apply": components["schemas"]["TailnetFile"];
      "POST /apply/plan": components["schemas"]["ApplyPlan"];
      "POST /apply/takeover": components["schemas"]["Empty"];
      "GET /approvals": components["schemas"]["NodesAnswer"];
      "GET /apps": components["schemas"]["Apps"];
      "POST /apps": components["schemas"]["AppResult"];
      "DELETE /apps/{name}": components["schemas"]["Empty"];
      "GET /apps/{name}": components["schemas"]["AppResponse"];
      "POST /apps/{name}": components["schemas"]["AppResult"];
      "GET /apps/{name}/access": components["schemas"]["AppUsers"];
      "POST /apps/{name}/retry-certificate": components["schemas"]["Empty"];
      "GET /apps/{name}/status": components["schemas"]["AppStatus"];
      "GET /apps/{name}/visits": components["schemas"]["AppVisits"];
      "GET /audit": components["schemas"]["AuditList"];
      "GET /auth": components["schemas"]["PendingAuthList"];
      "POST /auth/approve": components["schemas"]["Empty"];
      "POST /auth/register": components["schemas"]["Registered"];
      "POST /auth/reject": components["schemas"]["Empty"];
      "GET /auth/server": components["schemas"]["LoginServer"];
      "GET /auth/status": components["schemas"]["AuthStatus"];
      "POST /client_updates/check": components["schemas"]["ClientUpdates"];
      "GET /cluster": components["schemas"]["ClusterAnswer"];
      "GET /cluster/activity": components["schemas"]["Activity"];
      "POST /cluster/backups": components["schemas"]["RequestedBackup"];
      "POST /cluster/confirm": components["schemas"]["Empty"];
      "GET /cluster/debug-bundle": components["schemas"]["DebugBundle"];
      "GET /cluster/events": components["schemas"]["ClusterEventList"];
      "GET /cluster/invitation": components["schemas"]["InvitationList"];
      "POST /cluster/invitation": components["schemas"]["NewInvitation"];
      "DELETE /cluster/invitation/{id}": components["schemas"]["Empty"];
      "POST /cluster/leader": components["schemas"]["LeaderAnswer"];
      "POST /cluster/member": components["schemas"]["Empty"];
      "DELETE /cluster/member/{id}": components["schemas"]["Empty"];
      "POST /cluster/member/{id}/promote": components["schemas"]["Empty"];
      "POST /cluster/secret": components["schemas"]["Rotation"];
      "POST /cluster/skip": components["schemas"]["Empty"];
      "GET /cluster/snapshot": unknown;
      "POST /cluster/snapshot": unknown;
      "GET /cluster/stranded": components["schemas"]["StrandedList"];
      "GET /cluster/upgrade": components["schemas"]["UpgradeStatus"];
      "POST /cluster/upgrade": components["schemas"]["UpgradeStatus"];
      "POST /cluster/upgrade/cancel": components["schemas"]["UpgradeStatus"];
      "POST /cluster/upgrade/finish": components["schemas"]["Empty"];
      "POST /cluster/upgrade/parts": components["schemas"]["Empty"];
      "GET /cluster/verify": components["schemas"]["Verification"];
      "GET /connectivity": components["schemas"]["RelayedNodes"];
      "POST /console/links": components["schemas"]["ConsoleLink"];
      "DELETE /console/session": components["schemas"]["Empty"];
      "GET /console/session": components["schemas"]["OwnSession"];
      "GET /console/sessions": components["schemas"]["ConsoleSessions"];
      "DELETE /console/sessions/{id}": components["schemas"]["Empty"];
      "POST /debug/node": components["schemas"]["NodeAnswer"];
      "POST /diagnose": components["schemas"]["Diagnosis"];
      "GET /dns": components["schemas"]["Dns"];
      "PUT /dns/domain": components["schemas"]["Empty"];
      "GET /dns/https": components["schemas"]["HttpsStatus"];
      "POST /dns/https/disable": components["schemas"]["HttpsStatus"];
      "POST /dns/https/enable": components["schemas"]["HttpsStatus"];
      "DELETE /dns/nameservers": components["schemas"]["Empty"];
      "POST /dns/nameservers": components["schemas"]["Empty"];
      "DELETE /dns/records": components["schemas"]["Empty"];
      "POST /dns/records": components["schemas"]["DnsRecord"];
      "GET /emails": components["schemas"]["Emails"];
      "POST /emails/test": components["schemas"]["Empty"];
      "GET /funnel": components["schemas"]["FunnelStatus"];
      "POST /funnel/disable": components["schemas"]["FunnelStatus"];
      "GET /funnel/domains": components["schemas"]["FunnelDomains"];
      "DELETE /funnel/domains/{domain}": components["schemas"]["Empty"];
      "PUT /funnel/domains/{domain}": components["schemas"]["FunnelDomain"];
      "POST /funnel/enable": components["schemas"]["EnabledFunnel"];
      "GET /funnel/nodes": components["schemas"]["FunnelNodeList"];
      "GET /groups": components["schemas"]["Groups"];
      "DELETE /groups/{name}": components["schemas"]["Empty"];
      "PATCH /groups/{name}": components["schemas"]["GroupChanged"];
      "GET /health": components["schemas"]["HealthAnswer"];
      "GET /id-tokens": components["schemas"]["IdTokenIssuer"];
      "POST /id-tokens/rotate-key": components["schemas"]["IdTokenIssuer"];
      "POST /impact": components["schemas"]["Impact"];
      "POST /import": components["schemas"]["ImportAnswer"];
      "POST /import/tailnet": components["schemas"]["ImportedTailnet"];
      "GET /inbox": components["schemas"]["InboxPage"];
      "GET /invites": components["schemas"]["UserInvites"];
      "POST /invites": components["schemas"]["UserInvite"];
      "DELETE /invites/{inviteId}": components["schemas"]["Empty"];
      "GET /lock": components["schemas"]["LockStatus"];
      "DELETE /lock/consent": components["schemas"]["Empty"];
      "POST /lock/consent": components["schemas"]["LockStatus"];
      "GET /lock/enabled": components["schemas"]["LockEnabled"];
      "GET /machines": components["schemas"]["MachineList"];
      "GET /machines/summary": components["schemas"]["MachineSummary"];
      "GET /network": components["schemas"]["NetworkSettings"];
      "GET /node": components["schemas"]["NodesAnswer"];
      "POST /node/backfillips": components["schemas"]["BackfillAnswer"];
      "POST /node/register": components["schemas"]["Registered"];
      "DELETE /node/{nodeId}": components["schemas"]["Empty"];
      "GET /node/{nodeId}": components["schemas"]["NodeAnswer"];
      "POST /node/{nodeId}/approve": components["schemas"]["NodeAnswer"];
      "POST /node/{nodeId}/approve_routes": components["schemas"]["NodeAnswer"];
      "GET /node/{nodeId}/attributes": components["schemas"]["NodeAttributes"];
      "DELETE /node/{nodeId}/attributes/{attributeKey}": components["schemas"]["Empty"];
      "PUT /node/{nodeId}/attributes/{attributeKey}": components["schemas"]["NodeAttributes"];
      "GET /node/{nodeId}/client_update": components["schemas"]["ClientUpdate"];
      "POST /node/{nodeId}/client_update": components["schemas"]["Empty"];
      "GET /node/{nodeId}/connection": components["schemas"]["NodeConnection"];
      "GET /node/{nodeId}/connectivity": components["schemas"]["NodeConnectivity"];
      "GET /node/{nodeId}/details": components["schemas"]["MachineDetails"];
      "POST /node/{nodeId}/enable_expiry": components["schemas"]["NodeAnswer"];
      "POST /node/{nodeId}/expire": components["schemas"]["NodeAnswer"];
      "GET /node/{nodeId}/health": components["schemas"]["NodeHealth"];
      "POST /node/{nodeId}/ip": components["schemas"]["NodeAnswer"];
      "GET /node/{nodeId}/peers": components["schemas"]["NodePeers"];
      "POST /node/{nodeId}/reject": components["schemas"]["NodeAnswer"];
      "POST /node/{nodeId}/rename/{newName}": components["schemas"]["NodeAnswer"];
      "POST /node/{nodeId}/reset_name": components["schemas"]["NodeAnswer"];
      "POST /node/{nodeId}/routes/approve": components["schemas"]["NodeAnswer"];
      "POST /node/{nodeId}/routes/reject": components["schemas"]["NodeAnswer"];
      "POST /node/{nodeId}/tags": components["schemas"]["NodeAnswer"];
      "POST /node/{nodeId}/user": components["schemas"]["NodeAnswer"];
      "POST /node/{nodeId}/wake": components["schemas"]["WakeResult"];
      "GET /node/{nodeId}/wireguard": components["schemas"]["WireguardConfig"];
      "GET /orphans": components["schemas"]["Orphans"];
      "POST /orphans/adopt": components["schemas"]["Adopted"];
      "GET /policy": components["schemas"]["PolicyAnswer"];
      "PUT /policy": components["schemas"]["PolicyAnswer"];
      "POST /policy/check": components["schemas"]["PolicyCheck"];
      "POST /policy/compare": components["schemas"]["PolicyComparison"];
      "GET /policy/diff": components["schemas"]["PolicyDiff"];
      "POST /policy/explain/access": components["schemas"]["Explanation"];
      "POST /policy/explain/route": components["schemas"]["Explanation"];
      "POST /policy/explain/rules": components["schemas"]["PreviewedRules"];
      "POST /policy/explain/service": components["schemas"]["Explanation"];
      "POST /policy/explain/sources": components["schemas"]["AllowedSources"];
      "POST /policy/explain/ssh": components["schemas"]["Explanation"];
      "POST /policy/explain/tag": components["schemas"]["Explanation"];
      "GET /policy/history": components["schemas"]["PolicyHistory"];
      "GET /policy/history/{version}": components["schemas"]["PolicyOfVersion"];
      "GET /policy/namesakes": components["schemas"]["Namesakes"];
      "POST /policy/rebind": components["schemas"]["Empty"];
      "POST /policy/rollback": components["schemas"]["PolicyOfVersion"];
      "POST /policy/test": components["schemas"]["Trials"];
      "DELETE /preauthkey": components["schemas"]["Empty"];
      "GET /preauthkey": components["schemas"]["PreAuthKeysAnswer"];
      "POST /preauthkey": components["schemas"]["PreAuthKeyAnswer"];
      "POST /preauthkey/expire": components["schemas"]["Empty"];
      "GET /preauthkey/search": components["schemas"]["AuthKeyList"];
      "DELETE /reservations": components["schemas"]["Empty"];
      "GET /reservations": components["schemas"]["Reservations"];
      "POST /reservations": components["schemas"]["Empty"];
      "GET /roles": components["schemas"]["UserRoles"];
      "PUT /roles/{id}": components["schemas"]["Empty"];
      "GET /scim": components["schemas"]["ScimConnections"];
      "POST /scim": components["schemas"]["ScimToken"];
      "DELETE /scim/{domain}": components["schemas"]["Empty"];
      "GET /services": components["schemas"]["ServiceList"];
      "POST /services": components["schemas"]["Service"];
      "DELETE /services/{service}": components["schemas"]["Empty"];
      "GET /services/{service}": components["schemas"]["Service"];
      "PATCH /services/{service}": components["schemas"]["Service"];
      "POST /services/{service}/hosts/{nodeId}/approve": components["schemas"]["Service"];
      "POST /services/{service}/hosts/{nodeId}/reject": components["schemas"]["Service"];
      "POST /services/{service}/hosts/{nodeId}/reset": components["schemas"]["Service"];
      "POST /services/{service}/rebalance": components["schemas"]["Service"];
      "GET /session-recording": components["schemas"]["RecordingStatus"];
      "GET /session-recording/recordings": components["schemas"]["RecordingList"];
      "GET /session-recording/recordings/{name}": unknown;
      "GET /settings": components["schemas"]["SettingList"];
      "PATCH /settings": components["schemas"]["SettingList"];
      "POST /settings/import": components["schemas"]["SettingsImport"];
      "POST /settings/preview": components["schemas"]["SettingsPreview"];
      "GET /shares": components["schemas"]["ShareList"];
      "POST /shares": components["schemas"]["SentShare"];
      "POST /shares/accept": components["schemas"]["ReceivedShare"];
      "POST /shares/preview": components["schemas"]["ShareOffer"];
      "DELETE /shares/{id}": components["schemas"]["Empty"];
      "GET /tailnets": components["schemas"]["TailnetList"];
      "POST /tailnets": components["schemas"]["TailnetSummary"];
      "DELETE /tailnets/{name}": components["schemas"]["Empty"];
      "PATCH /tailnets/{name}": components["schemas"]["TailnetSummary"];
      "GET /tailnets/{name}/export": components["schemas"]["TailnetExport"];
      "DELETE /trash": components["schemas"]["TrashResult"];
      "GET /trash": components["schemas"]["TrashList"];
      "POST /trash/purge": components["schemas"]["TrashResult"];
      "POST /trash/restore": components["schemas"]["TrashResult"];
      "GET /usage": components["schemas"]["UsageList"];
      "GET /user": components["schemas"]["UsersAnswer"];
      "POST /user": components["schemas"]["UserAnswer"];
      "POST /user/move-provider": components["schemas"]["MovePlan"];
      "GET /user/search": components["schemas"]["UserPage"];
      "DELETE /user/{id}": components["schemas"]["Empty"];
      "GET /user/{id}/apps": components["schemas"]["UserApps"];
      "GET /user/{id}/assets": components["schemas"]["UserAssets"];
      "POST /user/{id}/disable": components["schemas"]["UserAnswer"];
      "POST /user/{id}/enable": components["schemas"]["UserAnswer"];
      "PUT /user/{id}/end-date": components["schemas"]["Empty"];
      "POST /user/{id}/guest": components["schemas"]["Empty"];
      "POST /user/{id}/merge": components["schemas"]["Empty"];
      "POST /user/{id}/offboard": components["schemas"]["Offboarded"];
      "POST /user/{oldId}/rename/{newName}": components["schemas"]["UserAnswer"];
      "POST /wireguard": components["schemas"]["AddedPeers"];
      "POST /wireguard/parse": components["schemas"]["PeerFile"];
      "GET /wireguard/warnings": components["schemas"]["WireguardWarnings"];
    };
    RestoreTrashRequestBody: {
      targets: string[];
    };
    RetryAppCertificateRequestBody: Record<string, never>;
    RevokeApiKeyChainRequestBody: {
      id?: string | number | null;
      prefix?: string | null;
    };
    RollBackPolicyRequestBody: {
      version: string | number;
    };
    Rotation: {
      pending: number[];
      secret: string;
    };
    RoundTrip: {
      microseconds: number;
      to: number;
    };
    RouteApprover: {
      matches: boolean;
      name: string;
      place: components["schemas"]["Place"];
    };
    RouteExplanation: {
      announced: boolean;
      approved: boolean;
      approvers: components["schemas"]["RouteApprover"][];
      autoApproved: boolean;
      node: string;
      notes: string[];
      owner: string;
      prefix: string;
      primary: boolean;
      uses: components["schemas"]["RouteUse"][];
    };
    RouteUse: {
      nodes: string[];
      ports: string[];
      protocols: string;
      rule: components["schemas"]["Place"];
      sources: string[];
    };
    RuleMatch: {
      destinations: string[];
      rule: components["schemas"]["Place"];
      sources: string[];
    };
    ScimConnection: {
      domain: string;
      groups: number;
      hasToken: boolean;
      issuer: string;
      linkBy: string;
      unlinkedUsers: string[];
      unprovisionedUsers: string[];
      users: number;
      warning: string | null;
    };
    ScimConnections: {
      connections: components["schemas"]["ScimConnection"][];
    };
    ScimToken: {
      issuer: string;
      token: string;
      url: string;
      warning: string | null;
    };
    SendTestEmailRequestBody: {
      to: string;
    };
    SentShare: {
      allowsExitNode: boolean;
      code: string | null;
      createdAt: string;
      expiresAt: string;
      id: string;
      isMultiUse: boolean;
      isOpen: boolean;
      node: string;
      nodeId: string;
      ports: string[];
      problem: string | null;
      recipients: string[];
      url: string | null;
    };
    Service: {
      addresses: string[];
      annotations: {
        [key: string]: string;
      };
      comment: string;
      createdAt: string;
      displayName: string;
      dnsName: string;
      hosts: components["schemas"]["ServiceHost"][];
      name: string;
      ports: string[];
      setup: components["schemas"]["ServiceSetup"];
      tags: string[];
      warnings?: string[];
    };
    ServiceExplanation: {
      advertised: boolean;
      approved: boolean;
      approvers: components["schemas"]["RouteApprover"][];
      autoApproved: boolean;
      node: string;
      notes: string[];
      owner: string;
      service: string;
      uses: components["schemas"]["RouteUse"][];
    };
    ServiceHost: {
      approval: components["schemas"]["HostApproval"];
      clients: number | null;
      name: string;
      nextStep: string;
      nodeId: string;
      ports: string[];
      reason: string;
      state: components["schemas"]["HostState"];
    };
    ServiceList: {
      services: components["schemas"]["Service"][];
      undefined: components["schemas"]["UndefinedService"][];
    };
    ServiceSetup: {
      grant: string;
      serveCommands: string[];
    };
    SetApprovedRoutesRequestBody: {
      routes?: string[] | null;
    };
    SetBaseDomainRequestBody: {
      domain: string;
    };
    SetFunnelDomainRequestBody: {
      nodeIds: (string | number)[];
    };
    SetNodeAddressesRequestBody: {
      ipv4?: string | null;
      ipv6?: string | null;
    };
    SetNodeAttributeRequestBody: {
      comment?: string | null;
      expiry?: string | null;
      value: number | string | boolean;
    };
    SetNodeOwnerRequestBody: {
      user: string | number;
    };
    SetPolicyRequestBody: {
      policy?: string | null;
    };
    SetTagsRequestBody: {
      tags: string[];
    };
    SetUserEndDateRequestBody: {
      end: string;
    };
    SetUserGuestRequestBody: {
      guest: boolean;
    };
    SetUserRoleRequestBody: {
      role: string;
    };
    SettingDifference: {
      replica: number;
      text: string;
    };
    SettingEntry: {
      choices: string[];
      default: string;
      description: string;
      display: string;
      editable: boolean;
      example?: string;
      help?: string;
      key: string;
      label?: string;
      manual?: string;
      overridden: string | null;
      secret: boolean;
      section: string;
      sectionLabel?: string;
      source: components["schemas"]["ValueSource"];
      type: string;
      value: unknown;
    };
    SettingList: {
      settings: components["schemas"]["SettingEntry"][];
      version: number;
      warnings: string[];
    };
    SettingsImport: {
      imported: string[];
      redundant: string[];
      replica: number;
      warnings: string[];
    };
    SettingsPreview: {
      losingAccess: components["schemas"]["UserLosingAccess"][];
      removedProviders: components["schemas"]["RemovedProvider"][];
    };
    ShareList: {
      guests: components["schemas"]["GuestNode"][];
      received: components["schemas"]["ReceivedShare"][];
      sent: components["schemas"]["SentShare"][];
      tailnetId: string;
    };
    ShareOffer: {
      allowsExitNode: boolean;
      node: string;
      ports: string[];
      sender: string | null;
      tailnet: string;
    };
    SkipLogEntryRequestBody: {
      index: string | number;
      sameKind?: boolean | null;
    };
    SshExplanation: {
      allowed: number;
      asked: number;
      destination: string;
      nearMisses: components["schemas"]["NearMiss"][];
      notes: string[];
      pairs: components["schemas"]["SshPair"][];
      source: string;
      user: string;
      verdict: components["schemas"]["AccessVerdict"];
    };
    SshPair: {
      action: string;
      checkPeriod: string;
      destination: components["schemas"]["End"];
      localUser: string;
      packets: boolean;
      rule: components["schemas"]["Place"] | null;
      source: components["schemas"]["End"];
    };
    Stage: "name" | "access" | "online" | "policy" | "route" | "clients" | "path";
    StartUpgradeRequestBody: {
      checksums?: string | null;
      signature?: string | null;
      skipBackup?: boolean | null;
      url?: string | null;
      waitSeconds?: number | null;
    };
    StoredRecording: {
      command: string;
      id: string;
      isDamaged: boolean;
      localUser: string;
      node: string;
      source: string;
      startedAt: string;
      state: "active" | "partial" | "complete";
      user: string;
    };
    StrandedClient: {
      address: string;
      hostname: string;
      node: string | null;
      os: string;
      since: string;
    };
    StrandedList: {
      clients: components["schemas"]["StrandedClient"][];
    };
    TagExplanation: {
      allowed: boolean;
      notes: string[];
      owners: components["schemas"]["TagOwner"][];
      place: components["schemas"]["Place"] | null;
      tag: string;
      user: string;
    };
    TagOwner: {
      matches: boolean;
      name: string;
      through: string[];
    };
    TailnetExport: {
      content: string;
      key: string;
      leftOut?: string[];
    };
    TailnetFile: {
      document: string;
    };
    TailnetList: {
      tailnets: components["schemas"]["TailnetSummary"][];
    };
    TailnetQuotas: {
      nodes: number | null;
      policySecondsPerMinute: number | null;
      relayMbitPerSecond: number | null;
      storageMib: number | null;
      writesPerSecond: number | null;
    };
    TailnetSummary: {
      createdAt: string | null;
      domain: string;
      id: string;
      isSuspended: boolean;
      name: string;
      nodes: number;
      nodesOnline: number;
      quotas: components["schemas"]["TailnetQuotas"] | null;
      storedBytes: number | null;
      users: number;
    };
    TailnetUsage: {
      applySeconds: number;
      cpuSeconds: number;
      id: string;
      name: string;
      nodes: number;
      nodesOnline: number;
      refusals: {
        [key: string]: number;
      };
      relayBytes: number;
      requests: number;
      storedBytes: number;
      time: string;
      writes: number;
    };
    TakeOverResourcesRequestBody: {
      kind: string;
      resources: {
        id: string;
        name: string;
        revision: string;
      }[];
    };
    TestPolicyRequestBody: {
      policy?: string | null;
    };
    TransferLeaderRequestBody: {
      id?: string | number | null;
    };
    TrashList: {
      deletions: components["schemas"]["Deletion"][];
    };
    TrashResult: {
      items: string[];
      warnings?: string[];
    };
    Trial: {
      expected: string;
      fault: string;
      line: number;
      passed: boolean;
      source: string;
      test: string;
      what: string;
    };
    Trials: {
      failed: number;
      passed: number;
      tests: components["schemas"]["Trial"][];
    };
    TrustedLockKey: {
      authKeyId: string | null;
      forAuthKey: boolean;
      holders: components["schemas"]["NodeSample"];
      key: string;
      signedNodes: number;
      votes: number;
    };
    UndefinedService: {
      name: string;
      nodes: string[];
    };
    UpdateAppRequestBody: {
      allow?: string[] | null;
      contact?: string | null;
      disallow?: string[] | null;
      domain?: string | null;
      dryRun?: boolean | null;
      healthPath?: string | null;
      hostHeader?: string | null;
      https?: boolean | null;
      name?: string | null;
      policyVersion?: string | number | null;
      publicPaths?: string[] | null;
      targets?: string[] | null;
      title?: string | null;
      tlsCa?: string | null;
      tlsServerName?: string | null;
      tlsSkipVerify?: boolean | null;
    };
    UpdateNodeClientRequestBody: {
      force?: boolean | null;
    };
    UpdateServiceRequestBody: {
      comment?: string | null;
      displayName?: string | null;
      ipv4?: string | null;
      name?: string | null;
      ports?: string[] | null;
      tags?: string[] | null;
    };
    UpdateTailnetRequestBody: {
      isSuspended?: boolean | null;
      name?: string | null;
      quotas?: {
        nodes?: number | null;
        policySecondsPerMinute?: number | null;
        relayMbitPerSecond?: number | null;
        storageMib?: number | null;
        writesPerSecond?: number | null;
      } | null;
    };
    UpgradePhase:
      | "staging"
      | "backing-up"
      | "installing"
      | "waiting"
      | "finishing"
      | "finished"
      | "rolling-back"
      | "rolled-back"
      | "abandoned";
    UpgradeProgress: {
      active: boolean;
      backup?: string;
      failure?: string;
      finishes?: string;
      phase: components["schemas"]["UpgradePhase"];
      replicas: components["schemas"]["UpgradeReplica"][];
      started: string;
      summary: string;
      version: string;
    };
    UpgradeReplica: {
      id: number;
      missingFile?: string;
      problem?: string;
      state: string;
      version: string;
    };
    UpgradeStatus: {
      releaseUrl: string;
      upgrade?: components["schemas"]["UpgradeProgress"];
    };
    UploadReleaseRequestBody: {
      data: string;
      file: string;
      offset: number;
    };
    UsageList: {
      usage: components["schemas"]["TailnetUsage"][];
    };
    User: {
      createdAt: string;
      disabled?: boolean;
      displayName: string;
      email: string;
      id: string;
      name: string;
      profilePicUrl: string;
      provider: string;
      providerId: string;
    };
    UserAnswer: {
      user: components["schemas"]["User"];
      warnings?: string[];
    };
    UserApp: {
      name: string;
      title: string;
      url: string;
      via: string[];
    };
    UserApps: {
      apps: components["schemas"]["UserApp"][];
      guest: boolean;
    };
    UserAsset: {
      id: string;
      name: string;
    };
    UserAssets: {
      alwaysRevoked: string[];
      assets: components["schemas"]["UserAsset"][];
      isNamedInPolicy: boolean;
      lockKeys: string[];
      precautions: {
        [key: string]: string;
      };
      sharedNodes: {
        [key: string]: string;
      };
      taggedNodes: components["schemas"]["UserAsset"][];
      withoutCreator: components["schemas"]["UserAsset"][];
    };
    UserEndDate: {
      endsAt: string;
      user: string;
    };
    UserInvite: {
      certificateFingerprint?: string;
      email: string;
      emailError: string | null;
      emailState: string | null;
      emailedAt: string | null;
      expiresAt: string;
      guest?: boolean;
      id: string;
      inviterId: string | null;
      isExistingUser: boolean;
      role: string;
      url?: string;
      user: string;
      warnings?: string[];
    };
    UserInvites: {
      invites: components["schemas"]["UserInvite"][];
    };
    UserLosingAccess: {
      id: string;
      name: string;
      nodes: number;
    };
    UserMachines: {
      name: string;
      total: number;
    };
    UserPage: {
      total: number;
      users: components["schemas"]["UserSummary"][];
    };
    UserRole: {
      confirmationDeadline: string | null;
      disabled: boolean;
      disabledByAdmin: boolean;
      groups: string[];
      guest?: boolean;
      hasEditableRole: boolean;
      id: string;
      lapse: string | null;
      loginDeadline: string | null;
      name: string;
      refreshedAt: string | null;
      role: string;
    };
    UserRoles: {
      users: components["schemas"]["UserRole"][];
    };
    UserStatus: "needs-approval" | "disabled" | "must-log-in" | "invited" | "not-signed-up" | "active";
    UserSummary: {
      access: components["schemas"]["UserRole"];
      endsAt: string | null;
      groups: string[];
      hasAccount: boolean;
      isInvited: boolean;
      needsApproval: boolean;
      nodes: number;
      status: components["schemas"]["UserStatus"];
      user: components["schemas"]["User"];
    };
    UsersAnswer: {
      users: components["schemas"]["User"][];
    };
    ValueSource: "cluster" | "environment" | "file" | "default";
    Verification: {
      equal: boolean;
      index: number;
      majority: boolean;
      replicas: components["schemas"]["VerifiedReplica"][];
    };
    VerifiedReplica: {
      differs: string[];
      differs_on_disk: string[];
      hash: string;
      id: number;
      problem: string | null;
      records: number | null;
    };
    WakeNodeRequestBody: {
      mac?: string | null;
      via?: string | null;
    };
    WakeResult: {
      senders: string[];
    };
    WarningSeverity: "low" | "medium" | "high";
    WireguardConfig: {
      config: string;
      dns: string[];
      jailed: boolean;
      publicKey: string;
    };
    WireguardWarnings: {
      warnings: string[];
    };
  };
  responses: never;
  parameters: never;
  requestBodies: never;
  headers: never;
  pathItems: never;
}
export type $defs = Record<string, never>;
export type operations = Record<string, never>;
