import { existsSync } from "node:fs";
import type { Plugin } from "vitest/config";

const source = /^(.*\/packages\/[^/]+)\/src\/(.*)\.ts$/;

/** Gives a test the compiled module for each source file that has one. */
const plugin: Plugin = {
  name: "compiled-sources",
  enforce: "pre",
  async resolveId(id, importer, options) {
    const resolved = await this.resolve(id, importer, options);
    const [, folder, name] = source.exec(resolved?.id ?? "") ?? [];
    const compiled = `${folder}/dist/${name}.js`;
    return folder !== undefined && existsSync(compiled) ? compiled : resolved;
  },
};

const conditions = ["d-engine-modules", "node", "import", "default"];

/**
 * Settings that make Node.js load the packages from `dist` itself. Vitest would otherwise transform
 * each module, and turn every use of an import into a call. Only for commands that build first.
 */
export const fromCompiled = {
  plugins: [plugin],
  resolve: { conditions },
  ssr: { resolve: { conditions } },
};

export const compiledModules = /\/packages\/[^/]+\/dist\//;
