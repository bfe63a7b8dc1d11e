export type HostState =
  | "serving"
  | "needs-approval"
  | "not-advertised"
  | "draining"
  | "rejected"
  | "no-access"
  | "missing-ports"
  | "offline"
  | "unresponsive";

export interface Host {
  nodeId: string;
  name: string;
  state: HostState;
  approval: "none" | "auto" | "manual" | "rejected";
  ports: string[];
  clients: number | null;
  reason: string;
  nextStep: string;
}

export interface Service {
  name: string;
  displayName: string;
  dnsName: string;
  comment: string;
  createdAt: string;
  addresses: string[];
  ports: string[];
  tags: string[];
  annotations: Record<string, string>;
  hosts: Host[];
  setup: { serveCommands: string[]; grant: string };
}

export interface ServiceList {
  services: Service[];
  undefined: { name: string; nodes: string[] }[];
}

export type Reload = () => Promise<void>;
