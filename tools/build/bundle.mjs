/**
 * Bundles each package's compiled modules into a few files. Each file adds about 1 ms to startup:
 * on two slow cores `import "d-engine"` took 640 ms as 680 modules and 330 ms as 120 files.
 *
 * For every entry in `exports` and `imports`, the `d-engine-modules` condition names the input and
 * `default` the output. Run Node.js with that condition to profile the unbundled modules.
 */
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { dirname, isAbsolute, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..");
const packages = join(root, "packages");

/** Rebundles every package that has a module newer than its bundle. */
export async function bundlePackages() {
  const stale = readdirSync(packages)
    .map((name) => join(packages, name))
    .filter((folder) => isStale(folder));
  if (stale.length === 0) return;
  // Imported lazily: loading the bundler takes longer than the staleness check.
  const { build } = await import("rolldown");
  for (const folder of stale) {
    rmSync(join(folder, "lib"), { recursive: true, force: true });
    await build({
      cwd: root,
      input: Object.fromEntries(
        entriesOf(folder).map(({ module, bundle }) => [
          relative(join(folder, "lib"), bundle).replace(/\.js$/, ""),
          module,
        ]),
      ),
      // Other packages stay external, so each is loaded only once.
      external: isPackage,
      platform: "node",
      plugins: [typeScriptMaps],
      output: {
        dir: join(folder, "lib"),
        format: "esm",
        sourcemap: true,
        comments: false,
        entryFileNames: "[name].js",
        chunkFileNames: "shared-[name].js",
      },
    });
  }
}

/** Makes source maps point to the TypeScript sources instead of the compiled modules. */
const typeScriptMaps = {
  name: "typescript-maps",
  /** @param {string} id */
  load: (id) => ({ code: readFileSync(id, "utf8"), map: readFileSync(`${id}.map`, "utf8") }),
};

/** @param {string} folder */
function isStale(folder) {
  const entries = entriesOf(folder);
  if (entries.length === 0) return false;
  const made = Math.min(...entries.map(({ bundle }) => modifiedMs(bundle)));
  const dist = join(folder, "dist");
  return readdirSync(dist, { recursive: true, encoding: "utf8" }).some(
    (path) => path.endsWith(".js") && modifiedMs(join(dist, path)) > made,
  );
}

/**
 * @param {string} folder
 * @returns {{ module: string, bundle: string }[]}
 */
function entriesOf(folder) {
  const manifest = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  return Object.values({ ...manifest.exports, ...manifest.imports })
    .filter((target) => target["d-engine-modules"] !== undefined)
    .flatMap((target) =>
      namesFor(folder, target["d-engine-modules"]).map((name) => ({
        module: join(folder, target["d-engine-modules"].replace("*", name)),
        bundle: join(folder, target.default.replace("*", name)),
      })),
    );
}

/**
 * Lists the values of the wildcard in `./dist/*.js` for which a file exists. A path without a
 * wildcard yields one empty string.
 * @param {string} folder @param {string} path
 */
export function namesFor(folder, path) {
  const [before = "", after] = path.split("*");
  if (after === undefined) return [""];
  return readdirSync(join(folder, before))
    .map((name) => (name.endsWith(after) ? name.slice(0, -after.length) : name))
    .filter((name) => existsSync(join(folder, `${before}${name}${after}`)));
}

/** @param {string} path */
function modifiedMs(path) {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

/** Whether an import names a package, and not a path such as `C:\a.js`. @param {string} specifier */
export function isPackage(specifier) {
  return !specifier.startsWith(".") && !isAbsolute(specifier);
}
