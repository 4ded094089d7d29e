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
    plugins: [dts({ dtsOnly: true, generator: "oxc", tsconfig: false })],
    output: { dir: lib, entryFileNames: "[name].cjs", chunkFileNames: "types/[hash].cjs" },
  });
}
