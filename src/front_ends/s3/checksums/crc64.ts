/**
 * The checksum CRC64NVME, computed by the kernel `asm/crc64.ts`, whose header describes its memory.
 * @module
 */
import wasm from "../../../../dist/kernels/crc64.wasm";

const INPUT_AT = 0x10000;
const INPUT_BYTES = 0x10000;
/** Pages of memory that the kernel's imports ask for. */
const PAGES = { initial: 3, maximum: 32_768 };
const ONES = 0xffff_ffff_ffff_ffffn;

type Kernel = {
  readonly memory: Uint8Array;
  readonly init: () => void;
  readonly advance: (lengthBytes: number, register: bigint) => bigint;
};

function openKernel(): Kernel {
  const memory = new WebAssembly.Memory(PAGES);
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(wasm), { env: { memory } });
  // The names and types are those of asm/crc64.ts.
  const kernel = exports as Omit<Kernel, "memory">;
  kernel.init();
  return { ...kernel, memory: new Uint8Array(memory.buffer) };
}

let shared: Kernel | null = null;

/** Computes the checksum of bytes that arrive in pieces. */
export class Crc64 {
  readonly #kernel: Kernel;
  #register = ONES;

  constructor() {
    shared ??= openKernel();
    this.#kernel = shared;
  }

  update(bytes: Uint8Array): void {
    const { memory, advance } = this.#kernel;
    for (let at = 0; at < bytes.length; at += INPUT_BYTES) {
      const piece = bytes.subarray(at, at + INPUT_BYTES);
      memory.set(piece, INPUT_AT);
      this.#register = advance(piece.length, this.#register);
    }
  }

  /** The eight bytes of the checksum, most significant first. */
  digest(): Buffer {
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64BE(BigInt.asUintN(64, ~this.#register));
    return bytes;
  }
}
