// Tests the saved mail settings.

import { request } from "../../core/api.js";
import { writeButton } from "../../ui/buttons.js";
import { h } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { notify } from "../../ui/toast.js";

export const testEmailButton = () => h("p", {}, writeButton("Send a test email", sendTestEmail));

function sendTestEmail() {
  const field = { name: "to", label: "Recipient", required: true, hint: "The test uses the saved settings." };
  return form("Send a test email", [field], "Send", async ({ to = "" }) => {
    await request("POST", "/emails/test", { to });
    notify(`The mail server accepted the test email to ${to}.`);
  });
}
