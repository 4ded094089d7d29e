/**
 * Joins the compiled modules of each package into few files, as each file costs a start of Node.js
 * about a millisecond and there are some hundreds: as 680 modules `import "d-engine"` took 640 ms on
 * two slow cores, as 120 files it takes 330. What a package offers, to others in `exports` and
 * to itself in `imports`, is made from the file that the condition `d-engine-modules` names, as
 * the file that `default` names. With that condition Node.js takes the modules themselves, for whom
 * a profile is to tell the files apart.
 */
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

const packages = join(join(dirname(fileURLToPath(import.meta.url)), "..", ".."), "packages");

/** Joins the modules of every package in which some are newer than what was made of them. */
export async function bundlePackages() {
  const stale = readdirSync(packages)
    .map((name) => join(packages, name))
    .filter((folder) => isStale(folder));
  if (stale.length === 0) return;
  // Loading the bundler takes longer than looking whether it is needed.
  const { build } = await import("rolldown");
  for (const folder of stale) {
    rmSync(join(folder, "lib"), { recursive: true, force: true });
    await build({
      input: Object.fromEntries(
        entriesOf(folder).map(({ module, bundle }) => [
          relative(join(folder, "lib"), bundle).replace(/\.js$/, ""),
          module,
        ]),
      ),
      // Other packages stay what they are: each is there once, whoever asks for it.
      external: /^[^./]/,
      platform: "node",
      plugins: [typeScriptMaps],
      output: {
        dir: join(folder, "lib"),
        format: "esm",
        sourcemap: true,
        comments: false,
        entryFileNames: "[name].js",
        chunkFileNames: "shared-[hash].js",
      },
    });
  }
}

/** Lets maps lead to the sources, and not to the modules that were made of them. */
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
 * What the star in `./dist/*\/index.js` or `./dist/*.js` stands for: each name with which that is a file. A
 * path without a star stands for itself.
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
