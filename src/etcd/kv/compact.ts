import { isEngineError } from "../../base/errors.ts";
import { decodeRequest } from "../../member/node/streams/decode-request.ts";
import type { ServeUnary } from "../../member/node/streams/served-call.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { CompactionRequestSchema } from "../../wire/proto/etcd.ts";
import { refusal } from "../errors.ts";
import type { EtcdNode } from "../etcd-node.ts";
import { bounded } from "../numbers.ts";

/**
 * Discards values that were overwritten or deleted before a revision.
 *
 * etcd refuses a compaction only if an earlier one has asked for as much. This store also compacts
 * by itself, above all when it is full, which is when operators run their scripts. So a compaction
 * that finds its work done succeeds, unless a client has asked this leader for as much before.
 */
export function serveCompact(etcd: EtcdNode): ServeUnary {
  let highestAsked = 0;
  return async (bytes, call) => {
    const revision = bounded(decodeRequest(CompactionRequestSchema, bytes).revision);
    if (revision === 0) throw refusal("compacted");
    const command = encodeKvWrite(etcd.commands, { kind: "compact", revision });
    const applied = etcd.write(command, call, (outcome) => etcd.done(outcome.revision));
    const body = await applied.catch((error: unknown) => {
      const isFirstToAsk = isEngineError(error, "COMPACTED") && revision > highestAsked;
      if (isFirstToAsk) return etcd.done(etcd.node.store.revision);
      // This request can only be invalid because its revision is in the future.
      throw isEngineError(error, "INVALID_REQUEST") ? refusal("futureRevision") : error;
    });
    highestAsked = Math.max(highestAsked, revision);
    return { body };
  };
}
