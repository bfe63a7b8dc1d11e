import type { V1 } from "../../../api";

export type Bytes = V1["BytesByPath"];
export type NodeTraffic = V1["NodeTraffic"];
export type OnlineStatus = V1["OnlineStatus"];
export type Hour = V1["ConnectivityHour"];
export type Connectivity = V1["NodeConnectivity"];
