import { isEngineError } from "../../../base/errors.ts";
import { stringToKey } from "../../../wire/codec/key-string.ts";
import type { KvCommand } from "../../../wire/codec/kv-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import type { KvNode } from "../../node/kv-node/kv-node.ts";
import type { LocalNode, ReadRequestOptions } from "../../node/kv-node/local-node.ts";

/** The newest revision may keep this much. Less is not worth two more revisions. */
const newestRevisionBytesMax = 64 * 1024;
const scratchKey = stringToKey("_coordination/compact");

/** See `NodeSpace.compactHistory`. */
export async function compactHistory(
  node: KvNode,
  via: LocalNode,
  revision: number,
  options: ReadRequestOptions,
): Promise<void> {
  const { store } = node;
  const write = async (command: KvCommand): Promise<void> => {
    await via.write(encodeKvWrite(new Slab(), command), options);
    await catchUp(node, options);
  };
  const compactTo = async (wanted: number): Promise<void> => {
    if (wanted <= store.oldestRevision) return;
    await write({ kind: "compact", revision: wanted }).catch((error: unknown) => {
      // The leader's own compaction got there first.
      if (!isEngineError(error, "COMPACTED")) throw error;
    });
  };
  node.auth.checkRoot(options.caller, "compact the history");
  await catchUp(node, options);
  if (revision !== 0) return await compactTo(revision);
  try {
    await compactTo(store.revision);
    if (store.historyBytes <= newestRevisionBytesMax) return;
    // A revision keeps the values that it replaced, such as those of a prefix that was just deleted.
    await write({ kind: "put", key: scratchKey, value: new Uint8Array(0), lease: 0, ttlMs: 0 });
    await write({ kind: "deleteRange", key: scratchKey, rangeEnd: undefined });
    await compactTo(store.revision);
  } catch (error) {
    // A full disk refuses every write, and a full store refuses the put. The caller must still get
    // to remove files, which is what makes room.
    if (!isEngineError(error, "DISK_FULL")) throw error;
  }
}

/** Resolves once the node has applied all acknowledged writes, if its settings allow such a read. */
export async function catchUp(node: KvNode, options: ReadRequestOptions): Promise<void> {
  const consistency = node.driver.options.allowClientOverride ? "linearizable" : undefined;
  await node.read([], { ...options, consistency });
}
