import { delimiter, dirname } from "node:path";

/**
 * The environment that a user's terminal has: without what npm and vitest have set for this process.
 * `node` is the Node.js that is found first.
 */
export function userEnvironment(node = process.execPath): NodeJS.ProcessEnv {
  const ours = /^(?:npm_|VITEST|NODE_|D_ENGINE)/;
  const kept = Object.entries(process.env).filter(([name]) => !ours.test(name));
  const path = [dirname(node), process.env.PATH].join(delimiter);
  return { ...Object.fromEntries(kept), PATH: path };
}
