import type { LoadHook } from "node:module";

const level = new URL(import.meta.url).searchParams.get("level");
const stated = /^export const FEATURE_LEVEL = \d+;$/m;

/** Rewrites `FEATURE_LEVEL` in the module that defines it, and loads all others unchanged. */
export const load: LoadHook = async (url, context, nextLoad) => {
  const loaded = await nextLoad(url, context);
  if (!url.endsWith("/kv-node/feature-gate.js")) return loaded;
  const source = Buffer.from(loaded.source as Uint8Array).toString();
  if (!stated.test(source)) throw new Error(`${url} has no line that defines FEATURE_LEVEL`);
  return { ...loaded, source: source.replace(stated, `export const FEATURE_LEVEL = ${level};`) };
};
