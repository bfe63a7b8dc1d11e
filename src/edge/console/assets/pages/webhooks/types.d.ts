import type { V2 } from "../../../api";

export type Webhook = V2["Webhook"];
export type Delivery = V2["WebhookDelivery"];
