/**
 * Properties of the HTTP APIs without logins, which the process `proxy` serves.
 * @module
 */
import { keySpec, PORT, STRING, unsetKeySpec } from "./key_spec.ts";

export const RestKeys = {
  restUser: unsetKeySpec("rockpool.rest.user", STRING, {
    scope: "ALL",
    doc: "With whose rights the process `proxy` serves Alluxio's REST API and the Python package alluxiofs, which log nobody in; unset: it serves neither",
  }),
  pythonPort: keySpec("rockpool.python.port", PORT, "28080", {
    scope: "ALL",
    doc: "The port for alluxiofs: its `worker_http_port`",
  }),
  pythonRangePort: keySpec("rockpool.python.range.port", PORT, "29998", {
    scope: "ALL",
    doc: "The port from which alluxiofs reads parts of files; the package knows no other",
  }),
} as const;
