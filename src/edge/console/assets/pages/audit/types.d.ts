import type { V1, V2 } from "../../../api";

export type StreamConfig = V2["LogStreamConfiguration"];
export type StreamStatus = V2["LogStreamStatus"];
export type Author = V1["AuditAuthor"];
export type Value = V1["AuditValue"];
export type Change = V1["FieldChange"];

export interface Actor {
  name: string;
  /** How the change was made, such as "Console". Entries from 0.3.0 and earlier don't record it. */
  via: string | undefined;
  /** The value of the actor filter that finds this actor. */
  filter: string;
}

/** The sentence for one entry. */
export interface Wording {
  /** `{phrase}` stands for the action's general sentence, `{1}` for the first value, and `{role}` for the entry's own. */
  template: string;
  values?: Value[];
  /** A template for the values that the sentence leaves out. */
  remark?: string;
  /** The details that the sentence leaves out. */
  note?: string;
  /** A change that the sentence describes fully, so that it is not listed again. */
  covers?: Change;
}
