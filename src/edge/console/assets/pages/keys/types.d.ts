import type { V1 } from "../../../api";

export type AuthKeyDetails = V1["AuthKeyDetails"];
