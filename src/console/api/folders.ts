import type { KeyDescription, KeyFolder } from "../../client/api/admin/space-types.ts";
import type { Fields } from "../http/read-json.ts";
import type { ExpiringKeyAnswer, FolderAnswer } from "../space-api-types.ts";
import type { StoreContext } from "./call.ts";
import { bytesOf, flagOf } from "./fields.ts";
import { readKey } from "./keys.ts";

const pageEntries = 50;

/** Returns one page of the folders and keys with `prefix`, or with `recursive` only of the keys. */
export async function listFolder(fields: Fields, context: StoreContext): Promise<FolderAnswer> {
  const options = {
    ...{ prefix: bytesOf(fields, "prefix"), after: bytesOf(fields, "after"), limit: pageEntries },
    ...{ recursive: flagOf(fields, "recursive"), hideInternal: flagOf(fields, "hideInternal") },
    consistency: context.store.consistency,
  };
  const listing = await context.withAdmin((admin) => admin.listKeys(options));
  const { entries, keys, hiddenKeys, more, revision } = listing;
  return { entries: entries.map(entryOf), count: keys, hidden: hiddenKeys, more, revision };
}

/** Like `readKey`, with the time until a key without a lease expires. */
export async function readExpiringKey(
  fields: Fields,
  context: StoreContext,
): Promise<ExpiringKeyAnswer> {
  const answer = await readKey(fields, context);
  if (answer.entry?.lease !== 0) return answer;
  const { consistency } = context.store;
  const described = await context.withAdmin((admin) =>
    admin.describeKey(bytesOf(fields, "key"), { consistency }),
  );
  const expiresInMs = described?.expiresInMs;
  return expiresInMs === undefined ? answer : { ...answer, expiresInMs };
}

function entryOf(entry: KeyFolder | KeyDescription): FolderAnswer["entries"][number] {
  if (entry.kind === "folder") return { key: entry.key.toBase64(), keys: entry.keys };
  const { kind: _, key, valueStart, ...facts } = entry;
  return { ...facts, key: key.toBase64(), preview: valueStart.toBase64() };
}
