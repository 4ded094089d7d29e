import { delimiter, dirname } from "node:path";

/**
 * Returns the environment of a user's terminal, without the variables set by npm and vitest. The
 * given `node` comes first on PATH.
 */
export function userEnvironment(node = process.execPath): NodeJS.ProcessEnv {
  const ours = /^(?:npm_|VITEST|NODE_(?!EXTRA_CA_CERTS)|D_ENGINE)/;
  const kept = Object.entries(process.env).filter(([name]) => !ours.test(name));
  const path = [dirname(node), process.env.PATH].join(delimiter);
  return { ...Object.fromEntries(kept), PATH: path };
}
