// The dialogs that set a password or an authenticator app.

import { request } from "../../core/api.js";
import { copyable } from "../../ui/copy.js";
import { reveal } from "../../ui/dialog.js";
import { svg } from "../../ui/dom.js";
import { form } from "../../ui/form.js";
import { help } from "../../ui/layout.js";

export const CODE = { name: "code", label: "Code from your app", autocomplete: "one-time-code", required: true };
export const PASSWORD = {
  name: "password",
  label: "Password",
  type: "password",
  autocomplete: "current-password",
  required: true,
};
const NEW_PASSWORD = {
  ...PASSWORD,
  label: "New password",
  autocomplete: "new-password",
  hint: "At least 12 characters. Several unrelated words work well.",
};

/**
 * Returns true unless the user cancels.
 * @param {string} name
 * @param {{ password?: "new" | "replace", app?: boolean }} steps
 * @param {import("./types").Submit} submit
 */
export async function enroll(name, { password, app }, submit) {
  const setup = app && (await request("POST", "/console/account/totp", { label: `${name}@${location.hostname}` }));
  const fields = [
    password === "replace" && { ...PASSWORD, name: "currentPassword", label: "Current password" },
    password && NEW_PASSWORD,
    password && { ...NEW_PASSWORD, name: "repeated", label: "Repeat the password", hint: "" },
    app && CODE,
  ];
  const description = setup && [
    "Scan this code with an authenticator app, or enter the key.",
    qrCode(setup.qrCode),
    copyable(setup.secret),
  ];
  /** @param {import("./types").Values} values */
  const send = async ({ repeated, ...values }) => {
    if (repeated !== values.password) throw new Error("The two passwords differ.");
    return (await submit(setup ? { ...values, totpSecret: setup.secret } : values)).recoveryCodes;
  };
  const codes = await form(password ? "Set a password" : "Set up an authenticator app", fields, "Save", send, {
    description,
  });
  if (!Array.isArray(codes)) return false;
  if (codes.length)
    await reveal(
      "Save this list of recovery codes",
      codes.join("\n"),
      help("Each one replaces a code from the app once."),
    );
  return true;
}

/** @param {string[]} rows */
function qrCode(rows) {
  const side = String(rows.length + 8);
  const dots = rows.flatMap((row, y) => [...row].map((dot, x) => (dot === "1" ? `M${x + 4} ${y + 4}h1v1h-1z` : "")));
  const props = { viewBox: `0 0 ${side} ${side}`, class: "sign-in-qr", role: "img", "aria-label": "QR code" };
  return svg(
    "svg",
    props,
    svg("rect", { width: side, height: side, fill: "white" }),
    svg("path", { d: dots.join(""), fill: "black" }),
  );
}
