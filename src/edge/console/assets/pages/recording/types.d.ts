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

export interface StoredRecording {
  command: string;
  id: string;
  localUser: string;
  node: string;
  source: string;
  startedAt: string;
  state: "active" | "partial" | "complete";
  user: string;
}

export interface RecordingList {
  hasStorage: boolean;
  recordings: StoredRecording[];
  total: number;
}

/** A recording in asciinema's format. The recorded machine chooses all values. */
export interface Cast {
  header: Record<string, unknown>;
  /** The output, with its time in seconds. Long pauses are shortened. */
  events: { time: number; text: string }[];
  isTruncated: boolean;
}

/** A character on the screen, and the CSS classes of its colors. */
export interface Glyph {
  text: string;
  style: string;
}
