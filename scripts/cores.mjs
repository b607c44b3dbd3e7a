/** Lets tests run as on users' hosts, which have many cores and so start data threads. */
import { fileURLToPath } from "node:url";

/** Node programs that start from now on see `ROCKPOOL_CORES` cores; by default eight. */
export function seeCores() {
  const option = `--require ${JSON.stringify(fileURLToPath(new URL("cores.cjs", import.meta.url)))}`;
  const { NODE_OPTIONS = "" } = process.env;
  if (!NODE_OPTIONS.includes(option)) process.env.NODE_OPTIONS = `${NODE_OPTIONS} ${option}`.trim();
}
