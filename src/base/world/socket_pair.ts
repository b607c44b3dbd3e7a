/**
 * Two connected local sockets. Node has no socketpair(2), so one connects to a listener.
 * @module
 */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";

const PREFIXES: Partial<Record<NodeJS.Platform, string>> = { linux: "\0", win32: "\\\\.\\pipe\\" };

/**
 * Other users can find the listener's name, so a secret tells which connection is ours.
 * @param near the end that connects
 * @returns the other end, paused
 */
export async function connectPair(near: Socket): Promise<Socket> {
  const path = `${PREFIXES[process.platform] ?? `${tmpdir()}/`}rockpool-${randomUUID()}`;
  const secret = randomUUID();
  const accepted = new Set<Socket>();
  const server = createServer((socket) => {
    accepted.add(socket.on("error", () => {}));
    socket.once("data", (said) => `${said}` === secret && server.emit("far", socket.pause()));
  });
  try {
    await once(server.listen(path), "listening");
    near.on("error", (error) => server.listening && server.emit("error", error));
    near.connect(path).write(secret, "latin1");
    const [far] = (await once(server, "far")) as [Socket];
    accepted.delete(far);
    return far;
  } finally {
    server.close();
    for (const stranger of accepted) stranger.destroy();
  }
}
