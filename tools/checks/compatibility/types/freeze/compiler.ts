import { createRequire } from "node:module";
import { resolve } from "node:path";
import type typescript from "../../../../build/api-docs/node_modules/typescript/lib/typescript.js";

/** Types of the compiler API, such as `ts.Type`. */
export type { default as ts } from "../../../../build/api-docs/node_modules/typescript/lib/typescript.js";

/**
 * The TypeScript used for the API docs. The project's own compiler is a native binary without a
 * type checker API.
 */
export const compiler: typeof typescript = createRequire(
  resolve("tools/build/api-docs/package.json"),
)("typescript");
