import { escaped, splitLast } from "../queue-keys.ts";

// BullMQ's key for a job is `PREFIX:NAME:ID`. Both the prefix and the id may contain colons, so the
// key alone does not say where the id starts. A parent therefore stores such ids of its children.

export interface JobName {
  readonly qualifiedName: string;
  readonly id: string;
}

/** Whether the id in this key may contain colons. BullMQ allows no id with exactly one. */
export function isAmbiguous(jobKey: string): boolean {
  return jobKey.split(":", 5).length === 5;
}

/** The key that holds a child's id as JSON if that contains colons. `extra` is the parent's prefix. */
export function childIdKey(extra: string, jobKey: string): string {
  return `${extra}child-id/${escaped(jobKey)}`;
}

/** Splits a key before `id`, or else at its last colon. */
export function splitJobKey(jobKey: string, id = splitLast(jobKey)[1]): JobName {
  return { qualifiedName: jobKey.slice(0, -id.length - 1), id };
}

/** Returns every job that the key may stand for. */
export function possibleNames(jobKey: string): JobName[] {
  const parts = jobKey.split(":");
  const longIds = parts.slice(4).map((_, at) => parts.slice(at + 2).join(":"));
  return [undefined, ...longIds].map((id) => splitJobKey(jobKey, id));
}

const keysPerRead = 500;

/** Resolves to the ids with colons among these children of one parent, by their keys. */
export async function readChildIds(
  read: (keys: string[]) => Promise<(string | undefined)[]>,
  extra: string,
  jobKeys: readonly string[],
): Promise<Map<string, string>> {
  const ids = new Map<string, string>();
  const unread = jobKeys.filter(isAmbiguous);
  while (unread.length > 0) {
    const page = unread.splice(0, keysPerRead);
    const texts = await read(page.map((jobKey) => childIdKey(extra, jobKey)));
    for (const [at, text] of texts.entries())
      if (text !== undefined) ids.set(page[at]!, JSON.parse(text) as string);
  }
  return ids;
}
