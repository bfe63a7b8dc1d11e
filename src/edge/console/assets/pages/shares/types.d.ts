import type { V1 } from "../../../api";

export type SentShare = V1["SentShare"];
export type ReceivedShare = V1["ReceivedShare"];
export type Guest = V1["GuestNode"];
export type ShareList = V1["ShareList"];
