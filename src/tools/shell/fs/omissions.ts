/**
 * Lets a command finish its work on the entries of incomplete listings, and fail afterwards.
 * @module
 */
import { isIncompleteListing } from "../../../base/common/listing_error.ts";
import { namesOmissions } from "../../../base/common/skipped_entries.ts";
import { errorText, PartialFailure } from "../core/command.ts";

export class Omissions {
  readonly #errors: string[] = [];

  async *of<T>(listing: AsyncIterable<T>): AsyncGenerator<T> {
    let hasEntries = false;
    try {
      for await (const entry of listing) {
        hasEntries = true;
        yield entry;
      }
    } catch (error) {
      if (!(hasEntries ? isIncompleteListing(error) : namesOmissions(error))) throw error;
      this.#errors.push(errorText(error));
    }
  }

  /** @throws PartialFailure that names what the listings have left out */
  requireNone(): void {
    if (this.#errors.length > 0) throw new PartialFailure(this.#errors.join("\n"));
  }
}
