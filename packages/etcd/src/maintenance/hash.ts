import { createHash } from "node:crypto";
import { type KvPair, Writer } from "@d-engine/codec";
import { decodeRequest, type ServeUnary } from "@d-engine/node";
import { create, toBinary } from "@d-engine/proto";
import {
  HashKVRequestSchema,
  HashKVResponseSchema,
  HashResponseSchema,
} from "@d-engine/proto/etcd";
import { refusal } from "../errors.js";
import type { Bounds, EtcdNode } from "../etcd-node.js";
import { pairsSize, writePairs } from "../wire/key-values.js";

/** Keys that are hashed in one turn. */
const pageKeys = 1_000;

/** A number that members have in common exactly if they have the same keys, at the present revision. */
export function serveHash(etcd: EtcdNode): ServeUnary {
  return async (_request, call) => {
    etcd.node.auth.checkRoot(call.caller, "hash all keys");
    await etcd.begun(call);
    const { hash } = await hashAt(etcd, 0, call);
    const answer = create(HashResponseSchema, { header: etcd.headerMessage(), hash });
    return { body: toBinary(HashResponseSchema, answer) };
  };
}

/** The same at any revision that can be read, so that members can be compared while they are written to. */
export function serveHashKv(etcd: EtcdNode): ServeUnary {
  return async (bytes, call) => {
    etcd.node.auth.checkRoot(call.caller, "hash all keys");
    const { revision: asked } = decodeRequest(HashKVRequestSchema, bytes);
    await etcd.begun(call);
    const { store } = etcd.node;
    if (asked > BigInt(store.revision)) throw refusal("futureRevision");
    const { hash, revision } = await hashAt(etcd, asked < 0n ? 0 : Number(asked), call);
    const answer = create(HashKVResponseSchema, {
      header: etcd.headerMessage(),
      hash,
      // etcd says that nothing was compacted by a number that no revision has.
      compactRevision: BigInt(store.oldestRevision || -1),
      hashRevision: BigInt(revision),
    });
    return { body: toBinary(HashKVResponseSchema, answer) };
  };
}

/** Does not depend on how much of the past is kept, in which members may differ for a moment. */
async function hashAt(
  { node }: EtcdNode,
  asked: number,
  { caller, timeoutMs }: Bounds,
): Promise<{ readonly hash: number; readonly revision: number }> {
  const hash = createHash("sha256");
  const range = { kind: "range", rangeEnd: noBytes, limit: pageKeys } as const;
  const flags = { keysOnly: false, countOnly: false, descending: false } as const;
  let revision = asked;
  let key: Uint8Array = Uint8Array.of(0);
  for (;;) {
    const options = { caller, timeoutMs, consistency: "eventual" } as const;
    const page = await node.query({ ...range, ...flags, key, revision }, options);
    if (page.kind !== "range") throw new TypeError(`a range was answered by ${page.kind}`);
    revision = page.revision;
    hash.update(encoded(page.entries));
    const last = page.entries.at(-1);
    if (!page.more || last === undefined) break;
    key = Buffer.concat([last.key, Uint8Array.of(0)]);
  }
  return { hash: hash.digest().readUInt32BE(0), revision };
}

function encoded(pairs: readonly KvPair[]): Uint8Array {
  const writer = new Writer(new Uint8Array(pairsSize(pairs)));
  writePairs(writer, 0x0a, pairs);
  return writer.finish();
}

const noBytes = new Uint8Array(0);
