import type { Responses, V1 } from "../../../api";

export type Account = V1["OwnAccount"];
export type AccountRules = Responses["GET /console/signin"];
export type AccessRequest = V1["AccessRequest"];
export type AccessRequests = V1["AccessRequests"];

export type Values = Record<string, string>;
/** Sends new sign-in methods to the server. */
export type Submit = (values: Values) => Promise<{ recoveryCodes: string[] }>;
