// Generated from the OpenAPI document by tests/console/api-types.js. Do not edit.

export type paths = Record<string, never>;
export type webhooks = Record<string, never>;
export interface components {
  schemas: {
    CreateKeyRequestBody: {
      audience?: string | null;
      capabilities?: {
        devices?: {
          create?: {
            ephemeral?: boolean;
            preauthorized?: boolean;
            reusable?: boolean;
            tags?: string[] | null;
          };
        };
      } | null;
      customClaimRules?: {
        [key: string]: string;
      } | null;
      description?: string | null;
      expirySeconds?: number | null;
      issuer?: string | null;
      keyType?: string | null;
      scopes?: string[] | null;
      subject?: string | null;
      tags?: string[] | null;
    };
    CreateWebhookRequestBody: {
      endpointUrl: string;
      providerType?: string | null;
      subscriptions: string[];
    };
    DeviceCapabilities: {
      create: components["schemas"]["NewDevices"];
    };
    Empty: Record<string, never>;
    Key: {
      audience?: string;
      capabilities: components["schemas"]["KeyCapabilities"];
      created: string;
      customClaimRules?: {
        [key: string]: string;
      };
      description?: string;
      expires?: string;
      expirySeconds?: number;
      id: string;
      invalid: boolean;
      issuer?: string;
      key?: string;
      keyType: string;
      revoked?: string;
      scopes?: string[];
      subject?: string;
      tags?: string[];
      updated: string;
      userId?: string;
    };
    KeyCapabilities: {
      devices: components["schemas"]["DeviceCapabilities"];
    };
    KeyList: {
      keys: components["schemas"]["Key"][];
    };
    LogStreamConfiguration: {
      compressionFormat: string;
      destinationType: string;
      logType: string;
      s3AccessKeyId?: string;
      s3AuthenticationType?: string;
      s3Bucket?: string;
      s3KeyPrefix?: string;
      s3Region?: string;
      uploadPeriodMinutes: number;
      url?: string;
      user?: string;
    };
    LogStreamStatus: {
      lastActivity: string;
      lastError: string;
      maxBodySize: number;
      numBytesSent: number;
      numEntriesEvicted: number;
      numEntriesPending: number;
      numEntriesSent: number;
      numFailedRequests: number;
      numSpoofedEntries: number;
      numTotalRequests: number;
      rateBytesSent: number;
      rateEntriesSent: number;
      rateFailedRequests: number;
      rateTotalRequests: number;
    };
    NewDevices: {
      ephemeral: boolean;
      preauthorized: boolean;
      reusable: boolean;
      tags: string[];
    };
    PolicyDiagnostic: {
      column?: number;
      line?: number;
      message: string;
      subject?: string;
    };
    Problem: {
      code: number;
      detail: string;
      errors?: components["schemas"]["ProblemDetail"][];
      message: string;
      reason?: components["schemas"]["ProblemReason"];
      requestId?: string;
      status: number;
      title: string;
    };
    ProblemDetail: {
      location?: string;
      message: string;
      value?: unknown;
    };
    ProblemReason:
      | {
          type: "tailnetClosed";
        }
      | {
          errors: components["schemas"]["PolicyDiagnostic"][];
          type: "invalidPolicy";
        }
      | {
          errors: components["schemas"]["PolicyDiagnostic"][];
          type: "failedPolicyTests";
        };
    Requests: {
      "POST /api/v2/tailnet/{tailnet}/keys": components["schemas"]["CreateKeyRequestBody"];
      "PUT /api/v2/tailnet/{tailnet}/keys/{id}": components["schemas"]["UpdateKeyRequestBody"];
      "PUT /api/v2/tailnet/{tailnet}/logging/configuration/stream": components["schemas"]["SetLogStreamingConfigurationRequestBody"];
      "POST /api/v2/tailnet/{tailnet}/webhooks": components["schemas"]["CreateWebhookRequestBody"];
      "PATCH /api/v2/webhooks/{id}": components["schemas"]["UpdateWebhookRequestBody"];
    };
    Responses: {
      "GET /api/v2/tailnet/{tailnet}/keys": components["schemas"]["KeyList"];
      "POST /api/v2/tailnet/{tailnet}/keys": components["schemas"]["Key"];
      "DELETE /api/v2/tailnet/{tailnet}/keys/{id}": components["schemas"]["Empty"];
      "GET /api/v2/tailnet/{tailnet}/keys/{id}": components["schemas"]["Key"];
      "PUT /api/v2/tailnet/{tailnet}/keys/{id}": components["schemas"]["Key"];
      "DELETE /api/v2/tailnet/{tailnet}/logging/configuration/stream": components["schemas"]["Empty"];
      "GET /api/v2/tailnet/{tailnet}/logging/configuration/stream": components["schemas"]["LogStreamConfiguration"];
      "PUT /api/v2/tailnet/{tailnet}/logging/configuration/stream": components["schemas"]["LogStreamConfiguration"];
      "GET /api/v2/tailnet/{tailnet}/logging/configuration/stream/status": components["schemas"]["LogStreamStatus"];
      "GET /api/v2/tailnet/{tailnet}/webhooks": components["schemas"]["WebhookList"];
      "POST /api/v2/tailnet/{tailnet}/webhooks": components["schemas"]["Webhook"];
      "DELETE /api/v2/webhooks/{id}": components["schemas"]["Empty"];
      "GET /api/v2/webhooks/{id}": components["schemas"]["Webhook"];
      "PATCH /api/v2/webhooks/{id}": components["schemas"]["Webhook"];
      "GET /api/v2/webhooks/{id}/deliveries": components["schemas"]["WebhookDeliveries"];
      "POST /api/v2/webhooks/{id}/rotate": components["schemas"]["Webhook"];
      "POST /api/v2/webhooks/{id}/test": components["schemas"]["Empty"];
    };
    SetLogStreamingConfigurationRequestBody: {
      compressionFormat?: string | null;
      destinationType: string;
      gcsBucket?: string | null;
      gcsCredentials?: string | null;
      gcsKeyPrefix?: string | null;
      gcsScopes?: string[] | null;
      logType?: string | null;
      s3AccessKeyId?: string | null;
      s3AuthenticationType?: string | null;
      s3Bucket?: string | null;
      s3ExternalId?: string | null;
      s3KeyPrefix?: string | null;
      s3Region?: string | null;
      s3RoleArn?: string | null;
      s3SecretAccessKey?: string | null;
      token?: string | null;
      uploadPeriodMinutes?: number | null;
      url?: string | null;
      user?: string | null;
    };
    UpdateKeyRequestBody: {
      audience?: string | null;
      capabilities?: {
        devices?: {
          create?: {
            ephemeral?: boolean;
            preauthorized?: boolean;
            reusable?: boolean;
            tags?: string[] | null;
          };
        };
      } | null;
      customClaimRules?: {
        [key: string]: string;
      } | null;
      description?: string | null;
      expirySeconds?: number | null;
      issuer?: string | null;
      keyType?: string | null;
      scopes?: string[] | null;
      subject?: string | null;
      tags?: string[] | null;
    };
    UpdateWebhookRequestBody: {
      endpointUrl?: string | null;
      subscriptions: string[];
    };
    Webhook: {
      created: string;
      creatorLoginName: string;
      endpointId: string;
      endpointUrl: string;
      lastModified: string;
      providerType: string;
      secret?: string;
      status: components["schemas"]["WebhookStatus"];
      subscriptions: string[];
    };
    WebhookDeliveries: {
      deliveries: components["schemas"]["WebhookDelivery"][];
    };
    WebhookDelivery: {
      durationMs: number;
      error?: string;
      eventCount: number;
      eventTypes: string[];
      replica: number;
      statusCode?: number;
      time: string;
    };
    WebhookList: {
      webhooks: components["schemas"]["Webhook"][];
    };
    WebhookStatus: {
      consecutiveFailures: number;
      droppedEvents: number;
      lastDroppedAt?: string;
      nextAttemptAt?: string;
      pendingEvents: number;
    };
  };
  responses: never;
  parameters: never;
  requestBodies: never;
  headers: never;
  pathItems: never;
}
export type $defs = Record<string, never>;
export type operations = Record<string, never>;
