import type { Fields } from "../http/read-json.ts";
import type { CompactAnswer, SpaceAnswer } from "../space-api-types.ts";
import type { StoreContext } from "./call.ts";
import { bytesOf, flagOf } from "./fields.ts";

/** Returns the node's space, with the largest parts of the keys with `prefix` unless `totalsOnly`. */
export async function readSpace(fields: Fields, context: StoreContext): Promise<SpaceAnswer> {
  const options = { prefix: bytesOf(fields, "prefix"), totalsOnly: flagOf(fields, "totalsOnly") };
  const { nodeId, usage, directory, contents } = await context.withAdmin((admin) =>
    admin.space(options),
  );
  const totals = { nodeId, usage, directory: directory ?? null };
  if (contents === undefined) return { ...totals, contents: null };
  const prefixes = contents.prefixes.map((one) => ({ ...one, prefix: one.prefix.toBase64() }));
  return { ...totals, contents: { ...contents, prefixes } };
}

export function compactStore(_: Fields, context: StoreContext): Promise<CompactAnswer> {
  return context.withAdmin((admin) => admin.compact());
}
