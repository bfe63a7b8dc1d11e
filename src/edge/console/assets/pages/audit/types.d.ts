import type { V2 } from "../../../api";

export type StreamConfig = V2["LogStreamConfiguration"];
export type StreamStatus = V2["LogStreamStatus"];
