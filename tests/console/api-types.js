#!/usr/bin/env node
// tests/console/api-types.js [--check] [URL]: generates the console's types from a server's OpenAPI documents.
// The default server is the one that "make up" starts. With --check, it fails if the types are stale.

import { readFile, writeFile } from "node:fs/promises";
import process from "node:process";
import { parseArgs } from "node:util";
import openapiTS, { astToString } from "openapi-typescript";
import { format } from "prettier";

const HEADER = "// Generated from the OpenAPI document by tests/console/api-types.js. Do not edit.\n\n";

/** The paths to include. The console uses only a few parts of API v2. */
const VERSIONS = { v1: /./, v2: /\/(keys|webhooks|stream)\b/ };

const inRepository = (path) => new URL(`../../${path}`, import.meta.url);
const object = (properties) => ({ type: "object", properties, required: Object.keys(properties) });
const jsonSchema = (message) => message?.content["application/json"]?.schema;

/** The documents allow `null` for optional fields of responses, but the server omits those fields instead. */
function removeOptionalNulls({ properties = {}, required = [] }) {
  for (const [name, field] of Object.entries(properties)) {
    if (required.includes(name)) continue;
    if (Array.isArray(field.type)) field.type = field.type.filter((type) => type !== "null");
    if (field.anyOf) field.anyOf = field.anyOf.filter(({ type }) => type !== "null");
  }
}

/** Copies a schema without its descriptions, so that editing a doc comment doesn't make the types stale. */
function simplify(schema, isRequest) {
  return JSON.parse(JSON.stringify(schema), (key, value) => {
    if (["description", "format"].includes(key) && typeof value === "string") return undefined;
    if (!isRequest && value?.type === "object") removeOptionalNulls(value);
    // Forms return plain strings, which the server validates.
    return Array.isArray(value) && (key === "examples" || (key === "enum" && isRequest)) ? undefined : value;
  });
}

/**
 * Returns the bodies of requests and of successful responses as two schemas, by method and path. The generator's own
 * `paths` type repeats every error response, which takes 30,000 lines.
 */
function operationSchemas(paths, included) {
  const [requests, responses] = [{}, {}];
  for (const [path, methods] of Object.entries(paths).filter(([name]) => included.test(name))) {
    for (const [method, operation] of Object.entries(methods)) {
      const key = `${method.toUpperCase()} ${path.replace("/api/v1", "")}`;
      const [, success] = Object.entries(operation.responses).find(([status]) => status.startsWith("2"));
      responses[key] = jsonSchema(success) ?? {};
      if (operation.requestBody) requests[key] = jsonSchema(operation.requestBody);
    }
  }
  return { Requests: object(requests), Responses: object(responses) };
}

async function generate({ openapi, info, paths, components }, included) {
  const all = { ...components.schemas, ...operationSchemas(paths, included) };
  const used = new Set(["Problem", "Requests", "Responses"]);
  for (const name of used) {
    for (const [, other] of JSON.stringify(all[name]).matchAll(/#\/components\/schemas\/(\w+)/g)) used.add(other);
  }
  const schemas = [...used].sort().map((name) => [name, simplify(all[name], name.endsWith("RequestBody"))]);
  const document = { openapi, info, components: { schemas: Object.fromEntries(schemas) } };
  const types = await openapiTS(document, { defaultNonNullable: false, silent: true });
  const text = astToString(types, { formatOptions: { removeComments: true } });
  const style = JSON.parse(await readFile(inRepository("tests/console/prettier.json"), "utf8"));
  return format(HEADER + text, { ...style, parser: "typescript" });
}

const { values, positionals } = parseArgs({ options: { check: { type: "boolean" } }, allowPositionals: true });
for (const [version, included] of Object.entries(VERSIONS)) {
  const url = new URL(`/api/${version}/openapi.json`, positionals[0] ?? "http://127.0.0.1:8080");
  const response = await fetch(url).catch(() => null);
  if (!response?.ok) {
    console.error(`could not load ${url}: run "make up", or specify the URL of a server`);
    process.exit(1);
  }
  const file = `src/edge/console/api/${version}.d.ts`;
  const text = await generate(await response.json(), included);
  if (!values.check) {
    await writeFile(inRepository(file), text);
  } else if (text !== (await readFile(inRepository(file), "utf8"))) {
    console.error(`${file} is stale: run "make up", "tests/console/api-types.js" and "tools/lint format"`);
    process.exitCode = 1;
  }
}
