/**
 * Bundles everything that users install into the checkout's `lib`, which `npm pack` and git URL
 * installs use. The result has no dependencies. It is CommonJS, so every Node.js version, test
 * runner and bundler can both `import` and `require` it and get the same classes.
 */
import { cpSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import { dirname, join, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { buildConsolePage, pageModule } from "../console-page.mjs";
import { entriesOf, packageName, peersOf, typesOf } from "./manifests.mjs";

const here = dirname(fileURLToPath(import.meta.url));
const root = join(here, "..", "..", "..");
const packages = join(root, "packages");
const main = join(packages, "d-engine");
const lib = join(root, "lib");
/** Written last, so its presence marks a complete build. */
const notices = join(lib, "licences-of-others.txt");
/** Has a file of its own, which only the client's deprecated exports load. */
const grpcJs = "@grpc/grpc-js";
/** Has a file of its own too, which only a console loads. */
const pageFiles = "#page-files";
/** Captures the global timers, which a test framework may replace after the import. */
const eagerModules = /\/real-time\.cjs$/;

const peers = peersOf(packages);
/** Selects the imports that stay external. @param {string} specifier */
const isForeign = (specifier) => isBuiltin(specifier) || peers.has(packageName(specifier));

/** Bundles the built packages into `lib` if any changed since the last run. */
export async function joinPackages() {
  await buildConsolePage();
  if (!isStale()) return;
  rmSync(lib, { recursive: true, force: true });
  const modules = await joinModules();
  // Imported lazily: loading the bundler takes longer than the staleness check.
  const { joinTypes } = await import("./join-types.mjs");
  const types = joinTypes(entriesOf(main, "types"), (specifier) =>
    isForeign(specifier) ? undefined : typesOf(root, specifier),
  );
  for (const [entry, text] of types) {
    mkdirSync(dirname(join(lib, entry)), { recursive: true });
    writeFileSync(join(lib, `${entry}.d.cts`), text);
  }
  cpSync(pageModule, join(lib, "console-page.cjs"));
  const { noticesOf } = await import("./notices.mjs");
  writeFileSync(notices, noticesOf([...modules, join(root, "node_modules/uplot/dist")]));
}

/**
 * Bundles the code into `lib`, without the types and the console's page.
 * @returns {Promise<string[]>} the paths of all bundled modules
 */
export async function joinModules() {
  const { build } = await import("rolldown");
  const { linkModules } = await import("./link-modules.mjs");
  const { decodedDescriptors } = await import("./decoded-descriptors.mjs");
  const { withoutProtoLoader } = await import("./shrink.mjs");
  const { output } = await build({
    cwd: root,
    input: {
      ...entriesOf(main, "d-engine-modules"),
      cli: join(main, "dist/cli/main.js"),
      "engine-worker": join(main, "dist/thread/engine-worker.js"),
      "job-runner": join(packages, "jobs/dist/worker/isolated/inside/job-runner.js"),
      "tree-guard": join(main, "dist/cli/held/tree-guard.js"),
    },
    external: (specifier) => isForeign(specifier) || [grpcJs, pageFiles].includes(specifier),
    platform: "node",
    resolve: { conditionNames: ["d-engine-modules", "node", "default"] },
    plugins: [withEtcd, withPageFiles, decodedDescriptors],
    write: false,
    output: {
      format: "cjs",
      exports: "named",
      preserveModules: true,
      comments: false,
      entryFileNames: "[name].cjs",
    },
  });
  const chunks = output.filter((file) => file.type === "chunk");
  const modules = chunks.map(({ fileName, code, isEntry }) => {
    const path = fileName.replaceAll(sep, "/");
    const [, owner] = /^packages\/([^/]+)\/dist\//.exec(path) ?? [];
    return { path, code, isEntry, owner, isEager: eagerModules.test(path) };
  });
  const ownFiles = { [grpcJs]: "../../grpc-js.cjs", [pageFiles]: "../../console-page.cjs" };
  for (const [path, text] of linkModules(modules, ownFiles)) {
    mkdirSync(dirname(join(lib, path)), { recursive: true });
    writeFileSync(join(lib, path), text);
  }
  const grpc = await build({
    cwd: root,
    input: createRequire(join(packages, "client", "package.json")).resolve(grpcJs),
    external: isForeign,
    platform: "node",
    plugins: [withoutProtoLoader],
    output: {
      file: join(lib, "grpc-js.cjs"),
      format: "cjs",
      comments: false,
      minify: true,
      keepNames: true,
    },
  });
  return [...chunks, ...grpc.output].flatMap((file) =>
    file.type === "chunk" ? Object.keys(file.modules) : [],
  );
}

/** Bundles the etcd package, which `load-etcd.ts` imports by a computed name. */
const withEtcd = {
  name: "with-etcd",
  /** @param {string} code */
  transform: (code) =>
    code.includes("etcdPackage")
      ? code.replace(
          /import\(\s*(?:\/\*.*?\*\/\s*)?etcdPackage\s*\)/,
          'import("../../../src/etcd/index.ts")',
        )
      : undefined,
};

/** Loads the console's page with a plain `require`, which bundlers and file tracers follow. */
const withPageFiles = {
  name: "with-page-files",
  /** @param {string} code */
  transform: (code) =>
    code.includes(`"${pageFiles}"`)
      ? code.replace("createRequire(import.meta.url)", "require")
      : undefined,
};

/** Whether a package or this script changed since `lib` was built. */
function isStale() {
  const made = modifiedMs(notices);
  const sources = readdirSync(packages).flatMap((name) => {
    const folder = join(packages, name);
    const built = readdirSync(folder).filter((file) => /^package\.json$|\.tsbuildinfo$/.test(file));
    return [...built, "lib"].map((file) => join(folder, file));
  });
  const own = readdirSync(here).map((name) => join(here, name));
  return [...sources, ...own, pageModule].some((path) => modifiedMs(path) > made);
}

/** @param {string} path */
function modifiedMs(path) {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}
