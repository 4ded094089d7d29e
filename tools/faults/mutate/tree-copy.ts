import { execFileSync } from "node:child_process";
import {
  constants,
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { applyMutation, type Mutation } from "./mutation.js";

const singleFile = {
  noCheck: true,
  noResolve: true,
  types: [],
  composite: false,
  incremental: false,
  declaration: false,
  declarationMap: false,
};

/**
 * A temporary copy of the built working tree, which can be mutated safely. Third-party packages
 * link to the checkout's. Workspace packages link to the copy's own, so that tests see the
 * mutations.
 */
export class TreeCopy {
  readonly root: string;
  readonly #from: string;

  constructor(from: string) {
    this.#from = from;
    this.root = realpathSync(mkdtempSync(join(tmpdir(), "d-engine-mutate-")));
    this.#copySources();
    this.#linkPackages("");
    this.#checkWorkspace();
    this.#copyBuild();
  }

  /** Throws if any mutation no longer applies, before hours are spent on the others. */
  check(mutations: readonly Mutation[]): void {
    for (const mutation of mutations) {
      applyMutation(readFileSync(join(this.root, mutation.file), "utf8"), mutation);
    }
  }

  /** Runs `work` with the mutation applied to the source file and its compiled module. */
  async with<T>(mutation: Mutation, work: () => Promise<T>): Promise<T> {
    const path = join(this.root, mutation.file);
    const module = join(this.root, mutation.file.replace(/\/src\/(.*)\.ts$/, "/dist/$1.js"));
    const [source, compiled] = [readFileSync(path, "utf8"), readFileSync(module, "utf8")];
    try {
      writeFileSync(path, applyMutation(source, mutation));
      this.#compile(path, dirname(module));
      if (readFileSync(module, "utf8") === compiled) {
        throw new Error(`${mutation.name} does not change the compiled ${mutation.file}`);
      }
      return await work();
    } finally {
      writeFileSync(path, source);
      writeFileSync(module, compiled);
    }
  }

  remove(): void {
    rmSync(this.root, { recursive: true, force: true });
  }

  /** Compiles one file without checking types, because a mutation may leave a name unused. */
  #compile(path: string, outDir: string): void {
    const project = join(this.root, "tsconfig.mutation.json");
    const compilerOptions = { ...singleFile, rootDir: dirname(path), outDir };
    const settings = { extends: "./tsconfig.base.json", compilerOptions, files: [path] };
    writeFileSync(project, JSON.stringify(settings));
    const compiler = join(this.root, "node_modules", "typescript", "bin", "tsc");
    execFileSync(process.execPath, [compiler, "-p", project], { stdio: ["ignore", 2, 2] });
  }

  /** Copies all files that git does not ignore, including uncommitted changes. */
  #copySources(): void {
    const args = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
    const paths = execFileSync("git", args, { cwd: this.#from, encoding: "utf8" }).split("\0");
    for (const path of new Set(paths)) {
      if (path === "" || !existsSync(join(this.#from, path))) continue;
      mkdirSync(join(this.root, dirname(path)), { recursive: true });
      const target = join(this.root, path);
      copyFileSync(join(this.#from, path), target, constants.COPYFILE_FICLONE);
    }
  }

  #linkPackages(scope: string): void {
    const from = join(this.#from, "node_modules", scope);
    const to = join(this.root, "node_modules", scope);
    mkdirSync(to, { recursive: true });
    for (const name of readdirSync(from)) {
      if (scope === "" && name.startsWith("@")) this.#linkPackages(name);
      else if (!name.startsWith("."))
        symlinkSync(this.#linkTarget(join(from, name)), join(to, name));
    }
  }

  #linkTarget(installed: string): string {
    const target = realpathSync(installed);
    const path = relative(realpathSync(this.#from), target);
    return /^(?:packages|tools)\b/.test(path) ? join(this.root, path) : target;
  }

  /** Tests load the modules in `dist`. Processes that they start run `lib`, which has no bug. */
  #copyBuild(): void {
    const outputs = readdirSync(join(this.root, "packages")).flatMap((name) => [
      join("packages", name, "dist"),
      join("packages", name, "lib"),
    ]);
    const filter = (path: string): boolean => !/\.(?:map|d\.ts)$/.test(path);
    for (const path of [...outputs, "lib", join("tools", "harness", "dist")]) {
      cpSync(join(this.#from, path), join(this.root, path), { recursive: true, filter });
    }
  }

  /** Checks that every workspace package resolves to the copy. */
  #checkWorkspace(): void {
    for (const folder of readdirSync(join(this.root, "packages"))) {
      const manifest = join(this.root, "packages", folder, "package.json");
      if (!existsSync(manifest)) continue;
      const { name } = JSON.parse(readFileSync(manifest, "utf8")) as { readonly name: string };
      const link = join(this.root, "node_modules", name);
      const expected = join(this.root, "packages", folder);
      if (existsSync(link) && realpathSync(link) === expected) continue;
      throw new Error(`${name} is not linked in node_modules: run npm install`);
    }
  }
}
