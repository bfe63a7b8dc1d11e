export interface StreamConfig {
  destinationType: string;
  url?: string;
  user?: string;
  uploadPeriodMinutes: number;
  compressionFormat: string;
  s3Bucket?: string;
  s3Region?: string;
  s3KeyPrefix?: string;
  s3AccessKeyId?: string;
}

export interface StreamStatus {
  lastActivity: string;
  lastError: string;
  numBytesSent: number;
  numEntriesSent: number;
  numEntriesPending: number;
  numEntriesEvicted: number;
}
