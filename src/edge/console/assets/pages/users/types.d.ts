import type { User, UserRole } from "../../types";

export interface UserSummary {
  user: User;
  access: UserRole;
  nodes: number;
  groups?: string[];
  hasAccount?: boolean;
  isInvited?: boolean;
  needsApproval?: boolean;
  endsAt?: string;
}

export interface UserPage {
  users: UserSummary[];
  total: number;
  offset: number;
  /** The query, so that a new filter with the same result still updates the empty state. */
  filter: string;
}
