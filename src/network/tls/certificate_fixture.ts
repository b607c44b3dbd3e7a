/** Folders with certificates for tests. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CA_FILE, CERTIFICATE_FILE, KEY_FILE } from "./certificates.ts";
import { type KeyPair, makeCa, makeCertificate } from "./openssl.ts";

const NAMES = ["localhost", "127.0.0.1"];

export class TestCertificates {
  readonly #root = mkdtempSync(join(tmpdir(), "rockpool-tls-"));
  readonly ca: KeyPair;
  #count = 0;

  private constructor(ca: KeyPair) {
    this.ca = ca;
  }

  static async make(): Promise<TestCertificates> {
    return new TestCertificates(await makeCa("Test", 2));
  }

  /** A certificate of this CA. */
  issue(days = 1, names: readonly string[] = NAMES): Promise<KeyPair> {
    return makeCertificate(this.ca, names, days);
  }

  /** A new folder with the CA, and a certificate unless it is null. */
  folder(certificate: KeyPair | null, ca = this.ca): string {
    const folder = mkdtempSync(join(this.#root, `${this.#count++}-`));
    writeFileSync(join(folder, CA_FILE), ca.cert);
    if (certificate !== null) this.put(folder, certificate);
    return folder;
  }

  put(folder: string, { cert, key }: KeyPair): void {
    writeFileSync(join(folder, CERTIFICATE_FILE), cert);
    writeFileSync(join(folder, KEY_FILE), key);
  }

  remove(): void {
    rmSync(this.#root, { recursive: true });
  }
}
