import { isFrameworkBuild } from "@d-engine/coordination/internal";

/** These tools prerender in their own process, and set no variable that says so. */
const buildTool = /[\\/]node_modules[\\/].*\b(?:vite|nuxt|nuxi|nitro|astro|react-router|vinxi)\b/;

export function isBuilding(): boolean {
  const [, program = "", ...args] = process.argv;
  const isBuildCommand = args.includes("build") || args.includes("generate");
  return isFrameworkBuild() || (isBuildCommand && buildTool.test(program));
}

/** The origin of this process's Next.js server, if it has one. */
export function nextOrigin(): string | undefined {
  return process.env.__NEXT_PRIVATE_ORIGIN;
}
