/**
 * One JVM that runs the loads of Load.java against any system, so that all meet equally warm code.
 * @module
 */
import { createInterface } from "node:readline";
import { javaToolchain, readFigures, spawnJava } from "../../test/interop/java_client.ts";

export type Figures = Readonly<Record<string, number>>;
export type JavaTarget = { readonly addresses: string; cpuMs(): number };

export function startJavaLoad() {
  const java = javaToolchain();
  if (java.kind === "missing") throw new Error(`This bench needs Java: ${java.why}`);
  const jvm = spawnJava(java.classpath, ["loads"], { heap: "2g", isLongRunning: true });
  const { stdin, stdout } = jvm;
  if (stdin === null || stdout === null) throw new Error("The JVM has no pipes");
  const lines = createInterface({ input: stdout })[Symbol.asyncIterator]();
  return {
    async run(target: JavaTarget, ...words: readonly (string | number)[]): Promise<Figures> {
      const settings = [
        `alluxio.master.rpc.addresses=${target.addresses}`,
        "alluxio.user.short.circuit.enabled=false",
      ];
      stdin.write(`${[...words, ...settings].join("\t")}\n`);
      const figures = await readFigures(lines, () => target.cpuMs());
      if (stdout.readableEnded) throw new Error(`The load ${words.join(" ")} failed`);
      return figures;
    },
    stop: () => void jvm.kill("SIGKILL"),
  };
}
