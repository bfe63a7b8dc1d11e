// The objects of the Funnel API (`src/edge/api/funnel`).

export interface Status {
  enabled: boolean;
  enabledAt: string | null;
  enabledBy: string | null;
  published: number;
  checks: Check[];
  ingresses: Ingress[];
}

export interface Check {
  kind: "domain" | "certificates" | "dns" | "policy" | "addresses";
  state: "ok" | "missing" | "unverified";
  message: string;
}

export interface Ingress {
  replica: number;
  state: "off" | "starting" | "ready" | "offline" | "unsigned" | "failed" | "down";
  nodeId: string | null;
  nodeName: string | null;
  addresses: string[];
  ports: number[];
  problems: string[];
  command: string | null;
}

export interface FunnelNode {
  id: string;
  name: string;
  dnsName: string;
  owner: string[];
  ports: number[];
  state: "public" | "offline" | "blocked";
  reason: string | null;
}

export interface NodeList {
  nodes: FunnelNode[];
  total: number;
}
