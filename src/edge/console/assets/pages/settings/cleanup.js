import { get } from "../../core/api.js";
import { button } from "../../ui/buttons.js";
import { dialog } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { count, date, relativeTime } from "../../ui/format.js";
import { pagedTable } from "../../ui/table.js";

/**
 * Returns a button that lists the machines that the values in the form would delete.
 * @param {(key: string) => unknown} entered
 */
export function cleanupPreview(entered) {
  const preview = async () => {
    const [owners = "", after = ""] = ["owners", "after"].map((name) => String(entered(`node.cleanup.${name}`) ?? ""));
    if (!owners) throw new Error("Enter the tags or users whose absent machines are deleted.");
    const { nodes, total } = await get(`/absent-nodes?${new URLSearchParams({ owners, after })}`);
    const rows = nodes.map(({ name, lastSeen, deleteAt }) => [name, relativeTime(lastSeen), date(deleteAt)]);
    await dialog(count(total, "absent machine"), (close) => [
      pagedTable(["Machine", "Last seen", "Deleted from"], rows, "Nothing would be deleted.", 8),
      h("div", { class: "actions" }, button("Close", close)),
    ]);
  };
  return h("p", {}, button("List absent machines", preview));
}
