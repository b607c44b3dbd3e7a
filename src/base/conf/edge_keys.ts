/**
 * Properties of the edge gateway on the masters' web ports, and of the workers' direct answers to
 * edge clients.
 * @module
 */
import {
  BOOLEAN,
  DATASIZE,
  DURATION,
  integer,
  keySpec,
  LIST,
  LOCATION,
  STRING,
  unsetKeySpec,
} from "./key_spec.ts";

export const EdgeKeys = {
  edgeEnabled: keySpec("rockpool.edge.enabled", BOOLEAN, "true", {
    scope: "SERVER",
    doc: "Serve edge clients on the web port; without tokens and an anonymous user it takes nobody",
  }),
  edgeTokensPath: keySpec("rockpool.edge.tokens.path", LOCATION, `\${alluxio.conf.dir}/tokens`, {
    scope: "SERVER",
    doc: "A file with a line `<user> read|write <token>` for each token of edge clients and of the web ports, which `rockpool token` writes; the same on all hosts; read again when it changes",
  }),
  edgeSecretPath: unsetKeySpec("rockpool.edge.secret.path", LOCATION, {
    scope: "SERVER",
    doc: "A file of 32 bytes or more, the same on masters and workers: signs tokens, and URLs by which edge clients read from workers",
  }),
  edgeAnonymousUser: unsetKeySpec("rockpool.edge.anonymous.user", STRING, {
    scope: "MASTER",
    doc: "With whose rights edge clients without a token read; unset: they are refused",
  }),
  edgeAllowedOrigins: keySpec("rockpool.edge.allowed.origins", LIST, "", {
    scope: "SERVER",
    doc: "Origins (https://app.example.com) whose pages may connect in browsers, besides those of this cluster; * for all",
  }),
  edgeConnectionsMax: keySpec(
    "rockpool.edge.connections.max",
    integer({ min: 1, max: 1_000_000 }),
    "10000",
    { scope: "MASTER", doc: "WebSockets of edge clients that a master has at a time" },
  ),
  edgeMemoryMax: keySpec("rockpool.edge.memory.max", DATASIZE, "512MB", {
    scope: "SERVER",
    doc: "Memory of a master or worker for the connections and transfers of edge clients; a slow download takes 320 KiB, and a long upload 8 MiB. Unless set: four fifths of `rockpool.data.memory`, or of a master's default budget if that is more",
  }),
  edgeAdmissionTimeout: keySpec("rockpool.edge.admission.timeout", DURATION, "1min", {
    scope: "SERVER",
    doc: "How long an upload waits for that memory while its token's queue does not move; a download waits at most 5 s",
  }),
  edgeWriteMax: unsetKeySpec("rockpool.edge.write.max", DATASIZE, {
    scope: "MASTER",
    doc: "Longest file that edge clients may write; unset: any",
  }),
} as const;
