// The objects of `src/edge/api/tailnets.rs`.

import type { Quotas } from "../../types";

export interface TailnetSummary {
  id: string;
  name: string;
  domain: string;
  isSuspended: boolean;
  users: number;
  nodes: number;
  nodesOnline: number;
  /** This field and the following ones are `null` for the default tailnet. */
  createdAt: string | null;
  storedBytes: number | null;
  quotas: Quotas | null;
}
