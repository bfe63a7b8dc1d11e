// The fields of the REST API's objects that the console uses (`src/edge/api/types.rs`).

/** The content of an element. `null`, `undefined` and `false` are not rendered. */
export type Child = Node | string | number | null | undefined | false;
export type Children = Child | Children[];

export interface User {
  id: string;
  name: string;
  displayName: string;
  email: string;
  provider: string;
  createdAt: string;
  disabled?: boolean;
}

export interface UserRole {
  id: string;
  role: string;
  groups: string[];
  disabled: boolean;
  disabledByAdmin: boolean;
  loginDeadline: string | null;
  refreshedAt: string | null;
}

export interface Machine {
  id: string;
  name: string;
  givenName: string;
  ipAddresses: string[];
  online: boolean;
  lastSeen: string | null;
  expiry: string | null;
  createdAt: string;
  tags: string[];
  user: User | null;
  availableRoutes: string[];
  approvedRoutes: string[];
  subnetRoutes: string[];
  registerMethod: string;
  awaitsApproval?: boolean;
  wireguard?: boolean;
}

export interface Connection {
  replicas: number[];
  relay: { region: number; name: string } | null;
  endpoints: string[];
  messages: string[];
  warnings?: string[];
}

export interface Health {
  status: "reported" | "offline" | "unsupported" | "unavailable";
  message: string;
  omitted: number;
  warnings: { code: string; severity: string; title: string; text: string; since: string | null }[];
}

export interface PostureAttribute {
  name: string;
  value: string | number | boolean;
  expiry: string | null;
  comment: string;
  setByNode: boolean;
  ignored: boolean;
}

export interface PeerFile {
  peers: {
    name: string;
    endpoints: string[];
    routes: string[];
    masqueradeAddresses: string[];
    dns: string[];
    jailed: boolean;
    country: string;
    city: string;
  }[];
  notes: string[];
}

export interface OpenPorts {
  protocol: number | null;
  first: number;
  last: number;
}

export interface Peers {
  total: number;
  peers: { id: string; name: string; inbound: OpenPorts[]; outbound: OpenPorts[] }[];
}

export interface Pending {
  authId: string;
  kind: "login" | "ssh";
  name: string;
  os: string;
  clientVersion: string;
  address: string;
  tags: string[];
  destination: string;
  localUser: string;
  createdAt: string;
  expiration: string;
}

export interface Member {
  id: number;
  address: string;
  role: string;
  term: number | null;
  applied: number | null;
  lag: number | null;
  clients: number | null;
  version: string;
  secret: string;
  healthy: boolean;
  problems: { kind: string; text: string }[];
  round_trips?: { to: number; microseconds: number }[];
}

export interface ClusterStatus {
  cluster_id: string;
  answered_by: number;
  leader: number | null;
  has_quorum: boolean;
  failures_tolerated: number;
  members: Member[];
  warnings: string[];
  writes_refused: string | null;
  outside: string | null;
  archive?: { recoverable_time: string; verified_time: string | null };
  stranded?: number;
  joins_fail?: string;
  joins_degraded?: string;
  backup: { interval_seconds: number; last: Backup | null; failures?: { replica: number; reason: string }[] } | null;
  client_access?: ClientAccess | null;
  preferred_leader?: number | null;
  unstable?: string | null;
  pods?: { ordinal: number; replica: number; rejoined: { replaces: number; time: string } | null }[];
  server_url: string;
  has_tls: boolean;
  certificate_end: string | null;
  nodes: number;
  nodes_online: number;
  has_policy: boolean;
  inbox: number;
  urls: { id: number; url: string }[];
  /** Only present if the cluster has several tailnets. */
  tailnet?: Tailnet;
}

export interface Tailnet {
  id: string;
  name: string;
  isSuspended: boolean;
  isOperator: boolean;
  /** These two are `null` for the default tailnet. */
  quotas: Quotas | null;
  storedBytes: number | null;
}

export interface Quotas {
  nodes: number;
  storageMib: number;
  writesPerSecond: number;
  policySecondsPerMinute: number;
  relayMbitPerSecond: number;
}

