import type { V1 } from "../../../api";

export type Status = V1["FunnelStatus"];
export type Check = V1["FunnelCheck"];
export type Ingress = V1["FunnelIngress"];
export type FunnelNode = V1["FunnelNode"];
export type NodeList = V1["FunnelNodeList"];
