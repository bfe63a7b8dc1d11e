// The dialogs that start, edit and stop the log stream.

import { request } from "../../core/api.js";
import { checkUnchanged, update } from "../../core/update.js";
import { confirm } from "../../ui/dialog.js";
import { form } from "../../ui/form.js";
import { notify } from "../../ui/toast.js";

/** @typedef {import("./types").StreamConfig} StreamConfig */
/** @typedef {import("../../ui/types").Field} Field */

export const STREAM = "/api/v2/tailnet/-/logging/configuration/stream";

const SECRET = { type: "password", hint: "You must enter it again each time you edit the stream.", required: true };

const DESTINATIONS = [
  { value: "splunk", label: "HTTP collector" },
  { value: "s3", label: "S3 bucket" },
];

/** @param {StreamConfig} [config] */
export function editStream(config) {
  /** @type {(type: string, fieldsOf: (current?: StreamConfig) => Field[]) => Field[]} */
  const onlyFor = (type, fieldsOf) =>
    fieldsOf(config?.destinationType === type ? config : undefined).map((field) => ({
      ...field,
      when: (values) => values.destinationType === type,
    }));
  const fields = [
    {
      name: "destinationType",
      label: "Destination",
      type: "segmented",
      options: DESTINATIONS,
      value: config?.destinationType ?? "splunk",
    },
    ...onlyFor("splunk", collectorFields),
    ...onlyFor("s3", bucketFields),
    ...batchingFields(config),
  ];
  return form("Stream the audit log", fields, "Save", async ({ endpoint, uploadPeriodMinutes, ...values }) => {
    const bucket = values.destinationType === "s3" && { url: endpoint, s3AuthenticationType: "accesskey" };
    const body = { ...values, ...bucket, uploadPeriodMinutes: Number(uploadPeriodMinutes) };
    await update(
      STREAM,
      (current, headers) => {
        checkUnchanged("the log stream", config, current);
        return request("PUT", STREAM, body, headers);
      },
      {},
    );
    notify("Saved the log stream.");
  });
}

/** @param {StreamConfig} [current] */
function collectorFields(current) {
  return [
    {
      name: "url",
      label: "Collector URL",
      value: current?.url,
      placeholder: "https://splunk.example.com:8088/services/collector/event",
      hint: "An endpoint that is compatible with Splunk's HTTP Event Collector.",
      manual: "guides/audit-log#stream-to-a-collector",
      required: true,
    },
    { name: "token", label: "Token", ...SECRET },
    { name: "user", label: "User name", value: current?.user, hint: "Optional. Splunk ignores it." },
  ];
}

/** @param {StreamConfig} [current] */
function bucketFields(current) {
  return [
    { name: "s3Bucket", label: "Bucket", value: current?.s3Bucket, required: true },
    { name: "s3KeyPrefix", label: "Key prefix", value: current?.s3KeyPrefix },
    { name: "s3Region", label: "Region", value: current?.s3Region ?? "us-east-1", required: true },
    {
      name: "endpoint",
      label: "Endpoint",
      value: current?.url,
      hint: "Leave it empty for Amazon S3.",
      manual: "guides/audit-log#stream-to-s3",
    },
    { name: "s3AccessKeyId", label: "Access key ID", value: current?.s3AccessKeyId, required: true },
    { name: "s3SecretAccessKey", label: "Secret access key", ...SECRET },
  ];
}

/** @param {StreamConfig} [current] */
function batchingFields(current) {
  return [
    {
      name: "uploadPeriodMinutes",
      label: "Upload period (minutes)",
      type: "number",
      min: 0,
      max: 1440,
      value: String(current?.uploadPeriodMinutes ?? 0),
      hint: "With 0, entries are sent after about a second.",
    },
    {
      name: "compressionFormat",
      label: "Compression",
      options: ["none", "gzip", "zstd"],
      value: current?.compressionFormat ?? "none",
    },
  ];
}

export async function stopStream() {
  const text = "Pending entries will not be sent, and a new stream starts with new entries.";
  if (!(await confirm({ title: "Stop streaming the audit log?", text, action: "Stop streaming" }))) return;
  await request("DELETE", STREAM);
  notify("Stopped streaming.");
}
