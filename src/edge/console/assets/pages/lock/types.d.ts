// The state of tailnet lock (`src/edge/api/types/lock.rs`).

export interface NamedNode {
  id: string;
  name: string;
}

export interface NodeSample {
  nodes: NamedNode[];
  total: number;
}

export interface TrustedKey {
  key: string;
  votes: number;
  holders: NodeSample;
  signedNodes: number;
  forAuthKey: boolean;
  authKeyId: string | null;
}

export interface Consent {
  allowedBy: string;
  expiration: string;
  node: NamedNode | null;
  started: boolean;
}

export interface LockStatus {
  enabled: boolean;
  activation: { time: string; node: NamedNode; allowedBy: string } | null;
  consent: Consent | null;
  disabledAt: string | null;
  disablementSecrets: number;
  head: string;
  logEntries: number;
  keys: TrustedKey[];
  signed: number;
  lockedOut: number;
  withoutRotationKey: NodeSample;
}

export type Reload = () => Promise<void>;
