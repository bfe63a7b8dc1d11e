import type { V1 } from "../../../api";

export type Stage = V1["Stage"];
export type Status = V1["FindingStatus"];
export type End = V1["DiagnosedEnd"];
export type Finding = V1["Finding"];
export type Diagnosis = V1["Diagnosis"];
