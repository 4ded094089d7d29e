/**
 * Bundles everything that users install into the checkout's `lib`, which `npm pack` and git URL
 * installs use. The result has no dependencies. It is CommonJS, so every Node.js version, test
 * runner and bundler can both `import` and `require` it and get the same classes.
 */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import { dirname, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { entriesOf, packageName, peersOf, typesOf } from "./manifests.mjs";

const here = dirname(fileURLToPath(import.meta.url));
const root = join(here, "..", "..", "..");
const packages = join(root, "packages");
const main = join(packages, "d-engine");
const lib = join(root, "lib");
/** Written last, so its presence marks a complete build. */
const notices = join(lib, "licences-of-others.txt");

/** Bundles the built packages into `lib` if any changed since the last run. */
export async function joinPackages() {
  if (!isStale()) return;
  rmSync(lib, { recursive: true, force: true });
  const peers = peersOf(packages);
  /** @param {string} specifier */
  const isForeign = (specifier) => isBuiltin(specifier) || peers.has(packageName(specifier));
  const modules = await joinModules(isForeign);
  // Imported lazily: loading the bundler takes longer than the staleness check.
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
 * @param {(specifier: string) => boolean} isForeign selects the imports that stay external
 * @returns {Promise<string[]>} the paths of all bundled modules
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
      // Chunks get their own folder. When a module computes a path, Next.js parses every sibling
      // file as code, and its build fails on type declarations.
      chunkFileNames: ({ moduleIds }) => `shared/${chunkName(moduleIds)}.cjs`,
    },
  });
  return output.flatMap((file) => (file.type === "chunk" ? Object.keys(file.modules) : []));
}

/**
 * Names a chunk after its largest module of ours, so that a stack trace says where it is.
 * @param {readonly string[]} modules
 */
function chunkName(modules) {
  const files = modules.filter((path) => existsSync(path));
  const own = files.filter((path) => path.startsWith(packages) && !path.includes("node_modules"));
  const [largest] = (own.length > 0 ? own : files).sort(
    (a, b) => statSync(b).size - statSync(a).size,
  );
  if (largest === undefined) return "runtime";
  if (own.length === 0) return "libraries";
  const [name, , ...file] = relative(packages, largest).split(sep);
  const part = file.join("-").replace(/^shared-|\.c?js$/g, "");
  return part === "index" ? name : `${name}-${part}`;
}

/** Bundles the etcd package, which `load-etcd.ts` imports by a computed name. */
const withEtcd = {
  name: "with-etcd",
  /** @param {string} code */
  transform: (code) =>
    code.includes("etcdPackage")
      ? code.replace(/import\(\s*(?:\/\*.*?\*\/\s*)?etcdPackage\s*\)/, 'import("@d-engine/etcd")')
      : undefined,
};

/** Keeps the gRPC library in a separate file that only the client's deprecated exports load. */
const lazyGrpcJs = {
  name: "lazy-grpc-js",
  /** @param {string} source */
  resolveId: (source) =>
    source === "@grpc/grpc-js" ? { id: "../grpc-js.cjs", external: true } : null,
};

/** Copies the web console's files to where the manifest's `imports` expects them. */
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

/** Whether a package or this script changed since `lib` was built. */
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
