// The types of `POST /diagnose`.

export type Stage = "name" | "access" | "online" | "policy" | "route" | "clients" | "path";
export type Status = "passed" | "warning" | "failed" | "unknown" | "skipped";

export interface End {
  name: string;
  address: string | null;
  nodeId: string | null;
}

export interface Finding {
  stage: Stage;
  status: Status;
  code: string | null;
  text: string;
  fix: string;
  nodeId: string | null;
}

export interface Diagnosis {
  verdict: "reachable" | "blocked" | "unknown";
  summary: string;
  cause: Finding | null;
  source: End;
  via: End | null;
  viaRole: "subnetRouter" | "exitNode" | "serviceHost" | null;
  destination: End;
  path: { kind: "direct" | "peerRelay" | "relay"; through: string; latencyMs: number } | null;
  findings: Finding[];
  notChecked: string[];
}
