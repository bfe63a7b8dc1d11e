import type { V1, V2 } from "../../../api";

export type StreamConfig = V2["LogStreamConfiguration"];
export type StreamStatus = V2["LogStreamStatus"];
export type Change = V1["FieldChange"];
export type Wording = V1["AuditWording"];
export type Part = V1["AuditPart"];
