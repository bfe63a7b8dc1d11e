import { get, request } from "../../core/api.js";
import { form } from "../../ui/form.js";

/** @param {import("./types").Machine} machine */
export async function wake({ id, givenName }) {
  const { mac } = await get(`/node/${id}/connection`);
  const fields = [
    {
      name: "mac",
      label: "MAC address",
      required: !mac,
      placeholder: mac || "00:11:22:33:44:55",
      hint: mac ? "Leave it empty to use the known address." : "It is remembered for next time.",
    },
    {
      name: "via",
      label: "Send from",
      placeholder: "Any online machine on its LAN",
      manual: "guides/offline#wake-a-node",
    },
  ];
  return form(`Wake ${givenName}`, fields, "Wake", async (values) => {
    const { senders } = await request("POST", `/node/${id}/wake`, values);
    return `Sent a wake-up packet from ${senders.join(", ")}. ${givenName} appears online once it has started.`;
  });
}
