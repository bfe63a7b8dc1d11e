import type { V1 } from "../../../api";
import type { App } from "../../types";

/** A search copies these two flags from its response to each machine. */
export type Machine = V1["Machine"] & { multipleConnections?: boolean; formerUrl?: boolean };
export type MachineList = Omit<V1["MachineList"], "machines"> & { machines: Machine[] };
export type Summary = V1["MachineSummary"];

/** The page on which an action runs. */
export interface Context {
  app: App;
  /** Reloads the page's data after a change. A failure is shown on the page and not thrown. */
  refresh: () => Promise<void>;
}

/** An action on several machines. */
export interface Batch {
  /** Replaces the notification of success. */
  report?: (text: string) => Promise<void>;
  /** The title of the progress dialog. */
  title: string;
  /** The verb that reports success, such as "Deleted". */
  done: string;
  /** Resolves to false if the machine needed no change. */
  apply: (machine: Machine) => Promise<unknown>;
}
