/**
 * The process `proxy`: the S3 API, Alluxio's REST API and the Python package's, on a host with or
 * without a worker.
 * @module
 */
import { S3Keys } from "../base/conf/s3_keys.ts";
import type { OtherPages } from "../front_ends/s3/gateway.ts";
import { answer, json } from "../front_ends/web/server.ts";
import type { Daemon, DaemonContext } from "./daemon.ts";
import { metricsPage } from "./metrics_port.ts";
import { requireOwnPorts } from "./own_ports.ts";
import { type RestService, restPorts, startRest } from "./rest_service.ts";
import { type S3Service, startS3 } from "./s3_service.ts";

const METRICS_URL = /^\/metrics\/(prometheus|json)\/$/;

/** `/healthz`, which may be a bucket's name, too: requests for that are signed. */
const HEALTH: OtherPages = {
  isFor: ({ url, headers }) => url === "/healthz" && headers.authorization === undefined,
  answer: (incoming, response) =>
    answer(incoming, response, {
      handle: () => json({ role: "proxy", isServing: true }),
      onError: () => undefined,
    }),
};

/** The same holds for these. Their last slash keeps anonymous reads of files apart. */
function metricsPages({ telemetry }: DaemonContext): OtherPages {
  return {
    isFor: ({ method, url = "", headers }) =>
      method === "GET" && METRICS_URL.test(url) && headers.authorization === undefined,
    answer: (incoming, response) =>
      answer(incoming, response, {
        handle: ({ path }) => metricsPage(path, telemetry.metrics),
        onError: () => undefined,
      }),
  };
}

function together(pages: readonly OtherPages[]): OtherPages {
  return {
    isFor: (incoming) => pages.some((one) => one.isFor(incoming)),
    async answer(incoming, response) {
      await pages.find((one) => one.isFor(incoming))?.answer(incoming, response);
    },
  };
}

class S3Daemon implements Daemon {
  readonly #context: DaemonContext;
  #service: S3Service | null = null;
  #rest: RestService | null = null;

  constructor(context: DaemonContext) {
    this.#context = context;
  }

  async start() {
    const { configuration } = this.#context;
    const host = configuration.get(S3Keys.proxyBindHost);
    const port = configuration.get(S3Keys.proxyPort);
    const own = { use: "S3", key: S3Keys.proxyPort.key, host, port };
    await requireOwnPorts([own, ...restPorts(this.#context)]);
    this.#rest = await startRest(this.#context);
    const pythonPort = this.#rest?.pythonPort;
    const ownPages = [HEALTH, metricsPages(this.#context)];
    const pages = together(this.#rest === null ? ownPages : [...ownPages, this.#rest.pages]);
    this.#service = await startS3(this.#context, { bindHost: host, port, pages });
    return {
      s3Port: this.#service.port,
      ...(pythonPort === undefined ? {} : { pythonPort }),
    };
  }

  async stop(): Promise<void> {
    await Promise.all([this.#service?.close(), this.#rest?.close()]);
  }
}

export function createS3Daemon(context: DaemonContext): Daemon {
  return new S3Daemon(context);
}
