/**
 * A fake HDFS for tests: one server that is name node and data node, and can lose answers on
 * demand. It keeps the lengths of files, not their bytes.
 * @module
 */
import { once } from "node:events";
import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerResponse,
} from "node:http";
import type { AddressInfo } from "node:net";
import { after } from "node:test";
import { compareNames } from "./hdfs_pages.ts";

type File = { readonly fileId: number; length: number };

/** An answer with an error. Proxies name no exception. */
export type Refusal = { readonly status: number; readonly exception?: string };

export type RenameFate = "done" | "lost" | "doneAndLost" | "lostAndDoneLater";

/** A server for answers that `FakeHdfs` does not give. It ends with the test. @returns host:port */
export async function serve(answer: RequestListener): Promise<string> {
  const server = createServer(answer);
  await once(server.listen(0, "127.0.0.1"), "listening");
  after(() => {
    server.closeAllConnections();
    server.close();
  });
  const { port } = server.address() as AddressInfo; // it listens on TCP
  return `127.0.0.1:${port}`;
}

export class FakeHdfs {
  readonly files = new Map<string, File>();
  /** Outcomes of the next renames, in order; "done" when the list is empty. */
  readonly renames: RenameFate[] = [];
  asked = 0;
  /** Entries in one answer to a listing. */
  listedAtOnce = 1000;
  /** Whether it reads parameters as HttpFS: trimmed, in one spelling, and not all. */
  isGateway = false;
  /** The next removal is done, its answer is lost, and the name is taken again. */
  losesRemoval = false;
  /** The next removal is refused by a standby, and the name is taken again. */
  refusesRemoval = false;
  /**
   * "host:port" of a data node that is gone. Clients are sent there until they exclude it in their
   * request.
   */
  goneDataNode: string | null = null;
  /**
   * Outcomes of the next creations at the data node: the file is made, but cannot be looked at; or
   * the connection breaks, and the file is made after the next removal.
   */
  readonly creations: ("hidden" | "late")[] = [];
  /** Files that a writer holds open. */
  readonly held = new Set<string>();
  /** Closed files whose only block no data node has reported yet. */
  readonly unreported = new Set<string>();
  /** Paths whose blocks were asked for, in order. */
  readonly located: string[] = [];
  /** Called before a question for blocks is answered; it may return a refusal. */
  onLocate: () => Refusal | undefined = () => undefined;
  /** Called before a question for a status is answered; it may return a refusal. */
  onStatus: () => Refusal | undefined = () => undefined;
  #hidden: string | null = null;
  #late: string | null = null;
  readonly #server: Server;
  #nextId = 1;
  #later: (() => void) | null = null;

