/**
 * Introduces the driver to sidecars and to the kubelet, which needs no registrar for that.
 * @module
 */
import { Identity } from "../../network/proto/gen/csi.ts";
import { Registration } from "../../network/proto/gen/kubelet.ts";
import { type ServiceTable, unary } from "../../network/rpc/service.ts";
import { serviceOf } from "./requests.ts";

const CONTROLLER_SERVICE = { service: { type: 1 } };
const ONLINE_EXPANSION = { expansion: { type: 1 } };

export function identityService(name: string, vendorVersion: string): ServiceTable {
  const { GetPluginInfo, GetPluginCapabilities, Probe } = Identity.methods;
  return serviceOf(Identity, [
    unary(GetPluginInfo, () => ({ name, vendorVersion })),
    unary(GetPluginCapabilities, () => ({ capabilities: [CONTROLLER_SERVICE, ONLINE_EXPANSION] })),
    unary(Probe, () => ({})),
  ]);
}

export function registrationService(
  name: string,
  endpoint: string,
  onRefused: (reason: string) => void,
): ServiceTable {
  const { GetInfo, NotifyRegistrationStatus } = Registration.methods;
  return serviceOf(Registration, [
    unary(GetInfo, () => ({ type: "CSIPlugin", name, endpoint, supportedVersions: ["1.0.0"] })),
    unary(NotifyRegistrationStatus, ({ isRegistered, error = "" }) => {
      if (isRegistered !== true) onRefused(error);
      return {};
    }),
  ]);
}
