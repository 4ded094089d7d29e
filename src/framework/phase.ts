import { isFrameworkBuild, isFrameworkHelper } from "../coordination/internal/framework-build.ts";

/** These tools prerender in their own process, and set no variable that says so. */
const buildTool =
  /[\\/]node_modules[\\/].*\b(?:vite|nuxt|nuxi|nitro(?:pack)?|astro|react-router|vinxi)\b/;

export function isBuilding(): boolean {
  const [, program = "", ...args] = process.argv;
  const isBuildCommand = args.includes("build") || args.includes("generate");
  return isFrameworkBuild() || (isBuildCommand && buildTool.test(program));
}

/** Whether the server has started this process or thread, and ends it. One may run a handler file. */
export function isHelper(): boolean {
  return isFrameworkHelper() || Symbol.for("d-engine.job-runner") in globalThis;
}

/** The origin of this process's Next.js server, if it has one. */
export function nextOrigin(): string | undefined {
  return process.env.__NEXT_PRIVATE_ORIGIN;
}
