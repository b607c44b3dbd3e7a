/**
 * The metrics of all mounts of a node, as one page for Prometheus. Each mount has a port of its own
 * on the loopback, which it notes in its state folder.
 * @module
 */
import { MountKeys } from "../../base/conf/mount_keys.ts";
import { StagedVolume } from "./staged_volume.ts";

/** For a mount, so that the driver can ask it. */
export const METRICS_DEFINITIONS = [
  "alluxio.fuse.web.bind.host=127.0.0.1",
  "alluxio.fuse.web.port=0",
];

const SCRAPE_TIMEOUT_MS = 3000;
const COMMENT = /^# (HELP|TYPE) (\S+)/;
const SAMPLE = /^([^\s{]+)(?:\{(.*)\})? (\S+)$/;

/** Prometheus wants the series of a metric in one group, under one heading. */
export function mergedPages(pages: ReadonlyMap<string, string>): string {
  const families = new Map<string, { heading: Map<string, string>; samples: string[] }>();
  for (const [volume, page] of pages) {
    let samples: string[] = [];
    for (const line of page.split("\n")) {
      const [, kind = "", family] = COMMENT.exec(line) ?? [];
      const [, name, labels, value] = SAMPLE.exec(line) ?? [];
      if (family !== undefined) {
        const known = families.get(family) ?? { heading: new Map(), samples: [] };
        families.set(family, known);
        known.heading.set(kind, line);
        ({ samples } = known);
      } else if (name !== undefined)
        samples.push(
          `${name}{volume=${JSON.stringify(volume)}${labels ? `,${labels}` : ""}} ${value}`,
        );
    }
  }
  const lines = [...families.values()].flatMap(({ heading, samples }) => [
    ...heading.values(),
    ...samples,
  ]);
  return lines.map((line) => `${line}\n`).join("");
}

/** Its directory. Several volumes may have the same, so the start of its own id follows. */
function nameOf(volume: StagedVolume): string {
  const prefix = `${MountKeys.mountedPath.key}=`;
  const definition = volume.read().definitions.findLast((one) => one.startsWith(prefix));
  return `${definition?.slice(prefix.length) ?? "/"} ${volume.path.slice(-32, -24)}`;
}

/** A mount that does not answer is left out, as while it restarts. */
async function pageOf(volume: StagedVolume): Promise<[volume: string, page: string][]> {
  try {
    const port = volume.state.metricsPort;
    if (port === null) return [];
    const signal = AbortSignal.timeout(SCRAPE_TIMEOUT_MS);
    const response = await fetch(`http://127.0.0.1:${port}/metrics/prometheus/`, { signal });
    return [[nameOf(volume), await response.text()]];
  } catch {
    return [];
  }
}

export async function volumeMetrics(root: string): Promise<string> {
  const pages = await Promise.all(StagedVolume.all(root).map(pageOf));
  return mergedPages(new Map(pages.flat()));
}
