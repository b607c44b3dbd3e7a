/**
 * Types for `.wasm` files, which esbuild's `binary` loader turns into bytes, and for the used part
 * of the WebAssembly API. TypeScript has that only together with the whole DOM.
 * @module
 */
declare module "*.wasm" {
  const bytes: Uint8Array<ArrayBuffer>;

  // biome-ignore lint/style/noDefaultExport: esbuild makes the bytes the default export
  export { bytes as default };
}

declare namespace WebAssembly {
  class Module {
    constructor(bytes: Uint8Array<ArrayBuffer>);
    static imports(module: Module): { module: string; name: string; kind: string }[];
  }
  class Instance {
    constructor(module: Module, imports: { readonly env: { readonly memory: Memory } });
    readonly exports: Readonly<Record<string, unknown>>;
  }
  class Memory {
    /**
     * Sizes are in pages of 64 KiB. @throws RangeError or TypeError when there is not enough memory
     */
    constructor(limits: {
      readonly initial: number;
      readonly maximum: number;
      readonly shared?: boolean;
    });
    readonly buffer: ArrayBuffer;
  }
}
