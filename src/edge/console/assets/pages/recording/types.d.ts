import type { AuditRecord } from "../../types";

export interface RecordingStatus {
  failures: AuditRecord[];
  recorders: Recorder[];
  rules: RecordingRule[];
}

export interface Recorder {
  addresses: string[];
  id: string;
  name: string;
  state: "online" | "offline" | "expired" | "unapproved";
  tags: string[];
}

export interface RecordingRule {
  destinations: string[];
  enforced: boolean;
  line: number;
  name: string;
  onlineRecorders: number;
  recorderTags: string[];
  sources: string[];
  users: string[];
}
