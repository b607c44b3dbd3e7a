/**
 * Decides whether a write that is sent as ASYNC_THROUGH may be answered before the store has it.
 *
 * Alluxio's client sends that type whether or not its user has chosen it, and Rockpool's clients
 * send it for the default. So write-back needs a choice: that of one of Rockpool's clients, or the
 * masters' value of `alluxio.user.file.writetype.default` for the path.
 * @module
 */
import type { Path } from "../../../base/common/path.ts";
import { UserKeys } from "../../../base/conf/user_keys.ts";
import type { Call } from "../../model/api.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { propertyAt } from "../../model/path_properties.ts";
import type { StagingDirectories } from "./staging_directories.ts";

type Chooser = Pick<Call, "isWriteBack">;

export class WriteBack {
  readonly #view: NamespaceView;
  readonly #staging: StagingDirectories;
  readonly #isClusterDefault: () => boolean;

  constructor(view: NamespaceView, staging: StagingDirectories, isClusterDefault: () => boolean) {
    this.#view = view;
    this.#staging = staging;
    this.#isClusterDefault = isClusterDefault;
  }

  isChosen({ isWriteBack }: Chooser, path: Path): boolean {
    if (isWriteBack === true) return true;
    const { key, type } = UserKeys.writeType;
    const own = propertyAt(this.#view.pathConfigurations(), path, key);
    return own === null ? this.#isClusterDefault() : type.parse(own.trim()) === "ASYNC_THROUGH";
  }

  /** Also true in a job's staging directory, whose files are stored when they leave it. */
  appliesTo(call: Chooser, path: Path): boolean {
    return this.#staging.matches(path) || this.isChosen(call, path);
  }
}
