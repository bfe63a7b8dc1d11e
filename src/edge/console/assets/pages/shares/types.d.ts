// The objects of `src/edge/api/shares.rs`.

export interface SentShare {
  id: string;
  nodeId: string;
  node: string;
  isMultiUse: boolean;
  allowsExitNode: boolean;
  createdAt: string;
  expiresAt: string;
  isOpen: boolean;
  /** This field and `url` are `null` unless the invitation is open and the session may share machines. */
  code: string | null;
  url: string | null;
  recipients: string[];
  problem: string | null;
}

export interface ReceivedShare {
  id: string;
  node: string;
  user: string;
  problem: string | null;
}

export interface Guest {
  name: string;
  addresses: string[];
  isOnline: boolean;
  reaches: string[];
  reachedBy: string[];
  byPolicy: boolean;
}

export interface ShareList {
  tailnetId: string;
  sent: SentShare[];
  received: ReceivedShare[];
  guests: Guest[];
}
