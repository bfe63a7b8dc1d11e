import type { V1 } from "../../../api";

export type DeletedItem = V1["DeletedItem"];
export type Deletion = V1["Deletion"];
