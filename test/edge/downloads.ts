/**
 * Many downloads whose visitors take nothing after the first bytes.
 * @module
 */
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";

export async function pausedDownloads(url: string, count: number): Promise<IncomingMessage[]> {
  const all: IncomingMessage[] = [];
  const open = async () => {
    const request = get(url, { agent: false }).on("error", () => {});
    const [response] = (await once(request, "response")) as [IncomingMessage];
    all.push(response.on("error", () => {}));
  };
  while (all.length < count)
    await Promise.all(Array.from({ length: Math.min(100, count - all.length) }, open));
  return all;
}
