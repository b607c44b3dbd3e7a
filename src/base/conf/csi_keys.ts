/**
 * Properties of `rockpool csi` and `rockpool csi-keeper`, which the Helm chart sets.
 * @module
 */
import { keySpec, LOCATION, STRING } from "./key_spec.ts";

export const CsiKeys = {
  driverName: keySpec("rockpool.csi.driver.name", STRING, "csi.rockpool", {
    scope: "CLIENT",
    doc: "The name by which volumes and storage classes refer to the CSI driver",
  }),
  socketPath: keySpec("rockpool.csi.socket.path", LOCATION, `\${alluxio.work.dir}/csi.sock`, {
    scope: "CLIENT",
    doc: "The Unix socket of the CSI driver",
  }),
  statePath: keySpec("rockpool.csi.state.path", LOCATION, `\${alluxio.work.dir}/csi`, {
    scope: "CLIENT",
    doc: "The folder of the node in which the CSI driver keeps the state and spool of its mounts",
  }),
} as const;
