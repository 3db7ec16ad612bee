// Makes src/openapi.ts, the types of the daemon's operations and events, from its OpenAPI document.

import { readFile, writeFile } from "node:fs/promises";
import { compile } from "json-schema-to-typescript";

// The package names only types in $defs, and copies the type where a reference has a description beside it.
const bare = (_, value) =>
  value?.$ref ? { $ref: value.$ref.replace("#/components/schemas/", "#/$defs/") } : value;

const text = await readFile(new URL("openapi.json", import.meta.url), "utf8");
const { components, paths } = JSON.parse(text, bare);

const object = (properties, required = Object.keys(properties)) => ({ type: "object", properties, required });
const json = (part) => part?.content?.["application/json"]?.schema ?? { type: "null" };

/** What an operation takes and returns: the parameters of a GET, or the body of a POST. */
function signature(method, { parameters = [], requestBody, responses }) {
  const needed = parameters.filter((one) => one.required).map((one) => one.name);
  const named = object(Object.fromEntries(parameters.map((one) => [one.name, one.schema])), needed);
  return object({ takes: method === "get" ? named : json(requestBody), returns: json(responses[200] ?? responses[202]) });
}

/** The operations of one method, by their paths below /api/v1/. */
function operations(method) {
  const served = Object.entries(paths).filter(([path, item]) => path.startsWith("/api/v1/") && item[method]);
  return object(Object.fromEntries(served.map(([path, item]) => [path.replace("/api/v1/", ""), signature(method, item[method])])));
}

const $defs = { ...components.schemas, Gets: operations("get"), Posts: operations("post") };
const types = await compile({ $defs }, "Schemas", {
  additionalProperties: false,
  unreachableDefinitions: true,
});
await writeFile(new URL("src/openapi.ts", import.meta.url), types);
