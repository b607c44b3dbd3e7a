/** Preloaded by `seeCores` (cores.mjs): the process sees a host with `ROCKPOOL_CORES` cores. */
require("node:os").availableParallelism = () => Number(process.env.ROCKPOOL_CORES ?? 8);
require("node:module").syncBuiltinESMExports();
