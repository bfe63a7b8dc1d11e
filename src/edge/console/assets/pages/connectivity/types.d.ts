// The types of `GET /connectivity` and `GET /node/{id}/connectivity`.

export interface Bytes {
  direct: number;
  peerRelay: number;
  relay: number;
}

export interface NodeTraffic {
  id: string;
  name: string;
  udp: boolean | null;
  nat: "easy" | "portMapped" | "hard" | "unknown";
  bytes: Bytes;
}

export type OnlineStatus = "online" | "partly" | "offline" | "unknown";

export interface Hour {
  time: string;
  bytes: Bytes | null;
  online: OnlineStatus[];
}

export interface Connectivity {
  node: NodeTraffic;
  ipv6: boolean | null;
  isPeerRelay: boolean;
  relays: { region: number; name: string; latencyMs: number; isHome: boolean }[];
  advice: string;
  sampledAt: string | null;
  sampleProblem: string;
  hours: Hour[];
  slotSeconds: number;
}