  constructor() {
    this.#server = createServer((request, response) => this.#take(request, response));
    this.#server.on("checkContinue", (request, response) => {
      response.writeContinue();
      this.#take(request, response);
    });
  }

  async start(): Promise<string> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return this.address;
  }

  get address(): string {
    const { port } = this.#server.address() as AddressInfo; // it listens on TCP
    return `127.0.0.1:${port}`;
  }

  stop(): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  put(path: string, length = 0): void {
    this.files.set(path, { fileId: this.#nextId++, length });
  }

  /** Blocks of 100 bytes, one after the other on node0, node1, … */
  placesOf(length: number) {
    return Array.from({ length: Math.ceil(length / 100) }, (_, at) => ({
      offset: at * 100,
      length: Math.min(100, length - at * 100),
      hosts: [`node${at}`],
    }));
  }

  #blocksOf(path: string, { length }: File) {
    const isUnderConstruction = this.held.has(path);
    const isLastBlockComplete = !isUnderConstruction && !this.unreported.has(path);
    const fileLength = isLastBlockComplete ? length : 0;
    return { fileLength, isUnderConstruction, isLastBlockComplete };
  }

  /** Whether the folder of a path is the root, or has files. */
  #hasFolderOf(path: string): boolean {
    const folder = path.slice(0, path.lastIndexOf("/") + 1);
    return folder === "/" || [...this.files.keys()].some((name) => name.startsWith(folder));
  }

  #startAfter(query: URLSearchParams): string {
    const mixed = query.get("startAfter") ?? "";
    if (this.isGateway) return mixed;
    return query.get("startafter") ?? mixed.replace(/(%[0-9A-F]{2})+/g, decodeURIComponent);
  }

  /** The next files of a folder. */
  #list(folder: string, startAfter: string) {
    const rest = [...this.files]
      .filter(([path]) => path.startsWith(`${folder}/`))
      .map(([path, file]) => ({ ...file, type: "FILE", pathSuffix: path.slice(folder.length + 1) }))
      .filter(({ pathSuffix }) => compareNames(pathSuffix, startAfter) > 0)
      .sort((left, right) => compareNames(left.pathSuffix, right.pathSuffix));
    const FileStatus = rest.slice(0, this.listedAtOnce);
    const remainingEntries = rest.length - FileStatus.length;
    return { partialListing: { FileStatuses: { FileStatus } }, remainingEntries };
  }

  #take(request: IncomingMessage, response: ServerResponse): void {
    const url = new URL(request.url ?? "", `http://${request.headers.host}`);
    const path = decodeURIComponent(url.pathname.replace("/webhdfs/v1", ""));
    const answer = (value: unknown, status = 200) => {
      response.writeHead(status, { "content-type": "application/json" });
      response.end(JSON.stringify(value));
    };
    const missing = () =>
      answer({ RemoteException: { exception: "FileNotFoundException", message: path } }, 404);
    const file = this.files.get(path);
    if (url.pathname === "/jmx") {
      const infoAddr = `10.0.0.1:${this.goneDataNode?.split(":")[1]}`;
      const nodes = { "127.0.0.1:9866": { infoAddr, xferaddr: "10.0.0.1:9866" } };
      answer({ beans: [{ LiveNodes: JSON.stringify(nodes) }] });
      return;
    }
    switch (url.searchParams.get("op")) {
      case "GETFILESTATUS": {
        const { status = 200, exception } = this.onStatus() ?? {};
        if (status !== 200) answer({ RemoteException: { exception } }, status);
        else if (path === this.#hidden)
          answer({ RemoteException: { exception: "AccessControlException", message: path } }, 403);
        else if (file === undefined) missing();
        else answer({ FileStatus: { ...file, type: "FILE", permission: "644" } });
        break;
      }
      case "LISTSTATUS_BATCH":
        if (this.#hasFolderOf(`${path}/`))
          answer({ DirectoryListing: this.#list(path, this.#startAfter(url.searchParams)) });
        else missing();
        break;
      case "GETFILEBLOCKLOCATIONS":
        if (file === undefined) missing();
        else answer({ BlockLocations: { BlockLocation: this.placesOf(file.length) } });
        break;
      case "GET_BLOCK_LOCATIONS": {
        this.located.push(path);
        const { status = 200, exception } = this.onLocate() ?? {};
        if (status !== 200) answer({ RemoteException: { exception } }, status);
        else if (file === undefined) missing();
        else answer({ LocatedBlocks: this.#blocksOf(path, file) });
        break;
      }
      case "CREATE":
        if (url.searchParams.has("noredirect")) {
          url.searchParams.delete("noredirect");
          const isExcluded = url.searchParams.get("excludedatanodes") === "10.0.0.1:9866";
          if (this.goneDataNode !== null && !isExcluded) url.host = this.goneDataNode;
          answer({ Location: url.href });
          break;
        }
        if (url.searchParams.get("createparent") === "false" && !this.#hasFolderOf(path)) {
          missing();
          break;
        }
        if (this.#isCreatedBadly(path)) {
          request.socket.destroy();
          break;
        }
        this.put(path);
        request.on("data", (chunk: Buffer) => {
          const made = this.files.get(path);
          if (made !== undefined) made.length += chunk.length;
        });
        request.on("end", () => response.writeHead(201).end());
        break;
      case "RENAME":
        if (this.isGateway) url.searchParams.delete("renameoptions");
        if (this.#isRenamed(path, url.searchParams, response)) break;
        if (url.searchParams.has("renameoptions")) missing();
        else answer({ boolean: false });
        break;
      case "DELETE":
        if (this.losesRemoval) {
          // Somebody else makes a file of this name before the client asks again.
          this.losesRemoval = false;
          this.put(path, 5);
          response.destroy();
          break;
        }
        if (this.refusesRemoval) {
          this.refusesRemoval = false;
          this.put(path, 5);
          answer({ RemoteException: { exception: "StandbyException", message: "" } }, 403);
          break;
        }
        answer({ boolean: this.files.delete(path) });
        if (this.#late !== null) this.put(this.#late);
        this.#late = null;
        break;
      default:
        answer({ boolean: true });
    }
  }

  /** @returns whether the connection breaks */
  #isCreatedBadly(path: string): boolean {
    const fate = this.creations.shift();
    if (fate === "hidden") this.#hidden = path;
    if (fate === "late") this.#late = path;
    return fate === "late";
  }

  /**
   * Carries out a rename as its fate says. False when it is refused, and the client has no answer
   * yet.
   */
  #isRenamed(from: string, parameters: URLSearchParams, response: ServerResponse): boolean {
    this.asked++;
    const given = parameters.get("destination") ?? "";
    const to = (this.isGateway ? given.trim() : given).replace(/\/$/, "");
    const mayReplace = parameters.get("renameoptions") === "OVERWRITE";
    const fate = this.renames.shift() ?? "done";
    const move = (): boolean => {
      const file = this.files.get(from);
      if (file === undefined || (!mayReplace && this.files.has(to))) return false;
      this.files.set(to, file);
      return this.files.delete(from);
    };
    if (fate === "lostAndDoneLater") this.#later = move;
    else this.#later?.();
    const isMoved = fate === "done" || fate === "doneAndLost" ? move() : false;
    if (fate === "done" && !isMoved) return false;
    if (fate === "done") response.writeHead(200).end('{"boolean":true}');
    else response.destroy();
    return true;
  }
}
