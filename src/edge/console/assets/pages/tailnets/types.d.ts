import type { V1 } from "../../../api";

export type TailnetSummary = V1["TailnetSummary"];
export type TailnetUsage = V1["TailnetUsage"];
