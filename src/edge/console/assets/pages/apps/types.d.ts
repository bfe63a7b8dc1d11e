import type { V1 } from "../../../api";

export type Application = V1["App"];
export type Status = V1["AppStatus"];
export type Step = V1["AppStep"];
export type Reload = () => Promise<void>;
