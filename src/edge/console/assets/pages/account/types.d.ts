import type { Session, User } from "../../types";

export interface Account {
  name: string;
  /** Empty without a built-in account. */
  handle: string;
  hasPassword: boolean;
  recoveryCodes: number | null;
  passkeys: { id: string; name: string; createdAt: string }[];
  hasRecentSignIn: boolean;
  sessions: Session[];
}

export interface AccountRules {
  hasAccounts?: boolean;
  passkeyOrigin?: string | null;
  requiresSecondFactor?: boolean;
}

export interface AccessRequest {
  id: string;
  user: string;
  group: string;
  reason: string;
  duration: string;
  status: "pending" | "active" | "rejected" | "ended";
  endsAt: string;
}

export interface AccessRequests {
  requests: AccessRequest[];
  requestableGroups: string[];
  maxSeconds: number;
  unapprovedUsers: User[];
}

export type Values = Record<string, string>;
/** Sends new sign-in methods to the server. */
export type Submit = (values: Values) => Promise<{ recoveryCodes: string[] }>;
