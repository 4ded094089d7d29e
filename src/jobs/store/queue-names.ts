import { textOf } from "../../base/text.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { spanOf } from "./queue-keys.ts";

/** Lists the first `limit` queues under `root` in key order, with one read for each. */
export async function queueNames(
  client: EngineClient,
  root: string,
  limit: number,
): Promise<string[]> {
  const names: string[] = [];
  const { end } = spanOf(root);
  let start: string | Uint8Array = root;
  for (let seen = 0; seen < limit; seen++) {
    const { entries } = await client.range({ start, end }, { limit: 1, keysOnly: true });
    const key = entries[0]?.key;
    if (key === undefined) break;
    const slash = key.indexOf("/".charCodeAt(0), root.length);
    const prefix: Uint8Array = slash < 0 ? key : key.subarray(0, slash);
    start = Buffer.concat([prefix, Buffer.from(slash < 0 ? "\u0000" : "0")]);
    const name = slash < 0 ? undefined : nameOf(textOf(prefix).slice(root.length));
    if (name !== undefined) names.push(name);
  }
  return names;
}

/** Any client can write keys that look like ours. */
function nameOf(escaped: string): string | undefined {
  try {
    const name = decodeURIComponent(escaped);
    return name !== "" && escaped.length <= 400 && encodeURIComponent(name) === escaped
      ? name
      : undefined;
  } catch (error) {
    if (error instanceof URIError) return undefined;
    throw error;
  }
}
