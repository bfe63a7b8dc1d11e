import type { V1, V2 } from "../api";

/** The content of an element. `null`, `undefined` and `false` are not rendered. */
export type Child = Node | string | number | null | undefined | false;
export type Children = Child | Children[];

export type User = V1["User"];
export type UserRole = V1["UserRole"];
/** The fields that nodes and search results share. */
export type Machine = Pick<V1["Node"], keyof V1["Node"] & keyof V1["Machine"]>;
export type Connection = V1["NodeConnection"];
export type Health = V1["NodeHealth"];
export type PostureAttribute = V1["NodeAttribute"];
export type PeerFile = V1["PeerFile"];
export type OpenPorts = V1["OpenPorts"];
export type Peers = V1["NodePeers"];
export type Pending = V1["PendingAuth"];
export type Member = V1["MemberStatus"];
export type ClusterStatus = V1["ClusterAnswer"];
export type Tailnet = V1["CurrentTailnet"];
export type Quotas = V1["TailnetQuotas"];
export type ClientAccess = V1["ClientAccess"];
export type ClusterEvent = V1["ClusterEvent"];
export type ClusterEvents = Pick<V1["ClusterEventList"], "events" | "faults">;
export type Setting = V1["SettingEntry"];
export type Settings = V1["SettingList"];
export type Backup = V1["LastBackup"];
export type Invitation = V1["Invitation"];
export type NetworkSettings = V1["NetworkSettings"];
export type Dns = V1["Dns"];

/** An OAuth client or a federated identity. Only a federated identity has an issuer and rules for its tokens. */
export type OauthClient = V2["Key"];
export type Session = V1["OwnSession"];

/** The result of a connection check. */
export interface Reachability {
  /** `stale`: there is no quorum, but an outage session can read this replica's data. */
  state: "connected" | "stale" | "no-quorum" | "offline";
  /** When the data was last current, by the browser's clock. */
  asOf: number | null;
  session: Session | null;
}

export type AuthKey = V1["PreAuthKey"];
export type ApiKey = V1["ListedApiKey"];
export type AuditRecord = V1["AuditEntry"];
export type Place = V1["Place"];
export type AccessExplanation = V1["AccessExplanation"];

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
