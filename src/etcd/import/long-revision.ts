import { EngineError } from "../../base/errors.ts";
import type { TxnOperation } from "../../wire/codec/kv-command.ts";
import { KV } from "../../wire/proto/etcd.ts";
import type { EtcdClient } from "./etcd-client.ts";
import type { Revision } from "./revision-feed.ts";
import { isDelete, operationOf } from "./revision-txn.ts";

/** The transaction size limit of nodes that serve the etcd API. */
const operationsMax = 4_096;

/** Whether a revision has so many changes that its deletes must be merged into ranges. */
export function isLong({ changes }: Revision): boolean {
  return changes.length > operationsMax;
}

/**
 * Builds the operations for a revision that deleted many keys, with one range delete per run of
 * adjacent keys. `target` must have applied all earlier revisions.
 *
 * @throws EngineError `INVALID_REQUEST` if there are still too many operations
 */
export async function operationsOf(
  target: EtcdClient,
  { number, changes }: Revision,
): Promise<readonly TxnOperation[]> {
  const operations = changes.filter((change) => !isDelete(change)).map(operationOf);
  const deleted = changes.filter(isDelete).map(({ kv }) => Buffer.from(kv.key));
  deleted.sort(Buffer.compare);
  /** The first key of the current run of deleted keys. */
  let from: Buffer | undefined;
  let at = 0;
  for await (const key of keysFrom(target, deleted[0])) {
    const isDeleted = at < deleted.length && key.equals(deleted[at]!);
    if (isDeleted) {
      from ??= key;
      at += 1;
    } else if (from !== undefined) {
      operations.push({ kind: "deleteRange", key: from, rangeEnd: key });
      from = undefined;
    }
    if (!isDeleted && at === deleted.length) break;
  }
  if (from !== undefined) {
    operations.push({ kind: "deleteRange", key: from, rangeEnd: keyAfter(deleted.at(-1)!) });
  }
  if (operations.length <= operationsMax) return operations;
  throw new EngineError(
    "INVALID_REQUEST",
    `etcd revision ${number} changes ${changes.length} keys, too many for one transaction; ` +
      "restart the import in a new directory",
  );
}

const pageKeys = 5_000n;

/** Yields the target's keys in order, starting at `first`. */
async function* keysFrom(target: EtcdClient, first: Buffer | undefined): AsyncGenerator<Buffer> {
  let key = first;
  while (key !== undefined) {
    const page = { key, rangeEnd: Uint8Array.of(0), limit: pageKeys, keysOnly: true };
    const { kvs, more } = await target.ask(KV.method.range, page);
    for (const pair of kvs) yield Buffer.from(pair.key);
    const last = kvs.at(-1)?.key;
    key = more && last !== undefined ? keyAfter(last) : undefined;
  }
}

/** Returns the smallest key that sorts after `key`. */
export function keyAfter(key: Uint8Array): Buffer {
  return Buffer.concat([key, Uint8Array.of(0)]);
}
