/**
 * Lists many directories of a bucket at once, by a bounded stretch of a flat listing.
 *
 * The keys below a directory are adjacent, so it is complete when a key outside of it follows, or
 * the listing ends. Only complete directories are reported with their children.
 * @module
 */
import type { ObjectBucket } from "./s3_client.ts";
import { isAfter, type ListedKey } from "./s3_listing.ts";

/** Bounds the memory of a stretch, and the time until the caller gets its first directory. */
const KEYS_MAX = 5000;
/** After so many keys without the end of a directory, a flat listing saves no requests. */
const DIRECTORY_KEYS_MAX = 1000;
/** An incomplete directory with so many keys is cheaper to list by itself than to scan again. */
const LARGE_KEYS = 500;

/** What a listing of one directory shows: its objects, and the names of its directories. */
export type Children = { readonly objects: ListedKey[]; readonly directories: string[] };
/** Directories by prefix; null for a large one that is incomplete. */
export type Directories = Map<string, Children | null>;

type OpenDirectory = {
  readonly prefix: string;
  readonly children: Children;
  readonly keysBefore: number;
};

function opened(prefix: string, keysBefore: number): OpenDirectory {
  return { prefix, children: { objects: [], directories: [] }, keysBefore };
}

/** Groups sorted keys by directory. */
class Stretch {
  readonly #first: string;
  readonly #directories: Directories = new Map();
  /** The directories above the last key, outermost first. */
  readonly #open: OpenDirectory[] = [opened("", 0)];
  #last = "";
  #keyCount = 0;
  #keysAtLastClose = 0;

  /** @param first prefix of the directory at which the keys begin */
  constructor(first: string) {
    this.#first = first;
  }

  get isLongEnough(): boolean {
    return (
      (isAfter(this.#last, this.#first) && !this.#last.startsWith(this.#first)) ||
      this.#keyCount >= KEYS_MAX ||
      this.#keyCount - this.#keysAtLastClose >= DIRECTORY_KEYS_MAX
    );
  }

  get #innermost(): OpenDirectory {
    return this.#open.at(-1) as OpenDirectory; // the bucket itself stays open
  }

  /** @returns false when the key is out of order */
  add(object: ListedKey): boolean {
    const { key } = object;
    if (!isAfter(key, this.#last)) return false;
    while (!key.startsWith(this.#innermost.prefix)) this.#close();
    const nextSlash = () => key.indexOf("/", this.#innermost.prefix.length);
    for (let end = nextSlash(); end >= 0; end = nextSlash()) this.#enter(key.slice(0, end));
    this.#innermost.children.objects.push(object);
    this.#last = key;
    this.#keyCount += 1;
    return true;
  }

  #enter(key: string): void {
    const { prefix, children } = this.#innermost;
    children.directories.push(key.slice(prefix.length));
    this.#open.push(opened(`${key}/`, this.#keyCount));
  }

  #close(): void {
    const { prefix, children } = this.#innermost;
    this.#report(prefix, children);
    this.#open.pop();
    this.#keysAtLastClose = this.#keyCount;
  }

  #report(prefix: string, children: Children | null): void {
    // The directories above the first one have keys before the stretch.
    if (!isAfter(this.#first, prefix)) this.#directories.set(prefix, children);
  }

  /** Ends the stretch after the last key of the listing. */
  end(): Directories {
    for (const { prefix, children } of this.#open) this.#report(prefix, children);
    return this.#directories;
  }

  /** Ends the stretch although more keys may follow. */
  cut(): Directories {
    for (const { prefix, keysBefore } of this.#open)
      if (this.#keyCount - keysBefore >= LARGE_KEYS) this.#report(prefix, null);
    return this.#directories;
  }
}

export class S3TreeLister {
  readonly #bucket: Pick<ObjectBucket, "list">;
  #isSorted = true;
  /** False for stores that always list from the beginning of a prefix, as Azure does. */
  #canSeek = true;

  constructor(bucket: Pick<ObjectBucket, "list">) {
    this.#bucket = bucket;
  }

  /** See `Objects.listTree`. Both places are prefixes. */
  async list(place: { readonly top: string; readonly first: string }): Promise<Directories> {
    if (!this.#isSorted) return new Map();
    const { first } = place;
    const top = this.#canSeek ? place.top : first;
    // The first directory's marker may have bytes, so it must be listed.
    const after = first === top ? "" : first.slice(0, -1);
    const stretch = new Stretch(first);
    let wasEmpty = false;
    for await (const { objects } of this.#bucket.list(top, { after, isFlat: true })) {
      if (wasEmpty && after !== "") {
        this.#canSeek = false;
        return this.list(place);
      }
      wasEmpty = objects.length === 0;
      this.#isSorted &&= objects.every((object) => stretch.add(object));
      if (!this.#isSorted) return new Map();
      if (stretch.isLongEnough) return stretch.cut();
    }
    return stretch.end();
  }
}
