/**
 * The checksums XXHASH64, XXHASH3 and XXHASH128, computed by the kernel `asm/xxhash.ts`, whose
 * header describes its memory.
 * @module
 */
import wasm from "../../../../dist/kernels/xxhash.wasm";

const KINDS = { XXH64: 0, XXH3: 1, XXH128: 2 } as const;

const SECRET_AT = 0x1000;
const RESULT_AT = 0x2000;
const LAST_AT = 0x3000;
const REST_AT = 0x3040;
const STATE_AT = 0x4000;
const INPUT_AT = 0x10000;
const LAST_BYTES = 64;
const STATE_BYTES = 104;
const BLOCK_BYTES = 1024;
/** Blocks that INPUT holds. */
const BLOCKS_MAX = 64;
/** Pages of memory that the kernel's imports ask for. */
const PAGES = { initial: 3, maximum: 32_768 };

/** The default secret of XXH3, from its specification. */
const SECRET = Buffer.from(
  "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671f" +
    "cb79e64eccc0e578825ad07dccff7221b8084674f743248ee03590e6813a264c" +
    "3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8" +
    "a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364" +
    "eac5ac8334d3ebc3c581a0fffa1363eb170ddd51b7f0da49d316552629d4689e" +
    "2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e",
  "hex",
);

type Kernel = {
  readonly memory: Uint8Array;
  readonly reset: () => void;
  readonly consume: (blocks: number, kind: number) => void;
  readonly finish: (lengthBytes: number, kind: number) => void;
};

function openKernel(): Kernel {
  const memory = new WebAssembly.Memory(PAGES);
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(wasm), { env: { memory } });
  const bytes = new Uint8Array(memory.buffer);
  bytes.set(SECRET, SECRET_AT);
  // The names and types are those of asm/xxhash.ts.
  return { ...(exports as Omit<Kernel, "memory">), memory: bytes };
}

let shared: Kernel | null = null;

/** Computes one checksum of bytes that arrive in pieces. */
export class XxHash {
  readonly #kernel: Kernel;
  readonly #kind: number;
  /** What the kernel keeps between calls. */
  readonly #last = new Uint8Array(LAST_BYTES);
  readonly #state: Uint8Array;
  /** Bytes that may be the last ones. */
  readonly #rest = new Uint8Array(BLOCK_BYTES);
  #restBytes = 0;

  constructor(kind: keyof typeof KINDS) {
    shared ??= openKernel(); // most clients use other checksums
    this.#kernel = shared;
    this.#kind = KINDS[kind];
    shared.reset();
    this.#state = shared.memory.slice(STATE_AT, STATE_AT + STATE_BYTES);
  }

  update(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      if (this.#restBytes === BLOCK_BYTES) {
        this.#consume(this.#rest);
        this.#restBytes = 0;
      }
      const left = bytes.length - at;
      if (this.#restBytes === 0 && left > BLOCK_BYTES) {
        const blocks = Math.min(BLOCKS_MAX, Math.floor((left - 1) / BLOCK_BYTES));
        this.#consume(bytes.subarray(at, at + blocks * BLOCK_BYTES));
        at += blocks * BLOCK_BYTES;
        continue;
      }
      const taken = Math.min(BLOCK_BYTES - this.#restBytes, left);
      this.#rest.set(bytes.subarray(at, at + taken), this.#restBytes);
      this.#restBytes += taken;
      at += taken;
    }
  }

  #restore(): void {
    this.#kernel.memory.set(this.#last, LAST_AT);
    this.#kernel.memory.set(this.#state, STATE_AT);
  }

  /** Takes whole blocks, after which more input follows. */
  #consume(blocks: Uint8Array): void {
    const { memory, consume } = this.#kernel;
    this.#restore();
    memory.set(blocks, INPUT_AT);
    consume(blocks.length / BLOCK_BYTES, this.#kind);
    this.#last.set(memory.subarray(LAST_AT, LAST_AT + LAST_BYTES));
    this.#state.set(memory.subarray(STATE_AT, STATE_AT + STATE_BYTES));
  }

  /** The checksum, most significant byte first. */
  digest(): Buffer {
    const { memory, finish } = this.#kernel;
    this.#restore();
    memory.set(this.#rest.subarray(0, this.#restBytes), REST_AT);
    finish(this.#restBytes, this.#kind);
    const length = this.#kind === KINDS.XXH128 ? 16 : 8;
    return Buffer.from(memory.slice(RESULT_AT, RESULT_AT + length)).reverse();
  }
}
