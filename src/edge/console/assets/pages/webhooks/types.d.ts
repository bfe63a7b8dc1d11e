export interface Webhook {
  endpointId: string;
  endpointUrl: string;
  providerType: string;
  subscriptions: string[];
  inactiveSubscriptions?: string[];
  secret?: string;
  status: {
    pendingEvents: number;
    droppedEvents: number;
    lastDroppedAt?: string;
    consecutiveFailures: number;
    nextAttemptAt?: string;
  };
}

export interface Delivery {
  time: string;
  durationMs: number;
  eventCount: number;
  eventTypes: string[];
  error?: string;
}
