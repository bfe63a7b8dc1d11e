// Removes secrets from WireGuard files before they are sent to the server.

/** The wg-quick settings whose values are public, with the characters that a valid value has. */
const PUBLIC_SETTINGS = new Map([
  ["address", /^[\da-f.:/,\s]*$/i],
  ["allowedips", /^[\da-f.:/,\s]*$/i],
  ["dns", /^[\w.:~,\s-]*$/],
  ["endpoint", /^[\w.:[\]-]*$/],
  ["publickey", /^[\da-z+/]{43}=$/i],
]);
/** The other wg-quick settings, of which only the names are sent. */
const OTHER_SETTINGS =
  /^(privatekey|presharedkey|listenport|mtu|table|fwmark|saveconfig|(pre|post)(up|down)|persistentkeepalive)$/;

/** The fields of Mullvad's and gluetun's lists whose values are sent. */
const LIST_FIELDS = new Set(
  `active city city_code city_name code country country_code country_name hostname ips ipv4_addr_in ipv6_addr_in
    location multihop name pubkey public_key region secure_core server_name tor type vpn wgpubkey`.split(/\s+/),
);

/**
 * Returns the public parts of a wg-quick file or a server list. Only known fields are kept, so no secret leaves the
 * browser, even from a comment or from a file that was chosen by mistake.
 * @param {string} text
 */
export function publicParts(text) {
  const lines = text.split(/\r*\n|\r/).map((line) => line.replace(/#.*|\u200b/gs, "").trim());
  const isSection = (/** @type {string} */ line) => /^\[\s*(interface|peer)\s*\]$/i.test(line);
  if (lines.some(isSection)) {
    const settings = lines.map((line) => /^(\w+)\s*=\s*(.*)$/.exec(line) ?? []);
    const secrets = settings.filter(([, name = ""]) => /^(private|preshared)key$/i.test(name)).map(([, , key]) => key);
    // A question mark makes the server report the line's number.
    const publicLine = (/** @type {string} */ line, /** @type {number} */ n) => {
      if (isSection(line)) return line;
      if (!line || line.startsWith(";")) return "";
      const [, name = "", value = ""] = settings[n] ?? [];
      const valid = PUBLIC_SETTINGS.get(name.toLowerCase());
      if (valid) return `${name} = ${valid.test(value) && !secrets.includes(value) ? value : "?"}`;
      return OTHER_SETTINGS.test(name.toLowerCase()) ? `${name} =` : "?";
    };
    return lines.map(publicLine).join("\n");
  }
  if (/"(ipv4_addr_in|wgpubkey|filepath)"\s*:/.test(text)) {
    try {
      return JSON.stringify(publicFields(JSON.parse(text), ""));
    } catch {
      // The parser's message would quote the file.
      throw new Error("The file is not valid JSON. Download the server list again.");
    }
  }
  throw new Error("Choose a wg-quick file, or a server list of Mullvad or gluetun, in UTF-8. Nothing was sent.");
}

/**
 * @param {unknown} value
 * @param {string} name
 * @returns {unknown}
 */
function publicFields(value, name) {
  if (Array.isArray(value)) return value.map((item) => publicFields(item, name)).filter((item) => item !== undefined);
  if (value && typeof value === "object")
    return Object.fromEntries(Object.entries(value).map(([field, inner]) => [field, publicFields(inner, field)]));
  // The server recognizes gluetun's index by this field.
  if (name === "filepath") return "";
  return LIST_FIELDS.has(name) ? value : undefined;
}
