import { join } from "node:path";
import { build } from "rolldown";
import { dts } from "rolldown-plugin-dts";
import { DECLARATIONS, ENTRIES, lib, root } from "./entries.mjs";
import { isForeign } from "./manifests.mjs";

/** Joins the compiler's declarations into one file in `lib` for each entry point, and shared ones. */
export async function bundleTypes() {
  const entries = Object.entries(ENTRIES);
  await build({
    cwd: root,
    input: Object.fromEntries(
      entries.map(([name, path]) => [name, `${DECLARATIONS}/${path.replace(/ts$/, "d.ts")}`]),
    ),
    external: isForeign,
    checks: { bundlerTimings: false },
    plugins: [forOldTypeScript, dts({ dtsOnly: true, generator: "oxc", tsconfig: false })],
    output: { dir: lib, entryFileNames: "[name].cjs", chunkFileNames: "types/[hash].cjs" },
  });
}

const iterator = JSON.stringify(join(import.meta.dirname, "async-iterator.d.ts"));

/** Lets TypeScript 5.4 read the declarations. */
const forOldTypeScript = {
  name: "for-old-typescript",
  transform: {
    order: /** @type {const} */ ("pre"),
    filter: { code: "AsyncIterableIterator<", id: { exclude: /async-iterator\.d\.ts$/ } },
    /** @param {string} code */
    handler: (code) => `${code}\nimport type { AsyncIterableIterator } from ${iterator};\n`,
  },
};
