/**
 * The certificates of a process: a folder with `ca.pem`, `cert.pem` and `key.pem`.
 *
 * Files that have changed are read again for the next connection. While they do not fit together,
 * as in the middle of a replacement, the former ones stay in use.
 * @module
 */
import { X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import { codeOf, messageOf, RockpoolError } from "../../base/common/errors.ts";

export const CA_FILE = "ca.pem";
export const CERTIFICATE_FILE = "cert.pem";
export const KEY_FILE = "key.pem";
/** How often the files are looked at while connections come in. */
const LOOK_MS = 1000;

export type Identity = {
  readonly options: SecureContextOptions;
  /** For outgoing connections. */
  readonly context: () => SecureContext;
  /** Null unless all three files are there: a client may only have the CA. */
  readonly certificate: X509Certificate | null;
};

function read(path: string): Buffer | undefined {
  try {
    return readFileSync(path);
  } catch (error) {
    const code = codeOf(error);
    // Users of a host may read the CA, and not the key of its daemons.
    if (code === "ENOENT" || code === "ENOTDIR" || code === "EACCES") return undefined;
    throw error;
  }
}

function stampOf(folder: string): string {
  const stamps = [CA_FILE, CERTIFICATE_FILE, KEY_FILE].map((name) => {
    const stats = statSync(join(folder, name), { throwIfNoEntry: false });
    return stats === undefined ? "-" : `${stats.mtimeMs} ${stats.size} ${stats.ino}`;
  });
  return stamps.join();
}

/** @throws Error of the system, or of OpenSSL when the files do not fit together */
function load(folder: string): Identity {
  const ca = read(join(folder, CA_FILE));
  const cert = read(join(folder, CERTIFICATE_FILE));
  const key = read(join(folder, KEY_FILE));
  // Without a CA of its own, a server would take every certificate that Node trusts for a member's.
  const isWhole = ca !== undefined && cert !== undefined && key !== undefined;
  const options: SecureContextOptions = {
    // Without a CA of its own, a client trusts those that Node brings along.
    ...(ca === undefined ? {} : { ca }),
    ...(isWhole ? { cert, key } : {}),
    minVersion: "TLSv1.2",
  };
  // Fails when key and certificate do not fit. Without them it is made when it is needed, since
  // Node takes a while to read the CAs that it trusts.
  let context = isWhole ? createSecureContext(options) : null;
  return {
    options,
    context() {
      context ??= createSecureContext(options);
      return context;
    },
    certificate: isWhole ? new X509Certificate(cert) : null,
  };
}

export class Certificates {
  readonly folder: string;
  #stamp = "";
  #lookedMs = Number.NEGATIVE_INFINITY;
  #identity: Identity | null = null;
  #problem: string | null = null;

  constructor(folder: string) {
    this.folder = folder;
  }

  /** Why the newest files are not in use; null when they are. */
  get problem(): string | null {
    return this.#problem;
  }

  /**
   * The newest usable files.
   * @throws RockpoolError FAILED_PRECONDITION when there never were any
   */
  get(): Identity {
    const nowMs = performance.now();
    if (this.#identity === null || nowMs - this.#lookedMs >= LOOK_MS) {
      this.#lookedMs = nowMs;
      this.#look();
    }
    if (this.#identity !== null) return this.#identity;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot use the certificates in ${this.folder}: ${this.#problem}`,
      "Make new ones with: bin/alluxio security init",
    );
  }

  #look(): void {
    try {
      const stamp = stampOf(this.folder);
      if (stamp === this.#stamp) return;
      this.#identity = load(this.folder);
      this.#stamp = stamp;
      this.#problem = null;
    } catch (error) {
      const code = codeOf(error);
      const why = /^ERR_(OSSL|SSL|CRYPTO)/.test(code)
        ? "they are no PEM files, or do not belong together"
        : "they cannot be read";
      this.#problem = `${why} (${messageOf(error)})`;
    }
  }
}

const known = new Map<string, Certificates>();

/** The certificates in a folder, read once for all connections of this process. */
export function certificatesIn(folder: string): Certificates {
  const found = known.get(folder) ?? new Certificates(folder);
  known.set(folder, found);
  return found;
}
