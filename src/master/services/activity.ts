/**
 * The service behind `rockpool top`.
 * @module
 */
import { ClusterActivity } from "../../network/proto/gen/rockpool_internal.ts";
import type { ServiceTable } from "../../network/rpc/service.ts";
import { callOf, leaderUnary, type MasterServicePorts, refuse } from "./ports.ts";

export function activityService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = ClusterActivity;
  const get = leaderUnary(ports, methods.GetActivity, async (query, context) => {
    const { principal } = await callOf(ports, context);
    const report = ports.health?.activity(query, principal) ?? refuse("The activity report");
    return { json: JSON.stringify(await report) };
  });
  return { name, isAuthenticated: true, methods: [get] };
}
