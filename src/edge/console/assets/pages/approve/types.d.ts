import type { Machine, Pending } from "../../types";

export type RequestKind = "login" | "ssh" | "device" | "route" | "exit-node" | "service-host";

export interface InboxItem {
  kind: RequestKind;
  name: string;
  nodeId: string;
  os: string;
  owner: string;
  tags: string[];
  route: string;
  service: string;
  ports: string[];
  createdAt: string | null;
  auth: Pending | null;
}

export interface Inbox {
  items: InboxItem[];
  total: number;
  counts: Record<string, number>;
  pending: number;
  rejected: number;
  lockedOut: number;
}

export interface AuthStatus {
  auth: Pending;
  status: "pending" | "approved" | "rejected";
  superseded?: boolean;
  node: Machine | null;
  existingNode?: Machine;
}

export type Decision = "approve" | "reject";
