import type { V1 } from "../../../api";

export type UserSummary = V1["UserSummary"];

export interface UserPage extends Pick<V1["UserPage"], "users" | "total"> {
  offset: number;
  /** The query, so that a new filter with the same result still updates the empty state. */
  filter: string;
}
