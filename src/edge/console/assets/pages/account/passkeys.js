// Creates and uses passkeys.

import { request } from "../../core/api.js";

/** ES256, EdDSA and RS256. */
const ALGORITHMS = [-7, -8, -257];

/** @param {ArrayBuffer} data */
const encode = (data) =>
  btoa(String.fromCharCode(...new Uint8Array(data)))
    .replaceAll("+", "-")
    .replaceAll("/", "_")
    .replaceAll("=", "");
/** @param {string} text */
const decode = (text) => Uint8Array.from(atob(text.replaceAll("-", "+").replaceAll("_", "/")), (c) => c.charCodeAt(0));
const challenge = async () => new TextEncoder().encode((await request("POST", "/console/account/challenge")).challenge);

/** @param {import("./types").AccountRules} rules */
export const hasPasskeys = (rules) => rules.passkeyOrigin === location.origin && "PublicKeyCredential" in window;

/**
 * @param {{ handle: string, name: string, passkeys?: { id: string }[] }} account
 * @param {string} passkeyName
 */
export async function createPasskey({ handle, name, passkeys = [] }, passkeyName) {
  /** @type {PublicKeyCredentialCreationOptions} */
  const publicKey = {
    challenge: await challenge(),
    rp: { name: "Quorumscale" },
    user: { id: new TextEncoder().encode(handle), name, displayName: name },
    pubKeyCredParams: ALGORITHMS.map((alg) => ({ type: "public-key", alg })),
    excludeCredentials: passkeys.map(({ id }) => ({ type: "public-key", id: decode(id) })),
    authenticatorSelection: { residentKey: "required", userVerification: "required" },
  };
  const response = /** @type {AuthenticatorAttestationResponse} */ (
    (await explained(navigator.credentials.create({ publicKey }))).response
  );
  return {
    passkeyName,
    clientData: encode(response.clientDataJSON),
    attestationObject: encode(response.attestationObject),
  };
}

export async function usePasskey() {
  const credential = await explained(
    navigator.credentials.get({ publicKey: { challenge: await challenge(), userVerification: "required" } }),
  );
  const response = /** @type {AuthenticatorAssertionResponse} */ (credential.response);
  return {
    passkeyId: credential.id,
    clientData: encode(response.clientDataJSON),
    authenticatorData: encode(response.authenticatorData),
    signature: encode(response.signature),
  };
}

/** @param {Promise<Credential | null>} ceremony */
async function explained(ceremony) {
  const result = await ceremony.catch((error) => error);
  if (result instanceof PublicKeyCredential) return result;
  if (result?.name === "InvalidStateError") throw new Error("This device already has a passkey for your account.");
  throw new Error("The passkey request was canceled or timed out. Try again.");
}
