/**
 * Bundles the source and its libraries into `lib`, which `npm pack` and git URL installs use. The
 * result has no dependencies. It is CommonJS, so every test runner and bundler can both `import` and
 * `require` it and get the same classes.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, sep } from "node:path";
import { build } from "rolldown";
import { consolePage } from "./console-page.mjs";
import { decodedDescriptors } from "./decoded-descriptors.mjs";
import { ENTRIES, lib, NOTICES, PROGRAMS, root } from "./entries.mjs";
import { linkModules } from "./link-modules.mjs";
import { isForeign } from "./manifests.mjs";
import { noticesOf } from "./notices.mjs";

/** Has a file of its own, which only a console loads. */
const pageFiles = "#page-files";
/** Captures the global timers, which a test framework may replace after the import. */
const eagerModules = /\/real-time\.cjs$/;

/** Replaces `lib` with the code and the console's page. `bundleTypes` adds the types. */
export async function bundleCode() {
  const sources = Object.entries({ ...ENTRIES, ...PROGRAMS });
  const { output } = await build({
    cwd: root,
    input: Object.fromEntries(sources.map(([name, path]) => [name, join(root, "src", path)])),
    external: (specifier) => isForeign(specifier) || specifier === pageFiles,
    platform: "node",
    resolve: { conditionNames: ["node", "default"] },
    treeshake: {
      moduleSideEffects: (id) => (id.startsWith(join(root, "src")) ? false : undefined),
    },
    plugins: [shippedFiles, decodedDescriptors],
    checks: { bundlerTimings: false },
    write: false,
    output: {
      format: "cjs",
      exports: "named",
      preserveModules: true,
      preserveModulesRoot: root,
      comments: false,
      entryFileNames: "[name].cjs",
    },
  });
  const chunks = output.filter((file) => file.type === "chunk");
  const modules = chunks.map(({ fileName, code, isEntry }) => {
    const path = fileName.replaceAll(sep, "/");
    const [, owner] = /^src\/([^/]+)\//.exec(path) ?? [];
    return { path, code, isEntry, owner, isEager: eagerModules.test(path) };
  });
  const files = linkModules(modules, { [pageFiles]: "../../console-page.cjs" });
  files.set("console-page.cjs", await consolePage());
  rmSync(lib, { recursive: true, force: true });
  for (const [path, text] of files) {
    mkdirSync(dirname(join(lib, path)), { recursive: true });
    writeFileSync(join(lib, path), text);
  }
  const bundled = chunks.flatMap((chunk) => Object.keys(chunk.modules));
  writeFileSync(NOTICES, noticesOf([...bundled, join(root, "node_modules/uplot/dist")]));
}

/** Adapts the places where the source finds a file of ours at run time. */
const shippedFiles = {
  name: "shipped-files",
  transform: {
    filter: { code: "createRequire(import.meta.url)" },
    /** @param {string} code */
    handler: (code) =>
      code
        // Through the manifest's `imports`, a program is found from any file in `lib`.
        .replace(/\.resolve\("[^"]*\/([\w-]+)\.ts"\)/, '.resolve("#$1")')
        // Bundlers and file tracers follow a plain `require`.
        .replace(`createRequire(import.meta.url)("${pageFiles}")`, `require("${pageFiles}")`),
  },
};
