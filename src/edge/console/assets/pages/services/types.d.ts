import type { V1 } from "../../../api";

export type HostState = V1["HostState"];
export type Host = V1["ServiceHost"];
export type Service = V1["Service"];
export type ServiceList = V1["ServiceList"];

export type Reload = () => Promise<void>;
