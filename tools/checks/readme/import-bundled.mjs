import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { build } from "rolldown";
import { isPackage } from "../../build/bundle.mjs";

/** Imports the modules of `src/host` from its build, where their `#imports` resolve. */
const builtCli = {
  name: "built-cli",
  /** @param {string} specifier @param {string} [importer] */
  resolveId(specifier, importer = "") {
    if (!specifier.includes("src/host/")) return undefined;
    const path = join(dirname(importer), specifier.replace("/src/", "/dist/"));
    return { id: pathToFileURL(path).href, external: true };
  },
};

/**
 * Imports a TypeScript module of these tools by bundling it first. Node.js does not resolve its `.js`
 * imports, and vitest would also transform every module of the product, which takes ten times as long. The
 * bundle runs from a temporary folder, so its modules cannot rely on `import.meta.dirname`.
 *
 * @param {string} input absolute path of the module
 */
export async function importBundled(input) {
  // Inside the checkout, so that packages resolve by name.
  const parent = join(import.meta.dirname, "..", "..", "..", ".tmp");
  mkdirSync(parent, { recursive: true });
  const folder = mkdtempSync(join(parent, "bundle-"));
  try {
    // Without a separate manifest, "d-engine" would resolve to the root package.
    writeFileSync(join(folder, "package.json"), JSON.stringify({ type: "module" }));
    const file = join(folder, "main.js");
    await build({
      input,
      external: isPackage,
      plugins: [builtCli],
      platform: "node",
      logLevel: "warn",
      resolve: { extensionAlias: { ".js": [".ts", ".js"] } },
      output: { file, format: "esm" },
    });
    return await import(pathToFileURL(file).href);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
