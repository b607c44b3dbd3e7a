/**
 * Simulated sockets have no handles, so the processes use Node's public APIs.
 * @module
 */
export async function probeNode() {
  return {};
}
