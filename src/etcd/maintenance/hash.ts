import { createHash } from "node:crypto";
import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type { ServeUnary } from "../../member/node/streams/served-call.ts";
import type { KvPair } from "../../wire/codec/kv-command.ts";
import { Writer } from "../../wire/codec/writer.ts";
import {
  HashKVRequestSchema,
  HashKVResponseSchema,
  HashResponseSchema,
} from "../../wire/proto/etcd.ts";
import { create, toBinary } from "../../wire/proto/index.ts";
import { refusal } from "../errors.ts";
import type { CallOptions, EtcdNode } from "../etcd-node.ts";
import { pairsSize, writePairs } from "../wire/key-values.ts";

/** Keys to hash per event-loop iteration. */
const pageKeys = 1_000;

/** Hashes the keys at the current revision. Members with the same keys return the same hash. */
export function serveHash(etcd: EtcdNode): ServeUnary {
  return async (_request, call) => {
    etcd.node.auth.checkRoot(call.caller, "hash all keys");
    await etcd.begun(call);
    const { hash } = await hashAt(etcd, 0, call);
    const answer = create(HashResponseSchema, { header: etcd.headerMessage(), hash });
    return { body: toBinary(HashResponseSchema, answer) };
  };
}

/**
 * Hashes the keys at any readable revision, so that members can be compared while writes continue.
 */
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
      // etcd reports -1 if nothing has been compacted.
      compactRevision: BigInt(store.oldestRevision || -1),
      hashRevision: BigInt(revision),
    });
    return { body: toBinary(HashKVResponseSchema, answer) };
  };
}

/** The hash ignores how much history is retained, which can briefly differ between members. */
async function hashAt(
  { node }: EtcdNode,
  asked: number,
  { caller, timeoutMs }: CallOptions,
): Promise<{ readonly hash: number; readonly revision: number }> {
  const hash = createHash("sha256");
  const range = { kind: "range", rangeEnd: noBytes, limit: pageKeys } as const;
  const flags = { keysOnly: false, countOnly: false, descending: false } as const;
  let revision = asked;
  let key: Uint8Array = Uint8Array.of(0);
  for (;;) {
    const options = { caller, timeoutMs, consistency: "eventual" } as const;
    const page = await node.query({ ...range, ...flags, key, revision }, options);
    if (page.kind !== "range")
      throw new TypeError(`a range query returned a result of kind ${page.kind}`);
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
