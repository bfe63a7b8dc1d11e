import type { V1 } from "../../../api";

/** The response of `GET /cluster/activity`. */
export type Activity = V1["Activity"];

/** A value is `null` if it was not measured. */
export type ActivityPoint = V1["ActivityPoint"];

/** An interval of any chart. */
export type Point = Pick<ActivityPoint, "time" | "missing" | "writes">;

/** The definition of a chart. */
export interface Metric<P extends Point = ActivityPoint> {
  title: string;
  shape: "line" | "bars";
  /** Whether the values leave out the replicas that did not report. */
  isPerReplica: boolean;
  value(point: P): number | null;
  format(value: number): string;
  /** Returns the headline figure for the whole chart, and its caption. */
  summary(points: P[]): [number | null, string];
}
