import { isEngineError } from "../../base/errors.ts";
import { Reader } from "../../wire/codec/reader.ts";
import { Writer } from "../../wire/codec/writer.ts";
import { ResponseHeaderSchema } from "../../wire/proto/etcd.ts";
import { fromBinary } from "../../wire/proto/index.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { beginNested, nestedSize } from "../wire/key-values.ts";
import { leaderChange } from "./leader-change.ts";

/**
 * Whether a call advances the revision, as key writes do, or not, as with leases and compactions.
 */
export type Effect = "revision" | "hidden";

/**
 * Replaces the header of the leader's response with this node's. First waits until this node has
 * applied the write, so that later reads and watches on this node see it.
 */
export async function withOwnHeader(
  etcd: EtcdNode,
  answer: Uint8Array,
  effect: Effect,
  endMs: number,
): Promise<Uint8Array> {
  const reader = new Reader(answer);
  if (reader.tag("answer") !== headerTag) return answer;
  const told = fromBinary(ResponseHeaderSchema, reader.byteField("answer.header"));
  const rest = answer.subarray(reader.position);
  const isApplied = effect === "revision" && etcd.node.store.revision >= told.revision;
  if (!isApplied) await waitForCatchUp(etcd, endMs);
  const header = etcd.headers.encode(Number(told.revision), Number(told.raftTerm));
  const writer = new Writer(new Uint8Array(nestedSize(header.length) + rest.length));
  beginNested(writer, headerTag, header.length);
  writer.raw(header);
  writer.raw(rest);
  return writer.finish();
}

/**
 * Resolves when this node has caught up with the leader, or at `endMs`. The write is already
 * committed, so errors such as a lost leader are not reported.
 */
async function waitForCatchUp(etcd: EtcdNode, endMs: number): Promise<void> {
  const { node, setup } = etcd;
  const { clock } = setup.streams.watch;
  for (let leftMs = endMs - clock.nowMs(); leftMs >= 1; leftMs = endMs - clock.nowMs()) {
    try {
      const options = { consistency: "linearizable", timeoutMs: leftMs } as const;
      return await node.readWith(() => undefined, options);
    } catch (error) {
      if (!isEngineError(error)) throw error;
      if (!node.driver.serving) return;
      await leaderChange(etcd, leftMs);
    }
  }
}

const headerTag = 0x0a;
