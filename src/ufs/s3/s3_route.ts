/**
 * The way of small requests to a bucket, on the thread that sends them: their connections, their
 * constant headers and their signature.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { uriEncode } from "../../base/common/uri_encode.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import type { Task } from "../../data_plane/thread_protocol.ts";
import { headerLines, SocketConnection } from "../http_connection.ts";
import { HttpPool } from "../http_pool.ts";
import { dialStore, type StoreAddress } from "../store_sockets.ts";
import {
  type Authorize,
  authorizerOf,
  BODY_CRC,
  BODY_HASH,
  base64OfCrc,
  type Login,
  type RequestLine,
  sha256,
  targetOf,
} from "./s3_signer.ts";

export type Headers = Readonly<Record<string, string>>;
export type ObjectRequest = Pick<RequestLine, "method" | "query"> & {
  readonly key: string;
  readonly headers?: Headers;
  readonly body?: Uint8Array;
};

/** Routes with the same origin share their connections. */
export type Origin = {
  readonly id: number;
  readonly address: StoreAddress;
  readonly connectionsMax: number;
  /** The longest silence during a request; 0 for no limit. */
  readonly timeoutMs: number;
};

export type RouteDefinition = {
  readonly origin: Origin;
  /** Ends before the key. */
  readonly path: string;
  readonly headers: Headers;
  /** Null for a public bucket. */
  readonly login: Login | null;
};

/** Headers as they are sent, but for the signature. */
type Stamp = {
  readonly second: number;
  readonly lines: string | null;
  readonly authorize: Authorize | null;
};
type Connections = { address: StoreAddress; readonly pool: HttpPool<SocketConnection> };

/** A forgotten route costs one request through the SDK, and is then defined again. */
const ROUTES_MAX = 4096;
const routes = new BoundedMap<number, Route>(ROUTES_MAX);
const origins = new BoundedMap<number, Connections>(ROUTES_MAX);

export const routeById = (id: number): Route | undefined => routes.get(id);

export function defineRoute(id: number, definition: RouteDefinition): void {
  routes.setNewest(id, new Route(definition));
}

export const DEFINE_ROUTE: Task<Parameters<typeof defineRoute>, void> = {
  name: "defineRoute",
  run: (_, id, definition) => defineRoute(id, definition),
};

export function encodedKey(key: string): string {
  return /^[\w/.~-]*$/.test(key) ? key : uriEncode(key).replaceAll("%2F", "/");
}

/** The latest address counts, since it has the backoff of the dialer. */
function poolOf({ id, address, connectionsMax, timeoutMs }: Origin): HttpPool<SocketConnection> {
  const connect = () =>
    new SocketConnection((onread) => dialStore(own.address, onread).setNoDelay(true));
  const own: Connections = origins.get(id) ?? {
    address,
    pool: new HttpPool(connect, connectionsMax, timeoutMs),
  };
  own.address = address;
  origins.setNewest(id, own);
  return own.pool;
}

export class Route {
  readonly pool: HttpPool<SocketConnection>;
  readonly #definition: RouteDefinition;
  /** Requests without headers of their own share it for a second. */
  #plain: Stamp | null = null;

  constructor(definition: RouteDefinition) {
    this.pool = poolOf(definition.origin);
    this.#definition = definition;
  }

  /** A request as it is sent. Null if a header has other characters than those of ASCII. */
  bytesOf({ method, key, query, headers, body }: ObjectRequest): Buffer | null {
    const { path, login } = this.#definition;
    const second = Math.floor((Date.now() + (login?.clockOffsetMs ?? 0)) / 1000);
    const { lines, authorize } =
      headers === undefined && body === undefined
        ? this.#plainStamp(second)
        : this.#stamp(second, headers, body);
    const line = { method, path: path + encodedKey(key), query };
    const signature = authorize === null ? "" : headerLines({ authorization: authorize(line) });
    if (lines === null || signature === null) return null;
    const text = `${method} ${targetOf(line)} HTTP/1.1\r\n${lines}${signature}\r\n`;
    const head = Buffer.from(text, "latin1");
    return body === undefined ? head : Buffer.concat([head, body]);
  }

  #plainStamp(second: number): Stamp {
    if (this.#plain?.second !== second) this.#plain = this.#stamp(second);
    return this.#plain;
  }

  #stamp(second: number, own?: Headers, body?: Uint8Array): Stamp {
    const { login } = this.#definition;
    // With a leading spread, V8 would create hidden classes for each request.
    const headers: Record<string, string> = Object.assign({}, this.#definition.headers, own);
    if (body !== undefined) {
      headers["content-length"] = `${body.length}`;
      headers[BODY_CRC] = base64OfCrc(dataPlane().kernel.crc32c(body));
      headers[BODY_HASH] = sha256(body);
    }
    const authorize = login && authorizerOf(headers, login, second * 1000);
    return { second, lines: headerLines(headers), authorize };
  }
}
