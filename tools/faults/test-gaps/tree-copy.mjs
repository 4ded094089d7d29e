import { execFileSync } from "node:child_process";
import {
  constants,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join, relative } from "node:path";
import { scratchFolder } from "./command.mjs";
import { listFiles } from "./selection.mjs";

/** Types are not checked, because a mutation may break them or leave a name unused. */
const singleFiles = {
  noCheck: true,
  noResolve: true,
  types: [],
  composite: false,
  incremental: false,
  declaration: false,
  declarationMap: false,
  rootDir: "src",
  outDir: "dist",
};

/**
 * A copy of the built working tree, with its uncommitted changes, which is removed when this
 * process exits. Third-party packages link to the checkout's. Workspace packages link to the copy's
 * own, so that tests see the mutations.
 */
export class TreeCopy {
  #from;

  /** @param {string} from the checkout */
  constructor(from) {
    this.#from = realpathSync(from);
    const folder = scratchFolder();
    this.root = join(folder, "tree");
    /** For the tests, which leave their files behind if a mutant hangs. */
    this.env = { TMPDIR: join(folder, "tmp"), NODE_COMPILE_CACHE: join(folder, "cache") };
    mkdirSync(this.env.TMPDIR);
    // Tests load the modules in `dist`. Processes that they start run `lib`, which has no bug.
    const built = readdirSync(join(from, "packages")).flatMap((name) => [
      `packages/${name}/dist`,
      `packages/${name}/lib`,
    ]);
    for (const path of [...listFiles(from), ...built, "lib", "tools/harness/dist"]) {
      if (!existsSync(join(from, path))) continue;
      cpSync(join(from, path), join(this.root, path), {
        recursive: true,
        mode: constants.COPYFILE_FICLONE,
        filter: (one) => !/\/(?:dist|lib)\/.*\.(?:map|d\.ts)$/.test(one.slice(from.length)),
      });
    }
    this.#linkPackages("");
  }

  /**
   * Returns the arguments for Node.js, in `root`, that compile these sources into `dist`.
   * @param {readonly string[]} sources
   */
  compilerArgs(sources) {
    const projects = [...new Set(sources.map(packageOf))].map((folder) => {
      const own = sources.filter((path) => packageOf(path) === folder);
      const files = own.map((path) => relative(folder, path));
      const settings = { extends: "../../tsconfig.base.json", compilerOptions: singleFiles, files };
      const project = `${folder}/tsconfig.mutation.json`;
      writeFileSync(join(this.root, project), JSON.stringify(settings));
      return project;
    });
    return ["node_modules/typescript/bin/tsc", "--build", "--force", ...projects];
  }

  /** Bundles `dist` into `lib`, which simulated applications run. */
  bundle() {
    const script =
      'import("./tools/build/one-package/join-packages.mjs").then((m) => m.joinModules())';
    execFileSync(process.execPath, ["--eval", script], { cwd: this.root, stdio: ["ignore", 2, 2] });
  }

  /** @param {string} scope */
  #linkPackages(scope) {
    const from = join(this.#from, "node_modules", scope);
    const to = join(this.root, "node_modules", scope);
    mkdirSync(to, { recursive: true });
    for (const name of readdirSync(from)) {
      if (scope === "" && name.startsWith("@")) this.#linkPackages(name);
      else if (!name.startsWith(".")) {
        const target = realpathSync(join(from, name));
        const path = relative(this.#from, target);
        const isOurs = /^(?:packages|tools)\b/.test(path);
        symlinkSync(isOurs ? join(this.root, path) : target, join(to, name));
      }
    }
  }
}

/** Returns `packages/NAME`. @param {string} path */
export function packageOf(path) {
  return path.split("/", 2).join("/");
}