export interface ClientAccess {
  server_url: string;
  virtual_ip: string | null;
  virtual_ip_holder: number | null;
  virtual_ip_candidates: number[];
  virtual_ip_problems: string[];
  single_point_of_failure: string | null;
  depends_on: number[];
}

export interface ClusterEvent {
  time: string;
  kind: string;
  replica: number | null;
  text: string;
  observed_by: number;
  ongoing: boolean;
  replicated: boolean;
}

export interface ClusterEvents {
  faults: ClusterEvent[];
  events: ClusterEvent[];
}

export interface Setting {
  key: string;
  section: string;
  type: "boolean" | "text" | "number" | "duration" | "choice" | "list" | "yaml";
  choices?: string[];
  description: string;
  default: string;
  value: unknown;
  display: string;
  source: "cluster" | "file" | "environment" | "default";
  overridden: string | null;
  secret: boolean;
  /** Whether the session may change it. */
  editable: boolean;
}

export interface Settings {
  version: number;
  settings: Setting[];
  warnings: string[];
}

export interface Backup {
  replica: number;
  time: string;
  age_seconds: number;
  size: number;
  path: string;
}

export interface Invitation {
  id: string;
  created: string;
  expiration: string;
  replaces: number | null;
  replica: number | null;
  address: string | null;
}

export interface NetworkSettings {
  answered_by: number;
  settings: { key: string; values: string[]; from: "cluster" | "file" }[];
  relays: {
    id: number;
    code: string;
    name: string;
    from: "cluster" | "file";
    replica: number | null;
    relays: string[];
  }[];
  differences: { replica: number; text: string }[];
}

export interface Dns {
  baseDomain: string;
  records: { name: string; type: string; value: string; public: boolean; source: string; warning: string }[];
  nameservers: { domain: string; address: string; useWithExitNode: boolean; source: string }[];
}

/** An OAuth client or a federated identity. Only a federated identity has an issuer and rules for its tokens. */
export interface OauthClient {
  id: string;
  keyType: string;
  issuer?: string;
  subject?: string;
  audience?: string;
  customClaimRules?: Record<string, string>;
  description?: string;
  scopes?: string[];
  tags?: string[];
}

export interface Session {
  id: string;
  owner: string;
  role: string;
  isLink: boolean;
  isOutage?: boolean;
  /** Only present if the session belongs to a hosted tailnet. */
  tailnetId?: string;
  createdAt: string;
  expiration: string;
}

/** The result of a connection check. */
export interface Reachability {
  /** `stale`: there is no quorum, but an outage session can read this replica's data. */
  state: "connected" | "stale" | "no-quorum" | "offline";
  /** When the data was last current, by the browser's clock. */
  asOf: number | null;
  session: Session | null;
}

export interface AuthKey {
  id: string;
  key: string;
  reusable: boolean;
  preapproved?: boolean;
  ephemeral: boolean;
  used: boolean;
  expiration: string | null;
  createdAt: string;
  aclTags: string[];
  user: User | null;
}

export interface ApiKey {
  id: string;
  prefix: string;
  role: string;
  owner: string;
  user?: string;
  expiration: string | null;
  lastSeen: string | null;
}

export interface AuditRecord {
  id: string;
  time: string;
  by: string;
  from: string;
  action: string;
  subject: string;
  detail: string;
}

export interface Place {
  name: string;
  line: number;
  column: number;
  text: string;
}

export interface AccessExplanation {
  verdict: "allowed" | "partly" | "denied";
  asked: number;
  allowed: number;
  rules: { rule: Place }[];
  nearMisses: { rule: Place; why: string }[];
  notes: string[];
}

/** The context that is passed to every page. */
export interface App {
  /** Whether to show an admin's controls. */
  canWrite: boolean;
  /** Whether to show the controls for the policy, DNS, routes and addresses. */
  canChangeNetwork: boolean;
  /** Whether the user is a member, who manages only their own machines. */
  isMember: boolean;
  session: Session;
  /** The remaining path segments, such as `["7"]` for `#/machines/7`. */
  path: string[];
  /** Registers a function to call when the user leaves the page. */
  onLeave(cleanUp: () => void): void;
}

export type Page = (app: App) => Promise<Node> | Node;
