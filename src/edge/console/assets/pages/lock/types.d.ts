import type { V1 } from "../../../api";

export type NamedNode = V1["NamedNode"];
export type NodeSample = V1["NodeSample"];
export type TrustedKey = V1["TrustedLockKey"];
export type Consent = V1["LockConsent"];
export type LockStatus = V1["LockStatus"];

export type Reload = () => Promise<void>;
