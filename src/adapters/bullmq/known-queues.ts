/* Lets the ioredis adapter recognize the Redis keys of queues, without loading the backend. */

/** Returns the ids of a queue's schedulers or delayed jobs, the earliest first. */
export type ListIds = (qualifiedName: string, type: "repeat" | "delayed") => Promise<string[]>;

/** Beyond this many queues, the one that was opened longest ago is forgotten. */
const queuesMax = 10_000;
/** The references are weak, so that they do not keep a closed engine in memory. */
const known = new Map<string, WeakRef<ListIds>>();

/** Records that this process has opened the queue `PREFIX:NAME`. */
export function noteQueue(qualifiedName: string, listIds: ListIds): void {
  known.delete(qualifiedName);
  known.set(qualifiedName, new WeakRef(listIds));
  if (known.size > queuesMax) known.delete(known.keys().next().value!);
}

/** Finds the queue whose `PREFIX:NAME:` starts `key`. */
export function knownQueueOf(
  key: string,
): { readonly qualifiedName: string; readonly listIds: ListIds | undefined } | undefined {
  for (let at = key.indexOf(":"); at >= 0 && known.size > 0; at = key.indexOf(":", at + 1)) {
    const qualifiedName = key.slice(0, at);
    const found = known.get(qualifiedName);
    if (found !== undefined) return { qualifiedName, listIds: found.deref() };
  }
  return undefined;
}
