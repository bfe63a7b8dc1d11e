// A dialog that shows the progress of a long task.

import { button } from "../../ui/buttons.js";
import { dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { count, number } from "../../ui/format.js";

/**
 * Shows the dialog while `work` runs. Closing it aborts the signal.
 * @template T
 * @param {string} title
 * @param {(report: (done: number, total: number) => void, signal: AbortSignal) => Promise<T>} work
 */
export async function withProgress(title, work) {
  const bar = h("progress", { class: "machines-progress", "aria-label": title });
  const status = h("p", { class: "soft", role: "status" }, "Starting…");
  const stopped = new AbortController();
  void dialog(title, (close) => {
    stopped.signal.addEventListener("abort", () => close());
    return [bar, status, h("div", { class: "actions" }, button("Stop", close))];
  }).then(() => stopped.abort());
  try {
    return await work((done, total) => {
      bar.value = total && done / total;
      status.textContent = `${number(done)} of ${count(total, "machine")}`;
    }, stopped.signal);
  } finally {
    stopped.abort();
  }
}
