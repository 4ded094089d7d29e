import { EngineError, isEngineError } from "../../base/errors.ts";
import { type KeyValue, KV } from "../../wire/proto/etcd.ts";
import type { MessageShape } from "../../wire/proto/index.ts";
import { type EtcdClient, everyKey } from "./etcd-client.ts";
import { keyAfter } from "./long-revision.ts";

/** Desired page size in bytes. */
const pageBytes = 4 * 1024 * 1024;
const pageKeysMax = 5_000;

/**
 * Checks that etcd and the target have the same keys, values and metadata at `revision`, so that
 * the import can resume from there.
 *
 * @throws EngineError `COMPACTED` if etcd has compacted the revision, `INVALID_REQUEST` if etcd and
 *   the target differ
 */
export async function checkSameKeys(
  source: EtcdClient,
  target: EtcdClient,
  revision: number,
): Promise<void> {
  let key: Uint8Array = everyKey.key;
  let limit = 16;
  for (;;) {
    const page = { ...everyKey, key, limit: BigInt(limit), revision: BigInt(revision) };
    const [theirs, ours] = await Promise.all([
      source.ask(KV.method.range, page).catch((error: unknown) => {
        throw isEngineError(error, "COMPACTED") ? compacted(revision) : error;
      }),
      target.ask(KV.method.range, page),
    ]);
    const different = differenceOf(theirs, ours);
    if (different !== undefined) throw differs(different, revision);
    const last = theirs.kvs.at(-1);
    if (!theirs.more || last === undefined) return;
    const bytes = theirs.kvs.reduce((sum, pair) => sum + pair.key.length + pair.value.length, 1);
    // Grow the page limit by at most a factor of two, because the next keys may have larger values.
    limit = Math.min(pageKeysMax, 2 * limit, Math.ceil((limit * pageBytes) / bytes));
    key = keyAfter(last.key);
  }
}

type Page = MessageShape<typeof KV.method.range.output>;

/** Returns the first key that differs. */
function differenceOf(theirs: Page, ours: Page): string | undefined {
  const at = theirs.kvs.findIndex((pair, index) => !isSame(pair, ours.kvs[index]));
  if (at !== -1) return Buffer.from(theirs.kvs[at]!.key).toString();
  const more = ours.kvs[theirs.kvs.length];
  if (more !== undefined) return Buffer.from(more.key).toString();
  return theirs.count === ours.count ? undefined : "";
}

function isSame(one: KeyValue, other: KeyValue | undefined): boolean {
  return (
    other !== undefined &&
    Buffer.compare(one.key, other.key) === 0 &&
    Buffer.compare(one.value, other.value) === 0 &&
    one.createRevision === other.createRevision &&
    one.modRevision === other.modRevision &&
    one.version === other.version
  );
}

function compacted(revision: number): EngineError {
  const message = `d-engine is at revision ${revision}, which etcd has already compacted`;
  return new EngineError("COMPACTED", `${message}; restart the import in a new directory`);
}

function differs(key: string, revision: number): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    `d-engine's keys differ from etcd's at revision ${revision}, for example ` +
      `${JSON.stringify(key)}: it did not start from a copy of this etcd, or has changed ` +
      "since, possibly through an expired lease. Restart the import in a new directory",
  );
}
