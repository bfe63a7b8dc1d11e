// The objects of the node search (`src/edge/api/nodes/machines`).

import type { App, Machine as Node } from "../../types";

export interface Machine extends Node {
  machineKey: string;
  nodeKey: string;
  preAuthKey: { key: string } | null;
  os: string;
  osVersion: string;
  clientVersion: string;
  dnsName: string;
  pendingRoutes: string[];
  ephemeral: boolean;
  ssh: boolean;
  funnel: boolean;
  funnelIngress: boolean;
  lockedOut: boolean;
  /** These two are only set in search results. */
  multipleConnections?: boolean;
  formerUrl?: boolean;
  lockKey: string | null;
  signedBy: string | null;
  signCommand: string | null;
  rejected: boolean;
  updateAvailable: boolean;
  updating: boolean;
  expired: boolean;
  expiring: boolean;
  expiryDisabled: boolean;
}

export interface MachineList {
  machines: Machine[];
  total: number;
  unfiltered: number;
}

export interface Summary {
  statuses: Record<string, number>;
  properties: Record<string, number>;
  os: Record<string, number>;
  tags: Record<string, number>;
  users: Record<string, { name: string; total: number }>;
}

/** The page on which an action runs. */
export interface Context {
  app: App;
  /** Reloads the page's data after a change. A failure is shown on the page and not thrown. */
  refresh: () => Promise<void>;
}

/** An action on several machines. */
export interface Batch {
  /** Replaces the notification of success. */
  report?: (text: string) => Promise<void>;
  /** The title of the progress dialog. */
  title: string;
  /** The verb that reports success, such as "Deleted". */
  done: string;
  apply: (machine: Machine) => Promise<unknown>;
}
