/**
 * Decides what other hosts and the store get of an open file. Pure.
 *
 * docs/reference/mount.md has a table of its triggers, which test/mount_publication.test.ts checks.
 * @module
 */

/** How a draft was written. "overwriting": the last write has replaced bytes of an earlier one. */
export type Order = "appended" | "sequential" | "random" | "overwriting";

/** "mixedWrite" is one with O_APPEND after others without it, or the reverse. */
export type Trigger = "close" | "timer" | "fullSpool" | "read" | "mixedWrite" | "unlink" | "stop";

export type DraftFacts = {
  readonly kind: "new" | "rewrite" | "append" | "patch";
  readonly order: Order;
  readonly hasHoles: boolean;
  /** Workers have its beginning. */
  readonly isStreamed: boolean;
  /** It is small, and has grown little during the timer's interval. */
  readonly isSlow: boolean;
  /** A part of it would replace old bytes. */
  readonly hidesOldBytes: boolean;
};

/** A crash has lost writes to a file's first content. */
export type LostFacts = { readonly kind: "lost"; readonly keepsName: boolean };

/** "empty": the file without its bytes. "aside": its bytes under another name. */
export type Publication = "all" | "empty" | "aside" | "nothing";

export function publicationOf(file: DraftFacts | LostFacts, trigger: Trigger): Publication {
  if (file.kind === "lost") return trigger === "close" && !file.keepsName ? "aside" : "nothing";
  const { kind, order } = file;
  const isEdit = kind === "append" || kind === "patch";
  const isLog = order === "appended";
  const grows = isLog || (order === "sequential" && !(kind === "rewrite" && file.hidesOldBytes));
  const allIf = (condition: boolean) => (condition ? "all" : "nothing");
  switch (trigger) {
    case "close":
      return "all";
    case "timer":
      if (isLog || isEdit) return allIf(grows);
      if (!file.isSlow) return "nothing";
      if (grows || kind === "rewrite") return allIf(grows);
      // Other hosts can fill the holes only of a file that is complete.
      return file.hasHoles ? "empty" : allIf(order !== "overwriting");
    case "fullSpool":
      return allIf(isEdit && grows);
    case "read": // a stream cannot be read, and a log may have grown elsewhere
      return allIf(isLog || (grows && file.isStreamed));
    case "mixedWrite": // as part of a patch, appended bytes could overwrite those of other hosts
      return allIf(isEdit);
    case "unlink": // the streamed bytes go with the name
      return allIf(file.isStreamed);
    case "stop":
      return isLog ? "all" : "aside";
  }
}
