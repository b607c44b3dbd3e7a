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
  await Promise.all(Array.from({ length: count }, open));
  return all;
}
