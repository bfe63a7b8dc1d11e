import type { V1 } from "../../../api";

export type RecordingStatus = V1["RecordingStatus"];
export type Recorder = V1["Recorder"];
export type RecordingRule = V1["RecordingRule"];
export type StoredRecording = V1["StoredRecording"];
export type RecordingList = V1["RecordingList"];

/** A recording in asciinema's format. The recorded machine chooses all values. */
export interface Cast {
  header: Record<string, unknown>;
  /** The output, with its time in seconds. Long pauses are shortened. */
  events: { time: number; text: string }[];
  isTruncated: boolean;
  /** The number of lines that are not a valid header or event. */
  damagedLines: number;
}

/** A character on the screen, and the CSS classes of its colors. */
export interface Glyph {
  text: string;
  style: string;
}
