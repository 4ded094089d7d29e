import { createRequire } from "node:module";
import { resolve } from "node:path";
import type typescript from "../../../../build/api-docs/node_modules/typescript/lib/typescript.js";

/** Types of the compiler's interface, as `ts.Type`. */
export type { default as ts } from "../../../../build/api-docs/node_modules/typescript/lib/typescript.js";

/**
 * The TypeScript that the API pages are made with: the one that compiles this project is a native
 * program and cannot be asked about types.
 */
export const compiler: typeof typescript = createRequire(
  resolve("tools/build/api-docs/package.json"),
)("typescript");
