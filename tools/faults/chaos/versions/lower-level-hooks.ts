import type { LoadHook } from "node:module";

const level = new URL(import.meta.url).searchParams.get("level");
const stated = /^export const FEATURE_LEVEL = \d+;$/m;

/** Loads every module as it is, but the one that states the feature level. */
export const load: LoadHook = async (url, context, nextLoad) => {
  const loaded = await nextLoad(url, context);
  if (!url.endsWith("/kv-node/feature-gate.js")) return loaded;
  const source = Buffer.from(loaded.source as Uint8Array).toString();
  if (!stated.test(source)) throw new Error(`${url} does not state FEATURE_LEVEL on a line`);
  return { ...loaded, source: source.replace(stated, `export const FEATURE_LEVEL = ${level};`) };
};
