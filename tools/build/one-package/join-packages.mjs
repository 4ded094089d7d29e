/**
 * Makes one package of all that users install: `lib` of the checkout, which `npm pack` and
 * installations from a git URL take. It needs no other package, ours or of others, and its modules
 * are CommonJS, which every Node.js, test runner and bundler can load, by `import` and `require`
 * alike. So each class is there once.
 */
import { cpSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { entriesOf, packageName, peersOf, typesOf } from "./manifests.mjs";

const here = dirname(fileURLToPath(import.meta.url));
const root = join(here, "..", "..", "..");
const packages = join(root, "packages");
const main = join(packages, "d-engine");
const lib = join(root, "lib");
/** Written last: without it nothing is complete. */
const notices = join(lib, "licences-of-others.txt");

/** Joins the packages, which are built, if something has changed since they were joined. */
export async function joinPackages() {
  if (!isStale()) return;
  rmSync(lib, { recursive: true, force: true });
  const peers = peersOf(packages);
  /** @param {string} specifier */
  const isForeign = (specifier) => isBuiltin(specifier) || peers.has(packageName(specifier));
  const modules = await joinModules(isForeign);
  // Loading the bundler takes longer than looking whether it is needed.
  const { joinTypes } = await import("./join-types.mjs");
  const types = joinTypes(entriesOf(main, "types"), (specifier) =>
    isForeign(specifier) ? undefined : typesOf(root, specifier),
  );
  for (const [entry, text] of types) {
    mkdirSync(dirname(join(lib, entry)), { recursive: true });
    writeFileSync(join(lib, `${entry}.d.cts`), text);
  }
  copyConsole();
  const { noticesOf } = await import("./notices.mjs");
  writeFileSync(notices, noticesOf([...modules, join(root, "node_modules/uplot/dist")]));
}

/**
 * @param {(specifier: string) => boolean} isForeign what stays outside
 * @returns {Promise<string[]>} the paths of all modules that were joined
 */
async function joinModules(isForeign) {
  const { build } = await import("rolldown");
  const own = {
    cli: join(main, "lib/cli.js"),
    "engine-worker": join(main, "lib/engine-worker.js"),
    "grpc-js": createRequire(join(packages, "client", "package.json")).resolve("@grpc/grpc-js"),
  };
  const { output } = await build({
    input: { ...entriesOf(main, "default"), ...own },
    external: isForeign,
    platform: "node",
    plugins: [withEtcd, lazyGrpcJs],
    output: {
      dir: lib,
      format: "cjs",
      comments: false,
      entryFileNames: "[name].cjs",
      // In a folder of their own: where a module works out a path, Next.js reads every file beside it as
      // code, and its build fails at declarations of types.
      chunkFileNames: "shared/[hash].cjs",
    },
  });
  return output.flatMap((file) => (file.type === "chunk" ? Object.keys(file.modules) : []));
}

/** Has inside what the packages import by a name that they put together (`load-etcd.ts`). */
const withEtcd = {
  name: "with-etcd",
  /** @param {string} code */
  transform: (code) =>
    code.includes("etcdPackage")
      ? code.replace(/import\(\s*(?:\/\*.*?\*\/\s*)?etcdPackage\s*\)/, 'import("@d-engine/etcd")')
      : undefined,
};

/** Keeps the gRPC library in a file of its own, which only the client's deprecated exports load. */
const lazyGrpcJs = {
  name: "lazy-grpc-js",
  /** @param {string} source */
  resolveId: (source) =>
    source === "@grpc/grpc-js" ? { id: "../grpc-js.cjs", external: true } : null,
};

/** The files of the page that operators open, where `imports` of the manifest expect them. */
function copyConsole() {
  const web = join(packages, "console", "web");
  const page = readdirSync(web).filter((name) => /\.(?:html|css|svg)$/.test(name));
  copy(web, page, "console");
  const scripts = join(packages, "console", "dist", "web");
  copy(
    scripts,
    readdirSync(scripts).filter((name) => name.endsWith(".js")),
    "console/scripts",
  );
  const charts = join(root, "node_modules", "uplot", "dist");
  copy(charts, ["uPlot.iife.min.js", "uPlot.min.css"], "console/charts");
}

/** @param {string} from @param {readonly string[]} names @param {string} to */
function copy(from, names, to) {
  for (const name of names) cpSync(join(from, name), join(lib, to, name));
}

/** Whether any of the packages, or this program, has changed since. */
function isStale() {
  const made = modifiedMs(notices);
  const sources = readdirSync(packages).flatMap((name) => {
    const folder = join(packages, name);
    const built = readdirSync(folder).filter((file) => /^package\.json$|\.tsbuildinfo$/.test(file));
    return [...built, "lib", "web"].map((file) => join(folder, file));
  });
  const own = readdirSync(here).map((name) => join(here, name));
  return [...sources, ...own].some((path) => modifiedMs(path) > made);
}

/** @param {string} path */
function modifiedMs(path) {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}
