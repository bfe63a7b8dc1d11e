import type { V1 } from "../../../api";

export type RequestKind = V1["InboxKind"];
export type InboxItem = V1["InboxItem"];
export type Inbox = V1["InboxPage"];
export type AuthStatus = V1["AuthStatus"];

export type Decision = "approve" | "reject";
