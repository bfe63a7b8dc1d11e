import type { AuthKey } from "../../types";

export interface AuthKeyDetails extends AuthKey {
  description: string;
  status: "active" | "used" | "expired" | "revoked" | "suspended";
  /** `null` if the key is older than the counter. */
  uses: number | null;
  nodes: number;
}
