/**
 * Keeps reads linearizable beside clients that answer from their caches. A change is applied before
 * its recalls are confirmed. If a read showed it then, a cache could show the old state afterwards.
 * So the answer to a read, or its error, waits for the recalls of its path.
 * @module
 */
import type { Path } from "../../base/common/path.ts";
import type { Sessions } from "../leader/sessions/sessions.ts";
import type { Call, FileSystemMaster } from "../model/api.ts";

type Read<Options, Answer> = (call: Call, path: Path, options: Options) => Promise<Answer>;

export function withCoherentReads(
  master: FileSystemMaster,
  sessions: Pick<Sessions, "whenVisible">,
): FileSystemMaster {
  const coherent =
    <Options, Answer>(read: Read<Options, Answer>): Read<Options, Answer> =>
    (call, path, options) =>
      read(call, path, options).finally(() => sessions.whenVisible(path));
  return {
    ...master,
    getStatus: coherent(master.getStatus),
    exists: coherent(master.exists),
    listStatusPartial: coherent(master.listStatusPartial),
    async *listStatus(call, path, options) {
      try {
        for await (const batch of master.listStatus(call, path, options)) {
          await sessions.whenVisible(path);
          yield batch;
        }
      } finally {
        await sessions.whenVisible(path);
      }
    },
  };
}
