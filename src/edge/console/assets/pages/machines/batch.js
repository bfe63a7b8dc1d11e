// Applies an action to several machines. Each gets its own request, permission check and audit log entry.

import { ApiError } from "../../core/api.js";
import { button, writeButton } from "../../ui/buttons.js";
import { dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { count, errorText } from "../../ui/format.js";
import { pagedTable } from "../../ui/table.js";
import { notify } from "../../ui/toast.js";
import { withProgress } from "./progress.js";

/** @typedef {import("./types").Machine} Machine */
/** @typedef {import("./types").Batch} Batch */
/** @typedef {{ machine: Machine, reason: string }} Failure */

/** Browsers open six HTTP/1.1 connections to a host, and the event stream and the list need one each. */
const CONCURRENCY = 4;
const FAILURES_PER_PAGE = 8;

/**
 * Runs a batch and offers to retry its failures. Returns true if it succeeded for every machine.
 * @param {Batch} batch
 * @param {Machine[]} machines
 */
export async function runBatch(batch, machines) {
  const total = count(machines.length, "machine");
  let [changed, unchanged] = [0, 0];
  /** @param {Machine} machine */
  const apply = async (machine) => {
    if ((await batch.apply(machine)) === false) unchanged += 1;
    else changed += 1;
  };
  for (let remaining = machines; remaining.length;) {
    /** @type {Failure[]} */
    const failures = await withProgress(batch.title, (report, signal) => applyAll(apply, remaining, report, signal));
    const title = `${batch.done} ${changed} of ${total}`;
    if (failures.length && !(await offerRetry(title, failures))) return false;
    remaining = failures.map(({ machine }) => machine);
  }
  const rest = unchanged ? ` ${count(unchanged, "machine")} needed no change.` : "";
  await (batch.report ?? notify)(`${batch.done} ${count(changed, "machine")}.${rest}`);
  return true;
}

/**
 * @param {Batch["apply"]} apply
 * @param {Machine[]} machines
 * @param {(done: number, total: number) => void} report
 * @param {AbortSignal} signal
 */
async function applyAll(apply, machines, report, signal) {
  const queue = [...machines];
  /** @type {Failure[]} */
  const failures = [];
  let finished = 0;
  let isBlocked = false;
  const next = () => (signal.aborted || isBlocked ? undefined : queue.shift());
  const work = async () => {
    for (let machine = next(); machine; machine = next()) {
      try {
        await apply(machine);
      } catch (error) {
        failures.push({ machine, reason: errorText(error) });
        // The remaining requests would fail for the same reason.
        isBlocked ||= error instanceof ApiError && (error.isTemporary || [401, 429].includes(error.status));
      }
      report((finished += 1), machines.length);
    }
  };
  report(0, machines.length);
  await Promise.all(Array.from({ length: CONCURRENCY }, work));
  return [...failures, ...queue.map((machine) => ({ machine, reason: "Not attempted." }))];
}

/**
 * @param {string} title
 * @param {Failure[]} failures
 */
function offerRetry(title, failures) {
  const rows = failures.map(({ machine, reason }) => [machine.givenName, reason]);
  /** @param {(result?: unknown) => void} close */
  const content = (close) => [
    pagedTable(["Machine", "Problem"], rows, "", FAILURES_PER_PAGE),
    h(
      "div",
      { class: "actions" },
      button("Close", close, { autofocus: true }),
      writeButton(`Retry ${count(rows.length, "machine")}`, () => close(true), { class: "main" }),
    ),
  ];
  return dialog(title, content, { wide: true });
}
