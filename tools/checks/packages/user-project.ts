import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { PackedPackage } from "./pack-packages.ts";
import type { PackageRegistry } from "./package-registry.ts";
import { runTool } from "./run-tool.ts";
import { userEnvironment } from "./user-environment.ts";

export interface UserProjectOptions {
  /** Created if missing. Must be outside the checkout, or its packages would be resolved. */
  readonly folder: string;
  readonly packages: readonly PackedPackage[];
  readonly registry: PackageRegistry;
}

/** A user's project that installs our packages. */
export class UserProject {
  readonly folder: string;
  readonly #options: UserProjectOptions;

  constructor(options: UserProjectOptions) {
    this.folder = options.folder;
    this.#options = options;
    this.write("package.json", JSON.stringify({ private: true, type: "module" }));
    this.write(".npmrc", `@d-engine:registry=${options.registry.url}\n`);
  }

  /**
   * Installs packages by name, ours from the packed archives. Hoisting is off, so each package can
   * resolve only the dependencies that it declares.
   */
  async install(...names: readonly string[]): Promise<void> {
    const quiet = ["--no-audit", "--no-fund", "--loglevel=error", "--prefer-offline"];
    const specs = names.map((name) => (name === "d-engine" ? this.#archiveOf(name) : name));
    const args = ["install", "--install-strategy=linked", ...quiet, ...specs];
    await runTool("npm", args, { cwd: this.folder, env: this.environment(process.execPath) });
  }

  /** Returns the names of all installed packages, including third-party ones. */
  installed(): string[] {
    const lock = readFileSync(join(this.folder, "node_modules", ".package-lock.json"), "utf8");
    const { packages } = JSON.parse(lock) as { readonly packages: object };
    const names = Object.keys(packages).flatMap((path) => {
      const [, name] = /\/node_modules\/((?:@[^/]+\/)?[^/]+)$/.exec(path) ?? [];
      return name === undefined ? [] : [name];
    });
    return [...new Set(names)].sort();
  }

  /** Writes a project file and returns its path. */
  write(name: string, text: string): string {
    const path = join(this.folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
    return path;
  }

  /** Runs an installed package's command with the Node.js at `node`. */
  command(node: string, [name, ...args]: readonly [string, ...string[]]): Promise<string> {
    const file = join(this.folder, "node_modules", ".bin", name);
    return runTool(file, args, { cwd: this.folder, env: this.environment(node) });
  }

  environment(node: string): NodeJS.ProcessEnv {
    return userEnvironment(node);
  }

  #archiveOf(name: string): string {
    const found = this.#options.packages.find(({ manifest }) => manifest.name === name);
    if (found === undefined) throw new Error(`${name} was not packed`);
    return found.archive;
  }
}
