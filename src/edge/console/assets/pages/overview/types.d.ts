/** The response of `GET /cluster/activity`. */
export interface Activity {
  step_seconds: number;
  unreachable: number[];
  unsupported: number[];
  points: ActivityPoint[];
}

/** A value is `null` if it was not measured. */
export interface ActivityPoint {
  time: string;
  nodes_online: number | null;
  writes: number | null;
  write_latency_ms: number | null;
  relay_bytes_per_second: number | null;
  missing: number[];
}

/** The definition of a chart. */
export interface Metric {
  title: string;
  shape: "line" | "bars";
  /** Whether the values leave out the replicas that did not report. */
  isPerReplica: boolean;
  value(point: ActivityPoint): number | null;
  format(value: number): string;
  /** Returns the headline figure for the whole chart, and its caption. */
  summary(points: ActivityPoint[]): [number | null, string];
}
